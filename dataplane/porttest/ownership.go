package porttest

import (
	"runtime"
	"testing"

	"wirepaxos/dataplane"
)

// collect receives count frames and does not free them.
func collect(t *testing.T, sender, to dataplane.Port, count int) []dataplane.Frame {
	t.Helper()
	held := make([]dataplane.Frame, count)
	got := 0
	waitFor(t, "frames to hold", func() bool {
		sender.Flush()
		got += to.RxBurst(held[got:])
		return got == count
	})
	return held
}

// expectHeld checks that held frames still have consecutive sequence numbers, starting at first.
func expectHeld(t *testing.T, p *Pair, held []dataplane.Frame, first uint64) {
	t.Helper()
	for i := range held {
		if seq, err := unstamp(held[i].Data, p.Pad); err != nil || seq != first+uint64(i) {
			t.Fatalf("held frame %d was overwritten: now %d (%v)", first+uint64(i), seq, err)
		}
	}
}

// checkHold: a received frame does not change until Free, whatever arrives meanwhile.
func checkHold(t *testing.T, p *Pair) {
	const hold = 32
	cells := len(freed(t, p.A))
	sendBurst(t, p.A, p.AtoB, 1, hold, short)
	held := collect(t, p.A, p.B, hold)
	seq := uint64(1000)
	for range 4 * cells / hold {
		for range hold {
			if trySend(p.A, p.AtoB, seq, short(seq)) {
				seq++
			}
		}
		idle(p.B)
		expectHeld(t, p, held, 1)
	}
	p.drain(p.B, nil)
	expectHeld(t, p, held, 1)
	p.B.Free(held)
	expectFlow(t, p)
}

// checkHoldAll: a receiver may hold frames until the port has no more. After it frees them, frames
// flow again.
func checkHoldAll(t *testing.T, p *Pair) {
	tries := 2 * (len(freed(t, p.A)) + len(freed(t, p.B)))
	var held []dataplane.Frame
	var frames [8]dataplane.Frame
	last := uint64(0)
	for seq := range uint64(tries) {
		trySend(p.A, p.AtoB, seq+1, short(seq))
		held = append(held, frames[:p.B.RxBurst(frames[:])]...)
		p.B.Flush()
	}
	for s := newSilence(); s.length() < p.quiet(); runtime.Gosched() {
		if n := p.B.RxBurst(frames[:]); n > 0 { // frames that were still on their way
			held = append(held, frames[:n]...)
			s = newSilence()
		}
		p.A.Flush()
		p.B.Flush()
	}
	if len(held) < minCells/4 || len(held) > tries {
		t.Fatalf("%d of %d frames arrived", len(held), tries)
	}
	for i := range held {
		seq, err := unstamp(held[i].Data, p.Pad)
		if err != nil || seq <= last {
			t.Fatalf("held frame %d follows %d (%v)", seq, last, err)
		}
		last = seq
	}
	p.B.Free(held)
	expectFlow(t, p)
}

// freed allocates and frees all empty buffers of a port. The result only serves to count them.
func freed(t *testing.T, port dataplane.Port) []dataplane.Frame {
	t.Helper()
	all := allocAll(t, port)
	port.Free(all)
	return all
}

// expectFlow checks that bursts still cross the link in both directions.
func expectFlow(t *testing.T, p *Pair) {
	t.Helper()
	p.drainAll(nil, p.A, p.B)
	for round := range uint64(4) {
		seq := 1<<40 + round*100
		sendBurst(t, p.A, p.AtoB, seq, 64, short)
		receive(t, p, p.A, p.B, p.BtoA, seq, 64)
		sendBurst(t, p.B, p.BtoA, seq, 64, short)
		receive(t, p, p.B, p.A, p.AtoB, seq, 64)
	}
}

