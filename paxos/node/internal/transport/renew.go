package transport

import (
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
)

// Earlier releases know only a sender's first key. A process says in its Acks that it follows
// renewals. PROTOCOL.md, "Key renewal".

// renews reports whether the open frame of a builder may have a renewed key. A peer that has
// stopped answering may have restarted as an earlier release. A challenge may reach any process.
func (t *Transport) renews(b *builder) bool {
	if b.link == nil {
		return t.allRenew()
	}
	return b.link.Renews() && !b.link.Doubted() && b.content != link.Probe
}

// allRenew is renews for what any server may get: a multicast frame, or a shared part. A server
// counts from its first Ack until it falls silent.
func (t *Transport) allRenew() bool {
	for _, p := range t.links.peers {
		if !p.Renews() && p.Acks() && !p.Silent && p.roles != cluster.Client {
			return false
		}
	}
	return true
}
