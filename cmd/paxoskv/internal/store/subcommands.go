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
		return errUnknownSubcommand(name, c.args[1])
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

// arities has the Command.Arity of each subcommand of one command.
type arities map[string]int

func (all subcommands) arities() arities {
	a := arities{"help": 2}
	for _, s := range all {
		a[s.Name] = s.Arity
	}
	return a
}

// check returns the name of the subcommand that args call, or Redis's error if there is none or the
// number of arguments is wrong.
func (a arities) check(command string, args [][]byte) (name string, err error) {
	name = strings.ToLower(string(args[1]))
	arity, ok := a[name]
	switch {
	case !ok:
		return "", errUnknownSubcommand(command, args[1])
	case !(&Command{Arity: arity}).takes(len(args)):
		return "", errArity(command + "|" + name)
	}
	return name, nil
}

// subcommandArities has the commands with subcommands, except CONFIG, which the server checks.
var subcommandArities = map[string]arities{
	"memory": memoryArities(), "object": objectArities, "script": scriptArities,
	"xgroup": groupSubcommands.arities(), "xinfo": streamInfoSubcommands.arities(),
}

// CheckQueued is Check for a command after MULTI. It checks the subcommand too, since a wrong one
// must discard the transaction before any of it runs.
func CheckQueued(args [][]byte) (*Command, error) {
	command, err := Check(args)
	if err != nil {
		return nil, err
	}
	if a := subcommandArities[command.Name]; a != nil {
		_, err = a.check(command.Name, args)
	}
	return command, err
}

func errUnknownSubcommand(command string, word []byte) error {
	return redisError(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.", word,
		strings.ToUpper(command)))
}

// errOptions is Redis's error for a subcommand with wrong options.
func (c *call) errOptions() error {
	return redisError(fmt.Sprintf(
		"ERR unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.", c.args[1],
		strings.ToUpper(c.command.Name)))
}
