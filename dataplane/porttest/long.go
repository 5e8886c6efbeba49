package porttest

import (
	"testing"

	"wirepaxos/dataplane"
)

// longBurst is how many frames of any length, sent in one burst to a peer that reads, must arrive.
const longBurst = 32

// anyLength returns a payload length for a sequence number, from stampBytes to the MTU. Consecutive
// lengths vary widely, and every eighth is the MTU.
func (p *Pair) anyLength(seq uint64) int {
	if seq%8 == 0 {
		return p.A.MTU()
	}
	return stampBytes + int(nextRandom(firstRandom(seq))%uint64(p.A.MTU()-stampBytes))
}

// checkLong: long frames and short ones in one burst arrive unchanged and in order, do not change
// while they are held, and leak no buffers, whether the receiver reads or not. A port may store the
// long ones differently.
func checkLong(t *testing.T, p *Pair) {
	toSend := len(freed(t, p.A))
	seq, rounds := uint64(1), 8+4*toSend/longBurst
	for range rounds {
		sendBurst(t, p.A, p.AtoB, seq, longBurst, p.anyLength)
		held := collect(t, p.A, p.B, longBurst)
		sendBurst(t, p.B, p.BtoA, seq, longBurst, p.anyLength)
		receive(t, p, p.B, p.A, p.AtoB, seq, longBurst)
		expectHeld(t, p, held, seq)
		p.B.Free(held)
		seq += longBurst
	}

	last := seq
	for range 8 * toSend { // nobody reads
		if trySend(p.A, p.AtoB, seq, p.anyLength(seq)) {
			seq++
		}
	}
	arrived := 0
	p.drain(p.B, func(f *dataplane.Frame) {
		got, err := unstamp(f.Data, p.Pad)
		if err != nil || got < last {
			t.Fatalf("frame %d arrived after %d (%v)", got, last, err)
		}
		last = got + 1
		arrived++
		p.A.Flush()
	})
	if arrived == 0 || !p.Lossy && last != seq {
		t.Fatalf("%d frames arrived, the last one was %d of %d", arrived, last-1, seq-1)
	}
	waitFor(t, "all cells to come back",
		func() bool { idle(p.A); return len(freed(t, p.A)) == toSend })
	expectFlow(t, p)
}
