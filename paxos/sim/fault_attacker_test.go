package sim

import (
	"slices"
	"testing"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/cluster"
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

// Shared parts need long batches, encryption, a pool and links without loss, which the profiles
// seldom draw together. They are in long frames at the first MTU, and in one packet at the second.
func TestSharedParts(t *testing.T) {
	t.Parallel()
	isShared := func(c Count) bool { return c.Name == framesShared }
	for _, mtu := range []int{simwire.DefaultMTU, longMTU} {
		p := &Profile{Name: "shared", runNs: [2]int64{60 * ms, 100 * ms}, crashNs: 100 * ms,
			attackNs: 20 * ms, keysNs: 5 * ms, fixed: func(c *plan) {
				f := c.file
				f.MTU, f.Batch, f.Multicast, f.Casting = mtu, cluster.BatchInstance, false, ""
				c.outstanding, c.paceNs, c.maxValue, c.oneSize = 16, 0, 1000, true
				c.keys, c.shared = firstReplicaKey, false
			}}
		for seed, sharing := uint64(1), 0; sharing < 3; seed++ {
			cfg := Config{Seed: seed, Profile: p}
			if c := newWorld(&cfg).plan; !c.file.Encrypt || c.sizes.Pool == 0 {
				continue
			}
			r := Run(cfg)
			if r.Violation != nil || seed > 200 {
				t.Fatalf("MTU %d, seed %d, after %d with shared parts: %v\n%s", mtu, seed, sharing,
					r.Violation, r.Cluster)
			}
			if slices.ContainsFunc(r.Features, isShared) {
				sharing++
			}
		}
	}
}
