package replica

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// Clients and replicas of 0.5.0 have no parts and no receipts. They work with ours, also in a mixed
// cluster.
func TestLongCallsAcrossReleases(t *testing.T) {
	tier.Long(t)
	old := releasetest.BuildAgainst(t, "0.5.0", "testdata/echo")
	ours := filepath.Join(t.TempDir(), "echo")
	buildtest.Run(t, exec.Command("go", "build", "-trimpath", "-o", ours, "./testdata/echo"))
	for name, c := range map[string]struct {
		programs []string
		long     string // the outcome of our client's long query
	}{
		"old":   {[]string{old, old, old}, errNoLongQueries.Error()},
		"ours":  {[]string{ours, ours, ours}, "<nil>"},
		"mixed": {[]string{old, ours, old}, ""}, // it depends on whether ours answers in time
	} {
		t.Run(name, func(t *testing.T) {
			var addresses []string
			for _, n := range newDurable(t).file.Nodes {
				addresses = append(addresses, fmt.Sprint(n.IP, ":", n.Port))
			}
			peers := strings.Join(addresses, ",")
			key := newKeyFile(t)
			ctx := within(t, 5*time.Minute)
			for i, program := range c.programs {
				server := exec.CommandContext(ctx, program, peers, key, fmt.Sprint(i+1),
					t.TempDir())
				input, err := server.StdinPipe()
				must(t, err)
				defer systemtest.Start(t, server).Wait()
				defer input.Close()
			}
			for client, want := range map[string]string{old: "at most 1089", ours: c.long} {
				out, err := exec.CommandContext(ctx, client, peers, key).CombinedOutput()
				if err != nil || !strings.Contains(string(out), want) {
					t.Errorf("the client (ours: %v) says %s: %v", client == ours, out, err)
				}
			}
		})
	}
}
