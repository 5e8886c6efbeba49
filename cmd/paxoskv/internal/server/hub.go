package server

import (
	"maps"
	"slices"
	"sync"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// Kinds of subscriptions.
const (
	ordinary = store.ToChannel
	pattern  = store.ToPattern
	sharded  = store.ToShard
)

// subscriptions has the names that a client has subscribed to, by kind.
type subscriptions [3]map[string]struct{}

// subscribed returns how many subscriptions there are.
func (s *subscriptions) subscribed() int {
	return len(s[ordinary]) + len(s[pattern]) + len(s[sharded])
}

// hub indexes this replica's subscribers. Its mutex also guards their conn.protocol.
type hub struct {
	mu       sync.Mutex
	names    [3]map[string]map[*conn]struct{}
	patterns patternIndex // of names[pattern]

	uncounted map[store.Topic]int // keys whose counts in the store are outdated: see takeCounts
	changed   chan struct{}       // signalled when it gets one
}

// subscriptionSize is the memory overhead of a subscription.
const subscriptionSize = 256

// add begins a subscription. The caller holds mu.
func (h *hub) add(c *conn, kind int, name string) {
	if h.names[kind] == nil {
		h.names[kind] = map[string]map[*conn]struct{}{}
	}
	if h.names[kind][name] == nil {
		h.names[kind][name] = map[*conn]struct{}{}
	}
	if kind == pattern {
		h.patterns.add(name)
	}
	h.names[kind][name][c] = struct{}{}
	c.outbox.hold()
}

// remove ends a subscription. The caller holds mu.
func (h *hub) remove(c *conn, kind int, name string) {
	delete(h.names[kind][name], c)
	if len(h.names[kind][name]) == 0 {
		delete(h.names[kind], name)
		if kind == pattern {
			h.patterns.remove(name)
		}
	}
}

// publish delivers a message and returns the number of receivers. See outbox.message for k.
func (h *hub) publish(kind int, channel, message []byte, k *cork) (receivers int) {
	return h.deliver(kind, channel, message, k, true)
}

// deliver is publish. Without catchAll it skips the subscribers of the pattern "*".
func (h *hub) deliver(kind int, channel, message []byte, k *cork, catchAll bool) (receivers int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	receivers = len(h.names[kind][string(channel)])
	if receivers > 0 {
		word := "message"
		if kind == sharded {
			word = "smessage"
		}
		h.send(h.names[kind][string(channel)], k, word, channel, message)
	}
	if kind != ordinary || len(h.names[pattern]) == 0 {
		return receivers
	}
	if k != nil {
		h.patterns.enter(k.entries)
	}
	dropped := h.patterns.each(channel, func(name string) {
		if catchAll || name != "*" {
			receivers += len(h.names[pattern][name])
			h.send(h.names[pattern][name], k, "pmessage", []byte(name), channel, message)
		}
	})
	for _, name := range dropped {
		for c := range h.names[pattern][name] {
			c.evict(eviction{reason: overMatching})
		}
	}
	return receivers
}

func (h *hub) send(to map[*conn]struct{}, k *cork, word string, parts ...[]byte) {
	var encoded [2]*chunk // in RESP2 and RESP3
	for c := range to {
		b := &encoded[c.protocol-2]
		if *b == nil {
			out := store.Replies{Protocol: c.protocol}
			out.Push(1 + len(parts))
			out.Text(word)
			for _, part := range parts {
				out.Bulk(part)
			}
			*b = &chunk{data: out.Buffer}
		}
		c.outbox.message(c, *b, k)
	}
}

// channels returns the names of a kind that match a pattern, in order.
func (h *hub) channels(kind int, like string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.names[kind])),
		func(name string) bool { return like != "" && !store.Match([]byte(like), []byte(name)) })
}

// subscribers returns how many clients have subscribed to a name.
func (h *hub) subscribers(kind int, name string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.names[kind][name])
}

func (h *hub) isEmpty() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.names[ordinary])+len(h.names[pattern])+len(h.names[sharded]) == 0
}

// setProtocol chooses the version of RESP for replies and messages.
func (c *conn) setProtocol(protocol int) {
	if protocol == 2 { // RESP2 has no push messages for invalidations
		c.stopTracking()
	}
	c.hub.mu.Lock()
	defer c.hub.mu.Unlock()
	c.protocol, c.out.Protocol = protocol, protocol
}
