package server

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

var slowLogCommands = []command{
	row("slowlog", -2, parent, nil),
	row("slowlog|get", -2, 0, getSlowLog),
	row("slowlog|len", 2, 0, func(c *conn, _ [][]byte) error {
		l := &c.server.slowLog
		l.mu.Lock()
		defer l.mu.Unlock()
		c.out.Int(int64(len(l.ring)))
		return nil
	}),
	row("slowlog|reset", 2, 0, func(c *conn, _ [][]byte) error {
		c.server.slowLog.trim(0)
		return c.replyOK()
	}),
}

// slowLog has the latest slow requests of this replica's clients. It times whole requests, with
// their wait for the quorum: reading the clock for each command would slow down pipelines.
type slowLog struct {
	mu     sync.Mutex
	ring   []slowEntry
	oldest int // index in ring
	nextID int64
}

type slowEntry struct {
	id, unixTime, micros int64
	args                 []byte // an encoded array; the next entry in this place reuses it
	address              net.Addr
	name                 string
}

// An entry is shortened as in Redis.
const (
	maxSlowArgs   = 32
	maxSlowLength = 128
)

// isSlow reports whether a request belongs in the slow log.
func (s *Server) isSlow(took time.Duration) bool {
	l := s.limits.Load()
	return l.slowMicros >= 0 && took.Microseconds() >= l.slowMicros && l.slowEntries > 0
}

// timeRequest logs a request if it was slow. Of several commands it names the first that may be
// expensive.
func (c *conn) timeRequest(began time.Time, commands [][][]byte) {
	took := time.Since(began)
	if !c.server.isSlow(took) {
		return
	}
	commands = store.Unpacked(commands)
	if len(commands) == 0 {
		return
	}
	suspect := slices.IndexFunc(commands, func(args [][]byte) bool {
		common, _ := store.Common(args)
		return common == nil
	})
	c.logSlow(began, took, commands[max(suspect, 0)], len(commands)-1)
}

// logSlow adds an entry for a command that shared its request with a number of others. Once the log
// is full it rarely allocates: under overload every request on the event loop is slow. The loop
// must not wait, so the entry is left out while the log is in use.
func (c *conn) logSlow(began time.Time, took time.Duration, args [][]byte, others int) {
	l := &c.server.slowLog
	if !l.mu.TryLock() {
		return
	}
	defer l.mu.Unlock()
	at := l.oldest
	switch {
	case int64(len(l.ring)) < c.server.limits.Load().slowEntries && l.oldest == 0:
		at, l.ring = len(l.ring), append(l.ring, slowEntry{})
	case len(l.ring) == 0:
		return
	default:
		l.oldest = (l.oldest + 1) % len(l.ring)
	}
	e := &l.ring[at]
	*e = slowEntry{l.nextID, began.Unix(), took.Microseconds(),
		appendShortened(e.args[:0], args, others), c.RemoteAddr(), c.info.name}
	l.nextID++
}

func appendShortened(to []byte, args [][]byte, others int) []byte {
	out, shown := store.Replies{Buffer: to}, args
	if len(args) > maxSlowArgs {
		shown = args[:maxSlowArgs-1]
	}
	out.Array(min(len(args), maxSlowArgs) + min(others, 1))
	more := func(start []byte, n int, what string) {
		var text [maxSlowLength + 64]byte
		b := append(append(text[:0], start...), "... ("...)
		out.Bulk(append(append(strconv.AppendInt(b, int64(n), 10), " more "...), what...))
	}
	for _, arg := range shown {
		if len(arg) > maxSlowLength {
			more(arg[:maxSlowLength], len(arg)-maxSlowLength, "bytes)")
		} else {
			out.Bulk(arg)
		}
	}
	if len(shown) < len(args) {
		more(nil, len(args)-len(shown), "arguments)")
	}
	if others > 0 {
		more(nil, others, "commands)")
	}
	return out.Buffer
}

// trim keeps the latest n entries, and puts them in order so that the ring can grow.
func (l *slowLog) trim(n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Concat(l.ring[l.oldest:], l.ring[:l.oldest])
	l.ring, l.oldest = slices.Delete(all, 0, int(max(0, int64(len(all))-n))), 0
}

func getSlowLog(c *conn, args [][]byte) error {
	count := 10
	if len(args) > 3 {
		return errSubcommand(args)
	}
	if len(args) == 3 {
		var err error
		count, err = strconv.Atoi(string(args[2]))
		if err != nil || count < -1 {
			return errors.New("ERR count should be greater than or equal to -1")
		}
	}
	l := &c.server.slowLog
	l.mu.Lock()
	defer l.mu.Unlock()
	if count < 0 || count > len(l.ring) {
		count = len(l.ring)
	}
	c.out.Array(count)
	for i := range count {
		e := &l.ring[(l.oldest+len(l.ring)-1-i)%len(l.ring)]
		c.out.Array(6)
		c.out.Int(e.id)
		c.out.Int(e.unixTime)
		c.out.Int(e.micros)
		c.out.Buffer = append(c.out.Buffer, e.args...)
		c.out.Text(e.address.String())
		c.out.Text(e.name)
	}
	return nil
}
