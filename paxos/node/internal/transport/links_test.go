package transport

import (
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
)

// fakeUDP is a fakeport.Port with the switches of a UDP port.
type fakeUDP struct {
	*fakeport.Port
	segments, fragments, pads bool
	flushed                   []int // how many frames had been sent at each Flush
}

func (p *fakeUDP) Segmenting() bool                         { return p.segments }
func (p *fakeUDP) SetSegmenting(on bool)                    { p.segments = on }
func (p *fakeUDP) SetPadding(_ dataplane.Peer, on bool)     { p.pads = on }
func (p *fakeUDP) SetFragmenting(_ dataplane.Peer, on bool) { p.fragments = on }
func (p *fakeUDP) UnfragmentedMTU() int                     { return fakeport.MTU }

func (p *fakeUDP) Flush() { p.flushed = append(p.flushed, len(p.Sent)) }

// inGSOBatch reports whether a frame has left in a GSO batch: in one Flush with one of its length,
// or of any length if the port pads.
func (p *fakeUDP) inGSOBatch(i int) bool {
	pair := func(i int) bool {
		return i > 0 && i < len(p.Sent) && (p.pads || len(p.Sent[i]) == len(p.Sent[i-1])) &&
			!slices.Contains(p.flushed, i)
	}
	return p.segments && (pair(i) || pair(i+1))
}

// linked is the process of proposer 4 and acceptor 5, and that of learner 6.
type linked struct {
	here, there *process
	udp         *fakeUDP
	lose        func(i int) bool // by index among the frames of a turn
	got         []paxos.Message  // by node 6
	left        int              // frames, also lost ones
}

func newLinked(t *testing.T, lose func(l *linked, i int) bool) *linked {
	l := &linked{}
	l.here = newProcess(t, "m", func(_ *cluster.File, c *Config) {
		l.udp = &fakeUDP{Port: c.Ports[0].(*fakeport.Port), segments: true, fragments: true}
		c.Ports[0] = l.udp
	})
	l.there = newProcess(t, "l", nil)
	if lose != nil {
		l.lose = func(i int) bool { return lose(l, i) }
	}
	l.heartbeat()
	l.turns(2000)
	l.got, l.left = nil, 0
	return l
}

func (l *linked) say(messages ...paxos.Message) {
	l.here.say(proposer4, nodes(6), messages...)
}

func (l *linked) heartbeat() {
	l.say(paxos.Message{Kind: wire.KindHeartbeat, Ballot: wire.MakeBallot(1, 4)})
}

// turns ends cycles of both processes, each 100 µs after the last, and carries their frames.
func (l *linked) turns(n int) {
	here, there := l.here, l.there
	for range n {
		here.Flush()
		for i, b := range l.udp.Sent {
			l.left++
			if l.lose == nil || !l.lose(i) {
				there.pull(1, 0, b)
			}
		}
		l.udp.Sent = nil
		l.udp.Peers = nil
		l.udp.flushed = nil
		for _, in := range there.got {
			l.got = append(l.got, in.Message)
		}
		there.got = nil
		there.Flush()
		here.SetNow(here.now + 100_000)
		there.SetNow(here.now)
		here.pull(0, endpointWays["l"].Peer, there.ports[1].Sent...)
		there.ports[1].Sent, there.ports[1].Peers = nil, nil
	}
}

// values returns so many messages of a kind, each with size bytes.
func values(kind paxos.Kind, n, size int) (list []paxos.Message) {
	for i := range n {
		m := accept(paxos.Instance(i))
		m.Kind = kind
		m.Data = make([]byte, size)
		m.Total = uint32(size)
		list = append(list, m)
	}
	return list
}

// Padding costs bandwidth, so it ends on a path that is far or congested.
func TestOnlyFreePathsArePadded(t *testing.T) {
	l := newLinked(t, nil)
	p := l.here.routes[6].link
	l.here.sendProbes(p)
	padded := l.udp.pads
	p.Repeats = true
	if l.here.sendProbes(p); !padded || l.udp.pads {
		t.Errorf("padded at first: %v, and then: %v", padded, l.udp.pads)
	}
}

