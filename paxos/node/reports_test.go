package node

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/health"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/statustext"
)

// outage is a cluster in virtual time whose replicas send health reports.
type outage struct {
	*internet
	h                     [5]*roamingHost
	leader, first, second *roamingHost // at the start; the others follow
	told                  map[uint16][]paxos.Event
	refusing              paxos.NodeSet // their applications take no values
}

func newOutage(t *testing.T, seed uint64, keyed bool) *outage {
	o := &outage{internet: newInternet(t, seed, keyed, cluster.LinkEthernet),
		told: map[uint16][]paxos.Event{}}
	o.change = func(c *Config) {
		c.Reports = true
		c.Deliver = func(paxos.NodeID, *paxos.Delivery) {}
		c.States = func(paxos.NodeID) State { return &diary{} }
		c.Takes = func(int) bool { return !o.refusing.Has(paxos.NodeID(c.Nodes[0])) }
		c.Notify = func(n Notice) {
			if n.Event.Kind >= paxos.EventPeerLost {
				o.told[c.Nodes[0]] = append(o.told[c.Nodes[0]], n.Event)
			}
		}
	}
	o.h = o.startAll()
	o.awaitValues(o.h[1:4]...)
	o.Run(1500)
	o.expect("well, 1 may fail: ok, ok, ok", o.h[1:4]...)
	id := o.status(o.h[1]).Health.Leader
	o.leader = o.h[id]
	o.first = o.h[id%3+1]
	o.second = o.h[(id+1)%3+1]
	clear(o.told)
	return o
}

// expect compares the health at each host with a summary. Its states are those of the first leader
// and its two followers, in that order.
func (o *outage) expect(want string, at ...*roamingHost) {
	o.T.Helper()
	for _, h := range at {
		s := o.status(h)
		var states []string
		for i := range 3 {
			if o.leader != nil {
				i = (i + int(o.leader.id) - 1) % 3
			}
			states = append(states, s.Health.Members[i].State)
		}
		got := fmt.Sprintf("%v, %d may fail: %s", s.Health.Verdict, s.Health.MayFail,
			strings.Join(states, ", "))
		if got != want {
			o.T.Fatalf("node %d says %q, want %q:\n%s", h.id, got, want, o.printed(h))
		}
	}
}

func (o *outage) printed(h *roamingHost) string {
	var b bytes.Buffer
	statustext.PrintHealth(&b, []control.ProcessAnswer{{Status: o.status(h)}})
	return b.String()
}

// expectTold compares the events of each host since the last call with their kinds, in any order.
func (o *outage) expectTold(want string, at ...*roamingHost) {
	o.T.Helper()
	for _, h := range at {
		var kinds []string
		for _, e := range o.told[h.id] {
			kinds = append(kinds, e.Kind.String())
		}
		slices.Sort(kinds)
		if got := strings.Join(kinds, " "); got != want {
			o.T.Fatalf("node %d has told %q, want %q", h.id, o.told[h.id], want)
		}
		delete(o.told, h.id)
	}
}

// Every survivor sees a dead node and a lost quorum, and tells of each once.
func TestOutageShowsAtEveryMember(t *testing.T) {
	for seed := range uint64(2) {
		o := newOutage(t, seed+1, seed == 0)
		o.Run(3000)
		o.expectTold("", o.h[1:4]...)
		o.Stop(o.second)
		o.Run(3100)
		o.expect("degraded, 0 may fail: ok, ok, down", o.leader, o.first)
		o.expectTold("peer-lost", o.leader, o.first)
		if m := o.status(o.first).Health.Members[o.second.id-1]; m.Behind == 0 || m.HeardS < 3 {
			t.Errorf("the dead node is %+v", m)
		}
		survivor, want := o.first, "down, 0 may fail: down, no leader, down"
		if o.Stop(o.leader); seed == 1 { // a leader that is left alone says so too
			survivor, want = o.leader, "down, 0 may fail: no leader, down, down"
			o.Hosts = append(o.Hosts, o.leader)
			o.Stop(o.first)
		}
		o.Run(10000)
		o.expect(want, survivor)
		if told := o.told[survivor.id]; len(told) != 2 || told[1].Count != 1 {
			t.Errorf("the lost quorum is not told last, with its cause: %q", told)
		}
		o.expectTold("peer-lost quorum-lost", survivor)
		if text := o.printed(survivor); strings.Count(text, "\n- ") != 1 {
			t.Errorf("one cause has not one paragraph:\n%s", text)
		}
		back := o.start(o.copyOf(o.second), o.second.id)
		o.awaitValues(survivor, back)
		o.Run(1000)
		i := slices.IndexFunc(o.told[survivor.id],
			func(e paxos.Event) bool { return e.Kind == paxos.EventQuorumBack })
		if i < 0 || o.told[survivor.id][i].Count < 9000 || o.told[survivor.id][i].Count > 12000 {
			t.Errorf("after 10 s without a quorum: %q", o.told[survivor.id])
		}
		o.expectTold("peer-back quorum-back", survivor)
	}
}

