package server

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/internal/wait"
)

// buffers keeps the clients of all ports within their account.
type buffers struct {
	account
	commands, replies, log admission // of long ones: see the account's shares

	futile   atomic.Int64  // up to this total, shed has just found nobody to close
	exceeded chan struct{} // wakes watchClients
	changing sync.Mutex    // held by fitBuffers and shed

	maxInput, maxOutput recentMax // of one client
}

func (b *buffers) init() {
	b.exceeded = make(chan struct{}, 1)
	b.commands.capacity = b.forLongCommands
	b.replies.capacity = b.forLongReplies
	b.log.capacity = b.forLog
}

// recentMax is the largest value of the current and the previous period.
type recentMax struct{ current, previous atomic.Int64 }

func (m *recentMax) note(n int) {
	if int64(n) > m.current.Load() { // a lost race is made up for by checkClients
		m.current.Store(int64(n))
	}
}

func (m *recentMax) rotate()     { m.previous.Store(m.current.Swap(0)) }
func (m *recentMax) load() int64 { return max(m.current.Load(), m.previous.Load()) }

// fitBuffers derives the limit on all buffers from the settings.
func (s *Server) fitBuffers() {
	b := &s.buffers
	b.changing.Lock()
	defer b.changing.Unlock()
	switch l, maxMemory := s.limits.Load(), b.maxMemory.Load(); {
	case l.memoryPercent > 0 && maxMemory > 0:
		b.fit(max(1, int64(float64(maxMemory)*float64(l.memoryPercent)/100)), false)
	case l.memory == fitsMemory:
		b.fit(b.processMemory.Load()/accountShare, true)
	default:
		b.fit(l.memory, false)
	}
}

// noteInput publishes the size of the input. Only the current reader of the connection may call it.
func (c *conn) noteInput() {
	c.info.mu.Lock()
	defer c.info.mu.Unlock()
	c.info.unread, c.info.input = c.in.unread(), c.in.size()
	c.recount()
}

// recount brings the server's total up to date with c.info. The caller holds info.mu. It may run on
// the event loop, so it leaves any eviction to watchClients.
func (c *conn) recount() {
	s, b := &c.info, &c.server.buffers
	held := s.input + s.retained
	if held == s.held || s.released {
		return
	}
	b.input.Add(int64(held - s.held))
	b.maxInput.note(s.input)
	if held > s.held && b.isOver() {
		wait.Wake(b.exceeded)
	}
	s.held = held
}

// releaseInput takes a connection that is about to end out of the server's total.
func (c *conn) releaseInput() {
	c.info.mu.Lock()
	defer c.info.mu.Unlock()
	c.server.buffers.input.Add(int64(-c.info.held))
	c.info.held, c.info.released = 0, true
}

// checkInput reports whether the client may go on. It closes one that has too much unparsed input.
func (c *conn) checkInput() bool {
	if unread, limit := c.in.unread(), c.server.limits.Load().query; int64(unread) > limit {
		c.evict(eviction{overQuery, unread, limit})
	}
	c.server.shed() // busy connections can keep watchClients from running for a long time
	return c.evicted.Load() == nil
}

// checkOutput enforces the hard limits after the client's output of a class has grown to bytes.
func (c *conn) checkOutput(class, bytes int) {
	c.server.buffers.maxOutput.note(bytes)
	if limit := c.server.limits.Load().output[class].hard; limit > 0 && int64(bytes) > limit {
		c.evict(eviction{overOutput, bytes, limit})
	}
	if class == replyClass && !c.trusted && bytes > maxOutputNoAuth {
		c.evict(eviction{overNoAuth, bytes, maxOutputNoAuth})
	}
	c.server.shed()
}

// maxOutputNoAuth bounds the unread replies of a client without the password. Otherwise such
// clients could use up maxmemory-clients.
const maxOutputNoAuth = 128 << 10

// shed closes the largest clients while all together exceed maxmemory-clients. It frees at least a
// sixteenth, so that many small clients do not cause a search each.
func (s *Server) shed() {
	b := &s.buffers
	if !b.needsSearch() {
		return
	}
	b.changing.Lock()
	defer b.changing.Unlock()
	if !b.needsSearch() { // else all who waited would search in turn, and keep their replies
		return
	}
	limit := b.limit.Load()
	s.closeLargest(limit-limit/16, defaultBuffer) // an operator can still connect
	if b.isOver() {
		b.futile.Store(b.total() + limit/16)
	}
}

func (b *buffers) needsSearch() bool { return b.isOver() && b.total() > b.futile.Load() }

// closeLargest closes clients until the total is down to a goal. It spares those of up to a size.
// The caller holds buffers.changing.
func (s *Server) closeLargest(goal int64, spared int) {
	b, sizes := &s.buffers, map[*conn]int{}
	all := slices.DeleteFunc(s.allClients(), func(c *conn) bool {
		output := c.outbox.backlog().size()
		c.info.mu.Lock()
		defer c.info.mu.Unlock()
		sizes[c] = c.info.held + output
		return c.info.noEvict || sizes[c] <= spared
	})
	slices.SortFunc(all, func(a, b *conn) int { return sizes[b] - sizes[a] })
	for _, c := range all {
		if b.total() <= goal {
			return
		}
		c.evict(eviction{overTotal, sizes[c], b.limit.Load()})
	}
}

