package server

import (
	"errors"
	"fmt"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// command is a command that the server answers, without the store. One with subcommands has a row
// for each, named "client|id".
type command struct {
	store.Command
	flags flags
	run   func(c *conn, args [][]byte) error // an error is the reply
}

// flags say when a command may run.
type flags uint16

const (
	beforeAuth      flags = 1 << iota // before the client has given the password
	whileSubscribed                   // in RESP2, while the client is subscribed
	direct                            // after MULTI it runs at once
	parent                            // it has subcommands
	crossProtocol                     // an HTTP line: close the connection
	refuses                           // unsupported: it only returns an error
	untimed                           // not for the slow log: secret, endless, or timed elsewhere
	subscribes                        // it only changes the subscriptions: see commitSubscriptions
	joinsBurst                        // it runs before the queued commands, and orders its reply
	abortsMulti                       // after MULTI it is refused at once, as in Redis
)

// tables has the commands by topic.
var tables = [][]command{connectionCommands, clientCommands, transactionCommands,
	subscriptionCommands, sentinelCommands, infoCommands, commandCommands, diskCommands,
	configCommands, exportCommands, trackingCommands, slowLogCommands, stubCommands}

var commands = map[string]*command{}

func init() {
	for _, table := range tables {
		for i := range table {
			commands[table[i].Name] = &table[i]
		}
	}
}

// redisError is for error texts that end with a period, which linters reject in errors.New.
type redisError string

func (e redisError) Error() string { return string(e) }

func row(name string, arity int, f flags, run func(c *conn, args [][]byte) error) command {
	return command{store.Command{Name: name, Arity: arity, Flags: store.NoScript}, f, run}
}

// lookup returns the command of the server that args call, or nil if there is none. The error says
// that the number of arguments is wrong, or that there is no such subcommand.
func lookup(args [][]byte) (*command, error) {
	var name [32]byte // on the stack: most commands are the store's
	if len(args[0]) > len(name) {
		return nil, nil
	}
	own := commands[string(lower(name[:0], args[0]))]
	if own == nil {
		return nil, nil
	}
	if own.flags&parent != 0 && len(args) > 1 {
		sub := commands[own.Name+"|"+strings.ToLower(string(args[1]))]
		if sub == nil {
			return own, redisError(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.",
				args[1], strings.ToUpper(own.Name)))
		}
		own = sub
	}
	if own.Arity >= 0 && len(args) != own.Arity || len(args) < -own.Arity {
		return own, fmt.Errorf("ERR wrong number of arguments for '%s' command", own.Name)
	}
	return own, nil
}

// errSubcommand is Redis's error for a subcommand with too many arguments.
func errSubcommand(args [][]byte) error {
	return redisError(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. "+
		"Try %s HELP.", args[1], strings.ToUpper(string(args[0]))))
}

func lower(to, name []byte) []byte {
	for _, b := range name {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		to = append(to, b)
	}
	return to
}

// refusal returns an unsupported command that replies with the reason.
func refusal(name string, arity int, f flags, why string) command {
	err := errors.New("ERR " + why)
	return row(name, arity, f|refuses, func(*conn, [][]byte) error { return err })
}

// say returns a handler with a constant reply.
func say(write func(out *store.Replies)) func(*conn, [][]byte) error {
	return func(c *conn, _ [][]byte) error {
		write(&c.out)
		return nil
	}
}

func ok(out *store.Replies) { out.Simple("OK") }

// replyOK ends a command that has succeeded.
func (c *conn) replyOK() error {
	ok(&c.out)
	return nil
}
