package porttest

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
)

// TailBytes is the scatter-gather memory that the suite needs from a port that provides its own.
const TailBytes = 1 << 20

// lender attaches scatter-gather buffers (tails) to frames of port A. It overwrites each buffer as
// soon as the port releases it, so a premature release shows up as a torn frame.
type lender struct {
	t *testing.T
	*Pair
	port   dataplane.Gatherer
	memory []byte
	lent   [8]loan // by sequence, each in its part of memory
	count  int     // outstanding calls to done
}

type loan struct {
	tail   []byte
	frames int
}

// checkTails checks the rules of dataplane.Gatherer, or that a port without tails offers none.
func checkTails(t *testing.T, p *Pair) {
	l, minTail := &lender{t: t, Pair: p}, 0
	l.port, _ = p.A.(dataplane.Gatherer)
	if l.port != nil {
		l.memory, minTail = l.port.Gather(l.done)
	}
	if minTail == 0 {
		if p.Tails || l.memory != nil {
			t.Fatalf("the port takes no tails, and has %d bytes for them", len(l.memory))
		}
		return
	}
	if l.memory == nil {
		l.memory = make([]byte, TailBytes)
	}
	cells := len(freed(t, p.A))
	l.checkSent()
	l.checkUnsent()
	l.checkAllocations()
	l.checkFlood()
	waitFor(t, "all cells to come back",
		func() bool { idle(p.A); return len(freed(t, p.A)) >= cells })
	expectFlow(t, p) // no packet buffer has kept its tail
}

func (l *lender) done(tail []byte) {
	for i := range l.lent {
		o := &l.lent[i]
		if o.frames > 0 && len(tail) == len(o.tail) && &tail[0] == &o.tail[0] {
			l.count--
			o.frames--
			if o.frames == 0 {
				clear(tail)
			}
			return
		}
	}
	l.t.Fatalf("done for a tail of %d bytes that the port does not have", len(tail))
}

// attach gives all frames the same stamped payload: head bytes in the packet buffer, the rest in
// one tail.
func (l *lender) attach(frames []dataplane.Frame, seq uint64, head, length int) {
	slot := int(seq) % len(l.lent)
	whole := l.memory[slot*(len(l.memory)/len(l.lent))+int(seq*613%4096):][:length]
	stamp(whole, seq)
	l.lent[slot] = loan{whole[head:], len(frames)}
	l.count += len(frames)
	for i := range frames {
		frames[i].Peer, frames[i].Data = l.AtoB, append(frames[i].Data, whole[:head]...)
		l.port.Attach(&frames[i], whole[head:])
	}
	clear(whole[:head])
}

func (l *lender) alloc(frames []dataplane.Frame) []dataplane.Frame {
	if l.A.Alloc(frames) != len(frames) {
		l.t.Fatalf("an idle port has no %d cells", len(frames))
	}
	return frames
}

func (l *lender) send(frames []dataplane.Frame) {
	if l.A.TxBurst(frames) != len(frames) {
		l.t.Fatalf("an idle port did not take %d frames", len(frames))
	}
}

// awaitDone checks that Flush alone releases all scatter-gather buffers.
func (l *lender) awaitDone() {
	waitFor(l.t, "done for every tail", func() bool { l.A.Flush(); return l.count == 0 })
}

// checkSent: a frame may be split anywhere, and two may share a tail. They arrive whole, in order
// with frames that have no tail, and are counted with their tails.
func (l *lender) checkSent() {
	for round := range l.rounds(200) {
		first, bytes := uint64(round*len(l.lent)), l.A.Counters().TxBytes
		for i := range l.lent {
			seq := first + uint64(i)
			length := [...]int{l.anyLength(seq), l.A.MTU(), min(short(seq), l.A.MTU())}[round%3]
			head := [...]int{1, length - 1, min(200, length/2), 1 + int(seq*977)%(length-1)}[i%4]
			three := l.alloc(make([]dataplane.Frame, 3))
			l.attach(three[:2], seq, head, length)
			three[2].Peer, three[2].Data = l.AtoB, three[2].Data[:length]
			stamp(three[2].Data, seq)
			l.send(three)
			bytes += 3 * uint64(length)
		}
		held := collect(l.t, l.A, l.B, 3*len(l.lent))
		for i := range held {
			expectHeld(l.t, l.Pair, held[i:i+1], first+uint64(i/3))
		}
		l.B.Free(held)
		l.awaitDone()
		if got := l.A.Counters().TxBytes; got != bytes {
			l.t.Fatalf("TxBytes is %d, want %d", got, bytes)
		}
	}
}

// checkUnsent: a scatter-gather buffer is released even if its frame is freed or dropped.
func (l *lender) checkUnsent() {
	two := l.alloc(make([]dataplane.Frame, 2))
	l.attach(two, 0, 1, l.A.MTU())
	l.A.Free(two[:1])
	two[1].Peer = dataplane.NoPeer
	l.send(two[1:])
	l.awaitDone()
}

func (l *lender) checkAllocations() {
	one := make([]dataplane.Frame, 1)
	arrived := func() bool { l.A.Flush(); return l.B.RxBurst(one) == 1 }
	n := alloctest.PerRun(10, func() {
		for range l.rounds(20) {
			l.attach(l.alloc(one), 0, 1, l.A.MTU())
			l.send(one)
			waitFor(l.t, "a frame with a tail", arrived)
			l.B.Free(one)
			l.awaitDone()
		}
	})
	if n != 0 {
		l.t.Errorf("%v allocations for %d frames with tails", n, l.rounds(20))
	}
}

// checkFlood: a frame that TxBurst refuses keeps its attached buffer; a lost frame releases it.
func (l *lender) checkFlood() {
	rest := allocAll(l.t, l.A)
	l.attach(rest, 1, 1, l.A.MTU())
	one := make([]dataplane.Frame, 1)
	waitFor(l.t, "all frames to leave", func() bool {
		rest = rest[l.A.TxBurst(rest):]
		l.A.Flush()
		for l.B.RxBurst(one) == 1 {
			expectHeld(l.t, l.Pair, one, 1)
			l.B.Free(one)
		}
		return len(rest) == 0 && l.count == 0
	})
	l.drain(l.B, func(f *dataplane.Frame) { expectHeld(l.t, l.Pair, []dataplane.Frame{*f}, 1) })
}
