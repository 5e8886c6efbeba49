package transfer

import (
	"math/rand/v2"
	"slices"
	"testing"

	"wirepaxos/paxos"
)

func TestIntake(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	const length, part = 10_000, 100
	for range 20 {
		var in download
		in.begin(0, 0)
		in.end = length
		came := make([]byte, length)
		for in.have < length {
			from := random.IntN(length/part) * part
			if random.IntN(3) > 0 {
				from = int(in.have) / part * part
			}
			n := min(part+random.IntN(2)*part, length-from)
			if uint64(from+n) <= in.have || !in.note(uint64(from), uint64(from+n)) {
				continue
			}
			for i := range n {
				came[from+i] = 1
			}
			gaps := 0
			in.missing(in.have, func(from, to uint64) {
				gaps += int(to - from)
				if slices.Contains(came[from:to], 1) {
					t.Fatalf("it asks for %d to %d, of which a part has come", from, to)
				}
			})
			if missing := slices.Index(came, 0); missing >= 0 && uint64(missing) != in.have {
				t.Fatalf("it has everything below %d, and says %d", missing, in.have)
			}
			if have := length - gaps; have != int(sum(came)) {
				t.Fatalf("it has %d bytes, and asks for all but %d", sum(came), have)
			}
		}
	}
}

// A burst that the network mixed up comes whole, however many gaps it has meanwhile. A question
// names only some of them.
func TestMixedUpBurst(t *testing.T) {
	const parts, part = 700, 1400
	var in download
	in.begin(0, 0)
	in.end = parts * part
	asked := 0
	for _, first := range []int{1, 0} {
		for i := first; i < parts; i += 2 {
			m := paxos.Message{Sequence: uint64(i * part), Data: make([]byte, part)}
			if !in.add(&m) {
				t.Fatalf("part %d was refused", i)
			}
		}
		if first == 1 {
			in.missing(in.have, func(_, _ uint64) { asked++ })
		}
	}
	if in.have != in.end || asked != maxAsked {
		t.Errorf("it has %d of %d bytes, and asked for %d gaps", in.have, in.end, asked)
	}
}

func sum(b []byte) (n int) {
	for _, x := range b {
		n += int(x)
	}
	return n
}
