package cluster

import "testing"

// KeepIdentities draws an identity only for acceptors without one.
func TestKeepIdentities(t *testing.T) {
	f := parsed(t, "cluster.toml", byRole)
	if err := f.KeepIdentities(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	first, seen := f.Acceptors(), map[uint64]bool{}
	if err := f.KeepIdentities(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	for i, n := range f.Acceptors() {
		if n.Identity == 0 || n.Identity != first[i].Identity || seen[n.Identity] {
			t.Errorf("node %d: identity %x, then %x", n.ID, first[i].Identity, n.Identity)
		}
		seen[n.Identity] = true
	}
	if learner, _ := f.Node(9); learner.Identity != 0 {
		t.Error("a learner has an identity")
	}
	roundTrip(t, f)
	if again := parsed(t, "cluster.toml",
		string(f.Encode())); again.Acceptors()[0].Identity != first[0].Identity {
		t.Error("the identity does not come back from the file")
	}
}
