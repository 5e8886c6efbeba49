package health

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// view is the table at one moment.
type view struct {
	*Table
	voters, members wire.NodeSet
	quorum          bool
	leader          wire.NodeID
	states          [wire.MaxNodes]State
}

// Status returns the verdict and the members. explained reports whether a member has a fault that
// accounts for warnings about elections and missing learners.
func (t *Table) Status(now wire.Time, address func(wire.NodeID) string) (h *control.ClusterHealth,
	explained bool) {
	v := view{Table: t, voters: t.voters()}
	v.members = t.all | v.voters
	h = &control.ClusterHealth{Voters: v.voters.Len(), Working: t.working(v.voters).Len()}
	if v.quorum = h.Working >= wire.Quorum(h.Voters); v.quorum { // else a leader cannot lead
		v.leader = t.leader()
	}
	h.Leader = v.leader
	var furthest wire.Instance
	for rest := v.members; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		v.states[id] = t.state(id, v.voters|wire.SetOf(v.leader))
		furthest = max(furthest, t.members[id].report.Delivered)
	}
	for rest := v.members; rest != 0; rest &= rest - 1 {
		one := v.member(now, rest.Least(), furthest)
		one.Address = address(one.ID)
		h.Members = append(h.Members, one)
	}
	faulty := v.where(func(m *member, s State) bool { return s != OK }) &^ v.spares()
	h.Verdict = control.Well
	h.MayFail, h.Scarce = v.mayFail()
	excluded := v.where(func(m *member, s State) bool { return s == Excluded && m.Local }) != 0
	switch {
	case v.leader == 0 || excluded || v.isBlocked() || v.misses(v.leader) ||
		v.where(func(m *member, s State) bool { return m.Learner && s.delivers() }) == 0:
		h.Verdict, h.MayFail = control.Down, 0
	case faulty != 0 || v.refusesClients() || v.narrowLink() != 0:
		h.Verdict = control.Degraded
	}
	if !excluded { // else it has no routes, and hears nobody
		h.Causes = v.causes(faulty)
	}
	return h, faulty&v.where(func(_ *member, s State) bool { return s.explains() }) != 0
}

// leader returns the leader that this process hears, or else one that another member has reported.
// A learner remembers a leader that has stepped down, and an earlier release takes a candidate for
// one. So their word does not count against that node's own report.
func (t *Table) leader() (leader wire.NodeID) {
	reporting := t.reporting()
	for rest := reporting; rest != 0; rest &= rest - 1 {
		m := &t.members[rest.Least()]
		id := m.report.Leader
		switch {
		case id == 0:
		case m.Local && (m.Proposer || !m.Learner):
			return id
		case leader == 0 && (!reporting.Has(id) || t.members[id].report.Leader == id):
			leader = id
		}
	}
	return leader
}

// refusesClients reports whether a learner that is up to date has no room for a session.
func (v *view) refusesClients() bool {
	return v.where(func(m *member, s State) bool { return s == OK && m.report.Refuses }) != 0
}

// isBlocked reports whether the leader says that it gets no value chosen.
func (v *view) isBlocked() bool {
	return v.reporting().Has(v.leader) && v.Table.members[v.leader].report.Blocked
}

// narrowLink returns the node at the other end of a link that holds the leader's values up, or 0.
func (v *view) narrowLink() wire.NodeID {
	if !v.reporting().Has(v.leader) {
		return 0
	}
	return v.Table.members[v.leader].report.Narrow
}

// state returns the state of a member. It is cut off unless all deciders that are in order hear it:
// any of them may be the next leader, or needed for its quorum.
func (t *Table) state(id wire.NodeID, deciders wire.NodeSet) State {
	m := &t.members[id]
	switch {
	case m.absence != OK:
		return m.absence
	case m.heardAt == 0:
		return max(Silent, m.Obstacle)
	case !m.reported && m.age < t.cfg.Patience:
		return Starting
	case !m.reported:
		return Older
	case m.report.State > Leaderless:
		return m.report.State
	}
	for rest := t.reporting() & deciders; rest != 0; rest &= rest - 1 {
		if r := &t.members[rest.Least()].report; r.State == OK && !r.Hears.Has(id) {
			return CutOff
		}
	}
	return m.report.State
}

// where returns the members that meet a condition.
func (v *view) where(is func(*member, State) bool) (ids wire.NodeSet) {
	for rest := v.members; rest != 0; rest &= rest - 1 {
		if id := rest.Least(); is(&v.Table.members[id], v.states[id]) {
			ids |= wire.SetOf(id)
		}
	}
	return ids
}

// spares returns the members whose state does not count. One that runs another cluster does count,
// since it may answer the clients of this one.
func (v *view) spares() wire.NodeSet {
	isSpare := func(m *member, s State) bool { return m.isSpare(false) && s != OtherCluster }
	return v.where(isSpare) &^ v.voters
}

