//go:build system || long

package afxdp

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"wirepaxos/dataplane"
)

// Held frames do not change, whatever is freed or dropped around them, and also under a new socket.
// Once the caller frees frames at once, only packets across the last cell are copied.
func TestAdjacentCells(t *testing.T) {
	c := newCells(2*fakeRing, LargeCell, fakeRing)
	c.divide()
	c.adjacent = true
	p, k := newFakeOf(t, c, jumbo)
	random, source := rand.New(rand.NewPCG(1, 2)), payload(6*LargeCell)
	var held []dataplane.Frame
	var want [][]byte
	receive := func(length int) {
		data := source[random.IntN(LargeCell):][:length]
		if !k.deliver(packet(t, data)) {
			t.Fatalf("no cells to receive into, with %d frames held", len(held))
		}
		var one [1]dataplane.Frame
		for range 8 {
			if p.RxBurst(one[:]) == 1 {
				held, want = append(held, one[0]), append(want, data)
			}
		}
	}
	keep := func(frames int) {
		for len(held) > frames {
			i := random.IntN(len(held))
			if !bytes.Equal(held[i].Data, want[i]) || len(want[i]) > LongRoom() {
				t.Fatalf("a frame of %d bytes has changed, or is too long", len(want[i]))
			}
			p.Free(held[i : i+1])
			held, want = slices.Delete(held, i, i+1), slices.Delete(want, i, i+1)
		}
	}
	for round := range 20 {
		for i := range 200 {
			receive(1 + random.IntN(4*LargeCell))
			keep(10)
			if i == 100 {
				q := parked(&Config{FillRing: fakeRing, CompletionRing: fakeRing, RxRing: fakeRing,
					TxRing: fakeRing})
				q.steering, k.fill = &steering{}, 0
				p.exchange(q)
			}
		}
		copied := 0
		for i := range 200 {
			keep(0)
			receive(jumbo)
			if i >= 100 && held[0].Cell >= uint64(c.firstLong) {
				copied++
			}
		}
		keep(0)
		if cells := len(p.cells.pool) + p.cells.filled; copied > 5 || cells != int(c.firstLong) {
			t.Fatalf("round %d: %d of 100 were copied, %d cells are left", round, copied, cells)
		}
	}
}
