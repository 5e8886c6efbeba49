package seal

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

var encrypting = Key{secret: secret.secret, encrypt: true}

// No other value of any byte passes. So nobody turns one kind of frame into another.
func TestEncryptedFramesCannotBeAltered(t *testing.T) {
	for _, k := range []Key{secret, encrypting} {
		good, to := send(newGuard(start(1), k), 1, 1<<2, 2, 1), newGuard(start(1), k)
		for i := range 255 * len(good) {
			bad := append(bytes.Clone(good), make([]byte, 300)...)
			bad[i/255] += byte(1 + i%255)
			if take(to, bad) == paxos.DropNone {
				t.Fatalf("kind %d: taken with byte %d as %d", good[3], i/255, bad[i/255])
			}
		}
		expect(t, "padded", take(to, append(bytes.Clone(good), 0, 0)), paxos.DropNone)
		expect(t, "again", take(to, good), wire.DropReplay)
	}
}

// During a rotation a frame meets wrong keys first. The receiver does not have to encrypt itself.
func TestDecryptionByTheLastKey(t *testing.T) {
	for from, k := range map[paxos.NodeID]Key{1: encrypting, 6: encrypting.ForClient(6)} {
		want := send(newGuard(start(1), Plain), from, 1<<2, 2, 1)[paxos.FrameHeaderSize:]
		frame := send(newGuard(start(1), k), from, 1<<2, 2, 1)
		if bytes.HasSuffix(frame, want) {
			t.Errorf("node %d does not encrypt", from)
		}
		to := newGuard(start(1), NewKey(), NewKey(), secret)
		expect(t, "the third key", take(to, frame), paxos.DropNone)
		if !bytes.Equal(frame[paxos.FrameHeaderSize:], want) {
			t.Errorf("node %d: got %x, want the messages %x", from, frame, want)
		}
	}
}

// OpenInto leaves a frame as it was for the next key, and writes nothing beyond its capacity.
func TestDecryptionIntoAnotherBuffer(t *testing.T) {
	want := send(newGuard(start(1), Plain), 1, 1<<2, 2, 1)[paxos.FrameHeaderSize:]
	sent := send(newGuard(start(1), encrypting), 1, 1<<2, 2, 1)
	for spare := range 20 {
		memory := append(bytes.Clone(sent), make([]byte, 20)...)
		frame, messages := memory[:len(sent):len(sent)+spare], make([]byte, len(want))
		h, _, _ := wire.ParseSealed(frame, 5, 1)
		to := newGuard(start(1), NewKey(), NewKey(), secret)
		expect(t, "the third key", to.OpenInto(messages, frame, &h), paxos.DropNone)
		beyond := memory[len(sent)+spare:]
		if !bytes.Equal(messages, want) || !bytes.Equal(frame, sent) ||
			bytes.Count(beyond, []byte{0}) != len(beyond) {
			t.Errorf("%d spare bytes: messages %x, memory %x", spare, messages, memory)
		}
		frame[len(frame)-1]++
		expect(t, "altered", to.OpenInto(messages, frame, &h), wire.DropSeal)
	}
}

func TestWhatTurnsEncryptionOn(t *testing.T) {
	line := Keys{secret}.String()
	for _, c := range []struct {
		text    string
		setting bool
		kind    uint8
	}{
		{line, false, wire.FrameSealed},
		{line, true, wire.FrameEncrypted},
		{line + "take plain\nencrypt\n", false, wire.FrameEncrypted},
		{"send plain\n", true, wire.FrameMessages},
	} {
		keys, err := Parse(c.text)
		if err != nil || keys.String() != c.text {
			t.Fatalf("%q is read as %q: %v", c.text, keys, err)
		}
		g := New(Config{Keys: keys, Encrypt: c.setting})
		kind := send(g, 1, 1<<2, 2, 1)[3]
		if kind != c.kind || g.Encrypts() != (kind == wire.FrameEncrypted) {
			t.Errorf("%+v: kind %d, encrypts: %v", c, kind, g.Encrypts())
		}
	}
	for _, text := range []string{"send plain\nencrypt", "encrypt", line + "encrypt false"} {
		_, err := Parse(text)
		if err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}

func TestEncryptedFrameOfProtocolPage(t *testing.T) {
	page, err := os.ReadFile("../PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	g := New(Config{Cluster: 0x0807060504030201, Group: 1, Incarnation: start(1), Encrypt: true,
		Keys: Keys{{secret: [32]byte(bytes.Repeat([]byte{0xab}, 32))}}})
	buf := make([]byte, 128)
	var w paxos.FrameWriter
	w.Start(buf, paxos.FrameHeader{Cluster: g.cfg.Cluster, Group: 1, Incarnation: start(1),
		Sender: 1, Destination: 2, Stream: 2, Number: 3})
	w.Append(&paxos.Message{Kind: wire.KindDelete})
	frame := buf[:g.Finish(&w, buf, 1, 1<<2)]
	want := fmt.Sprintf("the tag %x and the ciphertext %x", frame[4:20], frame[64:])
	if !strings.Contains(strings.ReplaceAll(string(page), "\n", " "), want) {
		t.Errorf("the page does not have %s", want)
	}
}

// roundTrip returns a function that writes, seals and opens a frame with so many bytes of messages.
func roundTrip(t testing.TB, k Key, size int) func() {
	from, to := newGuard(start(1), k), newGuard(start(1), k)
	h := paxos.FrameHeader{Cluster: 5, Group: 1, Incarnation: start(1), Sender: 1, Destination: 2}
	m := paxos.Message{Kind: wire.KindSubmit, Data: make([]byte, size-8)}
	buf := make([]byte, paxos.FrameHeaderSize+size)
	var w paxos.FrameWriter
	return func() {
		h.Number++
		w.Start(buf, h)
		w.Append(&m)
		if from.Finish(&w, buf, 1, 1<<2) != len(buf) || to.Open(buf, &h) != paxos.DropNone {
			t.Fatal("the frame is not full, or not taken")
		}
	}
}

func TestEncryptionAllocatesNothing(t *testing.T) {
	for _, size := range []int{64, 1400, 1<<16 - 8} {
		n := testing.AllocsPerRun(100, roundTrip(t, encrypting, size))
		if n != 0 {
			t.Errorf("%v allocations for %d bytes", n, size)
		}
	}
}

func BenchmarkEncryption(b *testing.B) {
	for _, size := range []int{64, 1400, 9000} {
		for i, name := range []string{"sealed", "encrypted"} {
			b.Run(fmt.Sprintf("%s/%d", name, size), func(b *testing.B) {
				trip := roundTrip(b, Keys{secret, encrypting}[i], size)
				trip() // makes the ciphers
				for b.Loop() {
					trip()
				}
			})
		}
	}
}
