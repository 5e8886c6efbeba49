package server

import (
	"sync"

	"wirepaxos/cmd/paxoskv/store"
)

const (
	maxTracked  = 128 << 20 // bytes of the table; above it, keys are invalidated at random
	trackedSize = 256       // bytes of a key of a client, besides its name
	maxPrefix   = 256       // bytes of a prefix, and prefixes of a client
)

// tracker invalidates the caches of this replica's clients. It is the store's Observer while one of
// them tracks, so it sees reads and changes in the order in which they run. As in Redis, a name
// stands for the keys of all databases.
//
// An invalidation must not overtake the reply to a read before it: the client would keep that value
// for ever. So the client's outbox holds messages from Begin until it has the replies.
type tracker struct {
	cork *cork

	mu       sync.Mutex // taken after the store's lock, and before that of an outbox
	caches   map[uint64]*cache
	keys     audience
	prefixes audience
	lengths  [maxPrefix + 1]int // how many prefixes have each
	bytes    int                // of keys
}

// cache is a client that tracks. Its connection changes it under tracker.mu.
type cache struct {
	conn *conn
	tag  uint64 // the Client of its requests; random, since ids repeat after a restart
	trackingOptions
	keys    map[string]struct{}
	caching bool // CLIENT CACHING precedes this command; only for the connection

	// Of the present request.
	blocks, remembers, begun bool
}

// audience has the caches that hear of each name.
type audience map[string]map[*cache]struct{}

func (a audience) add(name string, c *cache) {
	if a[name] == nil {
		a[name] = map[*cache]struct{}{}
	}
	a[name][c] = struct{}{}
}

func (a audience) remove(name string, c *cache) {
	delete(a[name], c)
	if len(a[name]) == 0 {
		delete(a, name)
	}
}

// add adds a cache, or gives it other options and more prefixes. The caller has the store's lock.
func (t *tracker) add(s *store.Store, c *cache, o trackingOptions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.Observer == nil {
		s.Observer, t.caches, t.keys, t.prefixes = t, map[uint64]*cache{}, audience{}, audience{}
	}
	for _, prefix := range o.prefixes[len(c.prefixes):] {
		t.prefixes.add(prefix, c)
		t.lengths[len(prefix)]++
	}
	t.caches[c.tag], c.trackingOptions = c, o
}

// remove removes a cache. The caller has the store's lock.
func (t *tracker) remove(s *store.Store, c *cache) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range c.keys {
		t.forget(key, c)
	}
	for _, prefix := range c.prefixes {
		t.prefixes.remove(prefix, c)
		t.lengths[len(prefix)]--
	}
	delete(t.caches, c.tag)
	if len(t.caches) == 0 {
		s.Observer, t.keys = nil, nil
	}
}

func (t *tracker) forget(key string, c *cache) {
	t.keys.remove(key, c)
	delete(c.keys, key)
	if len(c.keys) == 0 {
		c.keys = nil // a map does not shrink
	}
	t.bytes -= len(key) + trackedSize
}

// prepare marks a request as that of a cache. The reads of a command that blocks are not tracked:
// messages cannot wait for its reply.
func (t *tracker) prepare(c *cache, r *store.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Client, c.begun, c.blocks = c.tag, false, false
	if !r.Atomic {
		command := store.Lookup(r.Commands[0][0])
		c.blocks = command != nil && command.Waits(r.Commands[0])
	}
	c.remembers = !c.blocks && c.mode != "bcast" && c.caching == (c.mode == "optin")
}

// finish follows a request that has a result. If that came with a snapshot, its reads are unknown.
func (t *tracker) finish(c *cache) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !c.begun && !c.blocks {
		c.conn.outbox.hold()
		c.send(invalidation(), nil)
	}
}

// Begin implements store.Observer.
func (t *tracker) Begin(client uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.caches[client]; c != nil && !c.blocks {
		c.begun = true
		c.conn.outbox.hold()
	}
}

// Read implements store.Observer.
func (t *tracker) Read(client uint64, name []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.caches[client]
	if c == nil || !c.remembers {
		return
	}
	if _, known := c.keys[string(name)]; known {
		return
	}
	if c.keys == nil {
		c.keys = map[string]struct{}{}
	}
	key := string(name)
	c.keys[key] = struct{}{}
	t.keys.add(key, c)
	t.bytes += len(key) + trackedSize
	if t.bytes <= maxTracked {
		return // even the first step of a range is slow in a map that was once large
	}
	for evicted, caches := range t.keys {
		t.invalidate(caches, 0, evicted, nil)
		if t.bytes <= maxTracked {
			break
		}
	}
}

// Changed implements store.Observer.
func (t *tracker) Changed(client uint64, key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.invalidate(t.keys[key], client, key, t.cork)
	for n := 0; len(t.prefixes) > 0 && n <= min(len(key), maxPrefix); n++ {
		if t.lengths[n] > 0 {
			t.invalidate(t.prefixes[key[:n]], client, key, t.cork)
		}
	}
}

// invalidate tells caches of a key. One that NOLOOP spares goes on tracking it: its write may be
// undone, or it may keep the value that it wrote.
func (t *tracker) invalidate(to map[*cache]struct{}, writer uint64, key string, k *cork) {
	if len(to) == 0 {
		return
	}
	message := invalidation(key)
	for c := range to {
		if c.noLoop && c.tag == writer {
			continue
		}
		c.send(message, k)
		if c.mode != "bcast" {
			t.forget(key, c)
		}
	}
}

// Replaced implements store.Observer. It empties all caches, and needs no lock of the store.
func (t *tracker) Replaced() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys, t.bytes = audience{}, 0
	message := invalidation()
	for _, c := range t.caches {
		c.keys = nil
		c.send(message, nil)
	}
}

func (c *cache) send(message *parcel, k *cork) { c.conn.outbox.message(c.conn, message, k) }

// invalidation returns the message for some keys, or for all if there is none.
func invalidation(keys ...string) *parcel {
	out := store.Replies{Protocol: 3}
	out.Push(2)
	out.Text("invalidate")
	if len(keys) == 0 {
		out.Null()
	} else {
		writeTexts(&out, out.Array, keys)
	}
	return &parcel{data: out.Buffer}
}
