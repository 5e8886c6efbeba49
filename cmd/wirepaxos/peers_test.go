package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

func TestReadyLimitsDiscovery(t *testing.T) {
	tier.System(t)
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	port, err := cluster.FreePorts(1)
	if err != nil || os.WriteFile(key, []byte(seal.Keys{seal.NewKey()}.String()), 0o600) != nil {
		t.Fatal("no port or no key", err)
	}
	status, _, stderr := runProgram(t, "client", "--peers", fmt.Sprint("127.0.0.1:", port),
		"--id", "4", "--bind", "127.0.0.1", "--key", key, "--ready", "50ms")
	if status == 0 || !strings.Contains(stderr, "--ready 50ms passed while waiting") {
		t.Errorf("status %d: %s", status, stderr)
	}
}
