package health

import (
	"cmp"
	"errors"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Config describes a Table.
type Config struct {
	// Patience is the number of Intervals after which a silent member is down. Counting them,
	// not the time, keeps a process that was paused from blaming the others.
	Patience int
	Copies   int // learners that must run
	Emit     func(outbox.Event)
}

// Table has the state of all members. It belongs to one loop.
type Table struct {
	cfg     Config
	all     wire.NodeSet
	members [wire.MaxNodes]member

	lastLeader wire.NodeID // that this process has had a quorum with
	without    int         // ticks in a row without a quorum
	lost       bool        // an event has told of that
	lostAt     wire.Time   // when the quorum was lost
	cutTicks   int         // ticks in a row in which it has missed lastLeader, which others follow
}

// Contact is what a process knows of a member without its reports.
type Contact struct {
	Local                       bool
	Acceptor, Proposer, Learner bool
	Joins                       bool // it is to become a voter

	Incarnation wire.Incarnation
	Frames      uint64    // accepted from that incarnation
	HeardAt     wire.Time // of the last one; 0: unknown
	Obstacle    State     // why its frames are not taken: a state from Empty on, or OK
}

type member struct {
	Contact
	report   Report
	reported bool      // the report is of the present incarnation
	heardAt  wire.Time // 0: never
	silent   int       // ticks since it was heard
	age      int       // ticks since its incarnation was first heard
	absence  State     // why it is absent, as last logged; OK: it is not
	told     bool      // an event has told of that absence
	since    wire.Time // when that began
}

// New returns a table without members.
func New(c Config) *Table { return &Table{cfg: c} }

// Keep forgets all members but these.
func (t *Table) Keep(ids wire.NodeSet) {
	for rest := t.all &^ ids; rest != 0; rest &= rest - 1 {
		t.members[rest.Least()] = member{}
	}
	t.all = ids
}

// Expect notes a member that is to become a voter, ahead of the next Keep and Observe.
func (t *Table) Expect(id wire.NodeID) {
	t.all |= wire.SetOf(id)
	t.members[id].Joins = true
}

// Observe updates a member. Call it once in each Interval for each one that Keep has named.
func (t *Table) Observe(now wire.Time, id wire.NodeID, c Contact) {
	m := &t.members[id]
	if m.since == 0 {
		m.since = now
	}
	m.silent++
	m.age++
	if c.Local || c.Frames > 0 && (c.Frames != m.Frames || c.Incarnation != m.Incarnation) {
		t.hear(id, c.Incarnation, now)
		if c.HeardAt != 0 {
			m.heardAt = c.HeardAt
		}
	}
	c.Incarnation = m.Incarnation // frames of that one may have been dropped
	m.Contact = c
	if m.silent < t.cfg.Patience || m.absence == Stopped && c.Obstacle == OK {
		return
	}
	state := max(Silent, c.Obstacle)
	if state == m.absence {
		return
	}
	m.absence, m.since = state, max(m.since, m.heardAt)
	switch voters := t.voters(); {
	case state == OtherKey:
		m.told = true
		t.cfg.Emit(outbox.Event{Kind: outbox.EventPeerKey, Node: id})
	case state.isRefused():
		m.told = true
		t.cfg.Emit(outbox.Event{Kind: outbox.EventPeerRefused, Node: id,
			Count: int(state - OlderLog)})
	case !m.told && !m.isSpare(voters.Has(id)) && (m.heardAt != 0 || voters.Has(id)):
		m.told = true
		e := outbox.Event{Kind: outbox.EventPeerLost, Node: id}
		if m.heardAt == 0 {
			e.Count = 1
		}
		t.cfg.Emit(e)
	}
}

// isSpare reports whether the cluster can do without the member for good.
func (m *member) isSpare(votes bool) bool { return m.Acceptor && !votes && !m.Joins }

// hear notes a frame of a member.
func (t *Table) hear(id wire.NodeID, start wire.Incarnation, now wire.Time) {
	m := &t.members[id]
	started := start != m.Incarnation || m.heardAt == 0
	if !started && m.absence == Stopped { // a frame from before its end
		return
	}
	switch {
	case m.told:
		t.cfg.Emit(outbox.Event{Kind: outbox.EventPeerBack, Node: id, Count: millis(now - m.since)})
	case started && m.heardAt != 0:
		t.cfg.Emit(outbox.Event{Kind: outbox.EventPeerRestarted, Node: id})
	}
	if started {
		m.Incarnation, m.reported, m.age = start, false, 0
	}
	m.heardAt, m.silent, m.absence, m.told = now, 0, OK, false
}

func millis(t wire.Time) int { return int(t / 1e6) }

// Take notes the report of a member. It reports whether that has just started: then it should get
// this node's report at once.
func (t *Table) Take(now wire.Time, id wire.NodeID, start wire.Incarnation, r *Report) bool {
	if !t.all.Has(id) {
		return false
	}
	m := &t.members[id]
	t.hear(id, start, now)
	if m.absence == Stopped {
		return false
	}
	first := !m.reported
	m.report, m.reported = *r, true
	if r.State == Stopped && !m.Local {
		m.absence, m.since, m.told = Stopped, now, true
		t.cfg.Emit(outbox.Event{Kind: outbox.EventPeerStopped, Node: id})
	}
	return first
}

// Hears returns the members that are not absent.
func (t *Table) Hears() (ids wire.NodeSet) {
	for rest := t.all; rest != 0; rest &= rest - 1 {
		if m := &t.members[rest.Least()]; m.heardAt != 0 && m.absence == OK {
			ids |= wire.SetOf(rest.Least())
		}
	}
	return ids
}

// IsAbsent reports whether a member has been silent for too long, or has stopped.
func (t *Table) IsAbsent(id wire.NodeID) bool { return t.members[id].absence != OK }

// LacksVote reports whether the last report of a member says that it cannot vote.
func (t *Table) LacksVote(id wire.NodeID) bool {
	return t.members[id].reported && !t.members[id].report.Votes
}

// reporting returns the members whose report is current.
func (t *Table) reporting() (ids wire.NodeSet) {
	for rest := t.Hears(); rest != 0; rest &= rest - 1 {
		if t.members[rest.Least()].reported {
			ids |= wire.SetOf(rest.Least())
		}
	}
	return ids
}

// voters returns those of the latest membership that any member has reported.
func (t *Table) voters() (voters wire.NodeSet) {
	var latest wire.Epoch
	for rest := t.all; rest != 0; rest &= rest - 1 {
		if r := &t.members[rest.Least()].report; r.Epoch > latest {
			latest, voters = r.Epoch, r.Voters
		}
	}
	return voters
}

// working returns the voters that are heard and can vote. One that sends no reports is of an
// earlier release, and is taken to vote.
func (t *Table) working(voters wire.NodeSet) (ids wire.NodeSet) {
	for rest := t.Hears() & voters; rest != 0; rest &= rest - 1 {
		if m := &t.members[rest.Least()]; !m.reported || m.report.Votes {
			ids |= wire.SetOf(rest.Least())
		}
	}
	return ids
}

// starting returns the voters that are heard, and that wait for their vote after a start.
func (t *Table) starting(voters wire.NodeSet) (ids wire.NodeSet) {
	for rest := t.Hears() & voters &^ t.working(voters); rest != 0; rest &= rest - 1 {
		if t.members[rest.Least()].report.State <= Doubtful {
			ids |= wire.SetOf(rest.Least())
		}
	}
	return ids
}

// CheckQuorum tells of a quorum that is lost or back. Call it once in each Interval.
func (t *Table) CheckQuorum(now wire.Time) {
	voters, leader := t.voters(), t.leader()
	missing := max(0, wire.Quorum(voters.Len())-t.working(voters).Len())
	t.cutTicks++
	if missing > 0 || leader != t.lastLeader || !t.misses(leader) {
		t.cutTicks = 0
	}
	if leader != 0 && missing == 0 {
		if t.lost {
			t.cfg.Emit(outbox.Event{Kind: outbox.EventQuorumBack, Node: leader,
				Count: millis(now - t.lostAt)})
		}
		t.lastLeader, t.without, t.lost = leader, 0, false
		return
	}
	if t.without == 0 {
		t.lostAt = t.lastLoss(now, voters)
	}
	t.without++
	// A voter that was starting may have got its vote since its last report, so wait for the next.
	confirmed := missing > t.starting(voters).Len() || t.without > 1
	// Without a known cause it waits until a voter that has died would be down, so that the log has
	// the cause before the effect.
	known := missing > 0 && confirmed && t.lastLeader != 0
	if !t.lost && (known || t.without > t.cfg.Patience+1) {
		t.lost = true
		t.cfg.Emit(outbox.Event{Kind: outbox.EventQuorumLost, Node: t.lastLeader, Count: missing})
	}
}

// misses reports whether a local learner and a leader do not both hear each other. Its clients then
// get no answer, although those of other members may.
func (t *Table) misses(leader wire.NodeID) bool {
	var local wire.NodeSet
	for rest := t.all; rest != 0; rest &= rest - 1 {
		m := &t.members[rest.Least()]
		local = wire.With(local, rest.Least(), m.Local && m.Learner)
	}
	return leader != 0 && local != 0 && (!t.Hears().Has(leader) ||
		t.reporting().Has(leader) && t.members[leader].report.Hears&local == 0)
}

// minCutTicks outlasts the reports from before a start, a pause or the death of a leader.
const minCutTicks = 3

// IsCutOff reports whether a local learner has missed the leader for several Intervals, although
// it hears a quorum.
func (t *Table) IsCutOff() bool { return t.cutTicks >= minCutTicks }

// ErrCutOff explains IsCutOff.
var ErrCutOff = errors.New("this node and the leader do not both hear each other: " + cutAdvice)

const cutAdvice = "send clients to another member, and check the network between the two"

// lastLoss returns when a voter was last heard whose absence has just been noticed, or else now.
func (t *Table) lastLoss(now wire.Time, voters wire.NodeSet) wire.Time {
	var last wire.Time
	for rest := voters &^ t.Hears(); rest != 0; rest &= rest - 1 {
		if m := &t.members[rest.Least()]; m.silent == t.cfg.Patience {
			last = max(last, m.heardAt)
		}
	}
	return cmp.Or(last, now)
}
