package transport

import (
	"fmt"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/shell/health"
)

// ReadStatus fills in a status's senders, links, multicast receivers and keys. endpoints are those
// of the current cluster file.
func (t *Transport) ReadStatus(s *control.Status, endpoints []cluster.Endpoint, now paxos.Time) {
	s.Senders, s.Encrypted = t.senderStatus(), t.Encrypts()
	for _, p := range t.links.peers {
		s.Peers = append(s.Peers, t.peerStatus(p, now))
	}
	for rest := t.tx.reach.nodes; t.tx.reach.auto && rest != 0; rest &= rest - 1 {
		s.Reached = append(s.Reached, rest.Least())
	}
	if t.guard != nil {
		s.Keys, s.Seals = t.guard.Lines(), t.AppendSeals(nil, endpoints)
	}
}

// senderStatus lists the processes from which frames arrived.
func (t *Transport) senderStatus() (list []control.SenderStatus) {
	for id := range t.senders {
		if s := &t.senders[id]; s.frames > 0 || s.differs {
			list = append(list, control.SenderStatus{Node: paxos.NodeID(id), Frames: s.frames,
				Lost: s.lost, Differs: s.differs, Narrow: t.isNarrow(paxos.NodeID(id))})
		}
	}
	return list
}

// peerStatus returns the state of the link to a process.
func (t *Transport) peerStatus(p *peer, now paxos.Time) control.PeerStatus {
	h, c := p.Health(now), &p.Counters
	s := control.PeerStatus{Node: p.nodes.Least(), Silent: p.Silent, Acks: p.Acks(),
		RTTNs: p.RTT, MinRTTNs: p.MinRTT(), Window: p.Window, InFlight: p.InFlight,
		Queued: p.Queued, Sent: c.Sent, Lost: c.Lost, Repeated: c.Repeated, QueueFull: c.QueueFull,
		Loss: h.Loss, Blocked: h.Blocked, OneWay: h.OneWay}
	if p.builder.port.roamer != nil {
		s.Address, s.Moves = p.addr().String(), p.moves
	}
	if p.hasDuplicate(now) {
		s.Duplicate, s.SecondAddress = true, p.duplicate.String()
	}
	s.Refused = p.refused && t.verdictOn(s.Node) != group.Unknown
	s.OtherKey = p.hasOtherKey(now) && !p.isForeign(now)
	if p.isForeign(now) {
		s.Foreign, s.Cluster = true, fmt.Sprintf("0x%016x", uint64(p.foreign.cluster))
		s.Experiment = string(t.experimentMismatch(p.foreign.cluster))
	}
	if at, ok := p.HeardAt(); ok {
		s.Heard, s.HeardS = true, time.Duration(now-at).Seconds()
	}
	s.Narrow = t.isNarrow(s.Node)
	s.Encrypted = p.encrypted
	if s.Acks {
		s.MTU, s.Frame = p.MTU(), max(p.MTU(), p.FrameLimit())
	}
	return s
}

// isNarrow reports whether the path MTU to a node is below the full frame size.
func (t *Transport) isNarrow(id paxos.NodeID) bool {
	p := t.routes[id].link
	return p != nil && p.Acks() && p.Narrow()
}

// AppendSeals appends the authentication state of each node on another host, if there are keys. It
// does not allocate if list has the capacity.
func (t *Transport) AppendSeals(list []control.SealStatus,
	endpoints []cluster.Endpoint) []control.SealStatus {
	for _, e := range endpoints {
		for _, n := range e.Nodes {
			id := paxos.NodeID(n.ID)
			if r := &t.routes[id]; t.guard != nil && r.port != nil && !r.ring {
				list = append(list,
					control.SealStatus{Node: id, Address: e.Key, Heard: t.guard.Heard(id)})
			}
		}
	}
	return list
}

// LinkFaults says what is wrong with each link to a server, for operators.
func (t *Transport) LinkFaults(now paxos.Time) (faults []string) {
	for _, p := range t.links.peers {
		s := t.peerStatus(p, now)
		_, fault := s.Fault()
		if t.senders[s.Node].differs {
			fault = fmt.Sprintf("node %d runs with another cluster file", s.Node)
		}
		if fault != "" && p.roles != cluster.Client {
			faults = append(faults, fault)
		}
	}
	return faults
}

// Contact returns what the transport knows of a member, and leaves Joins unset. A member counts as
// empty for emptyFor after it has asked for its cluster. Contact does not allocate.
func (t *Transport) Contact(id paxos.NodeID, emptyFor paxos.Time) health.Contact {
	roles, s := t.roles[id], &t.senders[t.routes[id].process]
	c := health.Contact{Local: t.here.Has(id), Acceptor: roles.Has(cluster.Acceptor),
		Proposer: roles.Has(cluster.Proposer), Learner: roles.Has(cluster.Learner),
		Incarnation: s.incarnation, Frames: s.frames}
	if c.Local {
		c.Incarnation = t.id.incarnation
	}
	if s.differs {
		c.Obstacle = health.OtherFile
	}
	switch t.verdictOn(id) {
	case group.Behind:
		c.Obstacle, c.Frames = health.OlderLog, 0
	case group.Diverged:
		c.Obstacle, c.Frames = health.OtherLog, 0
	}
	p := t.routes[id].link
	if p == nil {
		return c
	}
	if at, ok := p.HeardAt(); ok {
		c.HeardAt = at
	}
	switch {
	case p.isForeign(t.now):
		c.Obstacle = health.OtherCluster
	case p.emptyAt > max(c.HeardAt, p.badKeyAt) && t.now-p.emptyAt < emptyFor:
		c.Obstacle = max(c.Obstacle, health.Empty)
	case p.hasOtherKey(t.now):
		c.Obstacle = health.OtherKey
	}
	return c
}
