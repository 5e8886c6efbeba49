package node

import (
	"cmp"
	"fmt"
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// acceptorRole is an acceptor and its log.
type acceptorRole struct {
	*localRole
	*paxos.Acceptor
	noVoteReason string               // why it is no member at startup, with advice; or ""
	durable      *storage.AcceptorLog // nil without a log
	votedBefore  bool                 // with a WAL: an earlier run marked the state directory
	unmarked     bool                 // markVoter is pending, so messages are dropped

	refusedBefore uint64 // Counters.LogFull when the disk last worked: see canLog

	loggedAt paxos.Time // of its last record: see noteResumed

	early []paxos.Message // registrations that arrived while unmarked
}

func (n *Node) addAcceptor(c *Config, l *localNode, s *statedir.State) error {
	f, id := c.File, uint16(l.id)
	node, err := f.Node(id)
	if err != nil {
		return err
	}
	ac := paxos.AcceptorConfig{
		ID: l.id, Members: f.Members(), Window: int(f.Window),
		ValueBytes: int(f.ValueBytes), MTU: n.mtu, Pool: n.pool,
		MaxValue: config.StoredValue(f, n.mtu, &c.Sizes), Aggregate: f.Batch != cluster.BatchOff,
		Links: &n.links, Memory: c.Memory,
	}
	r := &acceptorRole{}
	r.noVoteReason, err = s.Barred(f)
	if err == nil && r.noVoteReason == "" {
		ac.Identity = n.incarnation
		marked := true
		if c.oneProgram && node.Identity == 0 && !node.Spare {
			marked, err = s.Marked()
		}
		if marked && err == nil {
			r.noVoteReason, err = s.Objection(f, node)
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
		return fmt.Errorf("acceptor %d: %w", id, err)
	}
	l.acceptor = r
	n.roles.acceptors = append(n.roles.acceptors, r)
	r.localRole = n.addRole(c, l, cluster.Acceptor, r, s)
	n.setJoinEpoch(r)
	if r.durable != nil {
		n.roles.durableAcceptors = append(n.roles.durableAcceptors, r)
		if c.Place != nil {
			r.durable.TakeOver(c.Now, r.Acceptor, c.Place(s))
		}
	}
	if r.noVoteReason == "" && (r.durable == nil || !r.votedBefore) {
		r.unmarked, r.early = true, make([]paxos.Message, 0, paxos.MaxNodes)
		r.stateWrite = wal.NewWork(fmt.Sprintf("acceptor %d", id), "does not vote", s.Mark)
	}
	return nil
}

// begin creates an acceptor that has promised nothing. It is an initial member unless noVoteReason
// is set.
func (r *acceptorRole) begin(c *paxos.AcceptorConfig) {
	if r.noVoteReason == "" {
		c.Seat = paxos.FirstEpoch
	}
	r.Acceptor = paxos.NewAcceptor(*c)
}

func (r *acceptorRole) before(n *Node) bool {
	if r.isHeld() {
		r.durable.NodeLog.Hear(r.inbox, n.leaderTimeout)
		return false
	}
	if r.unmarked && !n.markVoter(r) {
		return false
	}
	if r.durable != nil {
		r.durable.BeforeStep(r.Acceptor, r.out)
	}
	return true
}

func (r *acceptorRole) after(n *Node) (held bool) {
	r.due = r.Deadline()
	if r.owner.joinEpoch != r.Seat() {
		n.setJoinEpoch(r)
	}
	if r.durable == nil {
		return false
	}
	if len(r.out.Log) > 0 {
		r.loggedAt = n.now
	}
	r.durable.Excuse(n.now, r.out)
	held = r.durable.AfterStep(r.Acceptor, r.out)
	r.due = min(r.due, r.RewriteDue(n.now), r.durable.TendLease(n.now, r.Acceptor))
	// The lost votes are obsolete once all instances from before the readmission are trimmed.
	if r.durable.Loss.Pending() && r.Seat() != 0 && r.Low() >= r.Members().From {
		r.durable.Loss.Resolve(n.now, n.disk.startWrite)
	}
	return held
}

// setJoinEpoch switches the node's frames to the acceptor's join epoch. A message must be
// sent in the epoch in which it was made (M4), so messages held for a WAL sync are dropped.
func (n *Node) setJoinEpoch(r *acceptorRole) {
	n.sendPostponed()
	r.owner.joinEpoch = r.Seat()
	n.net.SetJoinEpoch(r.index, r.Seat())
	if r.durable != nil {
		r.durable.Held.Take(math.MaxUint64)
	}
}

// markVoter records in the state directory that the acceptor has voted, and reports whether that is
// on disk. Until then messages are dropped, and their senders retransmit. The mark forbids voting
// after a restart without a WAL, so it is written at the first message, not during a startup that
// may still fail. Registrations are kept: a learner does not repeat one that this node's proposer
// answered.
func (n *Node) markVoter(r *acceptorRole) bool {
	r.unmarked = len(r.inbox) == 0 || !r.stateWrite.Poll(n.now, n.disk.startWrite)
	if !r.unmarked {
		r.inbox = append(r.inbox, r.early[:min(len(r.early), cap(r.inbox)-len(r.inbox))]...)
		return true
	}
	for _, m := range r.inbox {
		if m.Kind == wire.KindHi && len(r.early) < cap(r.early) {
			m.Data = nil
			r.early = append(r.early, m)
		}
	}
	return false
}

// whyNoVote says why an acceptor does not vote, or returns "". It includes the fence.
func (n *Node) whyNoVote(r *acceptorRole) string {
	if n.duplicates.yielded.Load() {
		return "it is a copy, and has yielded to another process"
	}
	if n.isClaimed() {
		return "its cluster is a second one"
	}
	if n.fence.Rival() != 0 {
		return n.fence.Describe()
	}
	return cmp.Or(r.heldBy(), r.whyNoVote())
}

// whyNoVote says why an acceptor does not vote and how it gets a vote; "": it votes.
func (r *acceptorRole) whyNoVote() string {
	m := r.Members()
	switch {
	case r.Silence() != "":
		return r.Silence()
	case r.Seat() == 0:
		return r.noVoteReason
	case !m.Has(r.node):
		return fmt.Sprintf("epoch %d removed it from the voters: `wirepaxos admin members add "+
			"%d` lets it in again", m.Epoch, r.node)
	}
	return ""
}

// isMember reports whether the acceptor is in the latest membership that it knows, and so no spare.
func (r *acceptorRole) isMember() bool {
	m := r.Members()
	return m.Has(r.node)
}

// isHeld reports whether the acceptor waits for blocks of its log that cannot be read.
func (r *acceptorRole) isHeld() bool { return r.durable != nil && r.durable.NodeLog.IsHeld() }

// heldBy says why the acceptor waits for blocks of its log that cannot be read, or returns "".
func (r *acceptorRole) heldBy() string {
	if !r.isHeld() {
		return ""
	}
	return r.durable.NodeLog.HeldBy()
}