// A clean stop shows at once, so that a script never takes the node for ready.
func TestShutdownAndRestartAreTold(t *testing.T) {
	o := newOutage(t, 1, true)
	o.second.node.Leave()
	o.second.node.net.Tap([]dataplane.Port{&fakeport.Port{}}) // its later frames go nowhere
	o.Run(2)
	o.Stop(o.second)
	o.expect("degraded, 0 may fail: ok, ok, stopped", o.leader, o.first)
	o.Run(4000)
	o.expectTold("peer-stopped", o.leader, o.first)
	o.second = o.start(o.copyOf(o.second), o.second.id)
	o.Run(3000)
	o.expect("well, 1 may fail: ok, ok, ok", o.leader, o.first, o.second)
	o.expectTold("peer-back", o.leader, o.first)
	o.Stop(o.second)
	o.start(o.copyOf(o.second), o.second.id)
	o.Run(3000)
	o.expectTold("peer-restarted", o.leader, o.first)
}

func TestOtherKeyIsTold(t *testing.T) {
	for _, keys := range []seal.Keys{nil, {seal.NewKey()}} {
		o := newOutage(t, 1, true)
		o.Stop(o.second)
		o.Run(3100)
		clear(o.told)
		o.Keys, o.File.Encrypt = keys, false
		other := o.start(o.copyOf(o.second), o.second.id)
		o.Run(12000)
		o.expect("degraded, 0 may fail: ok, ok, other key", o.leader, o.first)
		o.expectTold("peer-key", o.leader, o.first)
		o.expect("down, 0 may fail: other key, other key, starting", other)
		if text := o.printed(o.first); strings.Count(text, "\n- ") != 1 ||
			!strings.Contains(text, fmt.Sprintf("node %d has another key", other.id)) {
			t.Errorf("the status is:\n%s", text)
		}
	}
}

// A follower that only the leader cannot hear is no spare for a failure.
func TestCutOffFromTheLeader(t *testing.T) {
	o := newOutage(t, 1, false)
	o.Filter = func(from, to *roamingHost, _ []byte) bool {
		return from != o.second || to != o.leader
	}
	o.Run(4000)
	o.expect("degraded, 0 may fail: ok, ok, down", o.leader)
	o.expect("degraded, 0 may fail: ok, ok, cut off", o.first)
	o.expect("down, 0 may fail: ok, ok, cut off", o.second) // its own clients get no answer
	for range 30 {                                          // some heartbeats still arrive
		o.Run(100)
		if o.status(o.second).Unready == nil || o.status(o.first).Unready != nil {
			t.Fatal("the follower that is cut off, and only that one, must not be ready")
		}
	}
	o.Filter = func(from, to *roamingHost, _ []byte) bool {
		return from == o.first || to == o.first
	}
	o.Run(4000)
	if text := o.printed(o.second); !strings.HasPrefix(text, "down: ") ||
		strings.Contains(text, "members replace") {
		t.Errorf("without the leader's frames it says:\n%s", text)
	}
}

// The leader must not be restarted while its followers cannot hear each other.
func TestFollowersCutOffFromEachOther(t *testing.T) {
	o := newOutage(t, 1, false)
	o.Filter = func(from, to *roamingHost, _ []byte) bool {
		return from == o.leader || to == o.leader || from.id == 4 || to.id == 4
	}
	o.Run(4000)
	o.expect("degraded, 0 may fail: ok, cut off, cut off", o.leader)
}

// A process that was paused has not seen the others fail.
func TestPauseBlamesNobody(t *testing.T) {
	o := newOutage(t, 1, false)
	o.Stop(o.second)
	o.Run(5000)
	o.Hosts = append(o.Hosts, o.second)
	o.Run(4000)
	o.expectTold("", o.second)
	o.expectTold("peer-back peer-lost", o.leader, o.first)
}

