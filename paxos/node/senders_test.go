package node

import (
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// numbered is a frame with a number in a stream, of a sender's incarnation.
func (r *rig) numbered(from, to paxos.NodeID, incarnation paxos.Incarnation, stream uint32,
	number uint64) []byte {
	b := make([]byte, fakeMTU)
	var w paxos.FrameWriter
	w.Start(b, paxos.FrameHeader{
		Cluster: r.node.net.id.cluster, Incarnation: incarnation, Group: r.node.net.id.group,
		Sender: from, Destination: to, Seat: paxos.FirstEpoch,
		Settings: r.node.net.id.settings, Stream: stream, Number: number,
	})
	w.Append(&paxos.Message{Kind: paxos.KindTrimmed})
	return b[:w.Finish()]
}

// A gap in the numbers of a stream counts as lost frames until they arrive. Each stream and each
// incarnation has numbers of its own.
func TestLostFramesAreCounted(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	here := uint32(r.node.net.id.process)
	for _, step := range []struct {
		incarnation  paxos.Incarnation
		stream       uint32
		number       uint64
		frames, lost uint64
	}{
		{1, here, 7, 1, 0},               // what came before we listened is not lost
		{1, here, 8, 2, 0},               //
		{1, here, 11, 3, 2},              // 9 and 10 are missing
		{1, here, 9, 4, 1},               // one of them was overtaken
		{1, multicastStream, 3, 5, 1},    // the group's numbers are others
		{1, multicastStream, 5, 6, 2},    //
		{1, uint32(acceptor2), 99, 6, 2}, // for another process, which this one passes it on to
		{2, here, 50, 1, 0},              // started again
	} {
		r.receive("a", r.numbered(acceptor1, proposer4, step.incarnation, step.stream, step.number))
		got := r.node.net.senderStatus()
		if len(got) != 1 || got[0] != (control.SenderStatus{Node: acceptor1, Frames: step.frames,
			Lost: step.lost}) {
			t.Errorf("after number %d in stream %d: %+v, want %d frames and %d lost", step.number,
				step.stream, got, step.frames, step.lost)
		}
	}
}

// Frames to one process are numbered without a gap, in the order in which they leave.
func TestFramesAreNumbered(t *testing.T) {
	r := newRig(t, rigFile(t), "m", nil)
	for range 5 {
		r.now += 1e9
		r.cycle()
	}
	for name, p := range r.ports {
		for i, b := range p.sent {
			h, _, drop := paxos.ParseFrame(b, r.node.net.id.cluster, r.node.net.id.group)
			if process := r.node.net.routes[h.Destination].process; drop != paxos.DropNone ||
				h.Number != uint64(i) || h.Stream != uint32(process) {
				t.Errorf("frame %d to %s: %v, number %d of stream %d, want stream %d", i, name,
					drop, h.Number, h.Stream, process)
			}
		}
	}
	if len(r.ports["a"].sent) < 5 {
		t.Errorf("only %d frames to an acceptor", len(r.ports["a"].sent))
	}
}

// Frames of a node with another cluster file are dropped, and Status names it until it runs with
// the right one.
func TestOtherSettingsAreNamed(t *testing.T) {
	f := rigFile(t)
	r := newRig(t, f, "m", nil)
	other := *f
	other.Sessions++
	mine := r.node.net.id.settings
	r.node.net.id.settings = paxos.Settings(other.Settings())
	if r.node.net.id.settings == mine {
		t.Fatal("another number of sessions makes no other digest")
	}
	foreign := r.frame(acceptor1, proposer4, paxos.Message{Kind: paxos.KindTrimmed})
	r.node.net.id.settings = mine
	r.receive("a", foreign)
	if r.node.Counters.Messages != 0 || r.node.Counters.Dropped[paxos.DropSettings] != 1 {
		t.Errorf("a frame of a node with other settings was heard: %+v", r.node.Counters)
	}
	warning := func() []string {
		return control.Trouble(f, "", &control.Status{Senders: r.node.net.senderStatus()})
	}
	if got := warning(); len(got) != 1 ||
		!strings.Contains(got[0], "node 1 runs with another cluster file") {
		t.Errorf("people are told %q", got)
	}
	r.receive("a", r.frame(acceptor1, proposer4, paxos.Message{Kind: paxos.KindTrimmed}))
	if got := warning(); len(got) != 0 ||
		r.node.Counters.Messages != 1 {
		t.Errorf("with the right file: people are told %q, %d messages", got,
			r.node.Counters.Messages)
	}
}

// The digest covers settings that all nodes must share, and no others.
func TestSettingsCover(t *testing.T) {
	f := rigFile(t)
	before := f.Settings()
	f.MTU, f.Timing.Retry = f.MTU+1, f.Timing.Retry*2
	if f.Settings() != before {
		t.Error("the digest covers what may differ")
	}
	for name, change := range map[string]func(){
		"window": func() { f.Window *= 2 }, "sessions": func() { f.Sessions++ },
		"session_idle": func() { f.SessionIdle++ },
		"max_value":    func() { f.MaxValue++ },
		"first":        func() { f.First++ },
		"acceptors":    func() { f.Nodes[3].Roles |= f.Nodes[0].Roles },
	} {
		was := f.Settings()
		if change(); f.Settings() == was {
			t.Errorf("the digest does not cover %s", name)
		}
	}
}
