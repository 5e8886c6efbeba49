package seal

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Nodes 1 to 4 are servers, 6 and 7 are nothing but clients.
const clients paxos.NodeSet = 1<<6 | 1<<7

var secret = Key{secret: [32]byte{1, 2, 3}}

func start(n int) paxos.Incarnation { return paxos.Incarnation(n) << 32 }

func newGuard(incarnation paxos.Incarnation, keys ...Key) *Guard {
	return New(Config{Cluster: 5, Group: 1, Incarnation: incarnation, Clients: clients, Keys: keys})
}

// send returns a frame of g with a message.
func send(g *Guard, from paxos.NodeID, to paxos.NodeSet, stream uint32, number uint64) []byte {
	h := paxos.FrameHeader{Cluster: 5, Group: 1, Incarnation: g.cfg.Incarnation, Sender: from,
		Stream: stream, Number: number}
	h.SetNodes(to)
	buf := make([]byte, 128)
	var w paxos.FrameWriter
	w.Start(buf, h)
	w.Append(&paxos.Message{Kind: wire.KindTrimmed, Low: 9})
	return buf[:g.Finish(&w, buf, from, to)]
}

func take(g *Guard, frame []byte) paxos.Drop {
	h, _, drop := paxos.ParseFrame(frame, 5, 1)
	if drop == wire.DropFrameKind {
		h, _, drop = wire.ParseSealed(frame, 5, 1)
	}
	if drop == paxos.DropNone {
		drop = g.Open(frame, &h)
	}
	return drop
}

func expect(t *testing.T, what string, got, want paxos.Drop) {
	t.Helper()
	if got != want {
		t.Errorf("%s: dropped for %q, want %q", what, got, want)
	}
}

// A frame in which any bit differs is dropped, whatever padding follows.
func TestAlteredFrames(t *testing.T) {
	from, to := newGuard(start(1), secret), newGuard(start(1), secret)
	good := send(from, 1, 1<<2, 2, 1000)
	for i := range good {
		bad := append(bytes.Clone(good), make([]byte, 300)...)
		bad[i] ^= 1
		if take(to, bad) == paxos.DropNone {
			t.Errorf("taken with another byte %d", i)
		}
		if i >= 40 && i < 48 {
			expect(t, "another number", take(to, bad), wire.DropSeal)
		}
	}
	expect(t, "unchanged", take(to, append(good, 0, 0, 0)), paxos.DropNone)
	if n := to.Heard(1).Forged; n == 0 {
		t.Error("no forged frame is counted")
	}
}

// Each frame is taken once, in any order, and each stream has numbers of its own.
func TestReplay(t *testing.T) {
	from, to := newGuard(start(1), secret), newGuard(start(1), secret)
	for _, n := range []uint64{5, 3, 4, 70, 6} {
		for _, stream := range []uint32{0, 2} {
			frame := send(from, 1, 1<<2, stream, n)
			expect(t, "first", take(to, frame), paxos.DropNone)
			expect(t, "again", take(to, frame), wire.DropReplay)
		}
	}
}

// Once a later start of a node was heard, its earlier ones are over, also after a change of keys.
func TestEarlierStart(t *testing.T) {
	first, second := newGuard(start(1), secret), newGuard(start(2), secret)
	to := newGuard(start(1), secret)
	expect(t, "first start", take(to, send(first, 1, 1<<2, 2, 7)), paxos.DropNone)
	expect(t, "second start", take(to, send(second, 1, 1<<2, 2, 7)), paxos.DropNone)
	expect(t, "first start again", take(to, send(first, 1, 1<<2, 2, 8)), wire.DropReplay)
	expect(t, "another node", take(to, send(first, 3, 1<<2, 2, 7)), paxos.DropNone)
	to.SetKeys(Keys{secret})
	expect(t, "first start after a change", take(to, send(first, 1, 1<<2, 2, 9)), wire.DropReplay)
	expect(t, "a copy after a change", take(to, send(second, 1, 1<<2, 2, 7)), wire.DropReplay)
	expect(t, "second start after a change", take(to, send(second, 1, 1<<2, 2, 8)), paxos.DropNone)
}

