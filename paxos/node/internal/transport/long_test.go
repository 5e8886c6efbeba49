package transport

import (
	"bytes"
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
)

// joining is the process of proposer 4 and acceptor 5, and that of learner 6 with a NIC of its own.
type joining struct {
	here, there *process
	carry       func(packet []byte) [][]byte // what arrives in its place; nil: the packet
	got         []paxos.Message              // Accepts
}

func newJoining(t *testing.T, change func(f *cluster.File, c *Config)) *joining {
	alone := func(f *cluster.File, c *Config) {
		f.Multicast, c.LongBatch = false, longframe.MaxBatch
		for key, way := range c.Ways {
			if way.Forward {
				c.Ways[key] = Way{Peer: 10}
			}
		}
		if change != nil {
			change(f, c)
		}
	}
	j := &joining{here: newProcess(t, "m", alone), there: newProcess(t, "l", alone)}
	j.here.say(proposer4, nodes(6), paxos.Message{Kind: wire.KindHeartbeat,
		Ballot: wire.MakeBallot(1, 4)})
	j.turns(200)
	for range 10 { // opens the window
		j.send(numbered(100, 1000))
	}
	return j
}

// turns ends cycles of both processes, each 100 µs after the last, and carries their packets.
func (j *joining) turns(n int) {
	here, there := j.here, j.there
	for range n {
		here.Flush()
		out, in := here.ports[0], there.ports[0]
		in.In = out.Sent
		in.From = 10
		out.Sent = nil
		out.Peers = nil
		if j.carry != nil {
			sent := in.In
			in.In = nil
			for _, packet := range sent {
				in.In = append(in.In, j.carry(packet)...)
			}
		}
		for more := true; more; more = len(in.In) > 0 {
			for _, got := range messagesAt(there.Transport, 0) {
				if got.Message.Kind == wire.KindAccept {
					got.Message.Data = bytes.Clone(got.Message.Data)
					j.got = append(j.got, got.Message)
				}
			}
			there.Flush()
		}
		here.SetNow(here.now + 100_000)
		there.SetNow(here.now)
		here.pull(0, endpointWays["l"].Peer, in.Sent...)
		in.Sent, in.Peers = nil, nil
	}
}

// send sends Accepts, and returns how many of them have arrived, each whole and once.
func (j *joining) send(list []paxos.Message) int {
	j.got = nil
	j.here.say(proposer4, nodes(6), list...)
	j.turns(50)
	seen := map[paxos.Instance]bool{}
	for _, m := range j.got {
		if seen[m.Instance] || !bytes.Equal(m.Data, list[m.Instance].Data) {
			j.here.t.Fatalf("instance %d has come twice, or with other bytes", m.Instance)
		}
		seen[m.Instance] = true
	}
	return len(seen)
}

// numbered returns Accepts whose bytes all differ from those of their neighbours.
func numbered(n, size int) []paxos.Message {
	list := values(wire.KindAccept, n, size)
	for i := range list {
		for k := range size {
			list[i].Data[k] = byte(i + k*7 + k/256)
		}
	}
	return list
}

func eachProtection(t *testing.T, test func(t *testing.T, j *joining)) {
	keys := seal.Keys{seal.NewKey()}
	for name, change := range map[string]func(*cluster.File, *Config){
		"plain":     nil,
		"sealed":    func(_ *cluster.File, c *Config) { c.Keys = keys },
		"encrypted": func(f *cluster.File, c *Config) { c.Keys, f.Encrypt = keys, true },
	} {
		t.Run(name, func(t *testing.T) { test(t, newJoining(t, change)) })
	}
}

func TestBurstSharesLongFrames(t *testing.T) {
	eachProtection(t, func(t *testing.T, j *joining) {
		for _, c := range []struct{ n, size, frames, packets int }{
			{1, 1000, 1, 0}, {56, 1000, 4, 44}, {4, 14000, 4, 44}} {
			before := *j.here.counters
			got := j.send(numbered(c.n, c.size))
			now := j.here.counters
			frames, packets := now.Cut-before.Cut, now.CutPackets-before.CutPackets
			framesDiffer := packets > 0 && int(frames) != c.frames
			if got != c.n || int(packets) != c.packets || framesDiffer {
				t.Errorf("%+v: %d came, in %d long frames of %d packets", c, got, frames, packets)
			}
		}
		if lost := j.here.counters.Lost() + j.there.counters.Lost(); lost > 0 {
			t.Errorf("%d frames or messages were dropped", lost)
		}
		j.here.noLeaks()
		j.there.noLeaks()
	})
}

