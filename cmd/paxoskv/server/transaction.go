package server

import (
	"bytes"
	"errors"
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/store"
)

var transactionCommands = []command{
	row("multi", 1, direct, func(c *conn, _ [][]byte) error {
		if c.transaction != nil {
			return errors.New("ERR MULTI calls can not be nested")
		}
		c.transaction = &transaction{reading: true}
		return c.replyOK()
	}),
	row("exec", 1, direct, exec),
	row("discard", 1, direct, func(c *conn, _ [][]byte) error {
		if c.transaction == nil {
			return errors.New("ERR DISCARD without MULTI")
		}
		c.transaction, c.watches = nil, nil
		return c.replyOK()
	}),
	row("watch", -2, direct, watch),
	row("unwatch", 1, 0, func(c *conn, _ [][]byte) error {
		c.watches = nil
		return c.replyOK()
	}),
}

// transaction is what a client has queued since MULTI.
type transaction struct {
	queued  []queued
	bytes   int
	reading bool // it changes nothing
	refused bool // one of its commands was
}

type queued struct {
	own  *command // of the server; nil: the store runs it
	args [][]byte
}

// enqueue takes a command of a transaction. err is what lookup said.
func (c *conn) enqueue(own *command, args [][]byte, err error) error {
	t := c.transaction
	if own == nil && err == nil {
		var command *store.Command
		if command, err = store.Check(args); err == nil {
			t.reading = t.reading && command.Flags&store.Reads != 0
		}
	}
	copied := make([][]byte, len(args))
	for i, arg := range args {
		copied[i] = bytes.Clone(arg)
		t.bytes += len(arg) + len("$\r\n\r\n")
	}
	if err == nil && t.bytes > largestFrame {
		err = errors.New("ERR the transaction is too large: a transaction may have " +
			strconv.Itoa(largestFrame) + " bytes")
	}
	if err != nil {
		t.queued, t.refused = nil, true
		return err
	}
	if !t.refused {
		t.queued = append(t.queued, queued{own, copied})
	}
	c.submit()
	c.reply(func() { c.out.Simple("QUEUED") })
	return nil
}

func exec(c *conn, _ [][]byte) error {
	t, watches := c.transaction, c.watches
	if t == nil {
		return errors.New("ERR EXEC without MULTI")
	}
	c.transaction, c.watches = nil, nil
	if t.refused {
		return redisError("EXECABORT Transaction discarded because of previous errors.")
	}
	r := store.Request{Atomic: true, Watches: watches}
	for _, q := range t.queued {
		if q.own == nil {
			r.Commands = append(r.Commands, q.args)
		}
	}
	// Only the log's clock can tell whether the time of a watched key is over.
	result, err := c.request(&r, t.reading && len(watches) == 0)
	if err != nil {
		return err
	}
	if len(r.Commands) == len(t.queued) || result.Len() == 0 {
		c.pass(result.Replies)
		return nil
	}
	// The server's commands run between the replies of the store, under another header.
	result.Take(1)
	c.out.Buffer = slices.Grow(c.out.Buffer, len(result.Replies)/16*17) // so that it moves once
	c.out.Array(len(t.queued))
	for _, q := range t.queued {
		if q.own != nil {
			c.runOwn(q.own, q.args)
			continue
		}
		c.out.Buffer = append(c.out.Buffer, result.Take(1)...)
	}
	return nil
}

// mostWatched bounds the bytes of the keys that a client watches. Each takes watchSize besides.
const (
	mostWatched = 1 << 20
	watchSize   = 64
)

// watch notes the versions of keys. The next transaction runs if they are the same then.
func watch(c *conn, args [][]byte) error {
	if c.transaction != nil {
		return errors.New("ERR WATCH inside MULTI is not allowed")
	}
	watched, size := map[place]bool{}, 0
	note := func(database int, key []byte) (isNew bool) {
		p := place{database, string(key)}
		if isNew = !watched[p]; isNew {
			watched[p] = true
			size += len(key) + watchSize
		}
		return isNew
	}
	for _, w := range c.watches {
		note(w.Database, w.Key)
	}
	var more []store.Watch
	for _, key := range args[1:] {
		if note(c.database, key) {
			more = append(more, store.Watch{Database: c.database, Key: bytes.Clone(key)})
		}
	}
	if size > mostWatched {
		return errors.New("ERR too many keys are watched: forget them with UNWATCH")
	}
	err := c.read(func() {
		for i := range more {
			more[i].Version = c.Store.Version(c.database, more[i].Key)
		}
	})
	if err != nil {
		return err
	}
	c.watches = append(c.watches, more...)
	return c.replyOK()
}
