package group

import (
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// directory is a log whose votes are numbered as those of a WAL.
type directory struct {
	skips     Skips
	end, next uint64
}

func (d *directory) start(random *rand.Rand) {
	d.next += SkipLength(random.Uint64())
	d.skips.Add(d.end, d.next)
}

func (d *directory) vote() uint64 {
	d.end = d.next
	d.next++
	return d.end
}

// judge decides on a directory of node 1 after a restart of the witness.
func judge(witness *Positions, d *directory) Descent {
	var own, reopened Positions
	b := make([]byte, MaxPositionBytes)
	own.Decode(b[:(&Positions{Own: d.skips}).Encode(b)])
	reopened.Decode(b[:witness.Encode(b)])
	latest, _ := reopened.Latest(1)
	proof := Proof{JoinEpoch: 1, Last: own.Own.Last(d.end, latest.Sequence), End: d.end}
	return reopened.Judge(1, 9, &proof, false)
}

func TestDescent(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		var original directory
		var witness Positions
		run := func(starts int) {
			for i := 0; i <= starts; i++ {
				if i > 0 {
					original.start(random)
				}
				witness.add(1, WALPosition{1, original.vote()}, 8)
			}
		}
		expect := func(what string, d *directory, want Descent) {
			t.Helper()
			if got := judge(&witness, d); got != want {
				t.Fatalf("seed %d: %s is judged as %d, not %d", seed, what, got, want)
			}
		}
		run(1 + random.IntN(20))
		copied := original
		expect("an equal copy", &copied, Descends)
		run(random.IntN(keptRuns))
		copied.start(random)
		expect("a backup", &copied, Behind)
		old := copied
		for range 1 + random.IntN(keptSkips-1) {
			copied.start(random)
			copied.vote()
		}
		for range 100 {
			copied.start(random)
		}
		expect("a copy that has voted", &copied, Diverged)
		run(2 * keptRuns)
		expect("a backup of a forgotten run", &old, Diverged)
		expect("a backup of release 0.11.0", &directory{end: 5}, Behind)
		for range random.IntN(3 * keptSkips) {
			original.start(random)
			original.vote()
		}
		expect("the original", &original, Descends)
	}
}

// A node that joins late has heard none of the earlier runs, and learns them from their log.
func TestLateWitnessKnowsABackup(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var original directory
	var witness Positions
	original.start(random)
	original.vote()
	backup := original
	for range keptRuns - 1 {
		original.start(random)
		original.vote()
	}
	witness.add(1, WALPosition{1, original.end}, 8)
	before := judge(&witness, &backup)
	witness.Learn(1, new(original.skips.Runs()))
	if after := judge(&witness, &backup); before != Diverged || after != Behind {
		t.Errorf("the backup is judged as %d, and then as %d", before, after)
	}
	witness.Changed = false
	if witness.Learn(1, new(original.skips.Runs())); witness.Changed {
		t.Error("the same runs have to be written again")
	}
}

func TestProofOfAnotherJoinEpoch(t *testing.T) {
	for epoch, want := range []bool{0: true, 1: false, 2: false, 3: true} {
		proof := Proof{JoinEpoch: wire.Epoch(epoch), Last: 4, End: 9}
		if proof.Contains(WALPosition{2, 5}) != want {
			t.Errorf("join epoch %d: want %v", epoch, want)
		}
	}
}

// With the most nodes the runs of some are left out, but no position and no skip.
func TestFullNoteKeepsPositionsAndSkips(t *testing.T) {
	var all, found Positions
	for run := range uint64(keptSkips) {
		all.Own.Add(run<<runBits, (run+1)<<runBits)
		for id := range wire.NodeID(wire.MaxNodes) {
			all.add(id, WALPosition{1, run << runBits}, 8)
		}
	}
	b := make([]byte, MaxPositionBytes)
	found.Decode(b[:all.Encode(b)])
	if found.of != all.of || found.Own != all.Own || found.runs[30] != all.runs[30] {
		t.Error("the note has lost something")
	}
}
