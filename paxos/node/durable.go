package node

import (
	"fmt"
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// logRecords is the maximum number of WAL records of one step.
const logRecords = 1 << 12

// openLog creates an acceptor with a WAL. It resumes from a WAL that has a join epoch. A joining
// acceptor also resumes from one without, since the membership may name the identity stored there.
// Otherwise it begins again: either nothing was promised, or the promises are lost and
// r.noVoteReason says so.
func (n *Node) openLog(c *Config, id uint16, s *statedir.State, ac *paxos.AcceptorConfig,
	r *acceptorRole) error {
	marked, err := s.Marked()
	if err != nil {
		return err
	}
	loss, err := storage.ReadLoss(s, cluster.Acceptor, id)
	if err != nil {
		return err
	}
	nodeLog := n.logOf(c, id, s)
	old, err := nodeLog.OpenVotes(loss)
	if err != nil {
		return err
	}
	r.durable = &storage.AcceptorLog{Log: &nodeLog.Log, NodeLog: nodeLog, Loss: loss,
		SlowAfter: int64(c.File.Timing.LeaderTimeout / 2), HungAfter: int64(c.File.Timing.Lease),
		Held: storage.NewHeld(2*c.Sizes.Outbox, 2*c.Sizes.Arena)}
	r.votedBefore = marked
	if loss.Pending() && (marked || r.noVoteReason != "") {
		r.noVoteReason = fmt.Sprintf("%v, so it has lost promises. It rejoins automatically; a "+
			"majority of the others must stay up until then", loss.Err())
	}
	among := c.File.AcceptorsDigest()
	hasJoined := old != nil && old.State().Seat != 0
	if hasJoined && old.State().Among != among && (marked || old.State().Promised != 0) {
		r.durable, ac.Identity = nil, 0 // it must not rejoin either
		r.noVoteReason = fmt.Sprintf("its log was written with other acceptors, identities or "+
			"distance than %s names. Start it with the file of the other nodes. Only if it has "+
			"that file and a majority runs, empty its state directory: it then rejoins "+
			"automatically", c.File.Name)
		r.begin(ac)
		return nil
	}
	if old != nil && (hasJoined || r.noVoteReason != "") && old.State().Among == among {
		if hasJoined {
			r.noVoteReason = ""
		}
		r.Acceptor = paxos.NewAcceptor(*ac)
		r.Restore(old.State())
		if err = old.ReplayOwn(r.Replay); err == nil {
			nodeLog.WAL = old.Log()
			r.Recall(nodeLog.WAL.Newest(), int64(c.File.Timing.Retry))
		}
		r.durable.Doubt = old.Doubt()
		if err == nil && old.Doubt() != nil && hasJoined {
			r.resumeDoubt(c, paxos.NodeID(id), old)
		}
		return err
	}
	r.begin(ac)
	if r.Seat() != 0 { // an old copy of a directory may have no log
		r.Recall(0, int64(c.File.Timing.Retry))
	}
	return nodeLog.Reset(paxos.LogState{Seat: r.Seat(), Identity: ac.Identity, Members: r.Members(),
		Among: among})
}

// resumeDoubt tells an acceptor which votes its log may lack.
func (r *acceptorRole) resumeDoubt(c *Config, id paxos.NodeID, old *wal.Recovery) {
	if old.RolledBack() {
		r.NoteBehind()
		c.warn("acceptor %d does not vote: %s", id, r.Silence())
		return
	}
	r.Doubt()
	c.warn("%s", doubtWarning(id, old.Doubt()))
}

// logOf returns the log of a node. Its first role opens it, and its other roles follow at once.
func (n *Node) logOf(c *Config, id uint16, s *statedir.State) *storage.NodeLog {
	if last := len(n.disk.logs) - 1; last >= 0 && n.disk.logs[last].Dir == s {
		return n.disk.logs[last]
	}
	if slices.ContainsFunc(n.disk.logs, func(l *storage.NodeLog) bool { return l.Dir == s }) {
		panic(fmt.Sprintf("node %d: its log would get two writers", id))
	}
	n.disk.logs = append(n.disk.logs,
		&storage.NodeLog{Dir: s, Config: c.logConfig(id), OpenStore: c.LogStore})
	return n.disk.logs[len(n.disk.logs)-1]
}

// finishLogs ends the start of the logs that are written, and drops what was read of them.
func (n *Node) finishLogs() error {
	n.disk.logs = slices.DeleteFunc(n.disk.logs,
		func(h *storage.NodeLog) bool { return h.WAL == nil })
	for _, nodeLog := range n.disk.logs {
		if err := nodeLog.Convert(0); err != nil { // a node with a learner has done so
			return fmt.Errorf("acceptor %d: %w", nodeLog.Config.Identity.Node, err)
		}
		nodeLog.KeepPositions(n.positionsOf(paxos.NodeID(nodeLog.Config.Identity.Node)))
		nodeLog.Started()
	}
	for _, r := range n.roles.durableAcceptors {
		r.durable.NodeLog.SkipPositions()
	}
	n.planReread()
	return nil
}

// positionsOf returns the acknowledged WAL positions that a local node has heard.
func (n *Node) positionsOf(id paxos.NodeID) *group.Positions {
	return &n.nodes[slices.IndexFunc(n.nodes, func(l *localNode) bool { return l.id == id })].heard
}

// sendHeld sends the promises and votes whose WAL records are synced, and wakes the acceptors whose
// reads have waited for a write.
func (n *Node) sendHeld() (sent int) {
	for _, r := range n.roles.durableAcceptors {
		if r.durable.CanAnswer(r.Acceptor) {
			r.due = 0
		}
		if !r.durable.CanRelease() {
			continue
		}
		list := r.durable.Release()
		if n.hooks.released != nil {
			n.hooks.released(r.node, list)
		}
		n.send(r.localRole, list)
		sent += len(list)
	}
	return sent
}

// startWriting wakes the WAL writers that have a group commit to make.
func (n *Node) startWriting() {
	for _, l := range n.disk.logs {
		l.PollPositions(n.now)
		if l.TakeWakeup(n.now) {
			n.disk.wakeWriter(l.WAL)
		}
	}
}

// waitsForDisk reports whether a vote or a promise waits for a slow group commit. A loop
// sleeps through those, and keeps polling through quick ones.
func (n *Node) waitsForDisk() bool {
	for _, r := range n.roles.acceptors {
		if r.durable != nil && r.durable.Held.Len() > 0 && !r.durable.WAL.IsQuick() {
			return true
		}
	}
	return false
}

// Logs calls visit with each WAL of the local nodes. The caller runs their writers.
func (n *Node) Logs(visit func(l *wal.Log, s wal.Store)) {
	for _, l := range n.disk.logs {
		visit(l.WAL, l.Store)
	}
}

func (c *Config) logConfig(id uint16) wal.Config {
	maxBatch := wire.LargestBatch(c.MTU, config.StoredValue(c.File, c.MTU, &c.Sizes))
	lc := config.WAL(c.File, id, &c.Sizes, maxBatch, c.Draw)
	lc.Buffers = c.Memory
	return lc
}

// recallAgain makes the durable acceptors repeat their rollback check. It drops the promises and
// votes that wait for the disk.
func (n *Node) recallAgain() {
	n.noteConfirmed()
	for _, r := range n.roles.durableAcceptors {
		r.RecallAgain(paxos.Time(n.file.Timing.Retry))
		r.durable.Held.Take(math.MaxUint64)
		r.due = 0
	}
}
