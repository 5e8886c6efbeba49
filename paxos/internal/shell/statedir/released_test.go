package statedir

import (
	"os"
	"testing"

	"wirepaxos/paxos/cluster"
)

// released has a cluster file of a build before 0.1.0, and the state directory of its node 2.
const released = "../../../cluster/testdata/released"

func TestReleasedState(t *testing.T) {
	f, _, err := cluster.Load(released + "/cluster.toml")
	noErrors(t, err)
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
		t.Fatal(err)
	}
	// In another cluster the acceptor has promised nothing, and its identity gives it a vote.
	why, err := open(t, dir, f.Cluster+1, f.Group, 2).Objection(f, f.Nodes[1])
	if why != "" || err != nil {
		t.Errorf("the identity: %s, %v", why, err)
	}
	s := open(t, dir, f.Cluster, f.Group, 2)
	if marked, err := s.Marked(); !marked || err != nil {
		t.Errorf("the marker: %v, %v", marked, err)
	}
	if first, _, err := s.ReserveRounds(0, 1); first != 4097 || err != nil {
		t.Errorf("the first free round is %d, want 4097; %v", first, err)
	}
	if same, err := s.SameSessions(f); !same || err != nil {
		t.Errorf("the settings by which its learner delivers: %v, %v", same, err)
	}
}
