package seal

import (
	"bytes"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// sendShared returns a frame of server 1 that ends with an Accept of data, and its messages.
func sendShared(g *Guard, to paxos.NodeID, number uint64, data, shared []byte) (frame,
	want []byte) {
	m := paxos.Message{Kind: wire.KindAccept, Ballot: wire.MakeBallot(1, 1), Data: data,
		Total: uint32(len(data))}
	buf := make([]byte, 512)
	var w paxos.FrameWriter
	w.Start(buf, paxos.FrameHeader{Cluster: 5, Group: 1, Incarnation: g.cfg.Incarnation, Sender: 1,
		Destination: to, Stream: uint32(to), Number: number})
	w.AppendTail(&m)
	want = make([]byte, paxos.EncodedSize(&m))
	paxos.Encode(want, &m)
	return append(buf[:g.FinishShared(&w, buf, shared, 1)], shared...), want
}

var batch = []byte("a batch for two followers")

// Each follower reads the same part, in place or elsewhere, and also if it tries wrong keys first.
func TestSharedPartReachesEachFollower(t *testing.T) {
	g := newGuard(start(1), encrypting)
	shared := g.Share(nil, batch, 1)
	for id := paxos.NodeID(2); id <= 3; id++ {
		frame, want := sendShared(g, id, 7, batch, shared)
		if bytes.Contains(frame, batch[:8]) || !wire.IsEncrypted(frame) {
			t.Fatalf("it is not encrypted: %q", frame)
		}
		again := bytes.Clone(frame)
		h, messages, _ := wire.ParseSealed(frame, 5, 1)
		var into []byte
		if id == 3 {
			into = make([]byte, len(messages))
			messages = into
		}
		to := newGuard(start(1), NewKey(), NewKey(), secret)
		expect(t, "the third key", to.OpenInto(into, frame, &h), paxos.DropNone)
		if !bytes.Equal(messages, want) {
			t.Errorf("node %d reads %q, want %q", id, messages, want)
		}
		expect(t, "again", take(to, again), wire.DropReplay)
	}
}

// No other value of any byte passes, and a frame that fails stays as it came.
func TestSharedFramesCannotBeAltered(t *testing.T) {
	g, to := newGuard(start(1), encrypting), newGuard(start(1), secret)
	good, _ := sendShared(g, 2, 1, batch, g.Share(nil, batch, 1))
	for i := range 255 * len(good) {
		bad := append(bytes.Clone(good), make([]byte, 300)...)
		bad[i/255] += byte(1 + i%255)
		came := bytes.Clone(bad)
		if take(to, bad) == paxos.DropNone || !bytes.Equal(bad, came) {
			t.Fatalf("taken or changed with byte %d as %d", i/255, came[i/255])
		}
	}
	for n := range good {
		if take(to, bytes.Clone(good[:n])) == paxos.DropNone {
			t.Fatalf("its first %d bytes are taken", n)
		}
	}
	empty := bytes.Clone(good[:paxos.FrameHeaderSize])
	h, _, _ := wire.ParseSealed(good, 5, 1)
	clear(empty[len(empty)-2:]) // its length
	expect(t, "without a trailer", to.Open(empty, &h), wire.DropSeal)
	expect(t, "padded", take(to, append(good, 0, 0)), paxos.DropNone)
}

// A part that is authentic by itself counts only in the frames that the sender made for it.
func TestSharedPartCannotBeMoved(t *testing.T) {
	g := newGuard(start(1), encrypting)
	other := g.Share(nil, bytes.ToUpper(batch), 1)
	frame, _ := sendShared(g, 2, 1, batch, g.Share(nil, batch, 1))
	copy(frame[len(frame)-len(other):], other)
	expect(t, "another part", take(newGuard(start(1), secret), frame), wire.DropSeal)
}

// Zeros encrypt to the key stream, which is the same only for the same key and nonce.
func TestSharedPartsHaveNoncesOfTheirOwn(t *testing.T) {
	g, zeros := newGuard(start(1), encrypting), make([]byte, 32)
	seen := map[string]bool{}
	note := func(stream []byte) {
		if seen[string(stream)] {
			t.Fatalf("the key stream %x is used twice", stream)
		}
		seen[string(stream)] = true
	}
	for number := range uint64(3) {
		note(g.Share(nil, zeros, 1)[:len(zeros)])
		g.SetKeys(Keys{encrypting})
		for stream := range uint32(paxos.MaxNodes) {
			buf := make([]byte, 128)
			var w paxos.FrameWriter
			w.Start(buf, paxos.FrameHeader{Sender: 1, Destination: 2, Stream: stream,
				Number: number})
			w.Append(&paxos.Message{Kind: wire.KindSubmit, Data: zeros[wire.MessageHeaderSize:]})
			note(buf[paxos.FrameHeaderSize:g.encrypt(&w, buf, zeros, 1, 1<<2)])
		}
	}
}