func TestDataWaitsForTheWindowAndControlDoesNot(t *testing.T) {
	l := newLinked(t, nil)
	l.say(values(wire.KindAccept, 100, 1000)...)
	l.heartbeat()
	l.here.resumed = 0
	l.turns(1)
	if len(l.got) > 30 || l.got[len(l.got)-1].Kind != wire.KindHeartbeat {
		t.Fatalf("%d messages came at once, the last is a %v", len(l.got), l.got[len(l.got)-1].Kind)
	}
	l.turns(10)
	l.got = slices.DeleteFunc(l.got, func(m paxos.Message) bool {
		return m.Kind != wire.KindAccept
	})
	inOrder := slices.IsSortedFunc(l.got, func(a, b paxos.Message) int {
		return int(a.Instance) - int(b.Instance)
	})
	if len(l.got) != 100 || !inOrder || l.here.resumed == 0 {
		t.Errorf("%d Accepts came, in order: %v; resumed %d times", len(l.got), inOrder,
			l.here.resumed)
	}
	l.here.noLeaks()
}

// A Stored is a vote, so it must be sent in the join epoch in which it was made (M4).
func TestQueuedVoteDoesNotLeaveUnderANewSeat(t *testing.T) {
	l := newLinked(t, nil)
	l.here.say(acceptor5, nodes(6), values(wire.KindStored, 100, 1000)...)
	l.turns(1)
	before := len(l.got)
	l.here.SetJoinEpoch(acceptor5, 1)
	l.turns(10)
	if before == 0 || before == 100 || len(l.got) != before {
		t.Errorf("%d votes left before the change, %d in all", before, len(l.got))
	}
}

// A frame names one join epoch, so a vote of the next one needs a frame of its own (M4).
func TestOpenFrameTakesNoVoteOfANewJoinEpoch(t *testing.T) {
	l := newLinked(t, nil)
	for i, vote := range values(wire.KindStored, 2, 10) {
		l.here.SetJoinEpoch(acceptor5, paxos.Epoch(1+i))
		l.here.say(acceptor5, nodes(6), vote)
	}
	l.turns(10)
	var got []paxos.Epoch
	for _, m := range l.got {
		got = append(got, m.FromSeat)
	}
	if want := []paxos.Epoch{1, 2}; !slices.Equal(got, want) {
		t.Errorf("the votes arrive under the join epochs %v, want %v", got, want)
	}
}

func TestOnlyTheLostFragmentIsSentAgain(t *testing.T) {
	l := newLinked(t, nil)
	fragments := values(wire.KindAccept, 12, 1024)
	for i := range fragments {
		fragments[i].Instance = 0
		fragments[i].Offset = uint32(i) * 1024
		fragments[i].Total = 12 * 1024
	}
	for _, want := range []int{11, 12} { // a path without losses keeps no copy
		l.got = nil
		l.say(fragments...)
		l.lose = func(i int) bool { return i == 4 }
		l.turns(1)
		l.lose = nil
		l.turns(50)
		if len(l.got) != want {
			t.Errorf("%d fragments came, want %d", len(l.got), want)
		}
	}
}

func TestQueuedMessagesAreCutWhenThePathShrinks(t *testing.T) {
	l := newLinked(t, nil)
	l.say(values(wire.KindAccept, 100, 1200)...)
	queued := l.here.links.table.Of(6).Queued / 1253
	l.lose = func(i int) bool { return len(l.udp.Sent[i]) > 1252 }
	l.turns(1000)
	if queued < 50 || len(l.got) < queued-5 || !l.here.isNarrow(6) {
		t.Errorf("%d of %d queued messages came; narrow: %v", len(l.got), queued,
			l.here.isNarrow(6))
	}
}

