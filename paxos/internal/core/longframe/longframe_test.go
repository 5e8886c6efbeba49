package longframe

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/tools/dissector"
)

// cut returns a frame of random bytes and its packets.
func cut(r *rand.Rand, h Header, length, mtu int) (frame []byte, packets [][]byte) {
	frame = make([]byte, length)
	for i := range frame {
		frame[i] = byte(r.Uint32())
	}
	h.Length, h.Count = uint16(length), Count(length, mtu)
	for i := range int(h.Count) {
		packets = append(packets, h.Append(nil, frame, i))
	}
	return frame, packets
}

// join returns copies of the frames that some packets complete.
func join(j *Joiner, packets ...[]byte) (frames [][]byte) {
	var p Packet
	for _, b := range packets {
		if !p.Parse(b) {
			continue
		}
		if frame := j.Add(&p); frame != nil {
			frames = append(frames, bytes.Clone(frame))
		}
		j.Release()
	}
	return frames
}

// Frames of any length arrive whole over any MTU, although packets are padded, and mixed with those
// of other frames. No packet is longer than the MTU, and only a frame's last one is shorter.
func TestAnyOrder(t *testing.T) {
	r, j := rand.New(rand.NewPCG(1, 2)), NewJoiner(2, 2, nil)
	for round := range uint32(300) {
		var want, packets [][]byte
		for k := range uint32(2 * perSender) {
			mtu := wire.MinMTU + r.IntN(1300)
			length := min(mtu+r.IntN(MaxLength), MaxLength)
			frame, own := cut(r, Header{Sender: wire.NodeID(1 + k%2), Number: round<<20 + k,
				Start: round}, length, mtu)
			for i, p := range own {
				if len(p) > mtu || i < len(own)-1 && len(p) != len(own[0]) {
					t.Fatalf("%d bytes over %d: packet %d has %d", length, mtu, i, len(p))
				}
				packets = append(packets, append(p, make([]byte, r.IntN(3))...))
			}
			want = append(want, frame)
		}
		r.Shuffle(len(packets), func(a, b int) { packets[a], packets[b] = packets[b], packets[a] })
		got := join(j, packets...)
		slices.SortFunc(got, bytes.Compare)
		if slices.SortFunc(want, bytes.Compare); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("round %d: %d frames of %d, or other bytes", round, len(got), len(want))
		}
	}
}

func TestDuplicateCompletesNothing(t *testing.T) {
	r, j := rand.New(rand.NewPCG(1, 2)), NewJoiner(1, 2, nil)
	frame, p := cut(r, Header{Sender: 1}, 4000, 1500)
	if got := join(j, p[0], p[0], p[1], p[1]); got != nil {
		t.Fatal("two packets of three make a frame")
	}
	if got := join(j, p[2], p[2]); len(got) != 1 || !bytes.Equal(got[0], frame) {
		t.Errorf("%d frames", len(got))
	}
}

// Each start of a process numbers its frames from 0.
func TestStartsAreKeptApart(t *testing.T) {
	r, j := rand.New(rand.NewPCG(1, 2)), NewJoiner(1, 2, nil)
	_, old := cut(r, Header{Sender: 1, Start: StartOf(1 << 32)}, 2000, 1500)
	frame, p := cut(r, Header{Sender: 1, Start: StartOf(2 << 32)}, 2000, 1500)
	if got := join(j, old[0], p[1], p[0]); len(got) != 1 || !bytes.Equal(got[0], frame) {
		t.Errorf("%d frames, or a mixed one", len(got))
	}
}

// Frames that never become whole cost their sender's older ones, and nothing else.
func TestIncompleteFramesHarmNoOtherSender(t *testing.T) {
	r, j := rand.New(rand.NewPCG(1, 2)), NewJoiner(2, 2, nil)
	_, other := cut(r, Header{Sender: 2}, 2000, 1500)
	join(j, other[0])
	for number := range uint32(100) {
		_, p := cut(r, Header{Sender: 1, Number: number}, 2000, 1500)
		join(j, p[0])
	}
	_, own := cut(r, Header{Sender: 1, Number: 100}, 2000, 1500)
	if got := join(j, own[0], other[1], own[1]); len(got) != 2 {
		t.Errorf("%d frames, want 2", len(got))
	}
	if j.Forget(1); len(j.free) != cap(j.free) {
		t.Errorf("%d of %d buffers are free", len(j.free), cap(j.free))
	}
}

// Wireshark shows the messages of a long frame with the packet that completes it.
func TestDissectorJoins(t *testing.T) {
	tier.System(t)
	var w wire.FrameWriter
	frame := make([]byte, 4000)
	w.Start(frame, wire.FrameHeader{Sender: 1, Destination: 2})
	for range 3 {
		w.Append(&wire.Message{Kind: wire.KindStatePart, Data: make([]byte, 1000)})
	}
	frame = frame[:w.Finish()]
	h := Header{Sender: 1, Length: uint16(len(frame)), Count: 3}
	packets := [][]byte{h.Append(nil, frame, 2), h.Append(nil, frame, 0), h.Append(nil, frame, 1)}
	var messages []int
	for _, p := range dissector.Read(t, dissector.Record(t, packets, wire.MaxMTU)) {
		wrong := dissector.Malformed(&p)
		if wrong != nil || p.All("wirepaxos.packet.index") == nil {
			t.Errorf("no packet of a long frame: %v", wrong)
		}
		messages = append(messages, len(p.All("wirepaxos.kind")))
	}
	if !slices.Equal(messages, []int{0, 0, 3}) {
		t.Errorf("messages by packet: %v", messages)
	}
}

// No packets make a joiner panic, lose a buffer, or touch a frame that it has handed out. The input
// is a list of headers, each with the length of its packet in place of the prefix.
func FuzzJoiner(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var seed []byte
		for range 40 {
			_, packets := cut(r, Header{Sender: wire.NodeID(r.IntN(4)), Number: r.Uint32N(6)},
				600+r.IntN(2), 400)
			p := packets[r.IntN(len(packets))]
			le.PutUint32(p, uint32(len(p)))
			p[r.IntN(4*HeaderSize)] ^= byte(r.Uint32())
			seed = append(seed, p[:HeaderSize]...)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, headers []byte) {
		j := NewJoiner(2, 4, nil)
		var frames, copies [][]byte
		for k := 0; len(headers) >= HeaderSize; k, headers = k+1, headers[HeaderSize:] {
			b := bytes.Repeat([]byte{byte(k)}, max(int(le.Uint16(headers)), HeaderSize))
			copy(b, headers[:HeaderSize])
			le.PutUint32(b, prefix)
			if p := new(Packet); !p.Parse(b) {
				continue
			} else if frame := j.Add(p); frame != nil {
				frames, copies = append(frames, frame), append(copies, bytes.Clone(frame))
			}
		}
		if !slices.EqualFunc(frames, copies, bytes.Equal) {
			t.Error("a frame has changed before its release")
		}
		j.Release()
		for id := range wire.NodeID(wire.MaxNodes) {
			j.Forget(id)
		}
		if len(j.free) != 2*perSender+2 {
			t.Errorf("%d buffers are free", len(j.free))
		}
	})
}
