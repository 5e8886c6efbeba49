package server

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/eventloop"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// conn is a client connection. Its goroutine reads a burst of pipelined commands, runs them and
// writes the replies, so commands take effect in order. The event loop may take over this work: see
// Receive.
type conn struct {
	server    *Server
	*endpoint // state shared by the clients of its port
	net.Conn
	id  uint64
	in  input
	out store.Replies // unwritten replies to the current burst

	database      int
	authenticated bool
	trusted       bool // it has been authenticated at some time
	stale         bool // READONLY: stale local reads are allowed
	mute          mute
	notices       []byte // (un)subscribe confirmations, which are sent even if replies are off
	closing       bool
	last          [][]byte // the last command, until updateInfo records it

	waiting [][][]byte // commands for the store, not submitted yet
	reading bool       // all of them are read-only
	acks    []ack      // replies that are due between theirs

	transaction  *transaction // since MULTI
	watches      []store.Watch
	watchedBytes int // memory of watches, if there are any
	exporting    exporting
	cache        *cache // nil unless CLIENT TRACKING is on

	subscriptions                          // see hub
	uncommitted       []subscriptionChange // see commitSubscriptions
	protocol          int                  // RESP version for messages; guarded by hub.mu
	sender            sender
	outbox            outbox
	blocked           atomic.Bool     // in a blocking command
	unblocked         chan unblocking // receives CLIENT UNBLOCK
	info              clientInfo
	busy              atomic.Bool // it has commands to run, so it is not idle
	evicted           atomic.Pointer[eviction]
	subscriptionBytes int   // memory of its subscriptions
	reservedBytes     int64 // see reserveTopics
	blockedBytes      int   // memory of its blocked command

	longCommand, longRequest, longReply claim

	unevicted   context.Context // ends once evicted is set
	noteEvicted context.CancelFunc

	uncommon bool      // this burst had a command that the event loop cannot serve
	turn     uint32    // result of disks.begin for its request on the event loop
	began    time.Time // of that request
}

// mute is the mode of CLIENT REPLY.
type mute int

const (
	replyOn mute = iota
	skipsNext
	skips // suppress the current command's reply
	replyOff
)

func (c *conn) muted() bool { return c.mute >= skips }

// serve runs an admitted connection until it ends.
func (s *Server) serve(n net.Conn, at *endpoint) {
	c := &conn{server: s, endpoint: at, reading: true, unblocked: make(chan unblocking, 1)}
	if tcp, ok := n.(*net.TCPConn); ok && s.loop != nil && !c.isSentinel() {
		n = eventloop.NewConn(tcp, c)
	}
	c.Conn, c.in = n, input{from: n, count: &at.stats.received, resized: c.noteInput}
	c.in.maxMemory, c.in.admit = &s.buffers.maxMemory, c.admitLong
	c.in.isTight = s.buffers.isTight
	c.unevicted, c.noteEvicted = context.WithCancel(context.Background())
	for _, one := range []*claim{&c.longCommand, &c.longRequest, &c.longReply} {
		one.stop = c.unevicted.Done() // its memory no longer counts, so it must not wait with it
	}
	c.setProtocol(2)
	c.setAuthenticated(s.Password == "")
	c.clients.add(c)
	defer c.leave()
	defer c.logEviction()
	defer c.outbox.close(c)
	defer c.Close()
	if s.ended.Err() != nil {
		return // Serve may have missed this connection when it closed all
	}
	malformed := c.run()
	c.releaseClaims()
	c.dropSubscriptions()
	c.stopTracking()
	c.finish(malformed)
}

// run serves commands until the input ends or the connection is to be closed. It reports whether
// that was for a protocol error.
func (c *conn) run() (malformed bool) {
	for !c.closing {
		args, err := c.in.next()
		switch {
		case err == errTooLarge:
			c.refuseTooLarge()
		case err != nil:
			c.submit()
			c.out.Error(err.Error())
			c.closing, malformed = true, true
		case args != nil:
			// A blocking command reads ahead, so args are not valid after take.
			endsCaching := c.cache != nil && c.cache.caching && word(args[0]) != "client"
			c.take(args)
			if endsCaching {
				c.endCaching()
			}
			// Small commands can have huge replies, so flush early.
			if len(c.out.Buffer) > maxBurst && c.write() != nil {
				return false
			}
		case len(c.uncommitted) > 0: // write may read ahead, so look at the input again after it
			c.updateInfo()
			if c.write() != nil {
				return false
			}
		default:
			c.submit()
			c.updateInfo()
			if c.write() != nil || c.server.draining.Load() || !c.awaitInput() {
				return false
			}
		}
	}
	c.submit()
	_ = c.write()
	return malformed
}

