package main

import (
	"regexp"
	"slices"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// These pseudo-commands belong to another client in database 0. The first makes it watch one key,
// and the second returns whether its transaction would be refused.
const (
	watch   = "watch"
	touched = "touched"
)

var (
	// isKey matches the keys of the tables.
	isKey = regexp.MustCompile(`^[a-z][1-4]$`).Match
	// touchesMore matches words of commands that touch more in the store than in Redis: keys that
	// are missing, and a string that a BITFIELD extends before it fails.
	touchesMore = regexp.MustCompile(`^(flushall|flushdb|swapdb|fail)$`).Match
)

// watching returns a command, now and then between watch and touched for one of its keys.
func (d *generator) watching(c command) []command {
	key := c.args[d.random.IntN(len(c.args))]
	if !isKey(key) || slices.ContainsFunc(c.args, touchesMore) {
		return []command{c}
	}
	return []command{{[][]byte{[]byte(watch), key}, exact}, c,
		{[][]byte{[]byte(touched), c.args[0]}, exact}}
}

func boolean(yes bool) reply {
	if yes {
		return reply{kind: ':', text: "1"}
	}
	return reply{kind: ':', text: "0"}
}

// watch runs watch or touched. Both end an earlier watch.
func (r *redis) watch(args [][]byte) (_ reply, err error) {
	if r.watcher == nil {
		r.watcher, err = r.another() // it ends with the server
		if err != nil {
			return reply{}, err
		}
	}
	w := r.watcher
	w.send([][]byte{[]byte("multi")})
	w.send([][]byte{[]byte("exec")})
	replies, err := w.receive(nil, 2)
	if err != nil || string(args[0]) == touched {
		return boolean(err == nil && replies[1].text == "-1"), err
	}
	_, err = w.ask(args)
	return boolean(false), err
}

func (l *local) watch(args [][]byte) reply {
	exec := store.Request{Protocol: 2, Atomic: true, Watches: l.watched}
	l.watched = nil
	if string(args[0]) == watch {
		l.watched = []store.Watch{l.replicas[0].Watch(0, args[1])}
		return boolean(false)
	}
	result, same := l.apply(exec, l.now())
	if !same {
		return differently
	}
	return boolean(store.IsNull(result[1:]))
}
