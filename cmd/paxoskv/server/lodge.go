package server

import (
	"net"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

// lodger is the part of a connection that lets it move between its goroutine and the loop. One of
// the two owns the whole conn. The loop gives it back in any state from which serve goes on:
// commands in waiting that were not applied, others not parsed yet, replies not written yet.
type lodger struct {
	plain    *socket       // nil: the connection stays with its goroutine
	back     chan struct{} // the loop has given it back
	uncommon bool          // this burst had a command that the loop does not take
	streak   int           // bursts in a row that had none
	distrust uint          // stays in a row that were too short to pay

	// While it is on the loop.
	bursts   int    // that it has sent there
	readable bool   // the socket may have more
	marked   bool   // its end or an urgent byte has come, at which a read stops early
	listed   bool   // in front.ready
	busy     bool   // a request is under way
	leaving  bool   // it goes back after that
	wordy    bool   // the replies to the commands that wait may be large
	turn     uint32 // see disks
}

// A move costs some system calls. So a connection moves after leastStreak common bursts, and after
// twice as many for each stay of fewer than goodStay bursts.
const (
	leastStreak  = 2
	goodStay     = 8
	mostDistrust = 9
)

// asLodger returns a connection that can move to the loop, if n is of that kind.
func (s *Server) asLodger(n net.Conn) (net.Conn, lodger) {
	tcp, ok := n.(*net.TCPConn)
	if !ok || s.front == nil {
		return n, lodger{}
	}
	plain := newSocket(tcp)
	return plain, lodger{plain: plain, back: make(chan struct{}, 1)}
}

// lodge is called between two bursts. If the connection has sent only common commands for a while,
// it leaves it to the loop, and returns true when that needs the goroutine again.
func (c *conn) lodge() bool {
	if c.streak++; c.uncommon {
		c.streak, c.uncommon = 0, false
	}
	if c.plain == nil || c.streak <= leastStreak<<c.distrust || !c.isOrdinary() ||
		!c.takesCommon() || !c.plain.detach() {
		return false
	}
	if c.bursts = 0; c.front.admit(c) {
		<-c.back
	}
	c.plain.attach()
	if c.streak, c.distrust = 0, min(c.distrust+1, mostDistrust); c.bursts >= goodStay {
		c.distrust = 0
	}
	return true
}

// isOrdinary reports whether the connection's commands go to the store as they are.
func (c *conn) isOrdinary() bool {
	return c.trusted && !c.closing && !c.stale && c.mute == talks && c.transaction == nil &&
		len(c.watches) == 0 && !c.outbox.open && c.in.isSmall() && !c.isSentinel()
}

// takesCommon reports whether nothing keeps requests from running.
func (s *Server) takesCommon() bool {
	p := s.pause.Load()
	return s.quorum.state.Load().Err() == nil && !s.disks.stopped.Load() && !s.draining.Load() &&
		(p == nil || time.Now().After(p.until))
}

// parse takes all whole commands out of the input. At one that is not common it returns false, and
// leaves it there.
func (c *conn) parse() bool {
	for {
		start := c.in.start
		args, err := c.in.next()
		if args == nil && err == nil && c.in.isSmall() {
			return true
		}
		var command *store.Command
		terse := false
		if args != nil {
			command, terse = store.Common(args)
		}
		if command == nil {
			c.in.rewind(start)
			return false
		}
		c.wait(command, args)
		c.last, c.wordy = args, c.wordy || !terse
	}
}
