package node

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// troubles are lines for people: what does not work, why, and what to do.
type troubles []string

func (t *troubles) add(format string, args ...any) {
	*t = append(*t, fmt.Sprintf(format, args...))
}

// proposerTrouble says what holds a proposer back.
func proposerTrouble(id paxos.NodeID, r *paxos.Proposer, letGo []paxos.NodeID) troubles {
	t := rebornTrouble("proposer", id, r.Counters.Reborn)
	if n := r.Counters.HandoversIgnored; n > 0 {
		t.add("proposer %d ignored %d requests to take over that did not come from the leader that "+
			"it follows: they were late, or two nodes run under one id", id, n)
	}
	if slow, behind := r.Slow(); slow != 0 {
		t.add("learner %d holds the cluster back: %d instances behind", slow, behind)
	}
	if n := r.LacksLearners(); n > 0 {
		t.add("learners are missing: %d more must have delivered the log before it is trimmed, and the "+
			"cluster stops when it is full; start those that are down, or wait until they have caught "+
			"up; a plain learner is no substitute for one that runs the application", n)
	}
	if n := r.FewHolders(); n > 0 {
		t.add("only %d of the learners run the application, so its state may be on a single disk, and "+
			"is lost with it: with three or more it is always on two", n)
	}
	for _, id := range letGo {
		t.add("learner %d was let go, silent or too slow for the others: it does not count until it "+
			"has caught up", id)
	}
	return t
}

// learnerTrouble says why a learner does not deliver, or did not count votes.
func learnerTrouble(id paxos.NodeID, r *paxos.Learner) (t troubles) {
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
	return append(t, rebornTrouble("learner", id, r.Counters.Reborn)...)
}

// rebornTrouble is about the votes of acceptors that had voted before they restarted.
func rebornTrouble(role string, id paxos.NodeID, votes uint64) (t troubles) {
	if votes > 0 {
		t.add("%s %d did not count %d messages of acceptors that had voted before they restarted: a "+
			"state directory was copied or put back; end those acceptors, or begin anew with "+
			"`wirepaxos cluster new --from`", role, id, votes)
	}
	return t
}

// logTrouble says what is wrong with the log of an acceptor or learner.
func logTrouble(r *localRole) troubles {
	s := r.logged.log.Health(dataplane.Now())
	t := diskTrouble(r, &s)
	l, ok := r.role.(*learnerRole)
	if !ok {
		return t
	}
	if l.journal.lost != nil {
		t.add("learner %d started without a part of its state, and takes that of another learner: %v",
			r.node, l.journal.lost)
	}
	if text := l.journal.save.Trouble(); text != "" {
		t = append(t, text)
	}
	return t
}

// diskTrouble says what is wrong with the disk of a log.
func diskTrouble(r *localRole, s *wal.Stats) (t troubles) {
	effect := "does not vote"
	if r.kind == cluster.Learner {
		effect = "delivers on until it needs a snapshot, and nobody waits for its disk"
	}
	switch ailmentOf(s) {
	case diskFailed:
		t.add("%v %d %s: %s; nobody knows what that write left on the disk: check it, then "+
			"start the process again", r.kind, r.node, effect, s.Failed)
	case diskHangs:
		t.add("%v %d %s: the disk with %s has not answered for %d ms", r.kind, r.node, effect,
			r.state.Dir(), s.HangNs/1e6)
	case diskFull:
		t.add("%v %d has little room left in its log, and without room it %s: %s; it waits for room, "+
			"and goes on by itself", r.kind, r.node, effect, s.Full)
	}
	return t
}
