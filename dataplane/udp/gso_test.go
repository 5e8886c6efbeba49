package udp

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/porttest"
)

// queueFrames queues a frame for each length. Its bytes are its number, and the peers take turns.
func queueFrames(t *testing.T, p *Port, peers int, lengths ...int) {
	t.Helper()
	frames := make([]dataplane.Frame, len(lengths))
	if p.Alloc(frames) != len(frames) {
		t.Fatalf("no %d cells", len(frames))
	}
	for i := range frames {
		frames[i].Peer = dataplane.Peer(i % peers)
		frames[i].Data = append(frames[i].Data, bytes.Repeat([]byte{byte(i)}, lengths[i])...)
	}
	if n := p.TxBurst(frames); n != len(frames) {
		t.Fatalf("took %d of %d", n, len(frames))
	}
}

// expectFrames receives a frame for each length, up to burst at a time, and checks that its bytes
// are its number: first, first+step, and so on.
func expectFrames(t *testing.T, p *Port, burst, first, step int, lengths ...int) {
	t.Helper()
	frames := make([]dataplane.Frame, burst)
	start := time.Now()
	for got := 0; got < len(lengths); {
		n := p.RxBurst(frames)
		for i := range frames[:n] {
			want := bytes.Repeat([]byte{byte(first + got*step)}, lengths[got])
			if !bytes.Equal(frames[i].Data, want) {
				t.Fatalf("frame %d: %d bytes %.8x..., want %d bytes %.8x...", got,
					len(frames[i].Data), frames[i].Data, len(want), want)
			}
			got++
		}
		p.Free(frames[:n])
		if time.Since(start) > 5*time.Minute {
			t.Fatalf("%d of %d frames came", got, len(lengths))
		}
	}
}

// Frames of one length to one peer are one message, also if those to others are queued between
// them. A shorter one ends it.
func TestGroups(t *testing.T) {
	addrA, addrB, addrC := freshAddr(), freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB, addrC}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	c := mustOpen(t, Config{Listen: addrC, Peers: []netip.AddrPort{addrA}})
	toB := []int{1000, 1000, 1000, 500, 500, 1472, 1472, 1}
	toC := []int{64, 64, 64, 64, 64, 64, 64, 65}
	var lengths []int
	for i := range toB {
		lengths = append(lengths, toB[i], toC[i])
	}
	queueFrames(t, a, 2, lengths...)
	a.Flush()
	var batches []int
	for i := range a.tx.messages {
		batches = append(batches, int(a.tx.hdrs[i].hdr.Iovlen))
	}
	if want := []int{4, 1, 3, 7, 1}; !slices.Equal(batches, want) || a.counters.TxSyscalls != 1 {
		t.Errorf("groups of %v frames, want %v; %d system calls", batches, want,
			a.counters.TxSyscalls)
	}
	expectFrames(t, b, 8, 0, 2, toB...)
	expectFrames(t, c, 8, 1, 2, toC...)
	if c.counters.RxSyscalls > 2 {
		t.Errorf("%d system calls for two messages", c.counters.RxSyscalls)
	}
}

// With padding, frames of similar lengths share a GSO batch. Its last frame stays as it is.
func TestPadding(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	a.SetPadding(0, true)
	for _, c := range []struct {
		sent, want []int
		batches    int
	}{
		{[]int{1100, 1100, 900, 1100, 1150, 80}, []int{1150, 1150, 1150, 1150, 1150, 80}, 1},
		{[]int{1400, 800, 800, 800}, []int{1400, 800, 800, 800}, 2},      // over an eighth
		{slices.Insert(slices.Repeat([]int{1400}, 12), 11, 699), nil, 2}, // over twice the length
	} {
		if c.want == nil {
			c.want = c.sent
		}
		queueFrames(t, a, 1, c.sent...)
		if a.Flush(); a.tx.messages != c.batches {
			t.Errorf("%v: %d groups", c.sent, a.tx.messages)
		}
		var frame [1]dataplane.Frame
		for i, start := 0, time.Now(); i < len(c.sent); {
			if b.RxBurst(frame[:]) == 1 {
				want := make([]byte, c.want[i])
				copy(want, bytes.Repeat([]byte{byte(i)}, c.sent[i]))
				if !bytes.Equal(frame[0].Data, want) {
					t.Errorf("%v: frame %d has %d bytes", c.sent, i, len(frame[0].Data))
				}
				b.Free(frame[:])
				i++
			} else if time.Since(start) > 5*time.Minute {
				t.Fatalf("%v: %d frames came", c.sent, i)
			}
		}
	}
}

// A GSO batch has at most 64 frames, and as many bytes as a datagram.
func TestLargestGroups(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	for _, length := range []int{1, 1023, 1024, defaultMTU} {
		lengths := slices.Repeat([]int{length}, 200)
		queueFrames(t, a, 1, lengths...)
		a.Flush()
		if longest := min(maxGSOBatch, maxMTU/length); a.tx.framesIn(1) != longest {
			t.Errorf("%d frames of %d bytes in a group, want %d", a.tx.framesIn(1), length, longest)
		}
		expectFrames(t, b, 128, 0, 1, lengths...)
	}
	if a.counters.TxErrors != 0 || a.gsoNote() != "" {
		t.Errorf("the kernel refused a group: %s", a.gsoNote())
	}
}

