package replica

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
)

// A second start on a running node's directory, at another address, leaves no trace of that one.
func TestSecondStartRecordsNoMove(t *testing.T) {
	t.Parallel()
	port, err := cluster.FreePorts(2)
	must(t, err)
	dir, other := t.TempDir(), fmt.Sprint("127.0.0.1:", port+1)
	open := func(address string) (*Replica, error) {
		f, err := cluster.FromPeers(address)
		must(t, err)
		return Open(Config{File: f, Node: 1, StateDir: dir, Machine: &journal{}, Bootstrap: true})
	}
	r, err := open(fmt.Sprint("127.0.0.1:", port))
	must(t, err)
	// The test holds the node's lock in its place, since a running node may rewrite the file.
	must(t, r.Close())
	path := filepath.Join(dir, "founded.toml")
	f, _, err := cluster.Load(path)
	must(t, err)
	state, err := statedir.OpenState(dir, f.Cluster, f.Group, 1)
	must(t, err)
	defer state.Close()
	if _, err := open(other); !strings.Contains(fmt.Sprint(err), "is run by") {
		t.Fatalf("the second start: %v", err)
	}
	f, _, err = cluster.Load(path)
	if must(t, err); int(f.Nodes[0].Port) == int(port)+1 {
		t.Errorf("the node has moved to %s", other)
	}
}
