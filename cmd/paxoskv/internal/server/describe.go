package server

import (
	"errors"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// commandCommands lacks COMMAND DOCS on purpose. After an error, redis-cli and valkey-cli take
// their help and hints from their own tables.
var commandCommands = []command{
	row("command", -1, parent, func(c *conn, _ [][]byte) error {
		all := c.allCommands()
		c.out.Array(len(all))
		for _, command := range all {
			c.describe(command)
		}
		return nil
	}),
	row("command|count", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Int(int64(len(c.allCommands())))
		return nil
	}),
	row("command|info", -2, 0, func(c *conn, args [][]byte) error {
		if len(args) == 2 {
			return commands["command"].run(c, nil)
		}
		c.out.Array(len(args) - 2)
		for _, name := range args[2:] {
			c.describe(c.find(name))
		}
		return nil
	}),
	row("command|list", -2, 0, listCommands),
	row("command|getkeys", -3, 0, getKeys),
}

// find returns a supported server or store command, or nil.
func find(name []byte) *store.Command {
	switch own := commands[word(name)]; {
	case own == nil:
		return store.Lookup(name)
	case own.flags&(crossProtocol|refuses) == 0:
		return &own.Command
	}
	return nil
}

// find returns a command of the client's port, or nil.
func (c *conn) find(name []byte) *store.Command {
	if !c.offers(word(name)) {
		return nil
	}
	return find(name)
}

// allCommands returns the commands of the client's port sorted by name, without subcommands.
func (c *conn) allCommands() (all []*store.Command) {
	for name, own := range commands {
		if own.flags&(crossProtocol|refuses) == 0 && !strings.Contains(name, "|") {
			all = append(all, &own.Command)
		}
	}
	for command := range store.Commands() {
		if commands[command.Name] == nil {
			all = append(all, command)
		}
	}
	all = slices.DeleteFunc(all, func(one *store.Command) bool { return !c.offers(one.Name) })
	slices.SortFunc(all, func(a, b *store.Command) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// describe writes a command's COMMAND INFO entry.
func (c *conn) describe(command *store.Command) {
	if command == nil {
		c.out.Null()
		return
	}
	c.out.Array(10)
	c.out.Text(command.Name)
	c.out.Int(int64(command.Arity))
	flags := command.Flags.Names()
	c.out.Set(len(flags))
	for _, flag := range flags {
		c.out.Simple(flag)
	}
	c.out.Int(int64(command.First))
	c.out.Int(int64(command.Last))
	c.out.Int(int64(command.Step))
	for range 4 { // ACL categories, tips, key specifications, subcommands
		c.out.Array(0)
	}
}

func listCommands(c *conn, args [][]byte) error {
	all := c.allCommands()
	switch {
	case len(args) == 2:
	case len(args) == 5 && word(args[2]) == "filterby" && word(args[3]) == "pattern":
		like := lower(nil, args[4])
		all = slices.DeleteFunc(all,
			func(command *store.Command) bool { return !store.Match(like, []byte(command.Name)) })
	default:
		return errSyntax
	}
	c.out.Array(len(all))
	for _, command := range all {
		c.out.Text(command.Name)
	}
	return nil
}

func getKeys(c *conn, args [][]byte) error {
	args = args[2:]
	command := c.find(args[0])
	switch {
	case command == nil:
		return errors.New("ERR Invalid command specified")
	case command.Arity >= 0 && len(args) != command.Arity, len(args) < -command.Arity:
		return errors.New("ERR Invalid number of arguments specified for command")
	}
	keys := command.Keys(args)
	if len(keys) == 0 && !strings.HasPrefix(command.Name, "eval") { // a script may have none
		return errors.New("ERR The command has no key arguments")
	}
	c.out.Array(len(keys))
	for _, key := range keys {
		c.out.Bulk(key)
	}
	return nil
}
