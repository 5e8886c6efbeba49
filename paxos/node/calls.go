package node

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/call"
	"wirepaxos/paxos/internal/wire"
)

// calls connects a replica's callers to its port. It implements call.Host. PROTOCOL.md, "Calls".
type calls struct {
	*call.Server
	callee   call.Callee
	node     paxos.NodeID
	learner  *learnerRole
	proposer *proposerRole // may be nil
	lane     *lane
	frame    [1]dataplane.Frame
	queued   bool // frames wait for a flush
}

// addCalls serves callers if the node has keys, a network port, and an application for them.
func (n *Node) addCalls(c *Config) {
	if c.Keys == nil || len(n.net.ports) == 0 || n.net.ports[0].roamer == nil {
		return
	}
	s := &calls{lane: n.net.ports[0]}
	for _, role := range n.localRoles {
		switch r := role.role.(type) {
		case *proposerRole:
			s.proposer = r
		case *learnerRole:
			if a, ok := r.reader.(call.Application); ok {
				s.callee, s.node, s.learner = a.Callee(), role.node, r
			}
		}
	}
	if s.callee != nil {
		s.Server = call.NewServer(s, n.net.id.cluster, n.net.id.group, c.Keys, s.lane.mtu)
		n.calls = s
	}
}

// readCall handles a call frame.
func (n *Node) readCall(f *dataplane.Frame) {
	s := n.calls
	value, drop := s.Receive(f.Data, s.lane.roamer.Source(f))
	s.flushPort()
	if drop != paxos.DropNone {
		n.net.drop(s.lane, f.Peer, drop)
	}
	if value == nil {
		return
	}
	s.callee.Submit(value)
	n.Prompt()
	// The replica that answers must get the value without a coalescing delay.
	n.net.thrifty.Observe(n.now,
		&paxos.Message{Kind: paxos.KindSubmit, Leader: call.HeadOf(value).Answerer})
}

// answer sends the results that are ready. They leave before the other frames of the cycle.
func (s *calls) answer(now paxos.Time) (work int) {
	work = s.callee.Answer(now, s.Server)
	s.Flush()
	s.flushPort()
	return work
}

func (s *calls) State() call.State {
	limit, serves := s.callee.Limit()
	state := call.State{Node: s.node, Limit: uint16(min(limit, call.MaxBody(s.lane.mtu)))}
	state.Delivered, _, _ = s.learner.Delivered()
	switch {
	case s.learner.Level().Library < wire.LevelCalls:
		state.Flags = call.LowLevel
	case serves && !s.learner.Behind():
		state.Flags = call.Serves
	}
	if s.proposer != nil {
		if _, leads := s.proposer.Leading(); leads {
			state.Flags |= call.Leads
		}
	}
	if m := s.learner.Members(); m.Size() == 3 && m.Has(s.node) {
		state.Flags |= call.Early
	}
	return state
}

// Send borrows the port's peer for unknown addresses, as bootstrap replies do.
func (s *calls) Send(to dataplane.Addr, frame []byte) {
	l, one := s.lane, s.frame[:]
	if l.roamer.PeerAddr(l.unknown) != to {
		s.flushPort()
		if !l.roamer.SetPeerAddr(l.unknown, to) {
			return
		}
	}
	if l.port.Alloc(one) == 0 {
		return
	}
	one[0].Peer, one[0].Data = l.unknown, append(one[0].Data, frame...)
	if l.port.TxBurst(one) == 0 {
		l.port.Free(one)
	}
	s.queued = true
}

func (s *calls) flushPort() {
	if s.queued {
		s.lane.port.Flush()
		s.queued = false
	}
}