func TestFullDisksShowAtEveryMember(t *testing.T) {
	o := newOutage(t, 1, false)
	fill := func(h *roamingHost) {
		for _, r := range h.node.roles.withLog {
			r.reported.Store(uint32(diskFull))
		}
		o.Run(3000)
	}
	fill(o.second)
	o.expect("degraded, 0 may fail: ok, ok, disk full", o.h[1:4]...)
	fill(o.first)
	o.expect("degraded, 0 may fail: ok, disk full, disk full", o.h[1:4]...)
	o.expectTold("", o.h[1:4]...)
	for _, h := range []*roamingHost{o.first, o.second} { // their reserves are used up
		h.node.Roles(func(_ paxos.NodeID, role any) {
			if a, ok := role.(*paxos.Acceptor); ok {
				a.Counters.LogFull++
			}
		})
	}
	o.Run(1100)
	o.expect("down, 0 may fail: ok, disk full, disk full", o.h[1:4]...)
	o.expectTold("quorum-lost", o.h[1:4]...)
}

// A leader that has its quorum still answers nobody once its window is full, and too few replicas
// have the state to trim it.
func TestBlockedLeaderIsAnOutage(t *testing.T) {
	o := newOutage(t, 1, false)
	o.refusing = paxos.SetOf(paxos.NodeID(o.first.id)) | paxos.SetOf(paxos.NodeID(o.second.id))
	o.Await("the window is full", func() bool {
		p := o.status(o.leader).Proposers[0]
		return p.Next-p.Low == paxos.Instance(o.File.Window)
	})
	o.Run(3100)
	for _, h := range o.h[1:4] {
		if text := o.printed(h); !strings.HasPrefix(text, "down: ") ||
			!strings.Contains(text, fmt.Sprintf("node %d leads, but", o.leader.id)) {
			t.Errorf("node %d says:\n%s", h.id, text)
		}
	}
	o.refusing = 0
	o.awaitValues(o.h[1:4]...)
	o.Run(3000)
	o.expect("well, 1 may fail: ok, ok, ok", o.h[1:4]...)
}

// Two of three that wait for the third because of a torn write serve nobody, and have no leader.
func TestWaitForADoubtIsAnOutage(t *testing.T) {
	o := newOutage(t, 1, false)
	for _, h := range o.h[1:4] {
		o.Stop(h)
	}
	a, b := o.start(o.copyOf(o.leader), o.leader.id), o.start(o.copyOf(o.first), o.first.id)
	a.node.roles.acceptors[0].Doubt()
	for range 100 {
		o.Run(100)
		for _, h := range []*roamingHost{a, b} {
			if s := o.status(h); s.Health.Verdict != control.Down || s.Proposers[0].Leader != 0 {
				t.Fatalf("node %d follows %d:\n%s", h.id, s.Proposers[0].Leader, o.printed(h))
			}
		}
	}
	o.expectTold("peer-lost quorum-lost", a, b)
	if causes := o.status(b).Health.Causes; len(causes) != 1 ||
		!strings.Contains(causes[0], "A doubtful last write") {
		t.Errorf("the advice is %q", causes)
	}
}

// An earlier release sends no reports, so it may be anything but down.
func TestMemberWithoutReports(t *testing.T) {
	o := newOutage(t, 1, true)
	o.Stop(o.second)
	o.change = nil
	o.start(o.copyOf(o.second), o.second.id)
	o.Run(4000)
	o.expect("degraded, 0 may fail: ok, ok, older", o.leader, o.first)
	o.expectTold("peer-restarted", o.leader, o.first)
	members := o.status(o.first).Health.Members
	if members[o.second.id-1].Version != "" || members[o.leader.id-1].Version == "" {
		t.Errorf("the members are %+v", members)
	}
}

func TestReportsDoNotAllocate(t *testing.T) {
	o := newOutage(t, 1, false)
	n, peer := o.first.node, paxos.NodeID(o.leader.id)
	o.leader.node.sendReports(0, false)
	m := paxos.Message{From: peer, FromIncarnation: o.leader.node.Incarnation(),
		Kind: wire.KindAdmin, Flags: health.Flag, Data: o.leader.node.reports.encoded[:]}
	if allocs := alloctest.PerRun(2, func() { // more would fill the open frames
		n.tickReports()
		n.takeAdmin(&m)
	}); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

// clockListener is a service that notes the clocks that it hears.
type clockListener struct {
	stubService
	heard map[paxos.NodeID]paxos.Time
}

func (l clockListener) HearClock(_ paxos.Time, from paxos.NodeID, showed paxos.Time) {
	l.heard[from] = showed
}

func TestReportsCarryTheWallClock(t *testing.T) {
	o := newOutage(t, 1, true)
	o.first.node.reports.wallClock = func() paxos.Time { return 42 }
	l := clockListener{heard: map[paxos.NodeID]paxos.Time{}}
	n := o.leader.node
	n.roles.learners[0].service = l
	o.Run(600)
	n.roles.learners[0].service = nil
	if len(l.heard) != 1 || l.heard[o.first.node.here.Least()] != 42 {
		t.Errorf("the service has heard %v", l.heard)
	}
}
