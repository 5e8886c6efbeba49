package cluster

import (
	"net/netip"
	"testing"
	"time"

	"wirepaxos/dataplane"
)

// released has a cluster file of a build before 0.1.0, and the state directory of its node 2.
const released = "testdata/released"

func loadReleased(t *testing.T) *File {
	t.Helper()
	f, warnings, err := Load(released + "/cluster.toml")
	if err != nil || warnings != nil || len(f.Nodes) != 4 {
		t.Fatalf("%v, %v, %+v", err, warnings, f)
	}
	return f
}

// With another digest of the file an acceptor would not go on with its log, nor hear the others.
func TestReleasedFile(t *testing.T) {
	f := loadReleased(t)
	if f.AcceptorsDigest() != 1406731734267781537 || f.Settings() != 2312432022 {
		t.Errorf("first acceptors %d, settings %d", f.AcceptorsDigest(), f.Settings())
	}
	if want := (Timing{time.Millisecond, 10 * time.Millisecond, 2 * time.Second,
		50 * time.Millisecond, 10 * time.Millisecond, time.Second}); f.Timing != want {
		t.Errorf("the timing is %+v, want %+v", f.Timing, want)
	}
	n := f.Nodes[1]
	if n.ID != 2 || n.Roles != Replica|Client || n.Identity != 0x8c39785e6417afd6 ||
		n.IP != netip.MustParseAddr("127.0.0.1") || n.Port != 24784 || n.Core != dataplane.NoCore {
		t.Errorf("node 2 is %+v", n)
	}
}