// With the key of client 6 one can speak for client 6, and nobody else.
func TestClientKey(t *testing.T) {
	server := newGuard(start(1), secret)
	client := newGuard(start(1), secret.ForClient(6))
	expect(t, "client to server", take(server, send(client, 6, 1<<2, 2, 1)), paxos.DropNone)
	expect(t, "server to client", take(client, send(server, 2, 1<<6, 6, 1)), paxos.DropNone)
	expect(t, "server to two clients", take(server, send(server, 2, 1<<6|1<<7, 6, 2)),
		paxos.DropNone)
	for _, forged := range []struct {
		what string
		from paxos.NodeID
		to   paxos.NodeSet
	}{
		{"server to server", 1, 1 << 2}, {"server to client and server", 1, 1<<6 | 1<<8},
		{"server to server and client", 1, 1<<2 | 1<<6}, {"server to two clients", 1, 1<<6 | 1<<7},
		{"server to another client", 1, 1 << 7}, {"another client", 7, 1 << 2},
	} {
		g := newGuard(start(3), secret.ForClient(6))
		// a forger uses the key that it has
		g.sealing[forged.from] = new([paxos.MaxNodes]*keyring)
		for owner := range g.sealing[forged.from] {
			g.sealing[forged.from][owner] = new(g.keyringOf(0, 6,
				sender{5, 1, forged.from, start(3)}))
		}
		expect(t, forged.what, take(server, send(g, forged.from, forged.to, 2, 9)), wire.DropSeal)
	}
}

// Nodes hear each other at each step of a change of keys, in whatever order they take it.
func TestChangeOfKeys(t *testing.T) {
	next := Key{secret: [32]byte{7}}
	steps := []Keys{{Plain}, {Plain, secret}, {secret, Plain}, {secret}, {secret, next},
		{next, secret}, {next}, {next, Plain}, {Plain, next}, {Plain}}
	a, b := newGuard(start(1), steps[0]...), newGuard(start(1), steps[0]...)
	number := uint64(0)
	talk := func(step int) {
		t.Helper()
		number++
		if drop := take(b, send(a, 1, 1<<2, 2, number)); drop != paxos.DropNone {
			t.Errorf("step %d, a to b: %v", step, drop)
		}
		if drop := take(a, send(b, 2, 1<<1, 1, number)); drop != paxos.DropNone {
			t.Errorf("step %d, b to a: %v", step, drop)
		}
	}
	for i, keys := range steps {
		a.SetKeys(keys)
		talk(i)
		b.SetKeys(keys)
		talk(i)
		if want := keys.Line(0); b.Heard(1).Key != want {
			t.Errorf("step %d: heard by %q, want %q", i, b.Heard(1).Key, want)
		}
	}
	b.SetKeys(Keys{secret})
	expect(t, "plain", take(b, send(a, 1, 1<<2, 2, 99)), wire.DropPlain)
	if h := b.Heard(1); h.Plain != 1 || h.Key != "" {
		t.Errorf("%+v", h)
	}
}

func TestNoAllocations(t *testing.T) {
	from, to := newGuard(start(1), secret, Plain), newGuard(start(1), secret, Plain)
	h := paxos.FrameHeader{Cluster: 5, Group: 1, Incarnation: start(1), Sender: 1, Destination: 2}
	m := paxos.Message{Kind: wire.KindTrimmed}
	buf := make([]byte, 1400)
	var w paxos.FrameWriter
	if n := testing.AllocsPerRun(1000, func() {
		h.Number++
		w.Start(buf, h)
		w.Append(&m)
		frame := buf[:from.Finish(&w, buf, 1, 1<<2)]
		got, _, _ := wire.ParseSealed(frame, 5, 1)
		if to.Open(frame, &got) != paxos.DropNone || to.Open(frame, &got) != wire.DropReplay {
			t.Fatal("not taken once")
		}
	}); n != 0 {
		t.Errorf("%v allocations for a frame", n)
	}
}

// A forged frame that names a new start costs a cipher for each key, and a cipher takes two
// allocations. It makes no difference whether it names a client.
func TestForgedStartsAreCheap(t *testing.T) {
	to := newGuard(start(1), secret, Key{secret: [32]byte{7}})
	for _, from := range []paxos.NodeID{1, 6} {
		frame := send(newGuard(start(1), Key{secret: [32]byte{8}}), from, 1<<2, 2, 1)
		h, _, _ := wire.ParseSealed(frame, 5, 1)
		if n := testing.AllocsPerRun(100, func() {
			h.Incarnation++
			expect(t, "a forged start", to.Open(frame, &h), wire.DropSeal)
		}); n > 4 {
			t.Errorf("%v allocations for a forged frame of node %d", n, from)
		}
	}
}

