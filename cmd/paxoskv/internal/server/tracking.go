package server

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// trackingCommands are those of client-side caching: see tracker.
var trackingCommands = []command{
	row("client|tracking", -3, direct, outsideMulti(setTracking)),
	row("client|caching", 3, direct, outsideMulti(setCaching)),
	row("client|trackinginfo", 2, 0, trackingInfo),
	row("client|getredir", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Int(c.redirection())
		return nil
	}),
}

// outsideMulti rejects a command inside MULTI, where it would run after the transaction's reads.
func outsideMulti(run func(*conn, [][]byte) error) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if t := c.transaction; t != nil {
			t.queued, t.refused = nil, true
			return errors.New("ERR Command not allowed inside a transaction: send it before MULTI")
		}
		err := run(c, args)
		if err == nil {
			ok(&c.out)
		}
		return err
	}
}

type trackingOptions struct {
	mode     string // "", "optin", "optout" or "bcast"
	noLoop   bool
	prefixes []string
}

// parse parses the options of CLIENT TRACKING. New prefixes are added to the existing ones.
func (o *trackingOptions) parse(args [][]byte) (err error) {
	before := len(o.prefixes)
	for i := 0; i < len(args) && err == nil; i++ {
		option := word(args[i])
		switch {
		case option == "noloop":
			o.noLoop = true
		case option == "prefix" && i+1 < len(args):
			i++
			err = o.addPrefix(string(args[i]))
		case option == "redirect":
			err = errors.New("ERR this server has no REDIRECT: track on a connection with HELLO 3")
		case option != "optin" && option != "optout" && option != "bcast":
			err = errSyntax
		case o.mode != "" && o.mode != option:
			err = errors.New("ERR OPTIN, OPTOUT and BCAST are not compatible: choose one")
		default:
			o.mode = option
		}
	}
	switch {
	case err == nil && o.mode != "bcast" && len(o.prefixes) > before:
		return errors.New("ERR PREFIX option requires BCAST mode to be enabled")
	case err == nil && o.mode == "bcast" && len(o.prefixes) == before &&
		!slices.Contains(o.prefixes, ""):
		return o.addPrefix("")
	}
	return err
}

func (o *trackingOptions) addPrefix(prefix string) error {
	if len(prefix) > maxPrefix || len(o.prefixes) == maxPrefix {
		return fmt.Errorf("ERR a client may have %d prefixes of %[1]d bytes", maxPrefix)
	}
	for _, other := range o.prefixes {
		if strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) {
			return fmt.Errorf("ERR Prefix %q overlaps with the prefix %q", prefix, other)
		}
	}
	o.prefixes = append(o.prefixes, prefix)
	return nil
}

func setTracking(c *conn, args [][]byte) error {
	own := c.cache
	if own == nil {
		own = &cache{conn: c, tag: rand.Uint64() | 1}
	}
	o := trackingOptions{prefixes: own.prefixes}
	err := o.parse(args[3:])
	switch {
	case word(args[2]) == "off":
		c.stopTracking()
		return nil
	case word(args[2]) != "on":
		return errSyntax
	case err != nil:
		return err
	case c.out.Protocol != 3 && !c.isSentinel():
		return errors.New("ERR tracking needs RESP3: send HELLO 3 first")
	case c.cache != nil && o.mode != own.mode:
		return errors.New("ERR You can't switch BCAST, OPTIN or OPTOUT mode " +
			"before disabling tracking")
	case c.isSentinel(): // its clients must learn no key's name, so the tracker never gets them
		own.trackingOptions = o
		c.cache = own
		return nil
	}
	if !c.server.others.enabled.Load() {
		c.server.broadcast(store.Note([]byte(noteAnswer))) // checks the feature level
	}
	if !c.server.others.enabled.Load() {
		if why := c.server.quorum.lost(); why != nil {
			return errDown{why}
		}
		return errors.New("ERR tracking needs the store's level 1: " +
			"start all replicas, with this version")
	}
	c.cache, c.outbox.open = own, true
	c.outbox.hold()
	c.server.replica.Peek(func() { c.server.tracker.add(c.server.Store, own, o) })
	return nil
}

func (c *conn) stopTracking() {
	if c.cache != nil && !c.isSentinel() {
		c.server.replica.Peek(func() { c.server.tracker.remove(c.server.Store, c.cache) })
	}
	c.cache = nil
}

// cachingWords has the argument of CLIENT CACHING for each mode that takes one.
var cachingWords = map[string]string{"optin": "yes", "optout": "no"}

func setCaching(c *conn, args [][]byte) error {
	if c.cache == nil || len(args[2]) == 0 || cachingWords[c.cache.mode] != word(args[2]) {
		return errors.New("ERR CLIENT CACHING takes YES while tracking is in OPTIN mode, " +
			"and NO in OPTOUT mode")
	}
	c.cache.caching = true
	return nil
}

