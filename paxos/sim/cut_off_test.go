package sim

import "testing"

// Nodes 1 and 3 vote but can keep no copy, and node 2 hears neither of them. So only nodes 2 and 4
// can trim, and the leadership must move to them. PROTOCOL.md, "Leader".
var replacedWithoutCopies = []step{
	{verb: pauseProcess, at: 2},
	{verb: cutOneWay, at: 0, to: 1},
	{verb: cutOneWay, at: 2, to: 1},
	{afterMs: 490, verb: limitFiles, at: 2},
	{verb: limitFiles, at: 0},
	{verb: replaceMember, at: 3, member: 3},
	{verb: resumeProcess, at: 2},
	{afterMs: 5000, verb: keepQuiet}}

func TestLeadershipMovesToTheCopies(t *testing.T) {
	for _, seed := range []uint64{4, 264, 179915122407249} {
		r := Run(Config{Seed: seed, Profile: ordinaryProfile(t), steps: &replacedWithoutCopies})
		if r.Violation != nil {
			t.Errorf("seed %d: %v", seed, r.Violation)
		} else if !has(r.Features, insidePromise) {
			t.Errorf("seed %d was not judged: %v", seed, r.Features)
		}
	}
}
