package porttest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"wirepaxos/dataplane"
)

const (
	lossTimeout = 30 * time.Second       // a frame that takes longer is lost
	quiet       = 100 * time.Millisecond // after this time nothing is in flight any more
	quietSlow   = 400 * time.Millisecond // the same on a slow machine
	stampBytes  = 12                     // sequence (8 bytes) and length (4 bytes) of a payload
	maxBurst    = 128
)

func (p *Pair) quiet() time.Duration {
	if p.Slow {
		return quietSlow
	}
	return quiet
}

// rounds returns the iteration count n, scaled down on a slow machine.
func (p *Pair) rounds(n int) int {
	if p.Slow {
		return n / 10
	}
	return n
}

// stamp fills a payload so that unstamp can check it. len(data) must be at least stampBytes.
func stamp(data []byte, seq uint64) {
	binary.LittleEndian.PutUint64(data, seq)
	binary.LittleEndian.PutUint32(data[8:], uint32(len(data)))
	pattern(data[stampBytes:], seq)
}

// pattern fills data with bytes that depend on seq and their position.
func pattern(data []byte, seq uint64) {
	x := firstRandom(seq)
	for i := range data {
		x = nextRandom(x)
		data[i] = byte(x)
	}
}

func firstRandom(seq uint64) uint64 { return seq*0x9E3779B97F4A7C15 + 1 }

// nextRandom is xorshift64 (Marsaglia, "Xorshift RNGs", 2003).
func nextRandom(x uint64) uint64 {
	x ^= x << 13
	x ^= x >> 7
	return x ^ x<<17
}

var errTorn = errors.New("payload is not what was sent")

// unstamp checks a stamped payload and returns its sequence. pad is Pair.Pad. Without an error it
// allocates nothing.
func unstamp(data []byte, pad int) (uint64, error) {
	if len(data) < stampBytes {
		return 0, fmt.Errorf("%w: %d bytes", errTorn, len(data))
	}
	seq, n := binary.LittleEndian.Uint64(data), int(binary.LittleEndian.Uint32(data[8:]))
	if n < stampBytes || !lengthHolds(len(data), n, pad) {
		return 0, fmt.Errorf("%w: frame %d of %d bytes says %d", errTorn, seq, len(data), n)
	}
	x := firstRandom(seq)
	for i, b := range data[stampBytes:n] {
		x = nextRandom(x)
		if b != byte(x) {
			return 0, fmt.Errorf("%w: frame %d of %d bytes differs at byte %d", errTorn, seq, n,
				stampBytes+i)
		}
	}
	return seq, nil
}

// lengthHolds reports whether a frame of sent bytes may arrive with got bytes.
func lengthHolds(got, sent, pad int) bool {
	return got == sent || got > sent && got <= pad
}

// trySend sends one stamped frame and reports whether the port took it.
func trySend(port dataplane.Port, to dataplane.Peer, seq uint64, length int) bool {
	var one [1]dataplane.Frame
	if port.Alloc(one[:]) == 0 {
		port.Flush()
		return false
	}
	one[0].Peer = to
	one[0].Data = one[0].Data[:length]
	stamp(one[0].Data, seq)
	n := port.TxBurst(one[:])
	if n == 0 {
		port.Free(one[:])
	}
	port.Flush()
	return n == 1
}

// sendBurst sends count stamped frames with the sequences from first on, in one burst if the port
// has the buffers, and waits until it has taken all. length returns the payload length of a
// sequence.
func sendBurst(t *testing.T, port dataplane.Port, to dataplane.Peer, first uint64, count int,
	length func(seq uint64) int) {
	t.Helper()
	var frames [maxBurst]dataplane.Frame
	seq, last := first, first+uint64(count)
	for start := time.Now(); seq < last; {
		n := port.Alloc(frames[:min(maxBurst, last-seq)])
		for i := range frames[:n] {
			frames[i].Peer = to
			frames[i].Data = frames[i].Data[:length(seq+uint64(i))]
			stamp(frames[i].Data, seq+uint64(i))
		}
		taken := port.TxBurst(frames[:n])
		port.Free(frames[taken:n])
		port.Flush()
		seq += uint64(taken)
		if taken == 0 {
			if time.Since(start) > lossTimeout {
				t.Fatalf("port took %d of %d frames in %v", seq-first, count, lossTimeout)
			}
			runtime.Gosched()
		}
	}
}

