package node

import (
	"slices"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/portcap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/outbox"
)

// The loop's part of Process.Status and Process.Usage. It runs between two cycles, and may
// allocate.

// readStatus blocks polling, so slower work is left to Process.explain.
func (n *Node) readStatus(s *control.Status, endpoints []cluster.Endpoint, now paxos.Time) {
	s.Border = n.Counters
	n.net.ReadStatus(s, endpoints, now)
	if n.calls != nil {
		s.Callers = n.calls.Callers(now)
		s.Events = n.calls.eventsStatus()
	}
	for _, port := range n.ports {
		p := control.PortStatus{Info: port.Info(), Counters: *port.Counters()}
		if gauged, ok := port.(portcap.Gauged); ok {
			p.Rings = gauged.Levels()
		}
		s.Ports = append(s.Ports, p)
	}
	for _, r := range n.roles.all {
		n.readRole(s, r, now)
	}
	own, effects := n.warnings(now)
	effectTexts := warningTexts(effects)
	s.Trouble = slices.Concat(s.Trouble, warningTexts(own), effectTexts)
	n.readHealth(s, endpoints, now, effectTexts)
	s.Unready = n.Unready(now)
	if why := n.exclusion(); why != nil { // it explains all else
		s.Trouble, s.Effects = []string{why.Error()}, nil
	}
	if n.duplicates.yielded.Load() { // its peers ignore it, which is no fault of the links
		s.Peers = nil
	}
}

// readRole adds a role to a status.
func (n *Node) readRole(s *control.Status, local *localRole, now paxos.Time) {
	id := local.node
	switch local.kind {
	case cluster.Acceptor:
		s.Acceptors = append(s.Acceptors, n.acceptorStatus(local.owner.acceptor, now))
	case cluster.Proposer:
		r := local.owner.proposer
		one := proposerStatus(id, r.Proposer, now, n.evicted(r.Proposer))
		one.Members = n.membersStatus(r.Proposer, now)
		s.Proposers = append(s.Proposers, one)
	case cluster.Learner:
		r := local.owner.learner
		watermark, values, hash := r.Delivered()
		l := control.LearnerStatus{
			ID: id, Watermark: watermark, High: r.High(), Delivered: values, Hash: hash,
			Sessions: r.Sessions(), Level: r.Level(), Behind: r.Behind(), Stuck: r.Stuck(),
			Fragments: r.Fragments(), Counters: r.Counters,
			Taken: r.transfer.Taken(), Forked: r.Forked(), Verify: r.verifier.status(),
		}
		if j := r.journal; j != nil {
			l.Log = &control.LogStatus{Stats: j.Log().WAL.Stats(now), Saved: r.SavedBelow()}
		}
		s.Learners = append(s.Learners, l)
	case cluster.Client:
		r := local.owner.client
		s.Clients = append(s.Clients, control.ClientStatus{
			ID: id, Proposer: r.Proposer(), Learner: r.Learner(), Stopped: r.Stopped(),
			Counters: r.Counters,
		})
	}
}

func (n *Node) acceptorStatus(r *acceptorRole, now paxos.Time) control.AcceptorStatus {
	s := control.AcceptorStatus{
		ID: r.node, Promised: r.Promised().String(), Low: r.Low(), High: r.High(),
		Hears: r.Heard().String(), Learners: r.Learners(), Seat: r.Seat(),
		Fragments: r.Fragments(), Counters: r.Counters,
	}
	m := r.Members()
	s.Epoch, s.Why = m.Epoch, n.whyNoVote(r)
	s.Votes = s.Why == ""
	if r.Heard() != 0 {
		s.HeardS = seconds(r.HeardFor(now))
	}
	if d := r.durable; d != nil {
		s.Log = &control.LogStatus{Stats: d.WAL.Stats(now), Held: d.Held.Len(),
			HeldLost: d.Held.Lost}
	}
	return s
}

