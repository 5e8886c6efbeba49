package store

import (
	"errors"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// scriptFlags holds the flags of a script's "#!lua flags=a,b" line, from feature level 6 on.
type scriptFlags struct {
	declared bool // the script has such a line
	noWrites bool
	allowOOM bool
}

// parseShebang returns the flags of a script, and its Lua text with the same line numbers.
func parseShebang(text string, level uint32) (f scriptFlags, body string, err error) {
	if level < feature.ScriptFlags || !strings.HasPrefix(text, "#!") || len(text) > maxScriptLen {
		return f, text, nil
	}
	line, _, ok := strings.Cut(text, "\n")
	if !ok {
		return f, "", errors.New("ERR Invalid script shebang")
	}
	words := strings.Fields(line)
	if words[0] != "#!lua" {
		return f, "", errors.New("ERR Unexpected engine in script shebang: " + words[0])
	}
	for _, word := range words[1:] {
		list, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return f, "", errors.New("ERR Unknown lua shebang option: " + word)
		}
		if list == "" {
			continue
		}
		for flag := range strings.SplitSeq(list, ",") {
			switch flag {
			case "no-writes":
				f.noWrites = true
			case "allow-oom":
				f.allowOOM = true
			case "allow-stale", "no-cluster", "allow-cross-slot-keys": // they mean nothing here
			default:
				return f, "", errors.New("ERR Unexpected flag in script shebang: " + flag)
			}
		}
	}
	f.declared = true
	return f, text[len(line):], nil
}

// MayWrite reports whether a command is neither read-only nor a script with the flag no-writes.
func (store *Store) MayWrite(args [][]byte) bool {
	s := datasetOf(store)
	command, err := Check(args)
	if err != nil {
		return true
	}
	text := ""
	switch command.Name {
	case "eval":
		text = borrow(args[1])
	case "evalsha":
		if script, ok := s.scripts.known.get(strings.ToLower(shortName(args[1]))); ok {
			text = script.text
		}
	}
	flags, _, err := parseShebang(text, s.level)
	return command.Flags&Reads == 0 && (err != nil || !flags.noWrites)
}

// refusal returns why a script may not begin, or nil.
func (f scriptFlags) refusal(readOnly, isFull bool) error {
	switch {
	case !f.declared || f.noWrites:
	case isFull && !f.allowOOM:
		return errMemory
	case readOnly:
		return redisError("ERR Can not execute a script with write flag using *_ro command.")
	}
	return nil
}
