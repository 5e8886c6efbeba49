package server

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// From feature.Subscribers on, the store counts the subscribers of all replicas: see
// store.SubscriberUpdate. One goroutine submits this replica's updates, one at a time. A client's
// SUBSCRIBE or UNSUBSCRIBE takes effect in the hub while its update is applied. So the client gets
// exactly the messages that PUBLISH counts it for.
//
// Other changes, such as a disconnection, take effect at once, and the next update has them.

const (
	maxUpdate     = 1 << 20                // bytes of topics in one log entry
	topicSize     = 16                     // bounds the encoding of a count, besides its name
	registryRetry = 200 * time.Millisecond // after an update has failed
	suspectEvery  = 500 * time.Millisecond // between looks at the peers' heartbeats
)

// registry is this replica's side of the store's subscriber counts.
type registry struct {
	wake chan struct{}

	storedBytes  atomic.Int64 // of the topics of all replicas: see store.TopicBytes
	pendingBytes atomic.Int64 // of this replica's topics that are on their way there

	mu      sync.Mutex
	nodes   map[uint16]store.Registration // as of the last log entry
	queued  []*enrolment
	sent    []*enrolment // those of the update in flight
	sending uint64       // the version that completes that update
	version uint64       // of the last complete update; 0: the next must have all counts
}

// enrolment is a client's changes on their way through the log.
type enrolment struct {
	conn    *conn
	changes []subscriptionChange
	applied chan bool // gets whether they have taken effect
}

func (s *Server) initRegistry() {
	s.registry.wake = make(chan struct{}, 1)
	s.registry.nodes = map[uint16]store.Registration{}
	s.hub.changed = s.registry.wake
	s.Store.Registered, s.Store.Restoring = s.registered, s.restoring
}

var errSubscriptions = redisError("OOM the subscriptions of all replicas have used up their " +
	"sixth of maxmemory: subscribe to fewer channels, or raise maxmemory")

// reserveTopics charges for the memory that new topics will take in every replica's store. Each
// replica may take only its part of what is left, since the others may be doing the same.
func (c *conn) reserveTopics(kind int, names [][]byte) error {
	s, r := c.server, &c.server.registry
	bytes := int64(0)
	for _, name := range names {
		if c.hub.subscribers(kind, string(name)) == 0 {
			bytes += int64(store.TopicBytes(len(name)))
		}
	}
	if bytes == 0 || c.isSentinel() {
		return nil
	}
	left := int64(store.MaxSubscriptionBytes(s.buffers.clusterSize())) - r.storedBytes.Load()
	replicas := int64(2*s.quorumSize() - 1)
	if r.pendingBytes.Add(bytes)*replicas > left {
		r.pendingBytes.Add(-bytes)
		return errSubscriptions
	}
	c.reservedBytes += bytes
	return nil
}

// releaseTopics follows reserveTopics once the store has the topics, or will never get them.
func (c *conn) releaseTopics() {
	c.server.registry.pendingBytes.Add(-c.reservedBytes)
	c.reservedBytes = 0
}

// enrol applies a client's changes at an entry of the log, and reports whether it has.
func (s *Server) enrol(c *conn, changes []subscriptionChange) bool {
	if s.level.Load() < feature.Subscribers {
		return false
	}
	r, e := &s.registry, &enrolment{c, changes, make(chan bool, 1)}
	r.mu.Lock()
	r.queued = append(r.queued, e)
	r.mu.Unlock()
	wait.Wake(r.wake)
	select {
	case applied := <-e.applied:
		return applied
	case <-s.ended.Done():
		return false
	}
}

// register keeps the store's counts of this replica current, until the server ends.
func (s *Server) register() {
	var retry <-chan time.Time
	for {
		select {
		case <-s.registry.wake:
		case <-retry:
		case <-s.ended.Done():
			return
		}
		retry = nil
		if s.level.Load() >= feature.Subscribers && !s.sendUpdate() {
			retry = time.After(registryRetry)
		}
	}
}

