package server

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/store"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/replica"
)

// blocking is a blocking command in progress: see waiters.
type blocking struct {
	*waiter
	conn    *conn
	command *store.Command
	args    [][]byte
	waited  bool
	parked  bool // it waits in the replicated store
}

// block runs a command that waits until a key has an element.
func (c *conn) block(command *store.Command, args [][]byte) {
	args = slices.Clone(args)
	for i := range args {
		args[i] = bytes.Clone(args[i]) // the input buffer is refilled during the wait
	}
	if err := c.pin(command, args); err != nil {
		c.reply(func() { c.out.Error(err.Error()) })
		return
	}
	if c.write() != nil { // the earlier replies must not wait for this one
		c.closing = true
		return
	}
	b := blocking{waiter: c.server.waiters.add(command, args),
		conn: c, command: command, args: args}
	defer c.server.waiters.remove(b.waiter)
	result, err := b.try()
	if err == nil && len(result) == 0 {
		result, err = b.await()
	}
	c.reply(func() {
		if err != nil {
			c.out.Error(err.Error())
		} else if len(result) == 0 && !c.closing {
			c.out.NullArray()
		}
		c.out.Buffer = append(c.out.Buffer, result...)
	})
}

// pin resolves each "$" ID of XREAD to the stream's current last ID.
func (c *conn) pin(command *store.Command, args [][]byte) error {
	isLast := func(arg []byte) bool { return string(arg) == "$" }
	if command.Name != "xread" || !slices.ContainsFunc(args, isLast) {
		return nil
	}
	pin := func() { c.server.Store.Pin(c.database, args) }
	if c.stale && c.server.mayReadStale() {
		c.server.replica.Peek(pin)
		return nil
	}
	return c.readKeys(command.Keys(args), pin)
}

// try runs the command. If there is no reply, the command is now blocked, either in the replicated
// store or in a local queue.
func (b *blocking) try() ([]byte, error) {
	c := b.conn
	queues := b.waited || !b.takes || !c.server.waiters.parks.Load()
	if queues { // enqueue first, so that no change is missed
		c.server.waiters.enqueue(b.waiter, c.database, b.command.Sources(b.args))
	}
	wait.Poll(b.unparked)
	r := store.Park(b.ticket, b.args)
	r.Waited, b.waited = b.waited, true
	result, err := c.request(r, !b.takes)
	b.parked = err == nil && len(result.Replies) == 0
	if b.parked {
		c.server.waiters.parks.Store(true)
		c.server.waiters.dequeue(b.waiter)
		wait.Poll(b.ready)
	}
	switch {
	case !store.IsNull(result.Replies):
		return result.Replies, err
	case !queues:
		return b.try()
	}
	return nil, nil
}

// collect removes the blocked command from the store, and returns its reply if it was served.
func (b *blocking) collect() ([]byte, error) {
	if !b.parked {
		return nil, nil
	}
	b.parked = false
	reply, err := b.conn.server.unpark(store.Collect(b.ticket))
	if errors.Is(err, replica.ErrUnknown) {
		b.conn.closing = true
		b.conn.Close()
	}
	return reply, err
}

// cancel removes the blocked command from the store and puts back any elements it took.
func (b *blocking) cancel() {
	if b.parked {
		_, _ = b.conn.server.unpark(store.Cancel(b.ticket)) // on failure cancelAbandoned retries
	}
}

// unpark runs a store.Collect or store.Cancel request, even during CLIENT PAUSE.
func (s *Server) unpark(r *store.Request) (reply []byte, err error) {
	r.Wall = s.wallTime(time.Now())
	result, err := s.runWatched(writes, func() (store.Result, error) { return s.run(r, writes) })
	return result.Replies, err
}

const (
	collectTimeout  = 1500 * time.Millisecond // for a replica to collect its oldest reply
	collectInterval = 500 * time.Millisecond  // between scans of the blocked commands
)

// cancelAbandoned cancels the blocked commands of clients and replicas that are gone, until the
// server ends.
func (s *Server) cancelAbandoned() {
	var oldest map[uint16]uncollected
	for ; s.ended.Err() == nil; s.sleep(collectInterval) {
		var tickets []store.Ticket
		polls := int(s.quorum.atLeast(collectTimeout) / collectInterval)
		s.replica.Peek(func() { tickets, oldest = s.waiters.abandoned(oldest, polls) })
		if len(tickets) > 0 {
			_, _ = s.unpark(store.Cancel(tickets...)) // on failure the next scan retries
		}
	}
}

// unblocking is the mode of CLIENT UNBLOCK.
type unblocking int

const (
	asTimeout unblocking = iota
	asError
)

// await waits for the command's reply. It returns nil on timeout or if the client disconnects.
func (b *blocking) await() (reply []byte, err error) {
	c := b.conn
	c.updateInfo()
	wait.Poll(c.unblocked) // left over from an earlier wait
	gone, stop := c.listen()
	defer stop()
	c.blocked.Store(true)
	defer c.blocked.Store(false)
	c.server.waiters.count.Add(1)
	defer c.server.waiters.count.Add(-1)
	defer b.cancel()
	var over <-chan time.Time
	if timeout, _ := b.command.Timeout(b.args); timeout > 0 {
		over = time.After(timeout)
	}
	for err == nil && len(reply) == 0 {
		isOver := false
		select {
		case how := <-c.unblocked:
			if how == asError {
				err = errors.New("UNBLOCKED client unblocked via CLIENT UNBLOCK")
			}
			return nil, err
		case <-over:
			isOver = true
		case <-gone:
		case <-b.ready:
		case <-b.unparked:
		}
		if wait.Poll(gone) {
			c.closing = true
			return nil, nil
		}
		reply, err = b.collect()
		if isOver {
			return reply, nil // if collect failed, cancelAbandoned puts the elements back
		}
		if err == nil && len(reply) == 0 {
			reply, err = b.try()
		}
	}
	return reply, err
}

// listen reads ahead until stop is called, to detect that a blocked client has disconnected, and to
// let it send the rest of its pipeline.
func (c *conn) listen() (gone chan struct{}, stop func()) {
	gone, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for ; c.checkInput(); c.noteInput() {
			if err := c.in.readAhead(); errors.Is(err, os.ErrDeadlineExceeded) {
				return
			} else if err != nil {
				break
			}
		}
		close(gone)
	}()
	return gone, func() {
		_ = c.SetReadDeadline(time.Unix(1, 0))
		<-ended
		_ = c.SetReadDeadline(time.Time{})
	}
}

func unblockHere(s *Server, _ *conn, args [][]byte) ([]string, error) {
	if len(args) > 4 {
		return nil, errSubcommand(args)
	}
	how := asTimeout
	if len(args) == 4 {
		switch word(args[3]) {
		case "timeout":
		case "error":
			how = asError
		default:
			return nil, errors.New("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		}
	}
	id, err := strconv.ParseInt(string(args[2]), 10, 64)
	if err != nil {
		return nil, errNotInteger
	}
	other := s.clients.get(uint64(id))
	if other == nil || !other.blocked.Load() {
		return []string{"0"}, nil
	}
	select {
	case other.unblocked <- how:
	default:
	}
	return []string{"1"}, nil
}
