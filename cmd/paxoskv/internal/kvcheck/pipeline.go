package main

import (
	"bufio"
	"bytes"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// pipeline is a pseudo-command that sends transactions and other commands at once. Each command of
// its arguments follows a separator. It returns an array with the replies to all of them.
const (
	pipeline  = "pipeline"
	separator = ";;"
)

// step returns a command for a session. Now and then that is a pipeline.
func (d *generator) step() command {
	if d.random.IntN(25) > 0 {
		return d.command()
	}
	all := command{args: argsOf(pipeline)}
	var comparisons []comparison
	add := func(c command) {
		all.args = slices.Concat(all.args, argsOf(separator), c.args)
		comparisons = append(comparisons, c.same)
	}
	if first := d.pipelined(false); d.random.IntN(2) == 0 {
		at := slices.IndexFunc(first.args, isKey)
		if at > 0 {
			add(command{[][]byte{[]byte(watch), first.args[at]}, exact})
		}
		add(first)
	}
	for range 1 + d.random.IntN(4) {
		add(command{argsOf("multi"), exact})
		var queued []comparison
		for range d.random.IntN(4) {
			c := d.pipelined(true)
			add(command{c.args, exact})
			queued = append(queued, c.same)
		}
		add(command{argsOf("exec"), itemwise(queued)})
		if d.random.IntN(3) == 0 {
			add(d.pipelined(false))
		}
	}
	all.same = itemwise(comparisons)
	return all
}

// pipelined returns a command that needs no more than one request to Redis: see talk.
func (d *generator) pipelined(inTransaction bool) command {
	for {
		c := d.command()
		info := store.Lookup(c.args[0])
		unfit := !inTransaction && info != nil && info.Flags&store.Blocks != 0
		talks := scans(c.args) || sortedKey(c.args) != nil || isCutOff(c.args)
		if !unfit && !talks && !slices.ContainsFunc(c.args, touchesMore) {
			return c
		}
	}
}

// itemwise compares two arrays with a comparison for each item.
func itemwise(comparisons []comparison) comparison {
	return func(a, b reply) bool {
		if len(a.items) != len(comparisons) || len(b.items) != len(comparisons) {
			return exact(a, b)
		}
		for i, same := range comparisons {
			if !same(a.items[i], b.items[i]) {
				return false
			}
		}
		return a.kind == b.kind && a.text == b.text
	}
}

// commandsOf returns the commands of a pipeline.
func commandsOf(args [][]byte) (commands [][][]byte) {
	for _, arg := range args[1:] {
		if string(arg) == separator {
			commands = append(commands, nil)
		} else {
			commands[len(commands)-1] = append(commands[len(commands)-1], arg)
		}
	}
	return commands
}

func (r *redis) pipeline(args [][]byte) (all reply, err error) {
	commands := commandsOf(args)
	for _, c := range commands {
		r.send(c)
	}
	all.kind = '*'
	all.items, err = r.receive(nil, len(commands))
	return all, err
}

// pipeline runs all commands as one burst, and adds the replies that are a server's own.
func (l *local) pipeline(args [][]byte) (all reply, err error) {
	if countsEnded(args) {
		l.removeEnded()
	}
	burst := store.Request{Protocol: l.request.Protocol, Database: l.request.Database}
	all.kind = '*'
	burst.Commands, all.items = l.queue(commandsOf(args))
	result, same := l.apply(burst, l.now())
	if !same {
		return differently, nil
	}
	l.request.Database = int(result[0])
	rest := bufio.NewReader(bytes.NewReader(result[1:]))
	for i := 0; i < len(all.items) && err == nil; i++ {
		if all.items[i].kind == 0 {
			all.items[i], err = readReply(rest)
		}
	}
	return all, err
}

// queue returns the burst that a server makes of commands, and a reply to each command. Those that
// the store must give are zero.
func (l *local) queue(commands [][][]byte) (burst [][][]byte, replies []reply) {
	var watches []store.Watch
	var queued [][][]byte
	open, refused := false, false
	for _, args := range commands {
		answer := reply{kind: '+', text: "OK"}
		_, err := store.CheckQueued(args)
		switch name := string(args[0]); {
		case name == watch:
			watches = append(watches, l.replicas[0].Watch(l.request.Database, args[1]))
		case name == "multi":
			open, refused = true, false
		case name == "exec":
			answer = reply{kind: '-',
				text: "EXECABORT Transaction discarded because of previous errors."}
			if !refused {
				burst, answer = append(burst, store.Transaction(watches, queued)), reply{}
			}
			watches, queued = nil, nil
			open = false
		case !open:
			burst, answer = append(burst, args), reply{}
		case err != nil:
			answer, refused = reply{kind: '-', text: oneLine.Replace(err.Error())}, true
		default:
			queued, answer.text = append(queued, args), "QUEUED"
		}
		replies = append(replies, answer)
	}
	return burst, replies
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")
