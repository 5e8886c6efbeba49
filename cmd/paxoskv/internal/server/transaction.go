package server

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
)

var transactionCommands = []command{
	row("multi", 1, direct|joinsBurst, func(c *conn, _ [][]byte) error {
		if c.transaction != nil {
			return errors.New("ERR MULTI calls can not be nested")
		}
		c.transaction = &transaction{reading: true}
		c.acknowledge("OK")
		return nil
	}),
	row("exec", 1, direct|joinsBurst, exec),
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
	memory  int  // of queued
	reading bool // all commands are read-only
	refused bool // a command was rejected, so EXEC aborts
}

// Memory overhead of a queued command, and of each of its arguments.
const (
	queuedCommandSize = 32
	argumentSize      = 24
)

// refuse makes EXEC abort, and frees the queued commands.
func (t *transaction) refuse() { t.queued, t.memory, t.refused = nil, 0, true }

type queued struct {
	own  *command // of the server; nil: the store runs it
	args [][]byte
}

// enqueue adds a command to the transaction. own and err are the results of lookup.
func (c *conn) enqueue(own *command, args [][]byte, err error) error {
	t := c.transaction
	if own == nil && err == nil {
		var command *store.Command
		command, err = store.CheckQueued(args)
		if err == nil {
			t.reading = t.reading && command.OnlyReads(args)
		}
	}
	if own != nil && err == nil && own.flags&abortsMulti != 0 {
		err = own.run(c, args) // a refusal
	}
	before := t.bytes
	for _, arg := range args {
		t.bytes += len(arg) + len("$\r\n\r\n")
	}
	memory := t.memory + t.bytes - before + queuedCommandSize + len(args)*argumentSize
	if err == nil {
		err = checkTransaction(c.server.buffers.maxMemory.Load(), t.bytes, memory)
	}
	if err != nil {
		t.refuse()
		return err
	}
	if !t.refused {
		t.memory = memory
		t.queued = append(t.queued, queued{own, cloneArgs(args)})
	}
	c.acknowledge("QUEUED")
	return nil
}

// ack is a reply to MULTI or to a queued command. It depends on no earlier command of the burst,
// but must follow their replies.
type ack struct {
	after  int // so many of conn.waiting
	status string
}

// acknowledge replies with a status, without ending the burst.
func (c *conn) acknowledge(status string) {
	if len(c.waiting) > 0 {
		c.acks = append(c.acks, ack{len(c.waiting), status})
		return
	}
	c.reply(func() { c.out.Simple(status) })
}

// passWithAcks is pass for the replies to the first waiting commands, and the acks that follow
// them.
func (c *conn) passWithAcks(result *store.Result) {
	done, passed := result.Len(), 0
	var later []ack
	for _, a := range c.acks {
		if a.after > done {
			later = append(later, ack{a.after - done, a.status})
			continue
		}
		c.pass(result.Take(a.after - passed))
		c.out.Simple(a.status)
		passed = a.after
	}
	c.pass(result.Replies)
	c.acks = later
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
	r.Commands = make([][][]byte, 0, len(t.queued))
	for _, q := range t.queued {
		if q.own == nil {
			r.Commands = append(r.Commands, q.args)
		}
	}
	// Only the replicated clock can tell whether a watched key has expired.
	t.reading = t.reading && len(watches) == 0
	if c.mayJoinBurst(t, &r) {
		c.waiting = append(c.waiting, store.Transaction(watches, r.Commands))
		c.reading = c.reading && t.reading
		return nil
	}
	c.submit()
	var err error
	if !c.closing {
		c.reply(func() { err = c.execAlone(t, &r) })
	}
	return err
}

// abortExec discards the transaction of an EXEC that was refused, and returns the reply.
func (c *conn) abortExec(refusal error) error {
	c.transaction = nil
	c.watches = nil
	return redisError("EXECABORT Transaction discarded because of: " +
		strings.TrimPrefix(refusal.Error(), "ERR "))
}

// mayJoinBurst reports whether a transaction, whose own request would be r, can share that of its
// burst. It must be small, since a burst may already have a command of the largest size.
func (c *conn) mayJoinBurst(t *transaction, r *store.Request) bool {
	size := t.bytes
	if len(r.Watches) > 0 {
		size += c.watchedBytes
	}
	switch {
	case c.server.level.Load() < feature.BurstTransactions, size > maxBurst:
		return false
	case len(r.Commands) < len(t.queued): // the server's own commands run amid its replies
		return false
	}
	return !slices.ContainsFunc(r.Commands, isPublish) || c.server.storeCountsAll()
}

// execAlone runs a transaction as a request of its own.
func (c *conn) execAlone(t *transaction, r *store.Request) error {
	result, err := c.request(r, t.reading)
	if err != nil {
		return err
	}
	if len(r.Commands) == len(t.queued) || result.Len() == 0 {
		c.pass(result.Replies)
		return nil
	}
	// Interleave the server's commands with the store's replies, under a new array header.
	result.Take(1)
	c.out.Buffer = slices.Grow(c.out.Buffer, len(result.Replies)/16*17) // reallocate only once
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

// maxWatched bounds the bytes of a client's watched keys. watchSize is the overhead for each key.
const (
	maxWatched = 1 << 20
	watchSize  = 64
)

// watch records the versions of keys. The next transaction runs only if they are unchanged.
func watch(c *conn, args [][]byte) error {
	if c.transaction != nil {
		return errors.New("ERR WATCH inside MULTI is not allowed")
	}
	watched, size := map[databaseKey]bool{}, 0
	note := func(database int, key []byte) (isNew bool) {
		p := databaseKey{database, string(key)}
		isNew = !watched[p]
		if isNew {
			watched[p] = true
			size += len(key) + watchSize
		}
		return isNew
	}
	for _, w := range c.watches {
		note(w.Database, w.Key)
	}
	var keys [][]byte
	for _, key := range args[1:] {
		if note(c.database, key) {
			keys = append(keys, bytes.Clone(key))
		}
	}
	if size > maxWatched {
		return errors.New("ERR too many keys are watched: forget them with UNWATCH")
	}
	var more []store.Watch
	err := c.readKeys(keys, func() {
		for _, key := range keys {
			more = append(more, c.server.Store.Watch(c.database, key))
		}
	})
	if err != nil {
		return err
	}
	c.watches, c.watchedBytes = append(c.watches, more...), size
	return c.replyOK()
}
