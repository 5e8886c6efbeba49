package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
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
		return Open(Config{File: f, Node: 1, StateDir: dir, Machine: &journal{}})
	}
	r, err := open(fmt.Sprint("127.0.0.1:", port))
	must(t, err)
	defer r.Close()
	if _, err := open(other); !strings.Contains(fmt.Sprint(err), "is run by") {
		t.Fatalf("the second start: %v", err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "founded.toml"))
	if must(t, err); !strings.Contains(string(text), fmt.Sprint(port)) {
		t.Errorf("the node has moved:\n%s", text)
	}
}
