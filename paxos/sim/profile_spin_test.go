package sim

import (
	"slices"
	"testing"
)

// The default tests enter each mechanism of the hot path, and each way in which a lease ends. No
// checker says anything about a mechanism that no run has entered.
func TestHotPathIsEntered(t *testing.T) {
	t.Parallel()
	counts := func(r *Result) []Count {
		if r.Violation != nil {
			t.Errorf("%s, seed %d: %v", r.Profile, r.Seed, r.Violation)
		}
		// A single frame may look like a mechanism by chance.
		often := slices.DeleteFunc(slices.Clone(r.Features), func(c Count) bool { return c.N < 5 })
		return append(often, r.Faults...)
	}
	for name, want := range map[string][]string{
		"spin": {earlyFlushes, acceptsPostponed, votesPostponed, votesDelayed, multicastFrames,
			framesGathered, framesJoined, blocksFreed, replicaOnLoop, replicaReads,
			leasesEnded, leasesIdle, ticksSent, longTicks, longCuts},
		"leases": {acceptsCoalesced, leasesEnded, leasesIdle, longCuts},
	} {
		if missing := lacking(t, want, counts, name); len(missing) > 0 {
			t.Errorf("%s: no seed has %q", name, missing)
		}
	}
}
