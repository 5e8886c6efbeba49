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
	"wirepaxos/cmd/paxoskv/internal/store"
)

// clients is a set of connections, indexed by client ID.
type clients struct {
	mu   sync.Mutex
	last int64 // see add
	all  map[uint64]*conn
}

// idEpoch is the zero of the timestamp in client IDs, in Unix milliseconds.
const idEpoch = 1_767_225_600_000

// add registers a connection under an ID that is unique across replicas and restarts: a counter
// that keeps up with the time in 10 ms units, and the node in the low 16 bits. IDs stay below
// JavaScript's limit of 2^53 for 43 years.
func (s *clients) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[uint64]*conn{}
	}
	s.last = max(s.last+1, (time.Now().UnixMilli()-idEpoch)/10)
	c.id = uint64(s.last)<<16 | uint64(c.server.Node)
	s.all[c.id] = c
	c.stats.connections.Add(1)
	c.info.since = time.Now()
	c.info.seen, c.info.queued, c.info.protocol = c.info.since, -1, 2
}

// remove reports whether the connection was in the set.
func (s *clients) remove(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, had := s.all[c.id]
	delete(s.all, c.id)
	return had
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

// allClients returns the connections of all ports, in no order.
func (s *Server) allClients() (all []*conn) {
	for _, of := range []*clients{&s.clients, &s.sentinelPort.clients} {
		of.mu.Lock()
		all = slices.AppendSeq(slices.Grow(all, len(of.all)), maps.Values(of.all))
		of.mu.Unlock()
	}
	return all
}

// clientInfo is the copy of a connection's state that CLIENT LIST reads. The connection updates it
// after each burst.
type clientInfo struct {
	mu            sync.Mutex
	since, seen   time.Time
	name          string
	library       [2]string // name and version
	database      int
	protocol      int
	queued        int // commands queued since MULTI; -1 outside a transaction
	subscriptions [3]int
	stale         bool
	noEvict       bool   // CLIENT NO-EVICT
	command       string // the last command; "" if unknown

	// Bytes:
	unread, input int // unparsed input, and the size of the input buffer
	transaction   int
	retained      int  // memory of all that outlasts a burst, such as a transaction
	held          int  // input and retained, as counted in buffers.input
	released      bool // it no longer counts there

	watched
}

func (s *clientInfo) setName(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.name = name
}

// updateInfo refreshes the connection's clientInfo.
func (c *conn) updateInfo() { c.updateInfoAt(time.Now()) }

func (c *conn) updateInfoAt(now time.Time) {
	s := &c.info
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen, s.database, s.protocol, s.queued = now, c.database, c.out.Protocol, -1
	s.stale, s.unread, s.input, s.transaction = c.stale, c.in.unread(), c.in.size(), 0
	s.retained = c.subscriptionBytes + c.blockedBytes
	if names := len(s.name) + len(s.library[0]) + len(s.library[1]); names > defaultBuffer {
		s.retained += names // shorter ones are part of connectionSize
	}
	if c.cache != nil {
		s.retained += len(c.cache.prefixes) * (maxPrefix + trackedSize)
	}
	if len(c.watches) > 0 {
		s.retained += c.watchedBytes
	}
	if c.transaction != nil {
		s.queued, s.transaction = len(c.transaction.queued), c.transaction.bytes
		s.retained += c.transaction.memory
	}
	c.recount()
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

// String formats the connection for CLIENT INFO. Clients require all of Redis's fields, so buffers
// that this server does not have are reported as 0.
func (c *conn) String() string {
	output, events := c.outbox.backlog(), "r"
	if output.chunks > 0 {
		events = "rw"
	}
	s := &c.info
	s.mu.Lock()
	defer s.mu.Unlock()
	age, idle := int(time.Since(s.since).Seconds()), int(time.Since(s.seen).Seconds())
	return fmt.Sprintf("id=%d addr=%v laddr=%v fd=%d name=%s age=%d idle=%d flags=%s db=%d "+
		"sub=%d psub=%d ssub=%d multi=%d qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=%d rbs=0 rbp=0 "+
		"obl=0 oll=%d omem=%d tot-mem=%d events=%s cmd=%s user=default redir=-1 resp=%d "+
		"lib-name=%s lib-ver=%s",
		c.id, c.RemoteAddr(), c.LocalAddr(), c.descriptor(), s.name, age, idle, c.letters(),
		s.database, s.subscriptions[ordinary], s.subscriptions[pattern], s.subscriptions[sharded],
		s.queued, s.unread, s.input-s.unread, s.transaction, output.chunks, output.size(),
		s.input+s.retained+output.size(), events, cmp.Or(s.command, "NULL"), s.protocol,
		s.library[0], s.library[1])
}

// descriptor returns the file descriptor of the connection, or -1 once it is closed.
func (c *conn) descriptor() int {
	fd := -1
	eventloop.Control(c.socket(), func(n int) { fd = n })
	return fd
}

// letters returns the flags field of CLIENT LIST. The caller holds info.mu.
func (c *conn) letters() (letters string) {
	if c.kind() == "pubsub" {
		letters += "P"
	}
	if c.info.queued >= 0 {
		letters += "x"
	}
	if c.blocked.Load() {
		letters += "b"
	}
	if c.info.stale {
		letters += "r"
	}
	if c.info.noEvict {
		letters += "e"
	}
	return cmp.Or(letters, "N")
}

// kind returns the client type for CLIENT LIST. The caller holds info.mu.
func (c *conn) kind() string {
	if c.info.subscriptions != [3]int{} {
		return "pubsub"
	}
	return "normal"
}

func word(b []byte) string { return strings.ToLower(string(b)) }