// PROTOCOL.md has an authenticated frame, for those who write a role in another language.
func TestFrameOfProtocolPage(t *testing.T) {
	page, err := os.ReadFile("../PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	g := New(Config{Cluster: 0x0807060504030201, Group: 1, Incarnation: start(1), Clients: clients,
		Keys: Keys{{secret: [32]byte(bytes.Repeat([]byte{0xab}, 32))}}})
	for _, from := range []paxos.NodeID{1, 6} {
		h := paxos.FrameHeader{Cluster: 0x0807060504030201, Group: 1, Incarnation: start(1),
			Sender: from, Destination: 2, Stream: 2, Number: 3}
		buf := make([]byte, 128)
		var w paxos.FrameWriter
		w.Start(buf, h)
		w.Append(&paxos.Message{Kind: wire.KindDelete})
		tag, _, _ := wire.SealParts(buf[:g.Finish(&w, buf, from, 1<<2)])
		if !strings.Contains(string(page), hex.EncodeToString(tag)) {
			t.Errorf("the seal of node %d's frame is %x, and not on the page", from, tag)
		}
	}
}

// Each frame of a known sender is sealed and opened; a forged one claims a new start.
func BenchmarkFrame(b *testing.B) {
	for _, n := range []int{128, 1400} {
		from, to := newGuard(start(1), secret), newGuard(start(1), secret)
		h := paxos.FrameHeader{Cluster: 5, Group: 1, Incarnation: start(1), Sender: 1,
			Destination: 2}
		m := paxos.Message{Kind: wire.KindSubmit, Data: make([]byte, n-paxos.FrameHeaderSize-8)}
		buf := make([]byte, n)
		var w paxos.FrameWriter
		seal := func() {
			h.Number++
			w.Start(buf, h)
			w.Append(&m)
			from.Finish(&w, buf, 1, 1<<2)
		}
		b.Run(fmt.Sprintf("seal/%d", n), func(b *testing.B) {
			for b.Loop() {
				seal()
			}
		})
		b.Run(fmt.Sprintf("seal-open/%d", n), func(b *testing.B) {
			for b.Loop() {
				seal()
				if to.Open(buf, &h) != paxos.DropNone {
					b.Fatal("not taken")
				}
			}
		})
		b.Run(fmt.Sprintf("forged/%d", n), func(b *testing.B) {
			forged := h
			for b.Loop() {
				forged.Incarnation++
				if to.Open(buf, &forged) != wire.DropSeal {
					b.Fatal("taken")
				}
			}
		})
	}
}

// An incarnation that looks older counts from its answer to a challenge on. Nothing that was
// accepted before counts again, of this incarnation or of the higher one.
func TestAdmit(t *testing.T) {
	low, high, to := newGuard(start(1), secret), newGuard(start(9), secret), newGuard(1, secret)
	unicast := func(g *Guard, n uint64) paxos.Drop { return take(to, send(g, 1, 1<<2, 2, n)) }
	multicast := func(g *Guard, n uint64) paxos.Drop { return take(to, send(g, 1, 3<<2, 0, n)) }
	expect(t, "the first", unicast(low, 7), paxos.DropNone)
	expect(t, "its multicast", multicast(low, 300), paxos.DropNone)
	expect(t, "a higher one", unicast(high, 1), paxos.DropNone)
	expect(t, "the first again", unicast(low, 70), wire.DropReplay)
	to.Admit(&paxos.FrameHeader{Sender: 1, Incarnation: start(1), Stream: 2, Number: 70})
	for _, n := range []uint64{0, 7, 63, 64, 70} {
		expect(t, fmt.Sprint("frame ", n), unicast(low, n), wire.DropReplay)
	}
	expect(t, "the next", unicast(low, 71), paxos.DropNone)
	expect(t, "the old multicast", multicast(low, 300), wire.DropReplay)
	expect(t, "the next multicast", multicast(low, 301), paxos.DropNone)
	expect(t, "the higher one again", unicast(high, 1), wire.DropReplay)
	expect(t, "one in between", unicast(newGuard(start(5), secret), 1), wire.DropReplay)
}
