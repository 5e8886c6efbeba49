package bootstrap

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// Frames to a container's published port leave a conntrack entry on its host if they come before
// the container. While they go on, that entry keeps them from the container, and gives the
// container's own frames another source port. Replies to that port do arrive. PROTOCOL.md, H6.

// detourInterval is the minimum time between two questions to such a port, in nanoseconds.
const detourInterval = 3 * AskInterval

// detour is the translated address of a listed server.
type detour struct {
	addr  dataplane.Addr
	askAt paxos.Time
}

// IsTranslated reports whether a source may be a peer's address, with the port changed by a NAT.
// Without a key a public address does not count, since many hosts may share it.
func IsTranslated(source, peer dataplane.Addr, keyed bool) bool {
	ip := source.IP.Addr()
	return ip == peer.IP.Addr() && source.IP != peer.IP && !ip.IsLoopback() &&
		(keyed || !IsPublic(source))
}

// translatedSender returns the index of the server that seems to have sent a frame through a NAT,
// or -1.
func (r *Run) translatedSender(f *dataplane.Frame, h Header) int {
	if f.Peer != r.unknown || r.isClient() || h.Owner != 0 {
		return -1
	}
	for i, peer := range r.peers {
		if peer != dataplane.NoPeer && paxos.NodeID(r.List.Servers[i].ID) == h.From &&
			IsTranslated(r.roamer.Source(f), r.roamer.PeerAddr(peer), r.guard != nil) {
			return i
		}
	}
	return -1
}

// askAtSource asks server i at the source of its question. That takes the place of the answer, so
// that nothing is amplified.
func (r *Run) askAtSource(now paxos.Time, f *dataplane.Frame, i int) {
	r.detours[i] = detour{r.roamer.Source(f), now + detourInterval}
	if turnTo(r.roamer, r.unknown, f) {
		r.ask(f.Peer, i)
	}
}

// describeDetours returns the part of Waits about translated ports.
func (r *Run) describeDetours() (text string) {
	for i, d := range r.detours {
		if d.addr.IP.IsValid() {
			text += fmt.Sprintf("; node %d sends from %v, as behind a NAT or a stale conntrack "+
				"entry, and is asked there too", r.List.Servers[i].ID, d.addr)
		}
	}
	return text
}