// endCaching ends the effect of CLIENT CACHING, which covers one command or transaction.
func (c *conn) endCaching() {
	if c.cache != nil && c.transaction == nil {
		c.submit()
		c.cache.caching = false
	}
}

func (c *conn) redirection() int64 {
	if c.cache == nil {
		return -1
	}
	return 0
}

func trackingInfo(c *conn, _ [][]byte) error {
	flags, prefixes := "off", []string(nil)
	if own := c.cache; own != nil {
		flags, prefixes = "on "+own.mode, own.prefixes
		if own.caching {
			flags += " caching-" + cachingWords[own.mode]
		}
		if own.noLoop {
			flags += " noloop"
		}
	}
	c.out.Map(3)
	c.out.Text("flags")
	writeTexts(&c.out, c.out.Set, strings.Fields(flags))
	c.out.Text("redirect")
	c.out.Int(c.redirection())
	c.out.Text("prefixes")
	writeTexts(&c.out, c.out.Array, prefixes)
	return nil
}

func writeTexts(out *store.Replies, header func(n int), texts []string) {
	header(len(texts))
	for _, text := range texts {
		out.Text(text)
	}
}

const (
	maxTracked  = 128 << 20 // bytes of the table; above its share, keys are invalidated at random
	trackedSize = 256       // overhead for each tracked key of each client
	maxPrefix   = 256       // limits both a prefix's length and a client's number of prefixes
)

// tracker invalidates the caches of this replica's clients. It is the store's Observer while one of
// them tracks, so it sees reads and changes in the order in which they run. As in Redis, a name
// stands for the keys of all databases.
//
// An invalidation must not overtake the reply to a read before it: the client would keep that value
// for ever. So the client's outbox holds messages from Begin until it has the replies.
type tracker struct {
	cork    *cork
	account *account

	mu       sync.Mutex // taken after the store's lock, and before that of an outbox
	caches   map[uint64]*cache
	keys     cacheIndex
	prefixes cacheIndex
	lengths  [maxPrefix + 1]int // number of prefixes of each length
}

// cache is the tracking state of one client. Its connection modifies it under tracker.mu.
type cache struct {
	conn *conn
	tag  uint64 // Request.Client of its requests; random, since client IDs repeat after a restart
	trackingOptions
	keys    map[string]struct{}
	caching bool // CLIENT CACHING applies to this command; owned by the connection

	// State of the current request.
	blocks, remembers, begun bool
}

// cacheIndex maps a key or a prefix to the caches that track it.
type cacheIndex map[string]map[*cache]struct{}

func (a cacheIndex) add(name string, c *cache) {
	if a[name] == nil {
		a[name] = map[*cache]struct{}{}
	}
	a[name][c] = struct{}{}
}

func (a cacheIndex) remove(name string, c *cache) {
	delete(a[name], c)
	if len(a[name]) == 0 {
		delete(a, name)
	}
}

// add registers a cache, or updates its options and prefixes. The caller holds the store's lock.
func (t *tracker) add(s *store.Store, c *cache, o trackingOptions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.Observer == nil {
		s.Observer = t
		t.caches, t.keys, t.prefixes = map[uint64]*cache{}, cacheIndex{}, cacheIndex{}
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
	t.account.tracked.Add(-int64(len(key) + trackedSize))
}

// prepare tags a request with its cache. Reads by a blocking command are not tracked, since
// messages cannot be held until its reply.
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

// finish is called after a successful request. As a safeguard, it invalidates the whole cache if
// the tracker did not observe the request.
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
	limit := t.account.forTracking()
	if t.account.tracked.Add(int64(len(key)+trackedSize)) <= limit {
		return // even the first step of a range is slow in a map that was once large
	}
	for evicted, caches := range t.keys {
		t.invalidate(caches, 0, evicted, nil)
		if t.account.tracked.Load() <= limit {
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

// invalidate sends caches an invalidation of key. A NOLOOP writer is skipped and keeps tracking the
// key: its write may be rolled back, or it may cache the value that it wrote.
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
	t.keys = cacheIndex{}
	t.account.tracked.Store(0)
	message := invalidation()
	for _, c := range t.caches {
		c.keys = nil
		c.send(message, nil)
	}
}

func (c *cache) send(message *chunk, k *cork) { c.conn.outbox.message(c.conn, message, k) }

// invalidation returns the message for some keys, or for all if there is none.
func invalidation(keys ...string) *chunk {
	out := store.Replies{Protocol: 3}
	out.Push(2)
	out.Text("invalidate")
	if len(keys) == 0 {
		out.Null()
	} else {
		writeTexts(&out, out.Array, keys)
	}
	return &chunk{data: out.Buffer}
}
