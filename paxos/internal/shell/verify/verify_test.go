package verify

import (
	"testing"

	"wirepaxos/paxos"
)

const lease paxos.Time = 800

// replica is a Verifier with a learner that delivers nothing, and a machine that a test sets.
type replica struct {
	*Verifier
	config  paxos.LearnerConfig
	learner *paxos.Learner
	inbox   []paxos.Message
	down    bool

	interval paxos.Time
	check    Check
	markers  int
	refuses  bool
}

func (r *replica) Interval() paxos.Time    { return r.interval }
func (r *replica) Submit(paxos.NodeID)     { r.markers++ }
func (r *replica) Latest() Check           { return r.check }
func (r *replica) Refuse(why *paxos.Event) { r.refuses = why != nil }

// install leaves the learner as its first snapshot would.
func (r *replica) install() {
	r.learner = paxos.NewLearner(r.config, 0)
	r.learner.Counters.Transfers = 1
}

type group struct {
	all []*replica // by node id less 1
	now paxos.Time
	out *paxos.Outbox
}

// newGroup makes a replica for each letter: lower case has a copy, '-' is down, 's' is a spare that
// is down, and '0' a learner without digests.
func newGroup(states string, interval paxos.Time) *group {
	g := &group{out: paxos.NewOutbox()}
	members := paxos.Members{Proposers: []paxos.NodeID{1}}
	var all paxos.NodeSet
	for i, state := range states {
		id := paxos.NodeID(i + 1)
		all |= paxos.SetOf(id)
		members.Acceptors = append(members.Acceptors, id)
		if state == 's' {
			members.Spares |= paxos.SetOf(id)
		}
	}
	for i, state := range states {
		id := paxos.NodeID(i + 1)
		r := &replica{interval: interval, down: state == '-' || state == 's',
			config: paxos.LearnerConfig{ID: id, Members: members, Window: 16,
				ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 1e9, Retry: 1e6}}
		r.learner = paxos.NewLearner(r.config, 0)
		c := Config{Learner: id, Others: all &^ paxos.SetOf(id), Replicas: all, Acceptors: all,
			Lease: lease, Record: Record{Copied: state >= 'a'}}
		if state != '0' {
			c.Machine = r
		}
		r.Verifier = New(c, r.learner, 0)
		g.all = append(g.all, r)
	}
	g.pass(lease / 4)
	return g
}

func (g *group) pass(d paxos.Time) {
	for end := g.now + d; g.now < end; g.now += lease / 16 {
		for i, r := range g.all {
			g.out.Reset()
			if !r.down {
				r.Step(g.now, r.learner, false, r.inbox, g.out)
			}
			r.inbox = nil
			for _, m := range g.out.Now {
				m.From, m.FromIncarnation = paxos.NodeID(i+1), 1
				m.Data = append([]byte(nil), m.Data...)
				g.all[m.To-1].inbox = append(g.all[m.To-1].inbox, m)
			}
		}
	}
}

// check has each replica digest its letter; '.' has not finished.
func (g *group) check(id uint64, states string, keep paxos.NodeID) {
	for i, state := range states {
		g.all[i].check = Check{ID: id, Keep: keep, Done: state != '.', Digest: uint64(state | ' ')}
	}
	g.pass(lease / 2)
}

// health has a letter for each replica: healthy, a copy, disputed (?), or diverged (!).
func (g *group) health(t *testing.T) (text string) {
	for _, r := range g.all {
		record := r.Record()
		letter := string("h?!"[record.Health])
		if r.refuses != (record.Health != Healthy) ||
			r.learner.Quarantined() != (record.Health == Diverged) {
			t.Errorf("a replica with %+v refuses: %v", record, r.refuses)
		}
		if r.down {
			letter = "-"
		} else if record == (Record{Copied: true}) {
			letter = "c"
		}
		text += letter
	}
	return text
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		states string
		keep   paxos.NodeID
		want   string
	}{
		{"AAA", 0, "hhh"}, {"AA-", 0, "hh-"}, {"A--", 0, "h--"},
		{"AAB", 0, "hh!"}, {"AAb", 0, "hh!"}, {"AAABC", 0, "hhh!!"},
		{"ABC", 0, "???"}, {"AB-", 0, "??-"}, {"AB", 0, "??"}, {"AAB--", 0, "???--"},
		{"AaB", 0, "???"}, {"Aa-", 0, "hc-"}, {"Aaa", 0, "hhh"}, {"AAa", 0, "hhh"},
		{"AABs", 0, "hh!-"}, {"AAB00", 0, "hh!hh"},
		{"AB.", 0, "hhh"}, // the third digest will decide
		{"AAB", 3, "!!h"}, {"AaB", 2, "hh!"}, {"AB-", 3, "??-"},
	} {
		g := newGroup(c.states, 0)
		g.check(1, c.states, c.keep)
		if got := g.health(t); got != c.want {
			t.Errorf("%s, keep %d: %s, want %s", c.states, c.keep, got, c.want)
		}
	}
}

