package votes

import (
	"bytes"
	"slices"
	"testing"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// rig is a window of eight instances among three acceptors.
type rig struct {
	Window
	beyond, full, forgotten uint64
}

func newRig() *rig {
	g, r := group.NewView(6, &wire.Members{Acceptors: []wire.NodeID{1, 2, 3}}, nil, 0,
		group.Timers{}), &rig{}
	r.Window = New(&g, 8, ring.New(1024), ring.NewReassembler(256, 256),
		Drops{&r.beyond, &r.full, &r.forgotten})
	return r
}

// accepted has some acceptors vote for an instance.
func (r *rig) accepted(i wire.Instance, b wire.Ballot, acceptors ...int) {
	list := make([]byte, wire.AcceptedEntrySize)
	wire.PutAcceptedRange(list, wire.AcceptedRange{First: i, Count: 1})
	for _, k := range acceptors {
		r.CountAccepted(k, &wire.Message{Ballot: b, FromSeat: wire.FirstEpoch, Data: list})
	}
}

// accept offers a value whose bytes are its ballot.
func (r *rig) accept(i wire.Instance, b wire.Ballot, length int) (held bool) {
	_, held = r.Hold(0, &wire.Message{Instance: i, Ballot: b, Total: uint32(length),
		Data: bytes.Repeat([]byte{byte(b)}, length)})
	return held
}

func TestReadyTakesAQuorumAndItsValue(t *testing.T) {
	for _, c := range []struct {
		name  string
		steps func(r *rig)
		value byte // 0: not ready
	}{
		{"a quorum", func(r *rig) { r.accept(0, 1, 1); r.accepted(0, 1, 0, 2) }, 1},
		{"the value comes last", func(r *rig) { r.accepted(0, 1, 0, 2); r.accept(0, 1, 1) }, 1},
		{"one acceptor twice", func(r *rig) { r.accept(0, 1, 1); r.accepted(0, 1, 0, 0) }, 0},
		{"two ballots", func(r *rig) {
			r.accept(0, 2, 1)
			r.accepted(0, 1, 0)
			r.accepted(0, 2, 1)
		}, 0},
		{"another ballot's value", func(r *rig) { r.accept(0, 1, 1); r.accepted(0, 2, 0, 1) }, 0},
		{"a later quorum, since the first value is missing", func(r *rig) {
			r.accepted(0, 1, 0, 1)
			r.accepted(0, 2, 1, 2)
			r.accept(0, 2, 1)
		}, 2},
		{"a later value that is not chosen", func(r *rig) {
			r.accept(0, 1, 1)
			r.accepted(0, 1, 0, 1)
			r.accept(0, 2, 1)
		}, 1},
		{"the leader vouches", func(r *rig) { r.accept(0, 3, 1); r.Vouch(0, 1, 3) }, 3},
	} {
		r := newRig()
		c.steps(r)
		if r.Ready(0) != (c.value != 0) || r.Ready(0) && r.Value()[0] != c.value {
			t.Errorf("%s: ready is %v, with % x", c.name, r.Ready(0), r.Value())
		}
	}
}

// What lies beyond the window overwrites no slot, but tells where the log ends.
func TestBeyondTheWindow(t *testing.T) {
	r := newRig()
	r.accept(0, 1, 1)
	r.accepted(0, 1, 0, 1)
	r.accepted(8, 2, 0, 1)
	if r.accept(8, 2, 1) || !r.Ready(0) || r.High() != 9 || r.beyond != 3 {
		t.Errorf("ready is %v, high %d, %d drops", r.Ready(0), r.High(), r.beyond)
	}
	if r.Advance(); r.Ready(0) || r.Ready(8) || r.Vouch(0, 99, 1) != 9 {
		t.Error("the window has not moved by one instance")
	}
}

// Only the next instance may take the space of later ones.
func TestFullRing(t *testing.T) {
	r, i := newRig(), wire.Instance(1)
	for r.accept(i, 1, 200) {
		i++
	}
	if r.full != 1 || r.forgotten != 0 || !r.accept(0, 1, 200) || r.forgotten != 1 {
		t.Errorf("%d refused, %d times forgotten", r.full, r.forgotten)
	}
	if r.accepted(1, 1, 0, 1); r.Ready(1) {
		t.Error("an instance is ready with a value that was dropped")
	}
}

// A learner that keeps up uses the beginning of its ring alone. Values that wait there for their
// votes move along.
func TestRingStaysWarm(t *testing.T) {
	const waiting, size, header = 7, 900, 16
	r := newRig()
	r.values = ring.New(1 << 20)
	for i := range wire.Instance(1000) {
		r.accept(i, wire.Ballot(1+i), size)
		if i < waiting {
			continue
		}
		b := wire.Ballot(1 + r.Next())
		r.accepted(r.Next(), b, 0, 1)
		if !r.Ready(r.Next()) || !bytes.Equal(r.Value(), bytes.Repeat([]byte{byte(b)}, size)) {
			t.Fatalf("instance %d is lost or changed", r.Next())
		}
		r.Advance()
	}
	quarter := r.values.Size() / 4
	if rest := r.values.Get(quarter-header, uint32(3*quarter)); slices.Max(rest) != 0 {
		t.Error("it has used more than a quarter of its ring")
	}
}