// checkPartialFree: received and unused frames can be freed in any order and in parts.
func checkPartialFree(t *testing.T, p *Pair) {
	cells := len(freed(t, p.A))
	rounds := 2*cells/32 + 8
	var kept []dataplane.Frame // the first frame of each of the last rounds
	for round := range rounds {
		seq := uint64(round*32 + 1)
		sendBurst(t, p.A, p.AtoB, seq, 32, short)
		held := collect(t, p.A, p.B, 32)
		expectHeld(t, p, held, seq)
		kept = append(kept, held[0])
		for i := 31; i > 1; i -= 2 { // odd ones backwards, one by one
			p.B.Free(held[i : i+1])
		}
		p.B.Free(held[1:2])
		for i := 2; i < 32; i += 2 {
			p.B.Free(held[i : i+1])
		}
		if len(kept) == 8 {
			for i := range kept {
				want := uint64((round-7+i)*32 + 1)
				if got, err := unstamp(kept[i].Data, p.Pad); err != nil || got != want {
					t.Fatalf("frame %d, held over 8 rounds, was overwritten: now %d (%v)",
						want, got, err)
				}
			}
			p.B.Free(kept)
			kept = kept[:0]
		}
	}
	p.B.Free(kept)
	unused := allocAll(t, p.A)
	for i := len(unused) - 1; i >= 0; i-- {
		p.A.Free(unused[i : i+1])
	}
	expectFlow(t, p)
}

// checkKeepTheRest: frames that TxBurst does not take still belong to the caller, are unchanged,
// and are counted.
func checkKeepTheRest(t *testing.T, p *Pair) {
	all := allocAll(t, p.A)
	for i := range all {
		all[i].Peer = p.AtoB
		all[i].Data = all[i].Data[:short(uint64(i))]
		stamp(all[i].Data, uint64(i))
	}
	before := *p.A.Counters()
	n := p.A.TxBurst(all)
	rest := all[n:]
	after := *p.A.Counters()
	if got := after.TxFrames - before.TxFrames; got != uint64(n) {
		t.Errorf("TxBurst took %d frames and counted %d", n, got)
	}
	if got := after.TxFull - before.TxFull; got != uint64(len(rest)) {
		t.Errorf("TxBurst left %d frames and counted %d in TxFull", len(rest), got)
	}
	p.A.Flush()
	for i := range 4 {
		idle(p.B)
		expectHeld(t, p, rest, uint64(n))
		for len(rest) > 0 && i > 0 { // the rest can be sent later
			took := p.A.TxBurst(rest)
			n += took
			p.A.Flush()
			rest = rest[took:]
			if took == 0 {
				break
			}
		}
	}
	p.A.Free(rest)
	expectFlow(t, p)
}

// checkOwner: a port notices frames that the caller does not own. TxBurst drops and counts them,
// Free panics.
func checkOwner(t *testing.T, p *Pair) {
	var sent, unused [1]dataplane.Frame
	if p.A.Alloc(sent[:])+p.A.Alloc(unused[:]) != 2 {
		t.Fatal("an idle port has no two cells")
	}
	sent[0].Peer, sent[0].Data = p.AtoB, sent[0].Data[:stampBytes]
	stamp(sent[0].Data, 1)
	before := p.A.Counters().TxErrors
	for range 3 {
		if p.A.TxBurst(sent[:]) != 1 {
			t.Fatal("TxBurst did not take a frame")
		}
	}
	receive(t, p, p.A, p.B, p.BtoA, 1, 1)
	p.A.TxBurst(sent[:])
	p.drain(p.B, func(*dataplane.Frame) { t.Error("a frame that was sent once arrived twice") })
	if n := p.A.Counters().TxErrors - before; n != 3 {
		t.Errorf("a frame was sent again 3 times, TxErrors counted %d", n)
	}
	expectPanic(t, "Free of a frame that was sent", p.A, sent[:])
	p.A.Free(unused[:])
	expectPanic(t, "Free of an unused frame, again", p.A, unused[:])
	expectPanic(t, "Free of a cell that does not exist", p.A, []dataplane.Frame{{Cell: 1 << 60}})

	sendBurst(t, p.A, p.AtoB, 1, 2, short)
	received := collect(t, p.A, p.B, 2)
	p.B.Free(received[:1])
	expectPanic(t, "Free of a received frame, again", p.B, received[:1])
	before = p.B.Counters().TxErrors
	received[1].Peer = p.BtoA
	if p.B.TxBurst(received[1:]) != 1 ||
		p.B.Counters().TxErrors != before+1 {
		t.Error("TxBurst did not take, drop and count a received frame")
	}
	expectPanic(t, "Free of a received frame that TxBurst took", p.B, received[1:])
	expectFlow(t, p)
}

func expectPanic(t *testing.T, what string, port dataplane.Port, frames []dataplane.Frame) {
	t.Helper()
	defer func() {
		if recover() == nil {
			t.Errorf("%s did not panic", what)
		}
	}()
	port.Free(frames)
}