// sendUpdate submits all changes, and reports whether the store has taken them.
func (s *Server) sendUpdate() bool {
	r := &s.registry
	r.mu.Lock()
	previous, next := r.version, rand.Uint64()|1
	if r.nodes[s.Node].Version != previous {
		previous = 0
	}
	enrolments := r.queued
	r.queued = nil
	r.sent, r.sending = enrolments, next
	r.mu.Unlock()

	isDue := previous == 0 || len(enrolments) > 0
	var counts []store.TopicCount
	err := s.quorum.lost()
	if err == nil {
		counts = s.hub.takeCounts(previous == 0, enrolments)
		if !isDue && len(counts) == 0 {
			return true
		}
		err = s.submitCounts(previous, next, counts)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.version == next {
		return true
	}
	if err == nil && previous != 0 { // peers have dropped the counts meanwhile
		r.queued = append(r.sent, r.queued...)
		wait.Wake(r.wake)
	} else {
		for _, e := range r.sent {
			e.applied <- false
		}
	}
	r.sent, r.sending = nil, 0
	r.version = 0
	s.hub.stopRecording()
	return false
}

// submitCounts submits a chain of updates that leads from one version to another.
func (s *Server) submitCounts(previous, next uint64, counts []store.TopicCount) error {
	for previous != next {
		n := 0
		for size := 0; n < len(counts) && size < maxUpdate; n++ {
			size += topicSize + len(counts[n].Name)
		}
		u := store.SubscriberUpdate{Node: s.Node, Previous: previous, Next: next}
		u.Counts = counts[:n]
		if n < len(counts) {
			u.Next = rand.Uint64() | 1
		}
		if err := s.submitControl(u.Request()); err != nil {
			return err
		}
		previous, counts = u.Next, counts[n:]
	}
	return nil
}

func (s *Server) submitControl(r *store.Request) error {
	_, err := s.runWatched(writes, func() (store.Result, error) { return s.write(r) })
	return err
}

// registered is Store.Registered.
func (s *Server) registered(node uint16, now store.Registration) {
	r := &s.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[node] = now
	if node != s.Node {
		return
	}
	if now.Version == 0 || now.Version != r.sending {
		wait.Wake(r.wake)
		return
	}
	for _, e := range r.sent {
		s.hub.apply(e.conn, e.changes, true)
		e.applied <- true
	}
	r.sent, r.version = nil, now.Version
}

// restoring is Store.Restoring. The subscribers miss the messages that a snapshot skips, so they
// are disconnected, as Redis disconnects a subscriber that lags.
func (s *Server) restoring() {
	s.hub.disconnectAll()
	r := &s.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.nodes)
	wait.Wake(r.wake)
}

// storeCountsAll reports whether the store has the subscribers of every live replica.
func (s *Server) storeCountsAll() bool {
	r := &s.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	for node := range s.others.live {
		if r.nodes[node].Version == 0 {
			return false
		}
	}
	return r.version != 0 && r.nodes[s.Node].Version != 0
}

// dropDeadSubscribers drops the counts of peers that send no heartbeats and answer no query, until
// the server ends. A peer that is alive after all submits its counts again.
func (s *Server) dropDeadSubscribers() {
	for ; s.ended.Err() == nil; s.sleep(suspectEvery) {
		s.registry.mu.Lock()
		suspects := maps.Clone(s.registry.nodes)
		s.registry.mu.Unlock()
		maps.DeleteFunc(suspects, func(node uint16, r store.Registration) bool {
			return node == s.Node || r.Topics == 0 || s.sentinel.IsUp(node)
		})
		if len(suspects) == 0 || s.quorum.lost() != nil {
			continue
		}
		for _, node := range s.silentAmong(slices.Collect(maps.Keys(suspects))) {
			u := store.SubscriberUpdate{Node: node, Previous: suspects[node].Version}
			_ = s.submitControl(u.Request()) // on failure the next look retries
		}
		s.sleep(4 * suspectEvery) // heartbeats may never pass, as through a firewall
	}
}

// echoQuery only asks for an empty answer.
const echoQuery = "echo"

// silentAmong returns those of some peers that do not answer a query in time.
func (s *Server) silentAmong(nodes []uint16) []uint16 {
	o := &s.others
	o.mu.Lock()
	for _, node := range nodes {
		o.live[node] = max(o.live[node], 1) // so that ask waits for it
	}
	o.mu.Unlock()
	s.ask([]byte(echoQuery))
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.DeleteFunc(nodes, func(node uint16) bool { return o.live[node] != 0 })
}