func TestReplyInPiecesReachesAFarClient(t *testing.T) {
	m := newProcess(t, "m", nil)
	m.handleAck(&paxos.Message{From: 7, Data: make([]byte, link.AckSize)})
	m.links.table[7].Repeats = true
	m.say(acceptor5, nodes(7),
		paxos.Message{Kind: wire.KindReply, Data: make([]byte, 50*24)})
	m.Flush()
	m.expect("a long reply", 0, "peer 3 for 7: piece 0", "peer 3 for 7: piece 0")
}

func TestSilentProcessGetsOneFrameInALeaderTimeout(t *testing.T) {
	l := newLinked(t, nil)
	l.lose = func(int) bool { return true }
	talk := func(ms int) {
		for range ms {
			l.heartbeat()
			l.say(accept(0))
			l.turns(10)
		}
	}
	talk(400)
	l.left = 0
	talk(1000)
	if l.left != 20 {
		t.Errorf("%d frames in a second", l.left)
	}
	l.lose = nil
	talk(100)
	if len(l.got) < 100 {
		t.Errorf("%d messages came after the path works again", len(l.got))
	}
}

func TestUDPPortFallsBack(t *testing.T) {
	longerThan := func(n int) func(*linked, int) bool {
		return func(l *linked, i int) bool { return len(l.udp.Sent[i]) > n }
	}
	for name, c := range map[string]struct {
		lose                func(l *linked, i int) bool
		segments, fragments bool
	}{
		"nothing":     {nil, true, false},
		"groups":      {func(l *linked, i int) bool { return l.udp.inGSOBatch(i) }, false, false},
		"long frames": {longerThan(1300), true, false},
		"1,200 bytes": {longerThan(1000), true, true},
	} {
		l := newLinked(t, c.lose)
		told := slices.Contains(l.here.notices, paxos.EventGroupsLost)
		if l.udp.segments != c.segments || l.udp.fragments != c.fragments || told == c.segments {
			t.Errorf("the path loses %s: segments %v, fragments %v, notices %v", name,
				l.udp.segments, l.udp.fragments, l.here.notices)
		}
	}
}

// Each way to lose a message shows in the link's state, at both ends if it was in a frame.
func TestLinksKnowOfEachLoss(t *testing.T) {
	for name, c := range map[string]struct {
		drop        func(l *linked)
		here, there bool // intact
	}{
		"nothing":    {func(*linked) {}, true, true},
		"last frame": {func(l *linked) { l.lose = func(int) bool { return true } }, false, false},
		"no frame": {func(l *linked) {
			l.udp.Cells, l.here.routes[6].port.empty = -1, nil
		}, false, true},
	} {
		l := newLinked(t, nil)
		toThere, toHere := l.here.routes[6].link, l.there.routes[4].link
		toThere.Tracked, toHere.Tracked = true, true // as without multicast
		l.turns(12_000)                              // the start is long ago
		sent := l.here.now
		c.drop(l)
		l.say(accept(0))
		l.turns(1)
		l.lose, l.udp.Cells = nil, 0
		l.here.Ask(paxos.SetOf(6))
		l.turns(20)
		here, there := toThere.Intact(l.here.now, sent), toHere.Intact(l.there.now, sent)
		if here != c.here || there != c.there {
			t.Errorf("%s: intact at the sender: %v, at the receiver: %v", name, here, there)
		}
	}
}

// A link does not see the frames that go by multicast, and so vouches for nothing.
func TestMulticastIsNotTracked(t *testing.T) {
	for _, multicast := range []bool{false, true} {
		p := newProcess(t, "m", func(f *cluster.File, _ *Config) { f.Multicast = multicast })
		l := p.routes[6].link
		if l.OnAck(p.now, p.now, make([]byte, link.AckSize)); l.Tracked == multicast {
			t.Errorf("multicast %v: tracked %v", multicast, l.Tracked)
		}
	}
}