func TestDisputeEnds(t *testing.T) {
	g := newGroup("AAA", 0)
	g.check(1, "AB.", 0)
	g.pass(waitLeases * lease)
	if got := g.health(t); got != "??h" {
		t.Fatalf("after a digest that never ends: %s", got)
	}
	g.pass(2 * retryLeases * lease)
	if g.all[0].markers == 0 {
		t.Error("a disputed replica asks for no other check")
	}
	g.check(2, "ABA", 0)
	want := Record{Health: Diverged, Sources: paxos.SetOf(1) | paxos.SetOf(3)}
	if got := g.health(t); got != "h!h" || g.all[1].Record() != want {
		t.Errorf("with a majority: %s, %+v", got, g.all[1].Record())
	}
	g.all[2].check = Check{ID: 3, Done: true, Digest: 'a'}
	g.pass(lease)
	if r, _ := g.all[0].ResultAfter(1); r.Voted.Len() != 3 {
		t.Errorf("a vote in the next check takes one of this check away: %+v", r)
	}
	g.check(3, "A.A", 0)
	if r, _ := g.all[0].ResultAfter(1); r.ID != 2 || !r.Differ || !r.Final {
		t.Errorf("a later check hides the mismatch: %+v", r)
	}
}

// A vote counts although the next marker is delivered in the same step.
func TestLastVoteAndNextMarker(t *testing.T) {
	g := newGroup("AAA", 0)
	g.check(1, "A.B", 2)
	g.all[1].check = Check{ID: 1, Done: true, Digest: 'a'}
	g.all[1].Step(g.now, g.all[1].learner, false, nil, g.out)
	last := g.out.Now[len(g.out.Now)-1]
	last.From, last.FromIncarnation = 2, 1
	third := g.all[2]
	third.check = Check{ID: 2}
	third.Step(g.now, third.learner, false, []paxos.Message{last}, g.out)
	if third.Record().Health != Diverged {
		t.Errorf("the third replica has %+v", third.Record())
	}
}

// The operator keeps replica 2, and replica 1 has copied its state. Replica 3 delivered the next
// marker just before its verdict. Its vote there would leave the other two without a majority.
func TestDiscardedStateDoesNotVote(t *testing.T) {
	for repaired, want := range map[bool]string{false: "ch!", true: "chc"} {
		g := newGroup("AAA", 0)
		g.check(1, "ABC", 2)
		g.all[0].install()
		g.check(2, "BB.", 0)
		if repaired {
			g.all[2].install()
		}
		g.check(2, "BBC", 0)
		if got := g.health(t); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// The next check replaces the kept replica's vote. A peer that lost it needs time to get it again.
func TestNoCheckRightAfterAChoice(t *testing.T) {
	for keep, want := range map[paxos.NodeID]int{0: 1, 2: 0} {
		g := newGroup("AAA", 0)
		g.check(1, "ABB", keep)
		first := g.all[0]
		first.install()
		g.pass(lease / 4)
		early := first.markers
		g.pass(lease)
		if early != want || first.markers != 1 {
			t.Errorf("keep %d: %d markers at once, %d after a lease", keep, early, first.markers)
		}
	}
}

// One replica submits the periodic marker, and none does while a check is under way.
func TestSchedule(t *testing.T) {
	const interval = 64 * lease
	g := newGroup("AAa", interval)
	markers := func() [3]int { return [3]int{g.all[0].markers, g.all[1].markers, g.all[2].markers} }
	if markers() != [3]int{0, 0, 1} {
		t.Errorf("with a copy at the start: %v markers", markers())
	}
	g.check(1, "AAA", 0)
	g.pass(interval + lease)
	g.check(2, "...", 0)
	g.pass(3 * interval)
	if markers() != [3]int{1, 0, 1} {
		t.Errorf("%v markers", markers())
	}
}

// A replica that has restarted is checked soon, however long the interval is.
func TestCheckAfterAStart(t *testing.T) {
	for interval, want := range map[paxos.Time]int{0: 0, 1800 * lease: 1} {
		g := newGroup("A", interval)
		g.pass((firstLeases + 1) * lease)
		if got := g.all[0].markers; got != want {
			t.Errorf("interval %d: %d markers", interval, got)
		}
	}
}

func TestStepDoesNotAllocate(t *testing.T) {
	g := newGroup("AAA", 0)
	g.check(1, "AAA", 0)
	r := g.all[0]
	if n := testing.AllocsPerRun(100, func() {
		g.out.Reset()
		g.now += lease
		r.Step(g.now, r.learner, false, nil, g.out)
	}); n != 0 || len(g.out.Now) != 4 {
		t.Errorf("%v allocations for %d messages", n, len(g.out.Now))
	}
}
