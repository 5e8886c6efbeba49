package store

import (
	"math/rand/v2"
	"slices"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/paxos/replica"
)

// Store is the replicated state. It is a replica.Machine.
type Store struct {
	// Publish hands a message to the subscribers of this replica, and returns how many there are.
	// It may be nil. It is called on every replica, in the order of the log.
	Publish func(sharded bool, channel, message []byte) int
	// Ready is called after a command has changed a list, a sorted set or a stream, for clients of
	// this replica that wait for it. It may be nil, and may call Elements and Unread.
	Ready func(database int, key string)
	// AllReady is Ready for all keys of a database, which was replaced as a whole.
	AllReady func(database int)
	// Unparked, if not nil, is called when a blocked command is served or dropped from its queues.
	// The client's replica must Collect it, and rerun it if there is no reply.
	Unparked func(Ticket)
	// Claimed, if not nil, is called after each bid to be Sentinel's master, and on restoring a
	// checkpoint that names a master. left is the remaining Grace period.
	Claimed func(p Primary, left time.Duration)
	// Noted, if not nil, is called after a request with a server-to-server message (see Note).
	// receivers holds the local replies to its PUBLISH and SPUBLISH commands. Noted must not retain
	// either slice.
	Noted func(words [][]byte, receivers []int)
	// Registered, if not nil, is called after each SubscriberUpdate that has had an effect, and for
	// each replica in a checkpoint that is restored.
	Registered func(node uint16, now Registration)
	// Posted, if not nil, is called after each Post, and at the end of Restore.
	Posted func(now Board, isRestored bool)
	// Restoring, if not nil, is called at the start of Restore.
	Restoring func()
	// Applied is called at the end of Apply and Expire. It may be nil.
	Applied func()
	// ClockBound is replica.Replica.ClockBound. If it is nil, Read takes every key with an expiry
	// time for one that is about to expire.
	ClockBound func() (bound, excess time.Duration, ok bool)
	// Observer may be nil, and may change between two requests.
	Observer Observer

	// Counts are statistics of this replica. They are not replicated.
	Counts Counts
	// Indexed makes results say where each reply ends: see Result.
	Indexed bool

	dataset any // the *dataset that embeds this Store: see datasetOf
}

// dataset is a Store with its data.
type dataset struct {
	Store

	databases     [Databases]database
	scripts       scripts
	waiters       waiters
	readers       *readers // not replicated
	primary       Primary
	settings      Settings
	clockState    clockState
	subscribers   subscribers
	board         Board
	edition       uint64        // of board; 0 counts as 1
	now           time.Duration // the store's clock, as of the last request: see clock.go
	level         uint32        // feature level of the last request
	changes       uint64        // the latest version
	epoch         uint32        // counts checkpoints
	frozenVersion uint64        // the latest version that a checkpoint may read
	reads         uint64        // requests that did not go through the log; not replicated

	maxReplies int   // soft limit on one request's replies; the same on every replica
	maxParked  int   // the constant, except in tests
	budget     work  // for each command, script or transaction; the same on every replica
	granted    grant // that budget for the current request: see fitBudget

	request    Request // the current one
	decoded    []byte  // its encoding, from IsShort until Apply
	sizes      []byte  // of its replies: see Result
	argsBuffer [keptArgs][]byte
	argsUsed   int
	arena      []byte // unused space from which small results are allocated
	call       call
	nested     nestedTransaction // of the current burst
	views      [4]view           // for the current command
	undo       undo
	readLimit  int    // see ReadWithin; 0: none
	warmed     uint64 // sink for keyTable.warm
	recordings uint64 // see undo.number; not replicated
}

// datasetOf returns the data of a store. No exported type may reach dataset through a field or a
// method's signature, and no method that calls datasetOf may be inlined: see the package comment.
func datasetOf(store *Store) *dataset { return store.dataset.(*dataset) }

// Counts holds the number of expired keys, and the hits and misses of read-only commands. A burst
// with a write counts on all replicas, any other only on its client's replica.
type Counts struct{ Expired, Hits, Misses uint64 }

