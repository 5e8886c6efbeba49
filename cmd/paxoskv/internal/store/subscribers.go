package store

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// From feature.Subscribers on, the store knows how many clients each replica has on each channel
// and pattern. So PUBLISH has the same reply on all replicas, and a script may depend on it.
//
// A replica's updates form a chain of versions. If one is lost, or its peers take the replica for
// dead and drop its counts, the store ignores its later updates until it starts a new chain.

// Kinds of subscriptions.
const (
	ToChannel = iota
	ToPattern // to all channels that match
	ToShard   // to a channel of SPUBLISH
)

// Topic is what a client subscribes to.
type Topic struct {
	Kind int
	Name string
}

// TopicBytes returns the memory that every store needs for one replica's topic with a name of that
// length.
func TopicBytes(length int) int { return length + length/8 + 96 }

// TopicCount is how many clients of one replica subscribe to a topic.
type TopicCount struct {
	Topic
	Clients int
}

// SubscriberUpdate changes the counts of one replica.
type SubscriberUpdate struct {
	Node     uint16
	Previous uint64 // the version that the counts must have; 0: any, and they are cleared first
	Next     uint64 // their new version; 0: they are dropped
	Counts   []TopicCount
}

// subscribersCommand names a control request.
const subscribersCommand = "paxoskv:subscribers"

// Request returns the request that applies an update.
func (u *SubscriberUpdate) Request() *Request {
	var w encoder
	u.save(&w)
	return controlRequest(subscribersCommand, w.data)
}

func (u *SubscriberUpdate) save(w *encoder) {
	w.number(uint64(u.Node))
	w.number(u.Previous)
	w.number(u.Next)
	for _, c := range u.Counts {
		w.number(uint64(c.Kind))
		w.text(c.Name)
		w.number(uint64(c.Clients))
	}
}

// MaxIndexedPrefix bounds the result of LiteralPrefix.
const MaxIndexedPrefix = 64

