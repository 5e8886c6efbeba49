package store

import (
	"fmt"
	"strings"
)

// subcommand is what the second word of a command calls.
type subcommand struct {
	Command // its name, its arity, and whether it MayGrow
	run     handler
	usage   string // for HELP
}

// subcommands are those of one command. HELP is made from them.
type subcommands []subcommand

func sub(name string, arity int, flags Flags, run handler, usage string) subcommand {
	return subcommand{Command{Name: name, Arity: arity, Flags: flags}, run, usage}
}

func (all subcommands) run(c *call) error {
	for i := range all {
		switch s := &all[i]; {
		case !isWord(c.args[1], s.Name):
		case !s.takes(len(c.args)):
			return errArity(c.command.Name + "|" + s.Name)
		case s.Flags&MayGrow != 0 && c.isFull():
			return errMemory
		default:
			return s.run(c)
		}
	}
	name := strings.ToUpper(c.command.Name)
	if !isWord(c.args[1], "help") {
		return redisError(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.", c.args[1],
			name))
	}
	if len(c.args) != 2 {
		return errArity(c.command.Name + "|help")
	}
	c.out.Array(len(all))
	for _, s := range all {
		c.out.Simple(name + " " + strings.ToUpper(s.Name) + " " + s.usage)
	}
	return nil
}

// errOptions is Redis's error for a subcommand with wrong options.
func (c *call) errOptions() error {
	return redisError(fmt.Sprintf(
		"ERR unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.", c.args[1],
		strings.ToUpper(c.command.Name)))
}
