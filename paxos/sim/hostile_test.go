package sim

import (
	"testing"

	"wirepaxos/paxos/stranger"
)

// Without authentication every attack succeeds, except replay, which the protocol tolerates.
func TestStrangerHarmsPlainClusters(t *testing.T) {
	for trick := range stranger.NumTricks {
		p := &Profile{Name: "plain", runNs: [2]int64{500 * ms, 500 * ms}, attackNs: 2 * ms,
			tricks: []stranger.Trick{trick}}
		harmed := false
		for seed := uint64(1); seed <= 5 && !harmed; seed++ {
			r := Run(Config{Seed: seed, Profile: p})
			harmed = r.Violation != nil
			for _, c := range r.Features {
				harmed = harmed || trick == stranger.Open && c.Name == sessionFenced
			}
		}
		if harmed != (trick != stranger.Repeat) {
			t.Errorf("%v does harm: %v", trick, harmed)
		}
	}
}
