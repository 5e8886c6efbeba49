package transport

import (
	"fmt"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// A message to several nodes is sent in one frame for each route.
func TestOneFrameForSeveral(t *testing.T) {
	m := newProcess(t, "m", nil)
	for _, c := range []struct {
		what     string
		to       []paxos.NodeID
		messages int
		want     [3][]string
	}{
		{what: "two of one process", to: nodes(1, 2),
			want: [3][]string{{"peer 0 for 1+2: accept 0"}}},
		{what: "two processes that listen", to: nodes(1, 3),
			want: [3][]string{{"peer 9 for 1+3: accept 0"}}},
		{what: "all that listen", to: nodes(1, 2, 3, 6),
			want: [3][]string{{"peer 9 for 1+2+3+6: accept 0"}}},
		{what: "in another order", to: nodes(6, 2, 3, 1),
			want: [3][]string{{"peer 9 for 1+2+3+6: accept 0"}}},
		{what: "several messages", to: nodes(1, 2, 3), messages: 2,
			want: [3][]string{{"peer 9 for 1+2+3: accept 0 accept 1"}}},
		{what: "one that does not listen", to: nodes(1, 3, 9),
			want: [3][]string{{"peer 4 for 9: accept 0", "peer 9 for 1+3: accept 0"}}},
		{what: "two clients of one process", to: nodes(7, 8),
			want: [3][]string{{"peer 3 for 7+8: accept 0"}}},
		{what: "a client and a proposer", to: nodes(7, 9),
			want: [3][]string{{"peer 3 for 7: accept 0", "peer 4 for 9: accept 0"}}},
		{what: "two processes behind one MAC", to: nodes(17, 18),
			want: [3][]string{{"peer 7 for 17: accept 0", "peer 7 for 18: accept 0"}}},
		{what: "and those that listen", to: nodes(1, 2, 17, 18),
			want: [3][]string{{"peer 0 for 1+2: accept 0", "peer 7 for 17: accept 0",
				"peer 7 for 18: accept 0"}}},
		{what: "far apart", to: nodes(1, 3, 60),
			want: [3][]string{{"peer 8 for 60: accept 0", "peer 9 for 1+3: accept 0"}}},
		{what: "too far apart to share", to: nodes(3, 60),
			want: [3][]string{{"peer 1 for 3: accept 0", "peer 8 for 60: accept 0"}}},
		{what: "a process of this host", to: nodes(10, 11, 1, 3),
			want: [3][]string{{"peer 9 for 1+3: accept 0"}, {"peer 0 for 10+11: accept 0"}}},
		{what: "two processes of this host", to: nodes(10, 11, 12),
			want: [3][]string{nil, {"peer 0 for 10+11: accept 0"}, {"peer 0 for 12: accept 0"}}},
		{what: "one twice", to: nodes(3, 3), want: [3][]string{{"peer 1 for 3: accept 0"}}},
		{what: "one", to: nodes(3), want: [3][]string{{"peer 1 for 3: accept 0"}}},
	} {
		var all []paxos.Message
		for i := range max(1, c.messages) {
			all = append(all, accept(paxos.Instance(i)))
		}
		m.say(proposer4, c.to, all...)
		m.Flush()
		for port, want := range c.want {
			m.expect(c.what, port, want...)
		}
	}
	m.noLeaks()
	if c := m.counters; c.NoFrame+c.NoRoute+c.TooLong+c.TxDropped != 0 {
		t.Errorf("something was dropped: %+v", c)
	}
}

// An unknown destination is counted, and the other nodes get their message.
func TestUnknownDestination(t *testing.T) {
	m := newProcess(t, "m", nil)
	m.say(proposer4, nodes(1, 2, 40, 3), accept(7))
	m.say(proposer4, nodes(paxos.MaxNodes), accept(8))
	m.Flush()
	m.expect("nobody among them", 0, "peer 9 for 1+2+3: accept 7")
	if m.counters.NoRoute != 2 {
		t.Errorf("%d of 2 messages to nobody were counted", m.counters.NoRoute)
	}
}

// Without multicast the nodes of one process share frames, unless each message or each node has
// frames of its own. Multicast works with one message a frame too.
func TestFramesByMode(t *testing.T) {
	for _, c := range []struct {
		what   string
		change func(f *cluster.File)
		want   []string
	}{
		{"without multicast", func(*cluster.File) {}, []string{"peer 0 for 1+2: accept 0 accept 1",
			"peer 1 for 3: accept 0 accept 1", "peer 2 for 6: accept 0 accept 1"}},
		{"apart", func(f *cluster.File) { f.Casting = cluster.CastingApart },
			[]string{"peer 0 for 1: accept 0 accept 1", "peer 0 for 2: accept 0 accept 1",
				"peer 1 for 3: accept 0 accept 1", "peer 2 for 6: accept 0 accept 1"}},
		{"one message a frame", func(f *cluster.File) { f.Batch = cluster.BatchOff },
			[]string{"peer 0 for 1: accept 0", "peer 0 for 1: accept 1",
				"peer 0 for 2: accept 0", "peer 0 for 2: accept 1", "peer 1 for 3: accept 0",
				"peer 1 for 3: accept 1", "peer 2 for 6: accept 0", "peer 2 for 6: accept 1"}},
	} {
		m := newProcess(t, "m", func(f *cluster.File, _ *Config) {
			f.Multicast = false
			c.change(f)
		})
		m.say(proposer4, nodes(1, 2, 3, 6), accept(0), accept(1))
		m.Flush()
		m.expect(c.what, 0, c.want...)
		m.noLeaks()
	}

	m := newProcess(t, "m", func(f *cluster.File, _ *Config) { f.Batch = cluster.BatchOff })
	m.say(proposer4, nodes(1, 2, 3, 9), accept(0), accept(1))
	m.Flush()
	m.expect("one message a frame", 0, "peer 4 for 9: accept 0", "peer 4 for 9: accept 1",
		"peer 9 for 1+2+3: accept 0", "peer 9 for 1+2+3: accept 1")
	m.noLeaks()

	m = newProcess(t, "m", func(_ *cluster.File, c *Config) { c.Multicast = nil })
	m.say(proposer4, nodes(1, 2, 3), accept(0))
	m.Flush()
	m.expect("on a link without a group address", 0, "peer 0 for 1+2: accept 0",
		"peer 1 for 3: accept 0")
}

// Votes for a learner and a proposer of one process leave at once, in one frame. Votes for
// proposers alone wait for more, in a shared frame too.
func TestSharedVotesWait(t *testing.T) {
	m := newProcess(t, "m", func(_ *cluster.File, c *Config) { c.VoteDelay = voteDelay })
	votes := make([]byte, 16)
	votes[8] = 1 // one instance
	vote := func(to ...paxos.NodeID) {
		m.SetNow(m.now + 1000)
		m.say(acceptor5, to, paxos.Message{Kind: wire.KindAccepted, Ballot: wire.MakeBallot(1, 9),
			Data: votes})
		m.Flush()
	}
	vote(13, 14)
	m.expect("a proposer and a learner of one process", 0, "peer 5 for 13+14: accepted 0")
	vote(6, 14, 9)
	m.expect("two learners, and a proposer elsewhere", 0, "peer 9 for 6+14: accepted 0")
	vote(15, 16)
	m.expect("two proposers of one process", 0)
	if due := m.Deadline(); due > m.now+voteDelay {
		t.Errorf("votes are due %d ns from now, want at most %d", due-m.now, voteDelay)
	}
	vote(15, 16)
	m.SetNow(m.now + voteDelay)
	m.Flush()
	m.expect("after their time", 0, "peer 4 for 9: accepted 0",
		"peer 6 for 15+16: accepted 0 accepted 0")
	m.Flush()
	m.expect("with nothing to say", 0)
	m.noLeaks()
}

// heard counts the messages that left for each node through any port.
func (m *process) heard() map[string]int {
	m.t.Helper()
	got := map[string]int{}
	for _, p := range m.ports {
		for _, b := range p.Sent {
			h, rest, drop := m.parse(b)
			for len(rest) > 0 && drop == paxos.DropNone {
				var x paxos.Message
				rest, drop = paxos.Decode(rest, &x)
				for set := h.Nodes(); set != 0; set &= set - 1 {
					switch x.Kind {
					case wire.KindStored:
						got[fmt.Sprint(set.Least(), " stored ", x.Instance)]++
					case wire.KindAccepted:
						got[fmt.Sprint(set.Least(), " accepted ", x.Ballot.Round())]++
					}
				}
			}
			if drop != paxos.DropNone {
				m.t.Fatal(drop)
			}
		}
	}
	return got
}

// With more sets of nodes in use than a node remembers, every message leaves exactly once, also
// those that wait.
func TestMoreSetsThanRemembered(t *testing.T) {
	m := newProcess(t, "m", func(_ *cluster.File, c *Config) { c.VoteDelay = voteDelay })
	votes := make([]byte, 16)
	votes[8] = 1
	sets := [][]paxos.NodeID{
		nodes(1, 2), nodes(1, 3), nodes(2, 3), nodes(1, 2, 3), nodes(1, 6), nodes(15, 16),
		nodes(13, 14), nodes(7, 8), nodes(1, 2, 6, 14), nodes(9, 15, 16), nodes(10, 11),
	}
	if len(sets) < 2*fanoutsKept {
		t.Fatalf("%d sets are too few for %d that are remembered", len(sets), fanoutsKept)
	}
	want := map[string]int{}
	for round := range 400 {
		set := sets[(round*7+round/5)%len(sets)]
		// which wait where they may
		said := []paxos.Message{{Kind: wire.KindAccepted, Ballot: wire.MakeBallot(uint64(round+1),
			9), Data: votes}}
		if round%4 == 0 {
			said = append(said, paxos.Message{Kind: wire.KindStored,
				Ballot: wire.MakeBallot(1, 9), Instance: paxos.Instance(round)})
		}
		m.say(acceptor5, set, said...)
		for _, id := range set {
			want[fmt.Sprint(id, " accepted ", round+1)]++
			if round%4 == 0 {
				want[fmt.Sprint(id, " stored ", round)]++
			}
		}
		noted := map[*builder]bool{}
		for _, b := range m.tx.open {
			if noted[b] {
				t.Fatalf("round %d: the frame to %s is noted twice", round, idsOf(b.nodes))
			}
			noted[b] = true
		}
		if round%(1+round/50) == 0 {
			m.SetNow(m.now + 20_000)
			m.Flush()
		}
	}
	m.FlushAll()
	got := m.heard()
	for what, n := range want {
		if got[what] != n {
			t.Errorf("%s: %d times, want %d", what, got[what], n)
		}
	}
	for what, n := range got {
		if want[what] == 0 {
			t.Errorf("%s: %d times, and nobody said it", what, n)
		}
	}
	if cap(m.tx.open) != len(m.local)*paxos.MaxNodes*(1+fanoutsKept) {
		t.Errorf("the list of open frames grew to %d", cap(m.tx.open))
	}
	m.noLeaks()
}
