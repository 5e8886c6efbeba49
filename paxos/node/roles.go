package node

import (
	"fmt"
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// The most instances that a proposer has in flight beside those in a link's window, by the kind of
// batching. They must fit the receivers' rings.
const (
	inFlightInstances = 512  // an instance fills a frame; a larger value counts as its frames
	inFlightFrame     = 2048 // instances share frames
	inFlightOff       = 256  // each instance has a frame

	inFlightBytes = 1 << 21 // of instances that fill long frames
)

// acceptorRole is an acceptor and its log.
type acceptorRole struct {
	*paxos.Acceptor
	objection string   // why it has no seat at its start, and what to do; "": it has one
	durable   *durable // nil without a log
	unmarked  bool     // it drops its messages until its state directory is that of a voter

	early []paxos.Message // registrations that arrived until then
}

func (r *acceptorRole) before(n *Node, s *localRole) bool {
	if r.unmarked && !n.markVoter(r, s) {
		return false
	}
	if r.durable != nil {
		s.out.Room = r.durable.log.Room()
		r.Logged(r.durable.log.Newest())
		if r.durable.rewriting {
			r.LimitRewrite(r.durable.log.RewriteRoom())
		}
	}
	return true
}

func (r *acceptorRole) after(n *Node, s *localRole) (held bool) {
	if n.seats[s.index] != r.Seat() {
		n.changeSeat(r, s)
	}
	return r.durable != nil && n.logStep(r, s)
}

// changeSeat makes the node's frames name the acceptor's new seat. No message may leave under
// another seat than it was made under (M4). So open frames, which name the old seat, are closed,
// and messages that wait for the disk are dropped.
func (n *Node) changeSeat(r *acceptorRole, s *localRole) {
	for _, b := range n.openFrames {
		if b.open && b.sender == s.index {
			n.closeFrame(b)
		}
	}
	if r.durable != nil {
		r.durable.held.Take(math.MaxUint64)
	}
	n.seats[s.index] = r.Seat()
}

// proposerRole is a proposer and the rounds that it reserves in its state directory.
type proposerRole struct {
	*paxos.Proposer
	rounds struct{ atLeast, first, limit uint64 }
}

func (r *proposerRole) before(*Node, *localRole) bool { return true }

func (r *proposerRole) after(n *Node, s *localRole) bool {
	n.grantRounds(r, s)
	return false
}

// begin makes an acceptor that has promised nothing. Without an objection it is in the first
// membership.
func (r *acceptorRole) begin(c *paxos.AcceptorConfig) {
	if r.objection == "" {
		c.Seat = paxos.FirstEpoch
	}
	r.Acceptor = paxos.NewAcceptor(*c)
}

// learnerRole is a learner, its disk, and what it gives to others and takes from them.
type learnerRole struct {
	*paxos.Learner
	journal  *journal // nil: storage is "memory"
	transfer *transfer.Transfer
	verifier *verifier
	reader   Reader // nil: its application does not read
}

func (r *learnerRole) before(n *Node, s *localRole) bool {
	if r.Quarantined() { // it may be so from its start, and the first Hi has to say that
		r.Away(true, s.out)
	}
	if j := r.journal; j != nil {
		j.tellSaved(r.Learner)
		if j.watch(n.now); !j.stuck {
			s.out.Room = j.log.Room()
		}
	}
	return true
}

func (r *learnerRole) after(n *Node, s *localRole) bool {
	j := r.journal
	s.due = min(s.due, r.transfer.Step(n.now, r.Learner, s.inbox, s.out,
		transfer.Disk{Saving: r.holdsState(), Saved: j.continues(r.Learner)}))
	s.due = min(s.due, n.verifyStep(r, s))
	if r.reader != nil {
		due := r.reader.Read(n.now, r.Learner, s.out)
		if due <= n.now {
			n.prompted.Store(true)
		}
		s.due = min(s.due, due, r.Deadline())
	}
	if j != nil {
		n.journalStep(r, s)
	}
	// Others do not wait while it takes the state of another learner, nor for a disk that does not
	// answer.
	r.Away(r.transfer.Away() || r.Quarantined() || j != nil && j.away, s.out)
	return false
}

// newRole makes one role of a node; nil for a client that submits nothing.
func (n *Node) newRole(c *Config, kind cluster.Roles, id uint16, s *cluster.State) (role, error) {
	switch kind {
	case cluster.Acceptor:
		return n.newAcceptor(c, id, s)
	case cluster.Proposer:
		return n.newProposer(c, id, s)
	case cluster.Learner:
		return n.newLearner(c, id, s)
	}
	return n.newClient(c, id)
}

func (n *Node) newAcceptor(c *Config, id uint16, s *cluster.State) (role, error) {
	f := c.File
	node, err := f.Node(id)
	if err != nil {
		return nil, err
	}
	ac := paxos.AcceptorConfig{
		ID: paxos.NodeID(id), Members: f.Members(), Window: int(f.Window),
		ValueBytes: int(f.ValueBytes), MTU: n.mtu, Pool: n.pool,
		MaxValue: maxValue(f, n.mtu), Aggregate: f.Batch != cluster.BatchOff, Links: &n.links,
	}
	r := &acceptorRole{}
	if r.objection, err = s.Barred(f); err == nil && r.objection == "" {
		ac.Identity = n.incarnation
		marked := true
		if c.OneProgram && node.Identity == 0 && !node.Spare {
			marked, err = s.Marked()
		}
		if marked && err == nil {
			r.objection, err = s.Objection(f, node)
		}
	}
	switch {
	case err != nil:
	case f.Storage == cluster.StorageWAL && ac.Identity != 0:
		err = n.openLog(c, id, s, &ac, r)
	default:
		r.begin(&ac)
	}
	if err != nil {
		return nil, fmt.Errorf("acceptor %d: %w", id, err)
	}
	return r, nil
}

func (n *Node) newProposer(c *Config, id uint16, s *cluster.State) (role, error) {
	f := c.File
	pc := paxos.ProposerConfig{
		ID: paxos.NodeID(id), Members: f.Members(), Window: int(f.Window),
		ValueBytes: c.Sizes.ProposerBytes, QueueBytes: c.Sizes.Queue, MTU: n.mtu,
		MaxValue: maxValue(f, n.mtu), SlowAfter: int64(f.Timing.SlowAfter),
		DropSlow:  f.SlowLearner == cluster.SlowDrop,
		Heartbeat: int64(f.Timing.Heartbeat), Retry: int64(f.Timing.Retry),
		LeaderTimeout: int64(f.Timing.LeaderTimeout),
		Lease:         int64(f.Timing.Lease), Seed: c.Draw(), Confined: n.confined,
		MissingAfter: c.MissingAfter, Links: &n.links, Pool: n.pool,
	}
	if f.SlowLearner != cluster.SlowHold {
		pc.MaxLag = int(f.ValueBytes / 4 * 3) // acceptors are full at seven eighths
	}
	switch f.Batch {
	case cluster.BatchInstance:
		pc.Batch, pc.InFlight = paxos.BatchInstance, min(inFlightInstances, inFlightBytes/n.mtu)
	case cluster.BatchFrame:
		pc.Batch, pc.InFlight = paxos.BatchFrame, inFlightFrame
	default:
		pc.Batch, pc.InFlight = paxos.BatchOff, inFlightOff
	}
	if c.Sizes.InFlight != 0 {
		pc.InFlight = c.Sizes.InFlight
	}
	r := &proposerRole{Proposer: paxos.NewProposer(pc, c.Now)}
	if err := firstRounds(r.Proposer, s, c.Sizes.Rounds); err != nil {
		return nil, fmt.Errorf("proposer %d cannot lead: %w", id, err)
	}
	return r, nil
}

func (n *Node) newLearner(c *Config, id uint16, s *cluster.State) (role, error) {
	lc := learnerConfig(c.File, id, n.mtu)
	lc.Seed, lc.Level.Library, lc.Patience = c.Draw(), c.Level.Library, n.patience.ns
	lc.Links, lc.Pool, lc.HoldLevel = &n.links, n.pool, c.HoldLevel
	var state State
	if c.States != nil {
		state = c.States(paxos.NodeID(id))
	}
	if deliver := c.Deliver; deliver != nil {
		lc.Deliver = func(d *paxos.Delivery) { deliver(paxos.NodeID(id), d) }
		lc.Takes, lc.Level.Application = c.Takes, c.Level.Application
		lc.NoGaps = !c.AllowGaps
		lc.TakesAll = lc.NoGaps && state != nil
	}
	lc.Plain = !lc.TakesAll
	r := &learnerRole{Learner: paxos.NewLearner(lc, c.Now)}
	if c.Readers != nil {
		r.reader = c.Readers(paxos.NodeID(id))
	}
	whole := state
	if !lc.TakesAll {
		whole = nil
	}
	r.transfer = n.newTransfer(c, id, whole)
	var err error
	if c.File.Storage == cluster.StorageWAL {
		if r.journal, err = n.openJournal(c, id, r.Learner, state, s); err != nil {
			return nil, err
		}
	}
	r.verifier, err = newVerifier(c, id, r, s)
	return r, err
}

// newTransfer makes what a learner gives to others and takes from them; state is nil where the
// application's does not matter.
func (n *Node) newTransfer(c *Config, id uint16, state State) *transfer.Transfer {
	tc := transfer.Config{Learner: paxos.NodeID(id), State: state, Scratch: c.Scratch,
		Token: c.Draw(), MTU: n.mtu, Retry: int64(c.File.Timing.Retry), Links: &n.links,
		Lease: int64(c.File.Timing.Lease), Start: func(w *wal.Work) { n.startWrite(w) }}
	for _, l := range c.File.Learners() {
		if l.ID != id {
			tc.Others = append(tc.Others, paxos.NodeID(l.ID))
		}
	}
	return transfer.New(tc)
}

// learnerConfig is for a learner without an application.
func learnerConfig(f *cluster.File, id uint16, mtu int) paxos.LearnerConfig {
	return paxos.LearnerConfig{
		ID: paxos.NodeID(id), Members: f.Members(), Window: int(f.Window),
		ValueBytes: int(f.ValueBytes), MTU: mtu, MaxValue: maxValue(f, mtu),
		Lease: int64(f.Timing.Lease), Retry: int64(f.Timing.Retry),
		Repair: int64(f.Timing.Retry) / 4, Sessions: f.Sessions,
		SessionIdle: paxos.Instance(f.SessionIdle), Distance: paxos.Instance(f.Distance),
		LeaderTimeout: int64(f.Timing.LeaderTimeout),
		Level:         paxos.Level{Library: paxos.LibraryLevel, Application: paxos.AnyLevel},
	}
}

func (n *Node) newClient(c *Config, id uint16) (role, error) {
	spec, f := c.Client, c.File
	if spec == nil {
		return nil, nil
	}
	m := f.Members()
	if spec.Proposer != 0 {
		if err := prefer(f, m.Proposers, spec.Proposer); err != nil {
			return nil, err
		}
	}
	resume := spec.Resume
	if len(n.clients) > 0 {
		resume = nil // the first client node resumes them
	}
	if err := n.checkResumed(paxos.NodeID(id), resume); err != nil {
		return nil, err
	}
	n.preferLocal(m.Proposers, spec.Proposer)
	n.preferLocal(m.Learners, 0)
	r, err := client.New(client.Config{
		Node: paxos.NodeID(id), Proposers: m.Proposers, Learners: m.Learners,
		Sessions: spec.Sessions, Outstanding: spec.Outstanding,
		MaxValue: spec.MaxValue, ClusterMax: maxValue(f, n.mtu), MTU: n.mtu,
		OneValue: f.Batch == cluster.BatchOff, Retry: int64(f.Timing.ClientRetry),
		Lease: int64(f.Timing.Lease), Seed: c.Draw(), Done: spec.Source.Done,
		SessionIdle: paxos.Instance(f.SessionIdle), Resume: resume, TakeOver: spec.TakeOver,
		Reopen: spec.Reopen, Patient: spec.Patient, Keep: spec.Keep, NeverRan: f.NeverRan,
		Links: &n.links, Pool: n.pool, Replicas: n.remoteReplicas(&m),
		LeaderTimeout: n.leaderTimeout,
	}, c.Now)
	if err != nil {
		return nil, err
	}
	n.clients = append(n.clients, r)
	return &clientRole{Client: r, source: spec.Source}, nil
}

// remoteReplicas returns the replicas if they are three, and this loop has no learner.
func (n *Node) remoteReplicas(m *paxos.Members) paxos.NodeSet {
	replicas := n.patience.replicas
	if len(m.Acceptors) != 3 || replicas.Len() != 3 || slices.ContainsFunc(m.Learners, n.here.Has) {
		return 0
	}
	return replicas
}

// prefer moves proposer id to the front of ids.
func prefer(f *cluster.File, ids []paxos.NodeID, id uint16) error {
	for i := range ids {
		if ids[i] == paxos.NodeID(id) {
			ids[0], ids[i] = ids[i], ids[0]
			return nil
		}
	}
	return fmt.Errorf("%s: node %d is no proposer: the proposers are %v", f.Name, id, ids)
}

// preferLocal moves a node of this loop, which is reached without a hop, to the front of ids unless
// another was asked for.
func (n *Node) preferLocal(ids []paxos.NodeID, asked uint16) {
	if asked != 0 {
		return
	}
	for i := range ids {
		if n.here.Has(ids[i]) {
			ids[0], ids[i] = ids[i], ids[0]
			return
		}
	}
}
