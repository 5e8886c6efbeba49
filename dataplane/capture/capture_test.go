package capture

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/gopacket/gopacket/pcapgo"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/dataplane/porttest"
)

func newRing(t testing.TB, o Options) *Ring {
	t.Helper()
	r, err := NewRing(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

// pair is two linked ports, the first of which is tapped.
func pair(t testing.TB, r *Ring) (tapped *Tap, other *mem.Port) {
	t.Helper()
	a, b, err := mem.NewPair(mem.Config{Frames: 256})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return r.Tap(a, 0), b
}

// pass sends payloads of one to ten bytes from one port to the other.
func pass(t testing.TB, from, to dataplane.Port, n int) {
	t.Helper()
	var one [1]dataplane.Frame
	for i := range n {
		if from.Alloc(one[:]) != 1 {
			t.Fatal("no cell")
		}
		one[0].Peer, one[0].Data = 0, one[0].Data[:1+i%10]
		for k := range one[0].Data {
			one[0].Data[k] = byte(i)
		}
		from.TxBurst(one[:])
		from.Flush()
		if to.RxBurst(one[:]) != 1 {
			t.Fatal("the frame did not come")
		}
		to.Free(one[:])
	}
}

// saved drains the ring and reads what Save makes of it.
func saved(t *testing.T, r *Ring, o Options, taps ...*Tap) (packets [][]byte, lengths []int,
	sent []bool, total Count) {
	t.Helper()
	var stream, file bytes.Buffer
	if _, err := r.Drain(&stream); err != nil {
		t.Fatal(err)
	}
	var ports []dataplane.Port
	var counts []Count
	for _, tap := range taps {
		ports, counts = append(ports, tap.Port), append(counts, tap.Count())
	}
	if err := Finish(&stream, counts); err != nil {
		t.Fatal(err)
	}
	total, err := Save(&file, NewStart(ports, o), bufio.NewReader(&stream))
	if err != nil {
		t.Fatal(err)
	}
	in, err := pcapgo.NewNgReader(&file, pcapgo.DefaultNgReaderOptions)
	if err != nil {
		t.Fatal(err)
	}
	for {
		data, info, options, err := in.ReadPacketDataWithOptions()
		if err != nil {
			return packets, lengths, sent, total
		}
		packets, lengths = append(packets, data), append(lengths, info.Length)
		sent = append(sent, options.Flags.Direction == pcapgo.NgEpbFlagDirectionOutbound)
	}
}

// A tapped port is a port like any other.
func TestConformance(t *testing.T) {
	porttest.Run(t, func(t *testing.T) *porttest.Pair {
		a, b, err := mem.NewPair(mem.Config{Frames: 256})
		if err != nil {
			t.Fatal(err)
		}
		o := Options{Snap: 64, Every: 1}
		return &porttest.Pair{A: newRing(t, o).Tap(a, 0), B: newRing(t, o).Tap(b, 0)}
	})
}

// Both directions are in the file, in order, and of each packet no more than was asked for.
func TestPackets(t *testing.T) {
	o := Options{Snap: 4, Every: 1}
	r := newRing(t, o)
	a, b := pair(t, r)
	pass(t, a, b, 20)
	pass(t, b, a, 20)
	packets, lengths, sent, total := saved(t, r, o, a)
	if total != (Count{Packets: 40, Kept: 40}) || len(packets) != 40 {
		t.Fatalf("%d packets, %+v", len(packets), total)
	}
	for i, p := range packets {
		n := i % 20
		want := bytes.Repeat([]byte{byte(n)}, min(4, 1+n%10))
		if !bytes.Equal(p, want) || lengths[i] != 1+n%10 || sent[i] != (i < 20) {
			t.Errorf("packet %d: %x of %d bytes, sent %v", i, p, lengths[i], sent[i])
		}
	}
}

// One packet of so many is kept.
func TestEvery(t *testing.T) {
	o := Options{Snap: 100, Every: 7}
	r := newRing(t, o)
	a, b := pair(t, r)
	pass(t, a, b, 22)
	packets, _, _, total := saved(t, r, o, a)
	if total != (Count{Packets: 22, Kept: 4}) {
		t.Errorf("%+v", total)
	}
	for i, p := range packets {
		if p[0] != byte(7*i) {
			t.Errorf("number %d is packet %d", i, p[0])
		}
	}
}

// A packet that finds the ring full is dropped and counted, and earlier packets stay intact.
func TestNoRoom(t *testing.T) {
	o := Options{Snap: MaxSnap, Every: 1}
	r := newRing(t, o)
	a, b := pair(t, r)
	for range 2 {
		pass(t, a, b, int(r.cells)+3)
		var stream bytes.Buffer
		if n, err := r.Drain(&stream); n != int(r.cells) || err != nil {
			t.Errorf("%d packets, %v; there is room for %d", n, err, r.cells)
		}
		if first := stream.Bytes()[recordSize]; first != 0 {
			t.Errorf("the first packet is number %d", first)
		}
	}
	if c := a.Count(); c.Dropped != 6 || !strings.Contains(c.String(), "6 overflowed the ring") {
		t.Errorf("%v", c)
	}
}

// A process that ends meanwhile leaves the packets until then.
func TestCutShort(t *testing.T) {
	r := newRing(t, Options{Snap: 100, Every: 1})
	a, b := pair(t, r)
	pass(t, a, b, 10)
	var stream, file bytes.Buffer
	if _, err := r.Drain(&stream); err != nil {
		t.Fatal(err)
	}
	stream.Truncate(stream.Len() - 1)
	_, err := Save(&file, NewStart([]dataplane.Port{a.Port}, Options{Snap: 100}),
		bufio.NewReader(&stream))
	if !errors.Is(err, io.ErrUnexpectedEOF) ||
		!strings.Contains(err.Error(), "did the process end") {
		t.Errorf("%v", err)
	}
	in, err := pcapgo.NewNgReader(&file, pcapgo.DefaultNgReaderOptions)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for ; err == nil; n++ {
		_, _, err = in.ReadPacketData()
	}
	if n-1 != 9 {
		t.Errorf("%d packets, want 9", n-1)
	}
}

// Options out of range are refused by the name of their flag.
func TestOptions(t *testing.T) {
	for o, want := range map[Options]string{
		{Snap: 0, Every: 1}:           "--snap 0",
		{Snap: MaxSnap + 1, Every: 1}: "--snap 65536",
		{Snap: 256, Every: 0}:         "--every 0",
		{Snap: 256, Every: 1}:         "",
	} {
		err := o.Check()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// Recording allocates nothing, even while the ring is full.
func TestNoAllocation(t *testing.T) {
	a, b := pair(t, newRing(t, Options{Snap: 1000, Every: 1}))
	one := make([]dataplane.Frame, 1)
	if n := testing.AllocsPerRun(30_000, func() {
		a.Alloc(one)
		one[0].Peer, one[0].Data = 0, one[0].Data[:100]
		a.TxBurst(one)
		a.Flush()
		b.RxBurst(one)
		b.Free(one)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if a.Count().Dropped == 0 {
		t.Error("there was room for all")
	}
}

// What a burst of 32 small frames costs more on a tapped port.
func BenchmarkTap(b *testing.B) {
	r := newRing(b, Options{Snap: 256, Every: 1})
	tapped, other := pair(b, r)
	for _, c := range []struct {
		name string
		port dataplane.Port
	}{{"off", tapped.Port}, {"on", tapped}} {
		b.Run(c.name, func(b *testing.B) {
			var frames [32]dataplane.Frame
			b.ReportAllocs()
			for b.Loop() {
				c.port.Alloc(frames[:])
				for i := range frames {
					frames[i].Peer, frames[i].Data = 0, frames[i].Data[:128]
				}
				c.port.TxBurst(frames[:])
				c.port.Flush()
				other.RxBurst(frames[:])
				other.Free(frames[:])
				r.tail.Store(r.head.Load())
			}
		})
	}
}
