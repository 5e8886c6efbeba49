package main

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// lapse is a pseudo-command that lets the time of some keys end. In the store they wait for their
// removal behind a crowd of others, while the next commands run. Redis deletes them, since commands
// must not be able to tell the two apart. So do running replicas, whose clock cannot be set.
//
// With watchFirst, the other client watches the first key just before it ends: see watching.
const (
	lapse      = "lapse"
	watchFirst = "lapse-watched"
)

// setBacklog sets enough keys for three requests, each of which removes a thousand.
var setBacklog = func() (commands [][][]byte) {
	for i := range 3000 {
		commands = append(commands, argsOf(fmt.Sprint("set crowd:", i, " 1 px 1")))
	}
	return commands
}()

func argsOf(line string) [][]byte { return bytes.Fields([]byte(line)) }

func lapses(args [][]byte) bool { return string(args[0]) == lapse || string(args[0]) == watchFirst }

// withBacklog returns a command as watching does. Now and then some of its keys end just before.
func (d *generator) withBacklog(c command) []command {
	commands := d.watching(c)
	if d.random.IntN(60) > 0 {
		return commands
	}
	args := argsOf(lapse)
	for _, arg := range c.args {
		if isKey(arg) && d.random.IntN(4) > 0 {
			args = append(args, arg)
		}
	}
	if len(args) > 1 && d.random.IntN(4) == 0 {
		args[0] = []byte(watchFirst)
		return []command{{args, exact}, {argsOf(touched + " " + lapse), exact}, c}
	}
	return append([]command{{args, exact}}, commands...)
}

func (r *redis) lapse(args [][]byte) (reply, error) {
	if string(args[0]) == watchFirst {
		if _, err := r.watch([][]byte{[]byte(watch), args[1]}); err != nil {
			return reply{}, err
		}
	}
	setting, err := r.askf("config get notify-keyspace-events")
	if err != nil {
		return reply{}, err
	}
	restore := append(argsOf("config set notify-keyspace-events"), []byte(setting.items[1].text))
	r.send(argsOf("config set notify-keyspace-events d"))
	r.send(append(argsOf("del nothing"), args[1:]...))
	r.send(restore)
	_, err = r.receive(nil, 3)
	return boolean(false), err
}

func (l *local) lapse(args [][]byte) reply {
	l.removeEnded()
	heard, now := len(l.heard), l.now()
	l.apply(store.Request{Protocol: 2, Commands: setBacklog}, now)
	ending := store.Request{Protocol: 2, Database: l.request.Database}
	for _, key := range args[1:] {
		ending.Commands = append(ending.Commands, [][]byte{[]byte("pexpire"), key, []byte("2")})
	}
	l.apply(ending, now)
	l.heard = l.heard[:heard]
	if string(args[0]) == watchFirst {
		l.watch([][]byte{[]byte(watch), args[1]})
	}
	l.skipped += 5 * time.Millisecond
	l.apply(store.Request{Protocol: 2}, l.now()) // as a server does before a WATCH
	return boolean(false)
}

// removeEnded lets the backlog end.
func (l *local) removeEnded() {
	for {
		now := l.now()
		if _, next, _ := l.replicas[0].NextExpiry(); next > now {
			return
		}
		l.apply(store.Request{Protocol: 2}, now)
	}
}

// countsEnded reports whether a command counts ended keys that are not yet removed, as in Redis.
func countsEnded(args [][]byte) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == "dbsize" })
}