// Reasons for an eviction.
const (
	overTotal = iota
	overQuery
	overOutput
	overSoftOutput
	overNoAuth
	overMatching
)

// eviction says which limit a client has exceeded.
type eviction struct {
	reason int
	bytes  int
	limit  int64
}

// evict closes the connection and frees its output. It may run while a log entry is applied, so it
// leaves the log line to the connection's goroutine.
func (c *conn) evict(why eviction) {
	if c.evicted.CompareAndSwap(nil, &why) {
		c.server.stats.evicted[min(why.reason, overOutput)].Add(1)
		c.releaseInput()
		if c.noteEvicted != nil {
			c.noteEvicted()
		}
		c.outbox.close(c)
	}
}

// logEviction logs why the connection was closed, if that was for a limit.
func (c *conn) logEviction() {
	why := c.evicted.Load()
	if why == nil {
		return
	}
	const closed = "closed client id=%d addr=%v name=%.128s: %s"
	if why.reason == overMatching {
		c.server.Warn(closed, c.id, c.RemoteAddr(), c.info.name, "one of its patterns takes too "+
			"long to match: subscribe to fewer patterns, or to patterns with a literal prefix")
		return
	}
	format := [...]string{
		overTotal: "it is the largest with %s, and all clients together exceed " +
			"--maxmemory-clients (%s), whose default falls while this replica is short of memory",
		overQuery:  "its %s of unprocessed commands exceed --client-query-buffer-limit (%s)",
		overOutput: "its %s of unread output exceed --client-output-buffer-limit (%s)",
		overSoftOutput: "its %s of unread output have exceeded the soft limit of " +
			"--client-output-buffer-limit (%s) for too long",
		overNoAuth: "its %s of unread output exceed the limit without a password (%s)",
	}[why.reason]
	c.server.Warn(closed, c.id, c.RemoteAddr(), c.info.name,
		fmt.Sprintf(format, human(why.bytes), human(int(why.limit))))
}

// The clients are checked each clientsInterval. Every clientsPeriod checks, the recent maxima move
// on, and the process's memory is read again: a container can be resized.
const (
	clientsInterval = time.Second
	clientsPeriod   = 5
)

// watchClients enforces the limits that depend on time, until the server ends.
func (s *Server) watchClients() {
	b, ticks := &s.buffers, time.Tick(clientsInterval)
	for n := 1; ; s.shed() {
		select {
		case <-s.ended.Done():
			return
		case <-b.exceeded:
		case spare := <-s.spare():
			b.afford(spare)
			s.fitBuffers()
		case <-ticks:
			if n++; n%clientsPeriod == 0 {
				s.readMemory()
				s.fitMaxMemory()
				b.maxInput.rotate()
				b.maxOutput.rotate()
			}
			b.futile.Store(0)
			s.fitBuffers()
			s.checkClients(time.Now())
		}
	}
}

// watched is the state that checkClients keeps for a connection, under info.mu.
type watched struct {
	active time.Time    // when it was last found running a command or reading output
	writes uint64       // of its outbox then
	over   [2]time.Time // by class: since when its output exceeds the soft limit
}

// checkClients closes idle clients, and those that have exceeded a soft limit for too long.
func (s *Server) checkClients(now time.Time) {
	l := s.limits.Load()
	for _, c := range s.allClients() {
		output := c.outbox.backlog()
		s.buffers.maxOutput.note(output.size())
		c.info.mu.Lock()
		s.buffers.maxInput.note(c.info.input)
		idle, why := c.idleTime(output, now), c.info.overSoftLimit(l, output, now)
		c.info.mu.Unlock()
		if why.limit > 0 {
			c.evict(why)
		} else if l.timeoutSeconds > 0 && idle > time.Duration(l.timeoutSeconds)*time.Second {
			c.Close()
		}
	}
	s.noteRoom(now)
}

// idleTime returns how long the client has neither sent nor read. It is 0 for a subscriber, and
// while a command runs or blocks. The caller holds info.mu.
func (c *conn) idleTime(output backlog, now time.Time) time.Duration {
	s := &c.info
	if c.busy.Load() || c.kind() == "pubsub" || output.writes != s.writes {
		s.active, s.writes = now, output.writes
	}
	return min(now.Sub(s.seen), now.Sub(s.active))
}

// overSoftLimit returns the eviction that is due, or the zero value.
func (w *watched) overSoftLimit(l *limits, output backlog, now time.Time) eviction {
	for class, bytes := range output.bytes {
		switch limit := l.output[class]; {
		case limit.soft == 0 || int64(bytes) <= limit.soft:
			w.over[class] = time.Time{}
		case w.over[class].IsZero():
			w.over[class] = now
		case now.Sub(w.over[class]) > time.Duration(limit.softSeconds)*time.Second:
			return eviction{overSoftOutput, bytes, limit.soft}
		}
	}
	return eviction{}
}
