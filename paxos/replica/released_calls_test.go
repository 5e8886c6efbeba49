package replica

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

func buildEcho(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "echo")
	buildtest.Run(t, exec.Command("go", "build", "-trimpath", "-o", path, "./testdata/echo"))
	return path
}

// serveEcho runs a replica of each program until the test ends.
func serveEcho(t *testing.T, programs ...string) (peers, key string) {
	var addresses []string
	for _, n := range newDurable(t).file.Nodes {
		addresses = append(addresses, fmt.Sprint(n.IP, ":", n.Port))
	}
	peers, key = strings.Join(addresses, ","), newKeyFile(t)
	for i, program := range programs {
		server := exec.Command(program, peers, key, fmt.Sprint(i+1), t.TempDir())
		_, err := server.StdinPipe() // it runs while that is open
		must(t, err)
		systemtest.Start(t, server)
	}
	return peers, key
}

// Remote clients of the last release keep their place at our busy replicas, and ours at theirs.
func TestLongLoadAcrossReleases(t *testing.T) {
	tier.Long(t)
	const limit = 20 // of 400; a lost frame makes its command wait too
	ours := buildEcho(t)
	version := releasetest.Last()
	old := releasetest.BuildAgainst(t, version, "testdata/echo")
	for name, c := range map[string]struct{ client, replica string }{
		"client of " + version:   {old, ours},
		"replicas of " + version: {ours, old},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			peers, key := serveEcho(t, c.replica, c.replica, c.replica)
			client := exec.CommandContext(within(t, 5*time.Minute), c.client, peers, key, "load")
			passed, err := strconv.Atoi(strings.TrimSpace(string(buildtest.Run(t, client))))
			must(t, err)
			t.Logf("%d commands were passed over", passed)
			if passed > limit {
				t.Errorf("want at most %d", limit)
			}
		})
	}
}