// A GRO batch is handed out in parts, as the caller has room and the port has cells. Until then Arm
// allows no sleep.
func TestGroupInParts(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, Frames: 2 * rxVector})
	lengths := slices.Repeat([]int{100}, 120)
	queueFrames(t, a, 1, lengths...)
	a.Flush()
	expectFrames(t, b, 7, 0, 1, lengths[:7]...)
	if b.Arm() {
		t.Error("Arm allows a sleep while frames are waiting")
	}
	held, free := make([]dataplane.Frame, 120), 2*rxVector
	n := 0
	for start := time.Now(); n < free && time.Since(start) < 5*time.Minute; {
		n += b.RxBurst(held[n:])
	}
	if n != free {
		t.Fatalf("%d frames, want one for each of %d free cells", n, free)
	}
	if more := b.RxBurst(held[n:]); more != 0 || b.Arm() {
		t.Errorf("%d frames without a free cell, or Arm allows a sleep", more)
	}
	for i := range held[:n] {
		if !bytes.Equal(held[i].Data, bytes.Repeat([]byte{byte(7 + i)}, 100)) {
			t.Fatalf("frame %d changed", 7+i)
		}
	}
	b.Free(held[:n])
	expectFrames(t, b, 60, 7+n, 1, lengths[7+n:]...)
	if !b.Arm() {
		t.Error("Arm allows no sleep on an idle port")
	}
}

// Frames are counted one by one also if they are dropped.
func TestGroupsAreCounted(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	stranger := mustOpen(t, Config{Listen: freshAddr(), Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, MTU: 100})
	queueFrames(t, stranger, 1, 100, 100, 100, 50)
	stranger.Flush()
	queueFrames(t, a, 1, 200, 200, 200, 10, 100, 100, 100)
	a.Flush()
	var frames [8]dataplane.Frame
	got := 0
	for start := time.Now(); got < 4 && time.Since(start) < 5*time.Minute; {
		n := b.RxBurst(frames[:])
		b.Free(frames[:n])
		got += n
	}
	want := dataplane.Counters{RxFrames: 4, RxBytes: 310, RxMalformed: 3, RxStrangers: 4}
	have := b.counters
	have.RxBursts, have.RxSyscalls = 0, 0
	if have != want {
		t.Errorf("counted %+v, want %+v", have, want)
	}
}

// The kernel refuses GSO batches on a socket without checksums, as it does on some devices and
// paths. The frames then leave one by one, none is lost, and after a while the port tries again.
func TestRefusedGroup(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	checksums := func(off int) {
		if err := unix.SetsockoptInt(a.fd, unix.SOL_SOCKET, unix.SO_NO_CHECK, off); err != nil {
			t.Fatal(err)
		}
	}
	lengths := slices.Repeat([]int{1000}, 20)
	exchange := func(flushes, messages int) {
		t.Helper()
		queueFrames(t, a, 1, lengths...)
		for range flushes {
			if a.queue.empty() || a.Arm() {
				t.Fatal("the frames are gone, or Arm allows a sleep")
			}
			a.Flush()
		}
		if !a.queue.empty() || a.tx.messages != messages {
			t.Errorf("%d frames left, %d messages, want %d", len(a.queue.frames), a.tx.messages,
				messages)
		}
		expectFrames(t, b, 32, 0, 1, lengths...)
	}
	checksums(1)
	exchange(2, 20)
	exchange(1, 20)
	if note := a.Info().Note; !strings.Contains(note, addrB.String()+" leave one by one") {
		t.Errorf("note %q", note)
	}
	checksums(0)
	a.counters.TxFrames += singles
	exchange(1, 1)
	if a.counters.TxErrors != 0 || a.Info().Note != "" {
		t.Errorf("TxErrors %d, note %q", a.counters.TxErrors, a.Info().Note)
	}
}

// openSingly opens a pair on a kernel without GSO.
func openSingly(t *testing.T) *porttest.Pair {
	pair := openPair(t)
	for _, port := range []dataplane.Port{pair.A, pair.B} {
		p := port.(*Port)
		_ = unix.SetsockoptInt(p.fd, unix.SOL_UDP, unix.UDP_GRO, 0)
		p.gso.enable(p.fd, func(int, int, int, int) error { return unix.ENOPROTOOPT })
		if note := p.Info().Note; !strings.Contains(note, "one by one") {
			t.Errorf("note %q", note)
		}
	}
	return pair
}

func TestOldKernel(t *testing.T) {
	porttest.RunLink(t, openSingly)
	p := openSingly(t)
	queueFrames(t, p.A.(*Port), 2, 100, 100, 100, 100)
	p.A.Flush()
	if n := p.A.(*Port).tx.messages; n != 4 {
		t.Errorf("%d messages for 4 frames", n)
	}
}

// The caller turns GSO off and on while frames flow. Under NoSegments it stays off.
func TestSetSegmenting(t *testing.T) {
	for _, noSegments := range []bool{false, true} {
		addrA, addrB := freshAddr(), freshAddr()
		a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB},
			NoSegments: noSegments})
		b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
		for _, on := range []bool{true, false, true} {
			a.SetSegmenting(on)
			queueFrames(t, a, 1, 1000, 1000, 1000)
			a.Flush()
			want := on && !noSegments
			told, lost := strings.Contains(a.Info().Note, "network drops"), !on && !noSegments
			if a.Segmenting() != want || (a.tx.messages == 1) != want || told != lost {
				t.Errorf("NoSegments %t, set to %t: Segmenting %t, %d messages, note %q",
					noSegments, on, a.Segmenting(), a.tx.messages, a.Info().Note)
			}
			expectFrames(t, b, 8, 0, 1, 1000, 1000, 1000)
		}
	}
}
