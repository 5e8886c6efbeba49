package server

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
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
	args = cloneArgs(args) // the input buffer is refilled during the wait
	c.blockedBytes = blockedCopies * sizeOf(args)
	defer func() { c.blockedBytes = 0 }()
	if c.write() != nil { // the earlier replies must not wait for this one
		c.closing = true
		return
	}
	run := c.consume
	if command.Flags&store.Writes == 0 {
		run = c.follow
	}
	result, err := run(command, args)
	c.reply(func() {
		if err != nil {
			c.out.Error(err.Error())
		} else if len(result) == 0 && !c.closing {
			c.out.NullArray()
		}
		c.out.Buffer = append(c.out.Buffer, result...)
	})
}

// blockedCopies is how often the server holds the arguments of a blocked command.
const blockedCopies = 3

// sizeOf returns the memory of a command's arguments.
func sizeOf(args [][]byte) int {
	bytes := len(args) * argumentSize
	for _, arg := range args {
		bytes += len(arg)
	}
	return bytes
}

func cloneArgs(args [][]byte) [][]byte {
	all := bytes.Join(args, nil)
	args = slices.Clone(args)
	for i, arg := range args {
		args[i], all = all[:len(arg):len(arg)], all[len(arg):]
	}
	return args
}

// consume runs a blocking command that takes elements. It returns no reply if the wait ends without
// one.
func (c *conn) consume(command *store.Command, args [][]byte) ([]byte, error) {
	b := blocking{waiter: c.server.waiters.add(command, args),
		conn: c, command: command, args: args}
	defer c.server.waiters.remove(b.waiter)
	result, err := b.try()
	if err == nil && len(result) == 0 {
		return b.await()
	}
	return result, err
}

// try runs the command. If there is no reply, the command is now blocked, either in the replicated
// store or in a local queue.
func (b *blocking) try() ([]byte, error) {
	c := b.conn
	queues := b.waited || !c.server.waiters.parks.Load()
	if queues { // enqueue first, so that no change is missed
		c.server.waiters.enqueue(b.waiter, c.database, b.command.Sources(b.args))
	}
	wait.Poll(b.unparked)
	r := store.Park(b.ticket, b.args)
	r.Waited, b.waited = b.waited, true
	result, err := c.request(r, false)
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
	result, err := s.runWatched(writes, func() (store.Result, error) { return s.write(r) })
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

// error returns the unblocked client's error, which may be nil.
func (u unblocking) error() error {
	if u == asError {
		return errors.New("UNBLOCKED client unblocked via CLIENT UNBLOCK")
	}
	return nil
}

// blockedWait has what ends a blocked client's wait, besides its data and conn.unblocked.
type blockedWait struct {
	over <-chan time.Time // the command's timeout
	gone chan struct{}    // closed once the client has disconnected
	end  func()
}

// beginWait marks the client as blocked, until the caller calls end.
func (c *conn) beginWait(command *store.Command, args [][]byte) blockedWait {
	c.updateInfo()
	wait.Poll(c.unblocked) // left over from an earlier wait
	gone, stop := c.listen()
	c.blocked.Store(true)
	c.server.waiters.count.Add(1)
	w := blockedWait{gone: gone, end: func() {
		c.server.waiters.count.Add(-1)
		c.blocked.Store(false)
		stop()
	}}
	if timeout, _ := command.Timeout(args); timeout > 0 {
		w.over = time.After(timeout)
	}
	return w
}

// await waits for the command's reply. It returns nil on timeout or if the client disconnects.
func (b *blocking) await() (reply []byte, err error) {
	c := b.conn
	w := c.beginWait(b.command, b.args)
	defer w.end()
	defer b.cancel()
	for err == nil && len(reply) == 0 {
		isOver := false
		select {
		case how := <-c.unblocked:
			return nil, how.error()
		case <-w.over:
			isOver = true
		case <-w.gone:
		case <-b.ready:
		case <-b.unparked:
		}
		if wait.Poll(w.gone) {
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
	c.releaseClaims()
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