// New returns an empty store.
//
//go:noinline
func New() *Store { return &newDataset().Store }

func newDataset() *dataset {
	s := &dataset{scripts: newScripts(), maxReplies: maxText + 1<<20, budget: defaultBudget,
		maxParked: maxParked}
	s.dataset, s.readers = s, newReaders()
	s.clear()
	return s
}

func (s *dataset) clear() {
	s.frozenVersion, s.waiters = 0, newWaiters()
	s.subscribers = newSubscribers()
	s.board = nil
	for i := range s.databases {
		s.databases[i] = newDatabase()
	}
}

// Bytes returns about how much memory the keys, their values and the scripts take.
//
//go:noinline
func (store *Store) Bytes() int {
	s := datasetOf(store)
	bytes, saving := s.keyBytes()
	return s.scripts.bytes + countedAt(s.level, bytes, saving)
}

// ClientBytes returns about how much memory the subscriptions and the blocked commands of all
// replicas take. Bytes does not count them.
//
//go:noinline
func (store *Store) ClientBytes() (subscriptions, blocked int) {
	s := datasetOf(store)
	return s.subscribers.bytes, s.waiters.bytes
}

func (s *dataset) keyBytes() (bytes, saving int) {
	for i := range s.databases {
		bytes, saving = bytes+s.databases[i].bytes, saving+s.databases[i].saving
	}
	return bytes, saving
}

// Unfinished is set in a result's first byte if only some of the commands ran, at least one. The
// rest must be resubmitted. This bounds the work of a log entry without failing a command for the
// work of earlier ones. A request is never split before a small-reply command (terse in Common),
// nor within a transaction. See Board.Edition for a result without any reply.
const Unfinished = 0x80

// Apply implements replica.Machine. The result's first byte holds the selected database and, from
// feature level 4 on, the Unfinished flag. The replies follow.
func (store *Store) Apply(c replica.Command) []byte {
	s := datasetOf(store)
	if s.Applied != nil {
		defer s.Applied()
	}
	s.advance(c.Time, c.Level)
	s.expire()
	s.sizes = s.sizes[:0]
	if err := s.decodeOnce(c.Data); err != nil {
		return s.appendIndex([]byte("\x00-ERR " + err.Error() + "\r\n"))
	}
	if s.control() {
		return s.appendIndex([]byte{0})
	}
	s.noteWall(s.request.Wall)
	note := s.takeNote()
	s.request.Client = clientOf(note)
	s.call.begin(s, c.Position)
	if c.Given {
		s.call.given = len(c.Data)
	}
	result := s.result(s.run(s.newResult()))
	s.removeMet()
	s.packCollections()
	s.evictScripts()
	if note != nil && s.Noted != nil {
		s.Noted(note, s.call.receivers)
	}
	return result
}

// Read runs a read-only request locally. It reports false if the result depends on a key that
// may have expired, or on the feature level. The request must then go through the log, since only
// log entries advance the replicated clock and that level.
//
//go:noinline
func (store *Store) Read(r *Request) (result []byte, ok bool) {
	s := datasetOf(store)
	result, ok = s.read(s.newResult(), r)
	return s.result(result), ok
}

// ReadWithin is Read for a caller that has only so many bytes of memory for it. If a command needs
// more, ReadWithin stops before it takes them. It then returns no result, but at least how many it
// needs.
//
//go:noinline
func (store *Store) ReadWithin(r *Request, bytes int) (result []byte, ok bool, needs int) {
	s := datasetOf(store)
	s.readLimit = bytes
	counts := s.Counts
	result, ok = store.Read(r)
	s.readLimit = 0
	if needs = s.call.needs; needs > 0 {
		s.Counts = counts
		return nil, true, needs
	}
	return result, ok, 0
}

// read appends the replies to a buffer.
func (s *dataset) read(to []byte, r *Request) (replies []byte, ok bool) {
	own := s.request // Apply reuses its slices, and those of r belong to the caller
	defer func() { s.request = own }()
	s.request, s.sizes = *r, s.sizes[:0]
	s.reads++
	s.call.begin(s, s.reads)
	s.call.reading = true
	replies = s.run(to)
	return replies, !s.call.volatile
}

