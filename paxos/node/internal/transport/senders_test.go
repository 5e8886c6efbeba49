package transport

import (
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
)

// A gap in the numbers of a stream counts as lost frames until they arrive. Each stream and each
// incarnation has numbers of its own.
func TestLostFramesAreCounted(t *testing.T) {
	const here = 4
	m := newProcess(t, "m", nil)
	for _, step := range []struct {
		incarnation  paxos.Incarnation
		stream       uint32
		number       uint64
		frames, lost uint64
	}{
		{1, here, 7, 1, 0},            // what came before we listened is not lost
		{1, here, 8, 2, 0},            //
		{1, here, 11, 3, 2},           // 9 and 10 are missing
		{1, here, 9, 4, 1},            // one of them was overtaken
		{1, multicastStream, 3, 5, 1}, // multicast has its own numbers
		{1, multicastStream, 5, 6, 2}, //
		{1, 10, 99, 6, 2},             // for another process, which this one passes it on to
		{2, here, 50, 1, 0},           // started again
	} {
		h := m.header(setOfNodes(4))
		h.Incarnation = step.incarnation
		h.Stream = step.stream
		h.Number = step.number
		m.receive(frameOf(h, accept(1)))
		got := m.status().Senders
		if len(got) != 1 || m.IncarnationOf(9) != step.incarnation ||
			got[0] != (control.SenderStatus{Node: 9, Frames: step.frames, Lost: step.lost}) {
			t.Errorf("after number %d in stream %d: %+v, want %d frames and %d lost", step.number,
				step.stream, got, step.frames, step.lost)
		}
	}
}

// Frames to one process are numbered without a gap, whichever nodes they are from and for.
func TestFramesAreNumbered(t *testing.T) {
	m := newProcess(t, "m", nil)
	for range 5 {
		for _, to := range [][]paxos.NodeID{nodes(1), nodes(2), nodes(1, 2), nodes(9)} {
			m.say(proposer4, to, accept(1))
			m.say(acceptor5, to, accept(1))
		}
		m.Flush()
	}
	next := map[uint32]uint64{}
	for _, b := range m.ports[0].Sent {
		h, _, drop := m.parse(b)
		process := uint32(m.ProcessOf(h.Destination))
		if drop != paxos.DropNone || h.Stream != process || h.Number != next[process] {
			t.Errorf("%v: number %d of stream %d, want %d of %d", drop, h.Number, h.Stream,
				next[process], process)
		}
		next[process]++
	}
	if len(next) != 2 || next[1] < 15 {
		t.Errorf("frames by process: %v", next)
	}
}

// Frames of a node with another cluster file are dropped, and the status names it until it runs
// with the right one.
func TestOtherSettingsAreNamed(t *testing.T) {
	m := newProcess(t, "m", nil)
	other, h := *m.file, m.header(setOfNodes(4))
	other.Sessions++
	h.Settings = paxos.Settings(other.Settings())
	m.receive(frameOf(h, accept(1)))
	if len(m.got) != 0 || m.counters.Dropped[wire.DropSettings] != 1 {
		t.Errorf("a frame of a node with other settings was heard: %+v", m.counters)
	}
	warning := func() []string {
		return control.Trouble(m.file, "", &control.Status{Senders: m.status().Senders})
	}
	if got := warning(); len(got) != 1 ||
		!strings.Contains(got[0], "node 9 runs with another cluster file") {
		t.Errorf("people are told %q", got)
	}
	m.receive(m.frame(setOfNodes(4), accept(1)))
	if got := warning(); len(got) != 0 || len(m.got) != 1 {
		t.Errorf("with the right file: people are told %q, %d messages", got, len(m.got))
	}
}
