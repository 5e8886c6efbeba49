package move

import (
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// effect says which keys a write changes, and on which keys their new values depend.
type effect struct {
	writes   []key
	reads    []key
	prefixes []string // it may also read any key that begins with one of these
	moves    bool     // reads[0] is gone afterwards
}

// effectOf returns the effect of a write in a database. The store need not have the command.
func effectOf(database int, args []string) effect {
	var keys []key
	for _, name := range keyNames(args) {
		keys = append(keys, key{database, name})
	}
	if len(keys) == 0 {
		return effect{}
	}
	last := len(keys) - 1
	switch args[0] {
	case "DEL", "UNLINK", "GETDEL", "RESTORE", "MSET":
		return effect{writes: keys}
	case "SET":
		if len(args) > 3 && args[3] == "KEEPTTL" {
			break
		}
		return effect{writes: keys}
	case "BITOP", "SDIFFSTORE", "SINTERSTORE", "SUNIONSTORE", "ZDIFFSTORE", "ZINTERSTORE",
		"ZUNIONSTORE", "ZRANGESTORE":
		return effect{writes: keys[:1], reads: keys[1:]}
	case "SORT":
		return effect{writes: keys[last:], reads: keys[:1], prefixes: sortPrefixes(args)}
	case "RENAME":
		return effect{writes: keys[last:], reads: keys[:1], moves: true}
	case "RENAMENX":
		return effect{writes: keys[last:], reads: keys, moves: true}
	case "MOVE":
		to := key{name: args[1]}
		to.database, _ = strconv.Atoi(args[len(args)-1])
		return effect{writes: []key{to}, reads: []key{keys[0], to}, moves: true}
	case "COPY":
		for _, number := range after(args[last+2:], "DB") {
			keys[last].database, _ = strconv.Atoi(number)
		}
		return effect{writes: keys[last:], reads: keys}
	}
	return effect{writes: keys, reads: keys}
}

// keyNames returns the keys of a command. Of one that the store lacks, it returns those that the
// command changes.
func keyNames(args []string) (names []string) {
	if command := store.Lookup([]byte(args[0])); command != nil {
		for _, name := range command.Keys(asBytes(args)) {
			names = append(names, string(name))
		}
		return names
	}
	switch args[0] {
	case "FUNCTION", "PFCOUNT": // PFCOUNT only caches its result
		return nil
	case "GEORADIUS", "GEORADIUSBYMEMBER":
		return after(args[min(len(args), 5):], "STORE", "STOREDIST")
	}
	return args[1:min(len(args), 2)]
}

func asBytes(args []string) [][]byte {
	all := make([][]byte, len(args))
	for n, arg := range args {
		all[n] = []byte(arg)
	}
	return all
}

// after returns the arguments that follow one of some keywords.
func after(args []string, keywords ...string) (found []string) {
	for n := 1; n < len(args); n++ {
		if slices.Contains(keywords, strings.ToUpper(args[n-1])) {
			found = append(found, args[n])
		}
	}
	return found
}

// sortPrefixes returns the fixed beginnings of the patterns by which a SORT reads other keys.
func sortPrefixes(args []string) (prefixes []string) {
	for _, pattern := range after(args[2:], "BY", "GET") {
		if prefix, _, found := strings.Cut(pattern, "*"); found {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}