// Small results share an allocation.
const (
	arenaBytes = 8 << 10
	minArena   = 256
)

// newResult returns the beginning of a result.
func (s *dataset) newResult() []byte {
	if len(s.arena) < minArena {
		s.arena = make([]byte, arenaBytes)
	}
	return s.arena[:1]
}

// result completes what began with newResult.
func (s *dataset) result(b []byte) []byte {
	b = s.appendIndex(b)
	b[0] = byte(s.call.database)
	if s.call.unfinished {
		b[0] |= Unfinished
	}
	if &b[0] == &s.arena[0] {
		s.arena = s.arena[len(b):]
		return slices.Clip(b)
	}
	return b
}

// Elements returns the type of a key's value and how many elements it has, or 0 if there is none.
func (store *Store) Elements(database int, key string) (kind string, n int) {
	s := datasetOf(store)
	at := s.live(database, key)
	if !at.exists() {
		return "", 0
	}
	return at.kind(), new(view).valueOf(at).len()
}

// run runs the current request, and appends its replies to a buffer.
func (s *dataset) run(to []byte) []byte {
	c, r := &s.call, &s.request
	if r.Edition != 0 && r.Edition < s.edition {
		c.unfinished = true
		return to
	}
	if s.Observer != nil && r.Client != 0 {
		c.client = r.Client
		s.Observer.Begin(c.client)
	}
	c.out = Replies{Buffer: to, Protocol: r.Protocol, payer: c}
	c.refill()
	hasTicket := !r.Atomic && len(r.Watches) > 0 && len(r.Commands) == 1
	switch {
	case hasTicket && c.level >= feature.SharedWaiters && !c.reading:
		c.runTicketed()
	case !r.Atomic:
		c.runBurst()
	default:
		c.runTransaction(r.Watches, r.Commands)
	}
	if s.waiters.due {
		s.serveWaiters(r.Wall)
	}
	s.serveReaders()
	if c.wasted {
		c.free()
	}
	if c.reading || c.wrote { // else Read has counted the request before
		s.Counts.Hits += c.hits
		s.Counts.Misses += c.misses
	}
	c.client = 0
	return c.out.Buffer
}

// runBurst runs commands and transactions, each with its own budget. It stops early once their
// total work is large: see Unfinished.
func (c *call) runBurst() {
	var total work
	little := c.granted.little()
	for _, args := range c.request.Commands {
		if total.exceeds(little) && c.isMetered() {
			if _, terse := Common(args); !terse {
				c.unfinished = true
				return
			}
		}
		start := len(c.out.Buffer)
		c.runInBurst(args)
		c.index(start)
		total = total.plus(c.spent)
		if c.waiters.due {
			c.serveWaiters(c.request.Wall)
		}
		c.serveReaders()
		c.refill()
	}
}

// Keys returns how many keys a database has, and how many of them have an expiry time.
//
//go:noinline
func (store *Store) Keys(database int) (all, withDeadline int) {
	s := datasetOf(store)
	d := &s.databases[database]
	return d.keys.len(), d.deadlines.Len()
}

// remove removes a key, if it is there.
func (s *dataset) remove(database int, key string) {
	d := &s.databases[database]
	old := d.take(key)
	if !old.exists() {
		return
	}
	s.replaced(database, old.key(), old)
	s.keepRemoval(d, key)
	s.changes++
	version := s.changes
	if s.level >= feature.EndedKeys && s.hasEnded(old) {
		version = d.versionAtEnd(old)
	}
	d.noteRemoval(key, version)
	if s.Observer != nil {
		s.Observer.Changed(s.call.client, key)
	}
}

// random returns a request's random source, which is the same on every replica.
func random(request uint64) *rand.Rand {
	return rand.New(rand.NewPCG(request, 0x9e3779b97f4a7c15))
}
