package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"wirepaxos/cmd/paxoskv/internal/eventloop"
	"wirepaxos/cmd/paxoskv/store"
)

// clients has all connections.
type clients struct {
	mu   sync.Mutex
	last int64 // see add
	all  map[uint64]*conn
}

// idEpoch is when the numbers in ids begin, in milliseconds since 1970.
const idEpoch = 1_767_225_600_000

// add gives a connection an id that no other has, on any replica or before a restart: a number that
// keeps up with the hundredths of a second, and the node in the low 16 bits. For 43 years that is
// below 2^53, as JavaScript needs.
func (s *clients) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[uint64]*conn{}
	}
	s.last = max(s.last+1, (time.Now().UnixMilli()-idEpoch)/10)
	c.id = uint64(s.last)<<16 | uint64(c.Node)
	s.all[c.id] = c
	c.connections.Add(1)
	c.shown.since = time.Now()
	c.shown.seen, c.shown.queued, c.shown.protocol = c.shown.since, -1, 2
}

func (s *clients) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, c.id)
}

func (s *clients) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all)
}

// list returns the connections by id.
func (s *clients) list() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.all),
		func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
}

func (s *clients) get(id uint64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[id]
}

func (s *clients) closeAll() {
	for _, c := range s.list() {
		c.Conn.Close()
	}
}

// shown is what other clients see of a connection. Its own goroutine updates it after each burst.
type shown struct {
	mu            sync.Mutex
	since, seen   time.Time
	name          string
	library       [2]string // name and version
	database      int
	protocol      int
	queued        int // commands of a transaction; -1: none has begun
	subscriptions [3]int
	stale         bool
	command       string // the latest; "": none that is known

	// Bytes:
	unread, input int // in the buffer for commands, and that buffer
	transaction   int
}

func (s *shown) setName(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.name = name
}

// show tells other clients what this one does.
func (c *conn) show() { c.showAt(time.Now()) }

func (c *conn) showAt(now time.Time) {
	s := &c.shown
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen, s.database, s.protocol, s.queued = now, c.database, c.out.Protocol, -1
	s.stale, s.unread, s.input, s.transaction = c.stale, c.in.end-c.in.start, len(c.in.buffer), 0
	if c.transaction != nil {
		s.queued, s.transaction = len(c.transaction.queued), c.transaction.bytes
	}
	if c.last != nil {
		s.command, c.last = commandName(c.last), nil
	}
	for kind := range s.subscriptions {
		s.subscriptions[kind] = len(c.subscriptions[kind])
	}
}

// commandName returns the name of a command with that of its subcommand, or "" if it is unknown.
func commandName(args [][]byte) string {
	if command, _ := store.Common(args); command != nil {
		return command.Name
	}
	if own, _ := lookup(args); own != nil {
		return own.Name
	}
	switch command := store.Lookup(args[0]); {
	case command == nil:
		return ""
	case (command.Name == "script" || command.Name == "object") && len(args) > 1 &&
		len(args[1]) < 16 && checkName(args[1]) == nil:
		return command.Name + "|" + word(args[1])
	default:
		return command.Name
	}
}

// String returns the connection as CLIENT INFO shows it, with all fields of Redis: clients insist
// on them. Those of buffers that this server does not have are 0.
func (c *conn) String() string {
	output, events := c.outbox.size(), "r"
	if output > 0 {
		events = "rw"
	}
	s := &c.shown
	s.mu.Lock()
	defer s.mu.Unlock()
	age, idle := int(time.Since(s.since).Seconds()), int(time.Since(s.seen).Seconds())
	return fmt.Sprintf("id=%d addr=%v laddr=%v fd=%d name=%s age=%d idle=%d flags=%s db=%d "+
		"sub=%d psub=%d ssub=%d multi=%d qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=%d rbs=0 rbp=0 "+
		"obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=default redir=-1 resp=%d "+
		"lib-name=%s lib-ver=%s",
		c.id, c.RemoteAddr(), c.LocalAddr(), c.descriptor(), s.name, age, idle, c.letters(),
		s.database, s.subscriptions[ordinary], s.subscriptions[pattern], s.subscriptions[sharded],
		s.queued, s.unread, s.input-s.unread, s.transaction, min(output, 1), output,
		s.input+s.transaction+output, events, cmp.Or(s.command, "NULL"), s.protocol, s.library[0],
		s.library[1])
}

// descriptor returns the file descriptor of the connection, or -1 once it is closed.
func (c *conn) descriptor() int {
	fd := -1
	eventloop.Control(c.socket(), func(n int) { fd = n })
	return fd
}

// letters are the flags of CLIENT LIST. The caller holds shown.mu.
func (c *conn) letters() (letters string) {
	if c.kind() == "pubsub" {
		letters += "P"
	}
	if c.shown.queued >= 0 {
		letters += "x"
	}
	if c.blocked.Load() {
		letters += "b"
	}
	if c.shown.stale {
		letters += "r"
	}
	return cmp.Or(letters, "N")
}

// kind is the type of client for CLIENT LIST. The caller holds shown.mu.
func (c *conn) kind() string {
	if c.shown.subscriptions != [3]int{} {
		return "pubsub"
	}
	return "normal"
}

func word(b []byte) string { return strings.ToLower(string(b)) }
