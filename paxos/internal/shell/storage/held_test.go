package storage

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Messages leave in their order, unchanged, and none before the log is where it must be.
func TestHeldMessages(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	h := NewHeld(50, 1<<12)
	type kept struct {
		m        paxos.Message
		position uint64
	}
	var want []kept
	var position, written, lost, left uint64
	memory := make([]byte, 300)
	for range 20000 {
		position += r.Uint64N(3)
		var list []paxos.Message
		for range r.IntN(6) {
			m := paxos.Message{Kind: wire.KindAccepted, Ballot: paxos.Ballot(r.Uint64()),
				Data: memory[:r.IntN(300)]}
			for range 1 + r.IntN(3) { // to several nodes
				m.To = paxos.NodeID(r.IntN(8))
				list = append(list, m)
			}
		}
		for i := range memory {
			memory[i] = byte(r.Uint32())
		}
		h.Hold(list, position)
		if h.Lost == lost {
			for _, m := range list {
				m.Data = bytes.Clone(m.Data)
				want = append(want, kept{m, position})
			}
		} else { // all or some of them: begin again
			h = NewHeld(50, 1<<12)
			want = nil
			lost = 0
		}
		written = max(written, position-min(position, r.Uint64N(6)))
		for _, m := range h.Take(written) {
			w := want[0]
			want = want[1:]
			if w.position > written || m.To != w.m.To || m.Ballot != w.m.Ballot ||
				!bytes.Equal(m.Data, w.m.Data) {
				t.Fatalf("got %+v at %d, want %+v at %d", m, written, w.m, w.position)
			}
			left++
		}
		if len(want) != h.Len() || (len(want) > 0 && want[0].position != h.Position()) {
			t.Fatalf("%d wait, want %d", h.Len(), len(want))
		}
	}
	if left < 10000 {
		t.Errorf("%d left only", left)
	}
}

// What left stays readable until the next Take: roles of the same loop read it in that cycle.
func TestHeldDataStaysForACycle(t *testing.T) {
	h := NewHeld(8, 64)
	h.Hold([]paxos.Message{{Data: []byte("first")}}, 1)
	m := h.Take(1)[0]
	h.Hold([]paxos.Message{{Data: make([]byte, 16)}}, 2)
	h.Hold([]paxos.Message{{Data: make([]byte, 16)}}, 2) // there is no room for it
	if string(m.Data) != "first" || h.Lost != 1 {
		t.Errorf("%q, %d lost", m.Data, h.Lost)
	}
}