// LiteralPrefix returns how many leading bytes of a pattern match only themselves.
func LiteralPrefix(pattern string) int {
	pattern = pattern[:min(len(pattern), MaxIndexedPrefix)]
	if n := strings.IndexAny(pattern, `*?[\`); n >= 0 {
		return n
	}
	return len(pattern)
}

// subscription is a TopicCount in the store. Patterns are ordered by the length of their literal
// prefix first, so that a message visits only those whose prefix it has.
type subscription struct {
	TopicCount
	prefix int
	node   uint16
}

func newSubscription(node uint16, c TopicCount) subscription {
	one := subscription{TopicCount: c, node: node}
	if c.Kind == ToPattern {
		one.prefix = LiteralPrefix(c.Name)
	}
	return one
}

func (a subscription) less(b subscription) bool {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.prefix, b.prefix),
		strings.Compare(a.Name, b.Name), cmp.Compare(a.node, b.node)) < 0
}

// Registration describes the counts of one replica.
type Registration struct {
	Version uint64 // 0: the store has none
	Topics  int
}

// subscribers has the counts of all replicas.
type subscribers struct {
	all      *btree.BTreeG[subscription]
	nodes    map[uint16]Registration
	patterns [MaxIndexedPrefix + 1]int // how many have a literal prefix of each length
	bytes    int                       // see TopicBytes
}

func newSubscribers() subscribers {
	return subscribers{all: newOrdered(subscription.less), nodes: map[uint16]Registration{}}
}

func (t *subscribers) copy() subscribers {
	copied := *t
	copied.all = t.all.Copy()
	copied.nodes = maps.Clone(t.nodes)
	return copied
}

// updateSubscribers applies a SubscriberUpdate, from the log or from a checkpoint.
func (s *dataset) updateSubscribers(d *decoder) {
	t := &s.subscribers
	node := uint16(d.number())
	previous, next := d.number(), d.number()
	own := t.nodes[node]
	if d.failed || (previous != 0 && previous != own.Version) {
		return
	}
	if previous == 0 || next == 0 {
		for _, c := range t.countsOf(node) {
			own.Topics += t.set(node, TopicCount{Topic: c.Topic})
		}
	}
	for d.hasMore() && next != 0 {
		c := TopicCount{Topic{int(d.number()), string(d.bytes())}, int(d.number())}
		own.Topics += t.set(node, c)
	}
	own.Version = next
	t.nodes[node] = own
	if next == 0 {
		delete(t.nodes, node)
	}
	if s.Registered != nil {
		s.Registered(node, own)
	}
}

// set stores a count, and returns by how much the node's number of topics has changed.
func (t *subscribers) set(node uint16, c TopicCount) (added int) {
	one := newSubscription(node, c)
	if _, had := t.all.Delete(one); had {
		added--
	}
	if c.Clients > 0 {
		t.all.Set(one)
		added++
	}
	t.bytes += added * TopicBytes(len(c.Name))
	if c.Kind == ToPattern {
		t.patterns[one.prefix] += added
	}
	return added
}

func (t *subscribers) countsOf(node uint16) (counts []TopicCount) {
	if t.nodes[node].Topics == 0 {
		return nil
	}
	t.all.Scan(func(one subscription) bool {
		if one.node == node {
			counts = append(counts, one.TopicCount)
		}
		return true
	})
	return counts
}

// save writes a record for each replica.
func (t *subscribers) save(w *encoder, flush func() bool) {
	for _, node := range slices.Sorted(maps.Keys(t.nodes)) {
		w.number(recordSubscribers)
		u := SubscriberUpdate{Node: node, Next: t.nodes[node].Version, Counts: t.countsOf(node)}
		u.save(w)
		flush()
	}
}

// Census is a snapshot of the subscriptions of all replicas. It needs no lock.
type Census struct {
	Names   func(kind int) []string // has a name once for each replica with subscribers to it
	Clients func(Topic) int
}

// Census returns the current subscriptions.
//
//go:noinline
func (store *Store) Census() Census {
	t := datasetOf(store).subscribers.copy()
	return Census{Names: t.names, Clients: t.clients}
}

func (t *subscribers) names(kind int) (names []string) {
	first := newSubscription(0, TopicCount{Topic: Topic{Kind: kind}})
	t.all.Ascend(first, func(one subscription) bool {
		if one.Kind == kind {
			names = append(names, one.Name)
		}
		return one.Kind == kind
	})
	return names
}

func (t *subscribers) clients(of Topic) (clients int) {
	t.all.Ascend(newSubscription(0, TopicCount{Topic: of}), func(one subscription) bool {
		if one.Topic == of {
			clients += one.Clients
		}
		return one.Topic == of
	})
	return clients
}

// countReceivers returns how many clients of all replicas get a message. It charges for that.
func (c *call) countReceivers(m message) (receivers int) {
	t := &c.subscribers
	if t.all.Len() == 0 {
		return 0
	}
	exact := Topic{ToChannel, borrow(m.channel)}
	if m.sharded {
		exact.Kind = ToShard
	}
	c.spend(findSteps(t.all.Len(), len(m.channel)), 0)
	receivers = t.clients(exact)
	if !m.sharded {
		receivers += c.countMatches(exact.Name)
	}
	return receivers
}

// countMatches returns how many subscriptions have a pattern that matches a channel.
func (c *call) countMatches(channel string) (receivers int) {
	t := &c.subscribers
	for n, patterns := range t.patterns[:min(len(channel), MaxIndexedPrefix)+1] {
		if patterns == 0 {
			continue
		}
		c.spend(findSteps(t.all.Len(), n), 0)
		first := subscription{prefix: n}
		first.Topic = Topic{ToPattern, channel[:n]}
		t.all.Ascend(first, func(one subscription) bool {
			if one.Kind != ToPattern || one.prefix != n || one.Name[:n] != first.Name {
				return false
			}
			c.spend(visitSteps, 0)
			if match(one.Name, channel, c) {
				receivers += one.Clients
			}
			return true
		})
	}
	return receivers
}