// awaitInput waits until the connection's goroutine has work, and reports false if none will come.
func (c *conn) awaitInput() bool {
	c.busy.Store(false)
	defer c.busy.Store(true)
	if c.in.start > 0 { // commands have run, and the next one is admitted anew
		c.releaseClaims()
	}
	return c.checkInput() && (c.tryLoop() || c.fill() == nil)
}

// lingerTimeout is how long a client may be silent before it is closed after a fatal protocol
// error. On a slow link the rest of its command may take much longer.
const lingerTimeout = 10 * time.Second

// finish waits until the queued output is written. It discards input meanwhile, since the client
// may not read before it has sent everything. With linger it goes on until the client closes:
// closing with unread data would reset the connection, and the client might never see an error.
func (c *conn) finish(linger bool) {
	if !linger && c.outbox.isBypassed() {
		return
	}
	c.updateInfo()
	c.busy.Store(false)
	var lingers atomic.Bool
	discarded := make(chan struct{})
	go func() {
		defer close(discarded)
		for buf := make([]byte, 32<<10); ; {
			if _, err := c.socket().Read(buf); err != nil {
				return
			}
			if lingers.Load() {
				_ = c.SetReadDeadline(time.Now().Add(lingerTimeout))
			}
		}
	}()
	c.outbox.finish()
	deadline := time.Now()
	if linger {
		c.shutdown(unix.SHUT_WR)
		deadline = deadline.Add(lingerTimeout)
	}
	lingers.Store(linger)
	_ = c.SetReadDeadline(deadline)
	<-discarded
}

// refuseTooLarge answers a command that input has dropped.
func (c *conn) refuseTooLarge() {
	c.submit()
	if t := c.transaction; t != nil {
		t.refuse()
	}
	if c.mute == skipsNext {
		c.mute = replyOn
		return
	}
	c.reply(func() { c.out.Error(explainTooLarge(c.in.maxMemory.Load()).Error()) })
}

// shutdown closes one direction of the socket, unless the client has gone.
func (c *conn) shutdown(how int) {
	eventloop.Control(c.socket(), func(fd int) { _ = unix.Shutdown(fd, how) })
}

func (c *conn) setAuthenticated(yes bool) {
	c.authenticated, c.in.authenticated, c.trusted = yes, yes, c.trusted || yes
}

// take handles one command. A store command is only queued, and gets its reply in submit.
func (c *conn) take(args [][]byte) {
	if c.mute != skipsNext {
		c.dispatch(args)
		return
	}
	c.submit()
	c.mute = skips
	c.dispatch(args)
	c.submit()
	if c.mute == skips {
		c.mute = replyOn
	}
}

func (c *conn) dispatch(args [][]byte) {
	c.stats.commands.Add(1)
	c.last = args
	if common, _ := store.Common(args); common == nil {
		c.uncommon = true
	}
	own, err := lookup(args)
	own, err = c.restrict(own, args, err)
	may := func(f flags) bool { return own != nil && own.flags&f != 0 }
	if len(c.uncommitted) > 0 && !may(subscribes) {
		args = cloneArgs(args) // the input buffer may be refilled meanwhile
		c.last = args
		if c.write() != nil {
			c.Abort()
			return
		}
	}
	switch {
	case may(crossProtocol): // in any state, since earlier lines may have changed the state
		c.Abort()
		return
	case !c.authenticated && !may(beforeAuth):
		err = redisError("NOAUTH Authentication required.")
	case c.out.Protocol == 2 && c.subscribed() > 0 && !may(whileSubscribed):
		if _, unknown := store.Check(args); own != nil || unknown == nil {
			err = errSubscribed(args[0])
		} else {
			err = unknown
		}
	case err != nil && own != nil && own.Name == "exec":
		err = c.abortExec(err)
	case c.transaction != nil && (err != nil || !may(direct)):
		err = c.enqueue(own, args, err)
	case may(joinsBurst) && err == nil:
		err = own.run(c, args)
	case own != nil && err == nil:
		c.submit()
		began := time.Now()
		c.runOwn(own, args)
		if own.flags&untimed == 0 {
			c.timeRequest(began, [][][]byte{args})
		}
		return
	case err == nil:
		err = c.takeForStore(args)
	}
	if err != nil {
		c.submit()
		c.reply(func() { c.out.Error(err.Error()) })
	}
}

