package server

import (
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// follow runs an XREAD that may block. It returns no reply if the wait ends without an entry.
func (c *conn) follow(command *store.Command, args [][]byte) (reply []byte, err error) {
	s := c.server
	s.waitForPause(false)
	began := time.Now()
	r := store.Request{Commands: [][][]byte{args}}
	c.complete(&r, began)
	var reader *store.Reader
	read := func() { reply, reader = s.Store.Follow(&r) }
	if c.stale && s.mayReadStale() {
		s.replica.Peek(read)
	} else {
		err = c.readKeys(command.Keys(args), read)
	}
	c.timeRequest(began, r.Commands)
	if reader == nil {
		return reply, err
	}
	defer reader.Cancel()
	w := c.beginWait(command, args)
	defer w.end()
	select {
	case how := <-c.unblocked:
		return nil, how.error()
	case <-w.gone:
		c.closing = true
	case <-w.over:
	case <-reader.Served:
	}
	select {
	case <-reader.Served:
		return reader.Reply(), nil
	default:
		return nil, nil
	}
}
