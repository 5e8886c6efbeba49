package move

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
)

//go:embed references.lua
var referencesScript string

// downgrade translates a write of Redis 8 or Valkey 9 into Redis 7.0 commands, and returns other
// writes unchanged. Only effective writes are replicated, so conditions can be dropped.
func downgrade(args []string) (commands [][]string) {
	if args[0] == "DELEX" && len(args) > 1 {
		return [][]string{{"DEL", args[1]}}
	}
	if len(args) < 4 {
		return [][]string{args}
	}
	switch args[0] {
	case "MSETEX":
		pairs, options := counted(args, "MSETEX", 2)
		for pair := range slices.Chunk(pairs, 2) {
			commands = append(commands, slices.Concat([]string{"SET"}, pair, options))
		}
	case "HSETEX":
		pairs, options := counted(args[2:], "FIELDS", 2)
		if pairs != nil && only(options, "NX", "XX", "FNX", "FXX", "KEEPTTL") {
			return [][]string{append([]string{"HSET", args[1]}, pairs...)}
		}
	case "HGETDEL":
		if fields, _ := counted(args[2:], "FIELDS", 1); fields != nil {
			return [][]string{append([]string{"HDEL", args[1]}, fields...)}
		}
	case "XDELEX":
		commands = deleteEntries(args, "", args[2:])
	case "XACKDEL":
		commands = deleteEntries(args, args[2], args[3:])
	case "XADD", "XTRIM":
		commands = trim(args)
	}
	if commands == nil {
		return [][]string{args}
	}
	return commands
}

// counted finds a keyword followed by a count and that many items of width arguments. The other
// arguments are options. It returns nil if they are malformed.
func counted(args []string, word string, width int) (items, options []string) {
	at := slices.IndexFunc(args, func(arg string) bool { return strings.EqualFold(arg, word) })
	if at < 0 || at+2 > len(args) {
		return nil, nil
	}
	n, _ := strconv.Atoi(args[at+1])
	rest := args[at+2:]
	if n < 1 || n > len(rest)/width {
		return nil, nil
	}
	return rest[:n*width], slices.Concat(args[:at], rest[n*width:])
}

// only reports whether all options are known.
func only(options []string, known ...string) bool {
	return !slices.ContainsFunc(options, func(option string) bool {
		return !slices.Contains(known, strings.ToUpper(option))
	})
}

func deleteEntries(args []string, group string, rest []string) [][]string {
	ids, options := counted(rest, "IDS", 1)
	if ids == nil || !only(options, "KEEPREF", "DELREF", "ACKED") {
		return nil
	}
	policy := strings.ToUpper(append(options, "KEEPREF")[0])
	return [][]string{
		append([]string{"EVAL", referencesScript, "1", args[1], policy, args[0], group}, ids...)}
}

// trim translates XADD and XTRIM. A server replicates "~" as "=" with the resulting bound but keeps
// LIMIT, a combination that only replicas accept. So trim drops LIMIT.
func trim(args []string) (commands [][]string) {
	head, rest, policy := args[:2:2], args[2:], "KEEPREF"
	var bound []string
	for n := 1; n > 0 && len(rest) > 0; rest = rest[n:] {
		option := strings.ToUpper(rest[0])
		switch {
		case option == "KEEPREF", option == "DELREF", option == "ACKED":
			n, policy = 1, option
		case option == "NOMKSTREAM":
			n, head = 1, append(head, option)
		case option == "LIMIT" && len(rest) > 1:
			n = 2
		case option != "MAXLEN" && option != "MINID", len(rest) == 1:
			n = 0
		case len(rest) > 2 && (rest[1] == "=" || rest[1] == "~"):
			n, bound = 3, rest[:3]
		default:
			n, bound = 2, rest[:2]
		}
	}
	if policy == "KEEPREF" || bound == nil {
		return [][]string{slices.Concat(head, bound, rest)}
	}
	if args[0] == "XADD" {
		commands = [][]string{slices.Concat(head, rest)}
	}
	return append(commands, []string{"EVAL", referencesScript, "1", args[1], policy,
		strings.ToUpper(bound[0]), bound[len(bound)-1]})
}
