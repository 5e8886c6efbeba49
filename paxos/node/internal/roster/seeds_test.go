package roster

import (
	"fmt"
	"slices"
	"testing"

	"wirepaxos/paxos/internal/shell/bootstrap"
)

// A member that gets a new address at each start must not fill the table with its former ones.
func TestFormerAddressesGiveWay(t *testing.T) {
	listed := bootstrap.Server{ID: 1, Address: "10.0.0.1:7471"}
	stays := bootstrap.Server{ID: 2, Address: "10.0.0.2:7471"}
	seeds := withSeeds(nil, []bootstrap.Server{listed}, true, 0)
	for port := range 2 * maxSeeds {
		moves := bootstrap.Server{ID: 3, Address: fmt.Sprint("10.0.0.3:", 1+port)}
		seeds = withSeeds(seeds, []bootstrap.Server{stays, moves}, false, 0)
		if len(seeds) > maxSeeds || seeds[0].Server != listed || seeds[1].Server != stays ||
			!slices.ContainsFunc(seeds, func(s seed) bool { return s.Server == moves }) {
			t.Fatalf("after %d moves the seeds are %v", port, seeds)
		}
	}
}
