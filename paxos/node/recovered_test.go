package node

import (
	"io"
	"strings"
	"testing"
)

// The old cluster file may come back after a disaster recovery. Its cluster must not serve, since
// it lacks the later writes, until an operator has given those up.
func TestRecoveredClusterEndsTheOldOne(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old := s.spec(1, 1)
	old.File.Cluster = 0x66
	if err := old.File.KeepIdentities(old.StateDir); err != nil {
		t.Fatal(err)
	}
	run := func(spec Spec) {
		m := s.start(spec, false)
		s.serves(m)
		m.stop()
	}
	run(old)
	recovered, file := old, *old.File
	recovered.File = &file
	if err := BeginAnew(&file, 0x77, []string{old.StateDir}, io.Discard); err != nil {
		t.Fatal(err)
	}
	run(recovered)
	m := s.start(old, false)
	const want = "move the files c0000000000000077-* out"
	if err := s.returned(m); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("error %v, want %q", err, want)
	}
	s.remove(1, "c0000000000000077-*")
	run(old)
}
