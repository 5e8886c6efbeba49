package transport

import (
	"encoding/binary"
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/vmclock"
	"wirepaxos/paxos/internal/shell/vmclock/vmclocktest"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
)

// hear lets a keyed process receive a frame from a node, and ends the cycle. It returns the Acks
// that the process sends.
func (m *process) hear(from paxos.NodeID, number uint64, what *paxos.Message) (acks [][]byte) {
	h := m.header(setOfNodes(4))
	h.Sender, h.Number = from, number
	h.Stream = uint32(m.id.process)
	g := seal.New(seal.Config{Cluster: h.Cluster, Group: h.Group, Incarnation: h.Incarnation,
		Keys: testKeys})
	var w paxos.FrameWriter
	b := make([]byte, fakeport.MTU)
	w.Start(b, h)
	w.Append(what)
	m.pull(0, m.routes[from].peer, b[:g.Finish(&w, b, from, h.Nodes())])
	return m.acks()
}

// acks ends the cycle, and returns the Acks that the process has sent, without those of probes.
func (m *process) acks() (acks [][]byte) {
	m.Flush()
	for _, frame := range m.ports[0].Sent {
		_, messages := m.decrypt(frame)
		for one := new(paxos.Message); len(messages) > 0; {
			messages, _ = paxos.Decode(messages, one)
			if one.Kind == wire.KindAck && len(one.Data) == len(ackOf(0, 0).Data) {
				acks = append(acks, slices.Clone(one.Data))
			}
		}
	}
	m.ports[0].Sent, m.ports[0].Peers = nil, nil
	return acks
}

func saysResumed(ack []byte) bool { return binary.LittleEndian.Uint32(ack[28:])&ackResumed != 0 }

func TestWhichAcksProveResumption(t *testing.T) {
	ofEarlierStart := ackOf(1000, ackResumed)
	ofEarlierStart.Data[24]++
	for name, c := range map[string]struct {
		from   paxos.NodeID
		ack    *paxos.Message
		proves bool
	}{
		"the last frame":      {9, ackOf(1, 0), false},
		"an unsent frame":     {9, ackOf(2, 0), true},
		"the flag":            {9, ackOf(1, ackResumed), true},
		"another incarnation": {9, ofEarlierStart, false},
		"a client's":          {7, ackOf(1000, ackResumed), false},
	} {
		m, proven := newKeyedProcess(t, "m"), false
		m.config.Resumed = func(by paxos.NodeID, _ paxos.Time) { proven = by == c.from }
		m.Send(proposer4, &paxos.Message{Kind: wire.KindTrimmed, To: c.from})
		m.Flush()
		m.hear(c.from, 0, c.ack)
		if proven != c.proves {
			t.Errorf("%s: it is a proof: %t", name, proven)
		}
	}
}

// A duplicate from the network costs one Ack in 10 ms. Another text under a used number ends the
// peer's incarnation, even if later frames are the same as before.
func TestNumberThatIsUsedTwice(t *testing.T) {
	m := newKeyedProcess(t, "m")
	m.hear(9, 0, ackOf(0, 0))
	for number := range uint64(3) {
		m.hear(9, 1+number, new(accept(1)))
	}
	m.SetNow(m.now + 10e6)
	for _, want := range []int{1, 0} {
		acks := m.hear(9, 2, new(accept(1)))
		if len(acks) != want || slices.ContainsFunc(acks, saysResumed) {
			t.Fatalf("a duplicate gets the Acks %x, want %d", acks, want)
		}
	}
	if acks := m.hear(9, 2, new(accept(2))); !slices.ContainsFunc(acks, saysResumed) {
		t.Errorf("another text gets the Acks %x", acks)
	}
	m.hear(9, 4, new(accept(3)))
	if got := m.inbox(); len(got) != 3 {
		t.Errorf("the roles got %q", got)
	}
}

// A peer that has been quiet may resume at any moment, so no frame to it is without the proof.
func TestQuietPeerAlwaysGetsAcks(t *testing.T) {
	m := newKeyedProcess(t, "m")
	m.hear(9, 0, ackOf(0, 0))
	m.SetNow(m.now + 20e6)
	for range 3 {
		m.Send(proposer4, &paxos.Message{Kind: wire.KindTrimmed, To: 9})
		if acks := m.acks(); len(acks) != 1 {
			t.Errorf("a frame has %d Acks", len(acks))
		}
	}
}

// decrypt returns the header and the messages of a frame that the process has sent.
func (m *process) decrypt(frame []byte) (paxos.FrameHeader, []byte) {
	frame = slices.Clone(frame)
	h, messages, _ := wire.ParseSealed(frame, m.id.cluster, m.id.group)
	seal.New(seal.Config{Keys: testKeys, Clients: m.config.Confined}).Authentic(frame, &h)
	return h, messages
}

// A machine may resume in the middle of a cycle. What it seals then must not leave.
func TestNoFrameLeavesAfterItsGeneration(t *testing.T) {
	device := vmclocktest.New(t, true)
	m := newKeyedProcess(t, "m")
	m.config.Generation = vmclock.Map(device.Path).Generation()
	for _, resumes := range []bool{false, true} {
		m.Send(proposer4, &paxos.Message{Kind: wire.KindTrimmed, To: 9})
		if resumes {
			device.Resume()
		}
		m.Flush()
		if sent := len(m.ports[0].Sent); sent != 1 {
			t.Errorf("resumed %t: %d frames have left in all", resumes, sent)
		}
	}
	if held := m.ports[0].Out; held != len(m.Transport.ports[0].empty) {
		t.Errorf("%d frames are not back at the port", held)
	}
}

func TestNoAnswerToACallLeavesAfterItsGeneration(t *testing.T) {
	device := vmclocktest.New(t, true)
	h := newInternet(t, 1, true, cluster.LinkUDP4).startAll()[1]
	h.config.Generation = vmclock.Map(device.Path).Generation()
	h.SendCall(fakeport.Addr(16), []byte("before"))
	device.Resume()
	h.SendCall(fakeport.Addr(16), []byte("after"))
	if h.FlushCalls(); len(h.Port.Targets) != 1 {
		t.Errorf("%d frames have left", len(h.Port.Targets))
	}
}