// takeForStore queues a store command. The commands of a burst run as one request, except that a
// blocking command runs alone.
func (c *conn) takeForStore(args [][]byte) error {
	command, err := store.Check(args)
	if err != nil {
		return err
	}
	if command.Waits(args) {
		c.submit()
		if !c.closing {
			c.block(command, args)
		}
		return nil
	}
	c.wait(command, args)
	return nil
}

// wait adds a command to the next store request.
func (c *conn) wait(command *store.Command, args [][]byte) {
	c.waiting = append(c.waiting, args)
	c.reading = c.reading && command.OnlyReads(args)
}

// dropWaiting removes the first n queued commands.
func (c *conn) dropWaiting(n int) {
	c.waiting = slices.Delete(c.waiting, 0, n)
	if len(c.waiting) == 0 && cap(c.waiting) > keptArgs {
		c.waiting = nil
	}
	c.reading = c.reading || len(c.waiting) == 0
}

// complete fills in a request's per-connection settings and timestamp.
func (c *conn) complete(r *store.Request, now time.Time) {
	r.Protocol = c.out.Protocol
	r.Database = c.database
	r.MaxMemory = c.server.defaultMaxMemory()
	r.Wall = c.server.wallTime(now)
	r.Edition = c.server.knownEdition()
}

// maxReplyBytes is the size of a transaction's replies beyond which its server commands fail.
const maxReplyBytes = 512 << 20

var errReplies = errors.New("ERR the replies to the transaction would take more than 512 MB")

// runOwn runs a command that the server answers.
func (c *conn) runOwn(own *command, args [][]byte) {
	c.reply(func() {
		err := errReplies
		if len(c.out.Buffer) < maxReplyBytes {
			err = own.run(c, args)
		}
		if err != nil {
			c.out.Error(err.Error())
		}
	})
}

// reply calls write, which writes a reply, unless the client wants none.
func (c *conn) reply(write func()) {
	before, notices := len(c.out.Buffer), len(c.notices)
	write()
	if c.muted() {
		c.out.Buffer = append(c.out.Buffer[:before], c.notices[notices:]...)
	}
}

// submit runs the queued store commands.
func (c *conn) submit() {
	for len(c.waiting) > 0 {
		c.submitOnce()
		// Flush, since the rest of the burst may produce as much output again.
		if len(c.waiting) > 0 && len(c.out.Buffer) > maxBurst && c.write() != nil {
			c.Abort()
		}
	}
}

// submitOnce sends one request. Commands that the store did not reach stay queued.
func (c *conn) submitOnce() {
	if cap(c.in.args) > fewArgs {
		c.noteInput()
	}
	r := store.Request{Commands: c.waiting}
	result, err := c.request(&r, c.reading)
	if err != nil {
		var failure store.Replies
		failure.Error(err.Error())
		for range c.waiting {
			result.Add(failure.Buffer)
		}
	}
	done := len(c.waiting)
	if result.Unfinished {
		done = result.Len()
	}
	c.reply(func() {
		if len(c.acks) > 0 {
			c.passWithAcks(&result)
		} else if c.pass(result.Replies) {
			result.Recycle()
		}
	})
	c.dropWaiting(done)
}

// pass appends the store's replies to the output. Large ones are written directly, to avoid copying
// up to 512 MB. It reports whether the socket has taken all of them.
func (c *conn) pass(replies []byte) (sent bool) {
	switch {
	case len(replies) > maxBurst && !c.muted() && c.cache == nil: // see outbox.hold
		err := c.write()
		c.out.Buffer = replies
		if err != nil || c.write() != nil {
			c.closing = true
		}
		c.server.buffers.replies.release(&c.longReply)
		return c.outbox.isBypassed()
	case len(c.out.Buffer) == 0:
		c.out.Buffer = replies
	default:
		c.out.Buffer = append(c.out.Buffer, replies...)
	}
	return false
}

// write sends the replies of the burst, and queues those that the socket does not take.
func (c *conn) write() error {
	if len(c.uncommitted) > 0 && !c.commitSubscriptions() {
		c.out.Buffer = nil
		return net.ErrClosed
	}
	b, flush := c.out.Buffer, false
	c.out.Buffer, c.notices = nil, nil // not reused: the store usually allocated the buffer
	if c.outbox.isBypassed() {
		if len(b) == 0 {
			return nil
		}
		n, done := c.sendNow(b)
		c.stats.sent.Add(int64(n))
		if done {
			return nil
		}
		b, flush = b[n:], true
	}
	return c.outbox.replies(c, b, flush)
}