// mayFail is the smallest surplus of voters, of proposers and of learners. scarce names the
// latter two if they decide.
func (v *view) mayFail() (machines int, scarce string) {
	voters := v.where(func(_ *member, s State) bool { return s == OK }) & v.voters
	proposers := v.where(func(m *member, s State) bool { return s == OK && m.Proposer })
	learners := v.where(func(m *member, s State) bool { return s == OK && m.Learner })
	machines = max(0, voters.Len()-wire.Quorum(v.voters.Len()))
	if surplus := max(0, proposers.Len()-1); surplus < machines {
		machines, scarce = surplus, "proposers"
	}
	if surplus := max(0, learners.Len()-v.cfg.Copies); surplus < machines {
		machines, scarce = surplus, "learners"
	}
	return machines, scarce
}

func (v *view) member(now wire.Time, id wire.NodeID, furthest wire.Instance) control.MemberHealth {
	m := &v.Table.members[id]
	heardAt := m.heardAt
	if v.states[id].isRefused() {
		heardAt = max(heardAt, m.HeardAt)
	}
	one := control.MemberHealth{ID: id, Local: m.Local, Role: v.role(id),
		State: v.states[id].String(), Votes: v.working(v.voters).Has(id), Heard: heardAt != 0}
	if one.Heard {
		one.HeardS = time.Duration(max(0, now-heardAt)).Seconds()
	}
	if m.reported {
		one.Version = string(bytes.TrimRight(m.report.Version[:], "\x00"))
		one.Learns, one.Behind = m.Learner, m.report.Behind
	}
	if one.Learns && v.states[id] != OK { // it may not know how far the log goes
		one.Behind = max(one.Behind, furthest-m.report.Delivered)
	}
	return one
}

func (v *view) role(id wire.NodeID) string {
	switch m := &v.Table.members[id]; {
	case id == v.leader:
		return "leader"
	case v.voters.Has(id):
		return "voter"
	case m.Joins:
		return "joining"
	case m.Acceptor:
		return "spare"
	case m.Learner:
		return "learner"
	}
	return "proposer"
}

// outage returns the cause of an outage that no single member's state explains, or "". final says
// that the advice for the members' states would mislead.
func (v *view) outage() (text string, final bool) {
	doubtful := v.where(func(_ *member, s State) bool { return s == Doubtful })
	switch {
	case v.misses(v.leader):
		return fmt.Sprintf("node %d leads, but it and this node do not both hear each other: %s",
			v.leader, cutAdvice), true
	case v.isBlocked():
		return fmt.Sprintf("node %d leads, but has got no value chosen for seconds: %s", v.leader,
			askThere), false
	case v.quorum && v.leader == 0 && doubtful != 0 && v.working(v.voters) != v.voters:
		return fmt.Sprintf("a quorum runs, but waits for one more voter, since the log of node "+
			"%d has a damaged end, and may lack an answered write: start a missing voter with "+
			"its disk. If those disks are lost for good, "+
			`see "A doubtful last write" in the runbook`, doubtful.Least()), true
	}
	return "", false
}

// causes has a sentence for an outage, and for each state of the faulty members.
func (v *view) causes(faulty wire.NodeSet) (list []string) {
	outage, final := v.outage()
	if outage != "" {
		list = append(list, outage)
	}
	if final {
		return list
	}
	if to := v.narrowLink(); to != 0 {
		list = append(list, fmt.Sprintf("node %d leads, and values wait for its link to node %d, "+
			"its best way to a quorum: if another member has faster links, move the leader there "+
			"with `admin handover NODE`; otherwise lower the load, or check the network",
			v.leader, to))
	}
	if v.refusesClients() {
		list = append(list, fmt.Sprintf("new clients are refused, since the table of sessions is "+
			"full: end some clients. From library level %d on, the sessions of a killed client "+
			"give way after %d s", wire.LevelEviction, wire.SessionActiveSeconds+1))
	}
	for state, text := range slices.Backward(texts[:]) {
		ids := faulty & v.where(func(m *member, s State) bool {
			return s == State(state) && !(m.Local && text.warned)
		})
		mayBeLost := text.advice == restartAdvice || State(state) == Empty || State(state) == NoVote
		switch {
		case State(state).isRefused() && !v.quorum:
			text.advice += outbox.RecoveryAdvice
		case text.advice != restartAdvice:
		case !v.quorum:
			text.advice = quorumAdvice
		case ids&^v.where(func(m *member, _ State) bool { return m.Joins }) == 0:
			text.advice = joinAdvice
		case State(state) == Silent:
			text.advice += ". If such a node is running, check the network between the members"
		}
		// Members look down or empty for a moment of each start. CheckQuorum waits that out.
		if mayBeLost && !v.quorum && v.lost {
			text.advice += ". " + recoveryAdvice
		}
		switch {
		case ids == 0 || text.one == "" || State(state) == Leaderless && v.leader == 0:
		case ids.Len() == 1:
			list = append(list, fmt.Sprintf("node %d %s: %s", ids.Least(), text.one, text.advice))
		default:
			list = append(list,
				fmt.Sprintf("nodes %s %s: %s", join(ids), text.several, text.advice))
		}
	}
	return list
}

// join lists several nodes: "1, 2 and 3".
func join(ids wire.NodeSet) string {
	var words []string
	for ; ids != 0; ids &= ids - 1 {
		words = append(words, fmt.Sprint(ids.Least()))
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
