package store

import (
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

// Replicas that were frozen, restored and read at different times have the same digest. Otherwise
// a check would stop a sound replica.
func TestDigestIsCanonical(t *testing.T) {
	var both [2]history
	for i := range both {
		both[i] = history{client: newClient(t), random: rand.New(rand.NewPCG(3, 4)),
			digest: io.Discard}
	}
	plain, disturbed, r := &both[0], &both[1], rand.New(rand.NewPCG(5, 6))
	for step := range 3000 {
		line := randomWrite(r)
		for i := range both {
			both[i].step()
			both[i].do(line)
		}
		disturbed.Read(requestOf("RANDOMKEY"))
		if r.IntN(3) == 0 {
			disturbed.Export()
		}
		if r.IntN(100) != 0 {
			continue
		}
		state := written(t, disturbed.Digest())
		if state != written(t, plain.Digest()) {
			t.Fatalf("the digests differ after %d steps", step)
		}
		if err := disturbed.Restore(strings.NewReader(state)); err != nil {
			t.Fatal(err)
		}
	}
}