// It would have to forward the frame of its neighbour, through a ring that takes one packet.
func TestNoLongFramesToASharedNIC(t *testing.T) {
	j := newJoining(t, func(_ *cluster.File, c *Config) {
		for key, way := range c.Ways {
			if way == endpointWays["p"] {
				c.Ways[key] = Way{Port: 1, Forward: true}
			}
		}
	})
	if got := j.send(numbered(56, 1000)); got != 56 || j.here.counters.Cut > 0 {
		t.Errorf("%d values came, and %d frames were long", got, j.here.counters.Cut)
	}
}

// An attacker who spoils every long frame gets no byte in, and only makes the frames short.
func TestForgedPacketsOnlyShortenFrames(t *testing.T) {
	eachProtection(t, func(t *testing.T, j *joining) {
		j.carry = func(packet []byte) [][]byte {
			if p := new(longframe.Packet); p.Parse(packet) && p.Index == 1 {
				forged := bytes.Clone(packet)
				forged[len(forged)/2]++
				return [][]byte{forged, packet}
			}
			return [][]byte{packet}
		}
		j.send(numbered(200, 1000))
		got := 0
		for range 100 {
			got += j.send(numbered(100, 1000))
		}
		if got < 9800 {
			t.Errorf("%d of 10,000 values came", got)
		}
	})
}

// Anybody else could evict the incomplete frames of a peer.
func TestPacketsCountOnlyFromTheirSendersAddress(t *testing.T) {
	j := newJoining(t, nil)
	h := longframe.Header{Sender: 4, Length: 2000, Count: 2}
	packet, before := h.Append(nil, make([]byte, 2000), 0), *j.there.counters
	j.there.pull(0, dataplane.Peer(1), packet)
	h.Sender = 40
	j.there.pull(0, 10, h.Append(nil, make([]byte, 2000), 0), packet[:100])
	c := j.there.counters
	if c.JoinedPackets != before.JoinedPackets || c.Dropped[wire.DropSource] != 1 ||
		c.Dropped[wire.DropSender] != 1 || c.Dropped[wire.DropShort] != 1 {
		t.Errorf("%+v", c)
	}
}

// A path may turn so bad that no long frame crosses it, while long batches wait for the window.
func TestQueuedBatchLeavesInPiecesAfterLosses(t *testing.T) {
	j := newJoining(t, nil)
	j.carry = func(packet []byte) [][]byte {
		if len(packet) > fakeport.MTU || longframe.Is(packet) {
			return nil
		}
		return [][]byte{packet}
	}
	j.here.say(proposer4, nodes(6), numbered(60, 14000)...)
	j.got = nil
	j.turns(2000)
	last := slices.ContainsFunc(j.got, func(m paxos.Message) bool { return m.Instance == 59 })
	if p := j.here.routes[6].link; !last || p.Queued > 0 {
		t.Errorf("%d batches came, and %d bytes still wait", len(j.got), p.Queued)
	}
}

// The packets come from the address of one peer, and the frame in them names another.
func TestJoinedFrameFromAnotherAddress(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	all := w.startAll()
	w.awaitContact(all[1], all[2], all[3])
	to := all[1]
	frame := frameOf(paxos.FrameHeader{Cluster: to.id.cluster, Group: to.id.group, Sender: 3,
		Destination: 1}, numbered(1, 1000)...)
	h, before := longframe.Header{Sender: 2, Length: uint16(len(frame)), Count: 2}, *to.counters
	for i := range 2 {
		to.Port.Inject(h.Append(nil, frame, i), all[2].Source)
	}
	w.Run(1)
	if c := to.counters; c.Joined != before.Joined+1 ||
		c.Dropped[wire.DropSource] != before.Dropped[wire.DropSource]+1 {
		t.Errorf("%+v", c)
	}
}

// The nodes of a process share the buffer of a long frame.
func TestTwoSendersTakeTurns(t *testing.T) {
	j := newJoining(t, nil)
	for _, n := range []int{4, 200} { // at once, and through the link's queue
		list := numbered(n, 5000)
		j.got = nil
		for i := range list {
			j.here.say(i%2, nodes(6), list[i])
		}
		if j.turns(100); len(j.got) != n || j.here.counters.Lost() > 0 {
			t.Errorf("%d of %d values came: %+v", len(j.got), n, j.here.counters)
		}
	}
	j.here.noLeaks()
}
