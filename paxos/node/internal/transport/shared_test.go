package transport

import (
	"bytes"
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// sharing is a joining whose processes encrypt and have pools.
type sharing struct {
	*joining
	key   seal.Keys
	parts [][]byte // the shared part of each long frame with one, and its trailer
}

func newSharing(t *testing.T) *sharing {
	s := &sharing{key: seal.Keys{seal.NewKey()}}
	s.joining = newJoining(t, func(f *cluster.File, c *Config) {
		c.Keys, f.Encrypt = s.key, true
		c.NewPool = func([]byte) *pool.Pool {
			return pool.New(make([]byte, 1<<22), 512, longframe.MaxLength)
		}
	})
	var frame []byte
	s.carry = func(packet []byte) [][]byte {
		if p := new(longframe.Packet); p.Parse(packet) {
			frame = append(frame[:p.Offset], p.Data...)
			if len(frame) == int(p.Length) && wire.IsShared(frame) {
				own, _, _ := wire.SplitShared(frame[paxos.FrameHeaderSize:])
				s.parts = append(s.parts, bytes.Clone(frame[paxos.FrameHeaderSize+len(own):]))
			}
		}
		return [][]byte{packet}
	}
	return s
}

// pooled returns Accepts whose batches lie in the sender's pool.
func (s *sharing) pooled(n, size int) []paxos.Message {
	list := numbered(n, size)
	for i := range list {
		list[i].Data = s.here.pool.Prepend(0, list[i].Data)
	}
	return list
}

func TestWhichBatchesAreShared(t *testing.T) {
	s := newSharing(t)
	longest := s.here.routes[6].link.FrameLimit() - closingRoom - wire.AcceptOverhead
	for _, c := range []struct{ n, size, parts int }{
		{1, minShared - 1, 0}, {1, minShared, 1}, {3, 14000, 3}, {1, longest, 1},
		{3, 3000, 1}, // they are in one frame, which has one tail
	} {
		s.parts = nil
		if got := s.send(s.pooled(c.n, c.size)); got != c.n || len(s.parts) != c.parts {
			t.Errorf("%+v: %d came, with %d shared parts", c, got, len(s.parts))
		}
	}
	if lost := s.here.counters.Lost() + s.there.counters.Lost(); lost > 0 {
		t.Errorf("%d frames or messages were dropped", lost)
	}
	s.here.noLeaks()
}

// Each sender has its own key, so a part is used again only by the same one.
func TestBatchIsEncryptedOnce(t *testing.T) {
	s := newSharing(t)
	m := s.pooled(1, 14000)[0]
	s.here.say(proposer4, nodes(6), m, m)
	s.here.say(acceptor5, nodes(6), m)
	s.got = nil
	s.turns(50)
	if len(s.got) != 3 || len(s.parts) != 3 || !bytes.Equal(s.parts[0], s.parts[1]) ||
		bytes.Equal(s.parts[1], s.parts[2]) {
		t.Errorf("%d came, with %d shared parts", len(s.got), len(s.parts))
	}
}

// After a cycle the same address may hold another batch.
func TestSharedPartEndsWithItsCycle(t *testing.T) {
	s := newSharing(t)
	list, freed := s.pooled(1, 14000), 0
	s.send(list)
	slices.Reverse(list[0].Data)
	if s.send(list) != 1 { // which compares the bytes
		t.Error("the second batch is lost")
	}
	s.here.pool.OnFree = func([]byte) { freed++ }
	s.pooled(5, 14000) // the pool moves on to its next block
	if s.here.pool.Recycle(); freed != 1 {
		t.Errorf("%d blocks are freed: the transport still holds one", freed)
	}
}

// A peer of an earlier release joins long frames, but would drop a shared one.
func TestOlderPeerGetsNoSharedPart(t *testing.T) {
	s := newSharing(t)
	p := s.here.routes[6].link
	list := s.pooled(1, 14000)
	s.here.say(proposer4, nodes(6), list...) // its frame is open while the link learns it
	var ack [32]byte
	ack[28] = 4 // the flag for long frames alone
	p.OnAck(s.here.now, s.here.now, ack[:])
	s.got = nil
	if s.turns(1); len(s.got) != 1 || !bytes.Equal(s.got[0].Data, list[0].Data) || s.parts != nil {
		t.Errorf("%d came, with %d shared parts", len(s.got), len(s.parts))
	}
}

// sharedFrame returns a frame of an incarnation of node 9 that ends with a shared part.
func (m *process) sharedFrame(start paxos.Incarnation, to paxos.NodeSet) []byte {
	h := m.header(to)
	buf := make([]byte, 1400)
	last := numbered(1, 600)[0]
	h.Incarnation = start
	g := seal.New(seal.Config{Cluster: h.Cluster, Group: h.Group, Incarnation: start,
		Keys: testKeys})
	var w paxos.FrameWriter
	w.Start(buf, h)
	w.AppendTail(&last)
	part := g.Share(nil, last.Data, 9)
	return append(buf[:g.FinishShared(&w, buf, part, 9)], part...)
}

func TestSharedFrameIsForwardedWithItsTrailer(t *testing.T) {
	m := newKeyedProcess(t, "m")
	frame := m.sharedFrame(9, setOfNodes(10))
	m.receive(append(slices.Clone(frame), "padding"...))
	if sent := m.ports[1].Sent; len(sent) != 1 || !bytes.Equal(sent[0], frame) {
		t.Errorf("%d frames were forwarded, dropped: %v", len(sent), m.counters.Dropped)
	}
}

// A frame of an earlier start is searched for challenges, which must not be old bytes of the pool.
func TestDroppedFrameIsReadFromItsOwnBytes(t *testing.T) {
	m := newProcess(t, "m", func(_ *cluster.File, c *Config) {
		c.Keys = testKeys
		c.NewPool = func([]byte) *pool.Pool { return pool.New(make([]byte, 1<<20), 512, 2000) }
	})
	m.receive(m.sharedFrame(2<<32, setOfNodes(5)))
	frame := m.sharedFrame(1<<32, setOfNodes(5))
	h, own, _ := wire.ParseSealed(frame, m.id.cluster, m.id.group)
	got, drop := m.open(&dataplane.Frame{Data: frame}, &h, own)
	if drop != wire.DropReplay || !isSame(got, own) {
		t.Errorf("dropped for %q; the messages are in the frame: %v", drop, isSame(got, own))
	}
}
