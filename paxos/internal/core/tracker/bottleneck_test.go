package tracker

import (
	"testing"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	millisecond wire.Time = 1e6
	second                = 1000 * millisecond
)

// leader is node 1 of three, whose quorums node 2 completes.
type leader struct {
	Bottleneck
	link link.State
	now  wire.Time
}

func newLeader() *leader {
	l := &leader{now: second}
	ids := []wire.NodeID{1, 2, 3}
	g := group.NewView(1, &wire.Members{Acceptors: ids, Proposers: ids, Learners: ids},
		&link.Table{2: &l.link}, 1, group.Timers{LeaderTimeout: 50 * millisecond})
	l.Bottleneck = NewBottleneck(&g)
	l.Lead(l.now)
	return l
}

// load is a steady load, and the round trip that it meets.
type load struct {
	base, rtt wire.Time
	rate      int // bytes a second
	backlog   bool
	flat      bool // the round trip never falls
}

var (
	lan    = load{base: millisecond / 10, rtt: millisecond / 10, rate: 100e6}
	narrow = load{base: millisecond / 10, rtt: 100 * millisecond, rate: 50e3}
)

// run gets a value chosen every 10 ms.
func (l *leader) run(c load, ns wire.Time) {
	l.link = link.State{RTT: c.rtt, Recent: c.rtt, BestRTT: c.base}
	for end := l.now + ns; l.now < end; {
		l.now += 10 * millisecond
		if !c.flat {
			l.link.DrainedAt = l.now
		}
		l.NoteProposed(c.rate / 100)
		l.NoteChosen(l.now, 2, c.backlog)
		l.Tick(l.now)
	}
}

// giveWay returns the successor, if the leader gives way now. Node 2 is the best.
func (l *leader) giveWay(asker wire.NodeID) wire.NodeID {
	if !l.ShouldGiveWay(l.now) {
		return 0
	}
	return l.Successor(l.now, asker, func(except wire.NodeSet) wire.NodeID {
		if rest := (wire.SetOf(2) | wire.SetOf(3)) &^ except; rest != 0 {
			return rest.Least()
		}
		return 0
	})
}

func TestWhatCountsAsABottleneck(t *testing.T) {
	const wan = 80 * millisecond
	var (
		saturated = load{base: lan.base, rtt: 30 * millisecond, rate: 10e6}
		far       = load{base: wan, rtt: wan, rate: 1e3}
		jittery   = load{base: wan, rtt: wan * 3 / 2}
		rerouted  = load{base: lan.base, rtt: wan, flat: true}
		busyCore  = load{base: lan.base, rtt: 10 * millisecond}
		fullFar   = load{base: wan, rtt: wan, backlog: true}
		fullNear  = load{base: lan.base, rtt: lan.rtt, backlog: true}
	)
	for name, c := range map[string]struct {
		before, then    load
		lasts           wire.Time
		named, givesWay bool
	}{
		"narrow":             {lan, narrow, 4 * second, true, true},
		"narrow at once":     {narrow, narrow, 4 * second, true, true},
		"a burst":            {lan, narrow, 2 * second, false, false},
		"a tenth of before":  {lan, saturated, 4 * second, true, true},
		"too much load":      {saturated, saturated, 9 * second, true, false},
		"far":                {lan, far, 9 * second, false, false},
		"jitter":             {lan, jittery, 9 * second, false, false},
		"a longer route":     {lan, rerouted, 9 * second, false, false},
		"a busy core":        {lan, busyCore, 9 * second, false, false},
		"a full window":      {lan, fullFar, 4 * second, true, true},
		"a full near window": {lan, fullNear, 9 * second, false, false},
	} {
		l := newLeader()
		l.run(c.before, 2*second)
		l.run(c.then, c.lasts)
		if named := l.Link(l.now) == 2; named != c.named || l.ShouldGiveWay(l.now) != c.givesWay {
			t.Errorf("%s: it names the link: %v, and gives way: %v", name, named,
				l.ShouldGiveWay(l.now))
		}
	}
}

func TestBottleneckEnds(t *testing.T) {
	l := newLeader()
	l.run(narrow, 10*second)
	if l.Link(l.now+4*second) != 0 {
		t.Error("it outlasts the load")
	}
	l.run(lan, 100*millisecond)
	if l.Link(l.now) != 0 {
		t.Error("it outlasts ten quick values")
	}
}

// Leadership always comes back here. The leader tries the others in turn, ever more seldom.
func TestFutileHandoversBackOff(t *testing.T) {
	l := newLeader()
	l.run(narrow, 4*second)
	for i, want := range []wire.NodeID{2, 3, 2} {
		if to := l.giveWay(0); to != want {
			t.Fatalf("handover %d goes to node %d, want %d", i, to, want)
		}
		l.Lead(l.now)
		l.run(narrow, firstHold<<i-second)
		if l.ShouldGiveWay(l.now) {
			t.Fatalf("handover %d is followed by another within %d s", i, firstHold<<i/second)
		}
		l.run(narrow, second)
	}
}

func TestFutileHandoverIsUndone(t *testing.T) {
	for served, want := range map[wire.Time]wire.NodeID{0: 3, 6 * second: 2} {
		l := newLeader()
		l.run(lan, served)
		l.run(narrow, 4*second)
		if to := l.giveWay(3); to != want {
			t.Errorf("after %d ns of service it hands over to node %d, want %d", served, to, want)
		}
	}
}

// No vote arrives at all. That is the links' fault only if every quorum needs a slow one.
func TestUnchosenValuesCount(t *testing.T) {
	for rtt, want := range map[wire.Time]bool{second: true, millisecond: false} {
		l := newLeader()
		l.link = link.State{Recent: 2 * second}
		l.group.Links[3] = &link.State{Recent: rtt}
		for age := wire.Time(0); age < 4*second; age += 10 * millisecond {
			l.now += 10 * millisecond
			l.NoteUnchosen(l.now, age, true)
		}
		if got := l.Link(l.now); (got == 3) != want {
			t.Errorf("with a round trip of %d ns to node 3 it names node %d", rtt, got)
		}
	}
}
