package store

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// Command describes a command. COMMAND INFO reports the exported fields.
type Command struct {
	Name  string // in lower case
	Arity int    // arguments, the name included; -n: n or more
	Flags Flags
	// First and Last are the argument indexes of the keys, and Step is their stride. A negative
	// Last counts from the end. All are 0 if no key has a fixed position: see Keys.
	First, Last, Step int

	isTaker bool // see takers
	handler any  // a handler, whose type must not show here: see the package comment
}

// handler runs a command. An error is the reply, and nothing may have changed.
type handler func(c *call) error

// commandRow is a Command as the tables write it.
type commandRow struct {
	name              string
	arity             int
	flags             Flags
	first, last, step int
	run               handler
}

func (r commandRow) command() *Command {
	return &Command{Name: r.name, Arity: r.arity, Flags: r.flags, First: r.first, Last: r.last,
		Step: r.step, handler: r.run, isTaker: slices.Contains(takers, r.name)}
}

// OnlyReads reports whether a call of the command may skip the log. args must have its arity.
// Besides the commands with the flag Reads that is SCRIPT EXISTS, which redis-py sends before each
// pipeline that has a script.
func (c *Command) OnlyReads(args [][]byte) bool {
	return c.Flags&Reads != 0 || (c.Name == "script" && isWord(args[1], "exists"))
}

// Flags says what a command does.
type Flags uint16

// The flags have the names that COMMAND INFO gives them.
const (
	Reads    Flags = 1 << iota // readonly: it changes nothing, and may skip the log
	Writes                     // write
	MayGrow                    // denyoom: it may take more memory
	Fast                       // fast
	Blocks                     // blocking: it may wait until there is an element
	Movable                    // movablekeys: a count or a keyword says where the keys are
	NoScript                   // noscript
)

// commands has all commands by name.
var commands = map[string]*Command{}

func init() {
	for _, table := range [][]commandRow{
		stringCommands, bitmapCommands, keyCommands, expiryCommands, sortCommands,
		hashCommands, listCommands, setCommands, sortedSetCommands, streamCommands,
		publishCommands, scriptCommands, dumpCommands, settingCommands,
	} {
		for _, row := range table {
			commands[row.name] = row.command()
		}
	}
	noteCosts()
}

// Commands returns all commands, in no order.
func Commands() iter.Seq[*Command] { return maps.Values(commands) }

// Lookup returns a command by its name in any case, or nil.
func Lookup(name []byte) *Command {
	if c := fastLookup(name); c.Command != nil {
		return c.Command
	}
	return inAnyCase(commands, name)
}

// inAnyCase looks a word up in lower case. It allocates nothing for a short word in ASCII.
func inAnyCase[V any](words map[string]V, word []byte) V {
	var lower [32]byte
	for i, b := range word {
		if i == len(lower) || b >= utf8.RuneSelf { // the lower case of some of these is in ASCII
			return words[strings.ToLower(string(word))]
		}
		lower[i] = b
		if 'A' <= b && b <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return words[string(lower[:len(word)])]
}

// Check returns the command that args call, or Redis's error if there is none or the number of
// arguments is wrong.
func Check(args [][]byte) (*Command, error) { return check(Lookup(args[0]), args) }

func check(command *Command, args [][]byte) (*Command, error) {
	switch {
	case command == nil:
		return nil, errUnknown(args)
	case !command.takes(len(args)):
		return nil, errArity(command.Name)
	}
	return command, nil
}

// takes reports whether the command accepts n arguments, including its name.
func (c *Command) takes(n int) bool { return n == c.Arity || c.Arity < 0 && n >= -c.Arity }

// errUnknown shows the first arguments, as Redis does.
func errUnknown(args [][]byte) error {
	var shown strings.Builder
	for _, arg := range args[1:] {
		if shown.Len() >= 128 {
			break
		}
		fmt.Fprintf(&shown, "'%.*s' ", 128-shown.Len(), arg)
	}
	return fmt.Errorf("ERR unknown command '%.128s', with args beginning with: %s", args[0],
		&shown)
}

// flagNames has the names by bit.
var flagNames = []string{"readonly", "write", "denyoom", "fast", "blocking", "movablekeys", "noscript"}

// Names returns the flags as COMMAND INFO calls them.
func (f Flags) Names() (names []string) {
	for bit, name := range flagNames {
		if f&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return names
}