func proposerStatus(id paxos.NodeID, r *paxos.Proposer, now paxos.Time,
	evicted []paxos.NodeID) control.ProposerStatus {
	b, leads := r.Leading()
	l := r.Leadership()
	if !leads {
		b = l.Ballot
	}
	s := control.ProposerStatus{
		ID: id, Leads: leads, Leader: r.Leader(), Ballot: b.String(),
		Low: r.Low(), Chosen: r.ChosenBelow(), Next: r.Next(), Stopped: r.Stopped(),
		LetGo: evicted, Level: r.Level(), LevelLags: r.LevelLags(now), Counters: r.Counters,
		SinceS: seconds(now - l.Since), Cause: l.Cause.String(), Why: l.Why(),
		HandoverTo: r.HandoverTo(), Took: r.Took().Below(), TookSum: r.Took().Sum,
		LeaderTimeoutS: seconds(r.LeaderTimeout()),
	}
	s.Slow, _ = r.Slow()
	s.Submitted, s.Fetched = r.Fragments()
	for _, c := range r.LeadershipChanges() {
		s.Changes = append(s.Changes, control.LeadershipChange{
			Leader: c.Leader, Ballot: c.Ballot.String(), AgoS: seconds(now - c.Since),
			SinceNs: c.Since, Cause: c.Cause.String(), Why: c.Why(),
		})
	}
	for cause := range outbox.AllCauses {
		if n := r.ChangesBy(cause); n > 0 {
			if s.Causes == nil {
				s.Causes = map[string]uint64{}
			}
			s.Causes[cause.String()] = n
		}
	}
	return s
}

func seconds(t paxos.Time) float64 { return time.Duration(t).Seconds() }

// evicted returns the learners that a leader no longer waits for.
func (n *Node) evicted(r *paxos.Proposer) (ids []paxos.NodeID) {
	for _, id := range n.currentFile().Members().Learners {
		if r.WasLetGo(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// readHealth adds the state of the cluster to a status. effects are those of its
// warnings that a fault of another member would explain.
func (n *Node) readHealth(s *control.Status, endpoints []cluster.Endpoint, now paxos.Time,
	effects []string) {
	h, explained := n.health(now, func(id paxos.NodeID) string {
		for _, p := range s.Peers {
			if p.Node == id && p.Refused { // its original may be listed elsewhere
				return p.Address
			}
		}
		i := slices.IndexFunc(endpoints, func(e cluster.Endpoint) bool { return e.Has(uint16(id)) })
		if address := n.roster.AddressOf(id); address != "" || i < 0 {
			return address
		}
		return endpoints[i].Key
	})
	s.Health = h
	if explained {
		s.Effects = effects
	}
}

// readUsage reads what the loop and its ports have used. It also works after the loop's end.
func (n *Node) readUsage(u *control.Usage, stats *dataplane.LoopStats, now paxos.Time) {
	u.LoopVoluntary, u.LoopInvoluntary = stats.VoluntarySwitches, stats.InvoluntarySwitches
	u.Drops = n.Counters.Lost()
	for _, port := range n.ports {
		if r, ok := port.(portcap.Refresher); ok {
			_ = r.RefreshDriverCounters() // on an error the last ones stay
		}
		c := port.Counters()
		u.Syscalls += c.Syscalls()
		u.Frames += c.TxFrames
		u.FrameBytes += c.TxBytes + c.TxFrames*uint64(linkHeaders(port.Info(), n.file))
		u.Drops += c.RxDropped + c.RxMalformed + c.TxErrors
	}
	for _, r := range n.roles.durableAcceptors {
		u.LogBytes += r.durable.WAL.Stats(now).Bytes
	}
	for _, c := range n.roles.clients {
		u.Values += c.Counters.Delivered
		u.Retries += c.Counters.Retries
	}
}

// linkHeaders returns the bytes before the payload of a frame on the wire. UDP is assumed to run
// over Ethernet.
func linkHeaders(info dataplane.Info, f *cluster.File) (n int) {
	switch info.Transport {
	case "udp":
		return header.EthernetLen + header.IPv4Len + header.UDPLen
	case "afxdp":
		n = header.EthernetLen
		if f.VLAN != 0 {
			n += header.TagLen
		}
		if info.Link == "udp4" {
			n += header.IPv4Len + header.UDPLen
		}
	}
	return n
}