// receive waits for count frames on port to and frees them. They must come from peer from, intact,
// with consecutive sequence numbers starting at first. It flushes sender, as a poll loop would.
func receive(t *testing.T, p *Pair, sender, to dataplane.Port, from dataplane.Peer,
	first uint64, count int) {
	t.Helper()
	var frames [maxBurst]dataplane.Frame
	start := time.Now()
	for got := 0; got < count; {
		n := to.RxBurst(frames[:])
		for i := range frames[:n] {
			seq, err := unstamp(frames[i].Data, p.Pad)
			if err != nil {
				t.Fatal(err)
			}
			if seq != first+uint64(got) {
				t.Fatalf("frame %d arrived instead of %d", seq, first+uint64(got))
			}
			if frames[i].Peer != from {
				t.Fatalf("frame %d of peer %d shows peer %d", seq, from, frames[i].Peer)
			}
			got++
		}
		to.Free(frames[:n])
		if n == 0 {
			if time.Since(start) > lossTimeout {
				t.Fatalf("%d of %d frames arrived within %v", got, count, lossTimeout)
			}
			sender.Flush()
			to.Flush()
			runtime.Gosched()
		}
	}
}

// waitFor calls done until it returns true.
func waitFor(t *testing.T, what string, done func() bool) {
	t.Helper()
	for start := time.Now(); !done(); runtime.Gosched() {
		if time.Since(start) > lossTimeout {
			t.Fatalf("%s: not within %v", what, lossTimeout)
		}
	}
}

// drain receives and frees frames until none has arrived for a while. It passes each to see, which
// may be nil.
func (p *Pair) drain(port dataplane.Port, see func(f *dataplane.Frame)) {
	p.drainAll(see, port)
}

func (p *Pair) drainAll(see func(f *dataplane.Frame), ports ...dataplane.Port) {
	var frames [maxBurst]dataplane.Frame
	for s := newSilence(); s.length() < p.quiet(); s.pause() {
		for _, port := range ports {
			n := port.RxBurst(frames[:])
			for i := range frames[:n] {
				if see != nil {
					see(&frames[i])
				}
			}
			port.Free(frames[:n])
			port.Flush()
			if n > 0 {
				s = newSilence()
			}
		}
	}
}

// silence measures for how long polls have found no frame. A stall of the test counts as a short
// pause, since frames may be waiting after it.
type silence struct {
	polled time.Time
	total  time.Duration
}

func newSilence() silence { return silence{polled: time.Now()} }

// length must be called before each poll.
func (s *silence) length() time.Duration {
	s.total += min(time.Since(s.polled), quiet/10)
	s.polled = time.Now()
	return s.total
}

// pause yields while frames arrive, and sleeps once the last one is a while ago.
func (s *silence) pause() {
	if s.total < 5*time.Millisecond {
		runtime.Gosched()
	} else {
		time.Sleep(time.Millisecond)
	}
}

// settle sends single frames in both directions until one arrives: a link may still be coming up.
// It also drains the retries.
func settle(t *testing.T, p *Pair) {
	t.Helper()
	cross := func(from, to dataplane.Port, peer dataplane.Peer) {
		var frames [8]dataplane.Frame
		start := time.Now()
		sent, arrived := 0, 0
		for arrived == 0 {
			if trySend(from, peer, 0, stampBytes) {
				sent++
			}
			for s := newSilence(); (arrived == 0 || arrived < sent) &&
				s.length() < p.quiet()/5; runtime.Gosched() {
				n := to.RxBurst(frames[:])
				to.Free(frames[:n])
				arrived += n
				idle(from)
				to.Flush()
			}
			if time.Since(start) > lossTimeout {
				t.Fatalf("no frame crosses the link within %v (A %+v, B %+v)", lossTimeout,
					p.A.Counters(), p.B.Counters())
			}
		}
		if arrived < sent {
			p.drain(to, nil)
		}
	}
	cross(p.A, p.B, p.AtoB)
	cross(p.B, p.A, p.BtoA)
}

// idle polls a port like a loop without work.
func idle(port dataplane.Port) {
	var frames [8]dataplane.Frame
	port.Free(frames[:port.RxBurst(frames[:])])
	port.Flush()
}

// allocAll allocates all packet buffers that a port has.
func allocAll(t *testing.T, port dataplane.Port) []dataplane.Frame {
	t.Helper()
	var all []dataplane.Frame
	var frames [maxBurst]dataplane.Frame
	for {
		n := port.Alloc(frames[:])
		all = append(all, frames[:n]...)
		if n < maxBurst {
			return all
		}
		if len(all) > 1<<20 {
			t.Fatal("Alloc hands out cells without end")
		}
	}
}

// short returns a payload length for a sequence, from stampBytes to 256 bytes.
func short(seq uint64) int { return stampBytes + int(seq*7%245) }
