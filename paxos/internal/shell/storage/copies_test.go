package storage

import (
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/paxos/wal"
)

// A start may fail again and again after it has copied a damaged segment, for instance on a full
// disk. It keeps one copy of each damage, and so never runs into the limit of versions.
func TestSegmentIsCopiedOnce(t *testing.T) {
	x := newTestLearner(t)
	path := x.Loss.path(x.dir.Base() + ".log-1")
	for k, content := range []string{"one damage", "another damage"} {
		x.must(os.WriteFile(path, []byte(content), 0o600))
		for range maxDamaged + 1 {
			x.must(x.Loss.copySegment(&wal.DamageError{File: path, Segment: 1}))
		}
		if copies, _ := filepath.Glob(path + damagedEnding + "*"); len(copies) != k+1 {
			t.Errorf("%d damages have the copies %q", k+1, copies)
		}
	}
}
