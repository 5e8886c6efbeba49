package sim

import "testing"

// One bad disk of three loses and hides no answered write. The seed gives three members.
func TestOneBadDisk(t *testing.T) {
	for name, steps := range map[string][]step{
		"a restore, and a restart of all": {
			{verb: takeBackup, at: 2},
			{verb: burstLoad, at: 0},
			{afterMs: 2000, verb: killProcess, at: 1},
			{afterMs: 2000, verb: killProcess, at: 0},
			{verb: killProcess, at: 2},
			{verb: startBackup, at: 2, member: 3},
			{verb: startProcess, at: 1},
			{afterMs: 5000, verb: killProcess, at: 2},
			{verb: startProcess, at: 2},
			{afterMs: 10000, verb: startProcess, at: 0},
			{verb: keepQuiet},
			{afterMs: 2000, verb: killProcess, at: 0}, // it has rejoined for good
			{verb: killProcess, at: 1},
			{verb: killProcess, at: 2},
			{verb: startProcess, at: 1},
			{verb: startProcess, at: 2},
			{verb: keepQuiet}},
		"zeros at the end of a log": {
			{verb: killProcess, at: 0},
			{afterMs: 5000, verb: stopLoad},
			{afterMs: 1000, verb: pauseProcess, at: 2},
			{verb: zeroLog, at: 1},
			{verb: startProcess, at: 0},
			{verb: startProcess, at: 1},
			{verb: resumeLoad},
			{afterMs: 10000, verb: resumeProcess, at: 2},
			{verb: keepQuiet}},
		"a disk moves while two processes are paused": movedWhilePaused(),
		"a disk moves out of a partition": {
			{verb: cutBothWays, at: 0, to: 2},
			{verb: cutBothWays, at: 2, to: 1},
			{afterMs: 260, verb: moveDisk, at: 0, to: 3},
			{afterMs: 2070, verb: moveName, at: 3, member: 1},
			{verb: startProcess, at: 3},
			{verb: keepQuiet}},
	} {
		t.Run(name, func(t *testing.T) {
			r := Run(Config{Seed: 368, Profile: ordinaryProfile(t), steps: &steps,
				plainLedger: true})
			if r.Violation != nil {
				t.Error(r.Violation)
			} else if !has(r.Features, insidePromise) || len(r.steps) != len(steps) {
				t.Errorf("%d of %d steps were judged: %v", len(r.steps), len(steps), r.Features)
			}
		})
	}
}

func movedWhilePaused() []step {
	return []step{
		{afterMs: 60, verb: pauseProcess, at: 2},
		{verb: pauseProcess, at: 1},
		{afterMs: 770, verb: moveDisk, at: 1, to: 3},
		{verb: moveName, at: 3, member: 2},
		{verb: startProcess, at: 3},
		{verb: moveName, at: 4, member: 3},
		{afterMs: 6960, verb: resumeProcess, at: 2},
		{verb: resumeProcess, at: 1},
		{verb: keepQuiet},
	}
}

// Without the disk lease, about one seed in eight has a read that gets an old answer.
func TestNoOldReadBesideAMovedDisk(t *testing.T) {
	for seed := uint64(300); seed < 340; seed++ {
		steps := movedWhilePaused()
		r := Run(Config{Seed: seed, Profile: ordinaryProfile(t), steps: &steps})
		if r.Violation != nil {
			t.Fatalf("seed %d: %v", seed, r.Violation)
		}
	}
}
