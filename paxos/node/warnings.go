package node

import (
	"fmt"
	"slices"
	"strings"
	"syscall"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/health"
	"wirepaxos/paxos/wal"
)

// warnings are health warnings for operators: what does not work, why, and what to do.
type warnings []string

func (t *warnings) add(format string, args ...any) {
	*t = append(*t, fmt.Sprintf(format, args...))
}

// proposerWarnings says what holds a proposer back, or puts the state at risk.
func proposerWarnings(r *paxos.Proposer) (t warnings) {
	if slow, behind := r.Slow(); slow != 0 {
		t.add("learner %d holds the cluster back: %d instances behind", slow, behind)
	}
	if n := r.FewHolders(); n > 0 {
		t.add("only %d of the learners run the application, so its state may be on a single "+
			"disk, and is lost with it: with three or more it is on a majority", n)
	}
	return t
}

// absenceWarnings says which learners a leader misses.
func absenceWarnings(r *paxos.Proposer, evicted []paxos.NodeID) (t warnings) {
	if n := r.LacksLearners(); n > 0 {
		t.add("learners are missing: %d more must have delivered the log before it is trimmed, "+
			"and the cluster stops when it is full. Start those that are down, or wait until "+
			"they have caught up. A plain learner does not count", n)
	}
	for _, id := range evicted {
		t.add("learner %d was evicted, since it fell behind: it counts again when it has caught "+
			"up. Start it if it is down", id)
	}
	return t
}

// learnerWarnings says why a learner does not deliver, or holds the level.
func learnerWarnings(id paxos.NodeID, r *paxos.Learner) (t warnings) {
	if missed := r.Missed(); missed != 0 {
		t.add("learner %d: %v", id, paxos.Event{Kind: paxos.EventMissed, Count: int(missed)})
	}
	if err := r.Outdated(); err != nil {
		t.add("learner %d: %v", id, err)
	}
	if r.HoldsLevel() {
		t.add("learner %d holds the level at %v, so newer features are off: to end the upgrade, "+
			"start it without --hold-level", id, r.Level())
	}
	return t
}

// stateWarnings returns the health warnings about a role's state directory.
func (s *localRole) stateWarnings(now paxos.Time) (t warnings) {
	if s.log() != nil {
		t = append(t, logWarnings(s, now)...)
	}
	if text := s.stateWrite.Trouble(); text != "" {
		t = append(t, text)
	}
	return t
}

// logWarnings says what is wrong with the log of an acceptor or learner.
func logWarnings(r *localRole, now paxos.Time) warnings {
	s := r.log().WAL.Health(now)
	t := diskWarnings(r, &s)
	if r.kind != cluster.Learner {
		return t
	}
	l := r.owner.learner
	if l.journal.Corruption != nil {
		t.add("learner %d started without a part of its state: %v. It fetches that part from "+
			"another learner's log, or else a snapshot: keep the others running",
			r.node, l.journal.Corruption)
	}
	if text := l.journal.Warning(); text != "" {
		t = append(t, text)
	}
	return t
}

// doubtWarning is the warning of an acceptor that may lack its last votes.
func doubtWarning(id paxos.NodeID, cause error) string {
	return fmt.Sprintf("acceptor %d: %v. That write may have been answered, so a bare majority "+
		"with this node may have to wait for another voter. No action is needed once the cluster "+
		"serves; until then start the voters that are down. If their disks are lost for good, "+
		"`wirepaxos admin trust-log` on this node accepts the loss of that write", id, cause)
}

// damageWarning is the warning for damage that a scrub has found.
func damageWarning(id paxos.NodeID, what string) string {
	return fmt.Sprintf("node %d: %s. The node heals that from memory: keep it running until then",
		id, what)
}

// diskWarnings says what is wrong with the disk of a log.
func diskWarnings(r *localRole, s *wal.Stats) (t warnings) {
	effect := "does not vote"
	if r.kind == cluster.Learner {
		effect = "stops delivering if it needs a snapshot"
	}
	switch diskFaultOf(s) {
	case diskFailed:
		t.add("%v %d %s: %s; the write may be incomplete, so the process ends", r.kind, r.node,
			effect, s.Failed)
	case diskHangs:
		t.add("%v %d %s: the disk with %s has not answered for %d ms", r.kind, r.node, effect,
			r.state.Dir(), s.HangNs/1e6)
	case diskFull:
		cause := "is low on disk space, and once its reserve is used up it"
		if !strings.Contains(s.Full, syscall.ENOSPC.Error()) &&
			!strings.Contains(s.Full, syscall.EDQUOT.Error()) {
			cause = "cannot extend its log, and once that is used up it"
		}
		t.add("%v %d %s %s: %s; it resumes automatically", r.kind, r.node, cause, effect, s.Full)
	}
	return t
}

// diskFault is what is wrong with the disk of a log.
type diskFault uint8

const (
	diskWorks  diskFault = iota
	diskFull             // the next segment cannot be created
	diskHangs            // a write has been pending for more than a second
	diskFailed           // a write has failed: the log writes nothing any more
)

func (f diskFault) state() health.State {
	return [...]health.State{diskWorks: health.OK, diskFull: health.DiskFull,
		diskHangs: health.DiskHangs, diskFailed: health.NoVote}[f]
}

func diskFaultOf(s *wal.Stats) diskFault {
	switch {
	case s.Failed != "":
		return diskFailed
	case s.HangNs > 0:
		return diskHangs
	case s.Full != "":
		return diskFull
	}
	return diskWorks
}

// sharesLog reports whether a role is a learner whose log an acceptor writes too, and warns of.
func (n *Node) sharesLog(r *localRole) bool {
	return r.kind == cluster.Learner && slices.ContainsFunc(n.rolesWithLog,
		func(o *localRole) bool { return o != r && o.log() == r.log() })
}
