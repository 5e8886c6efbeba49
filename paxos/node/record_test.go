package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// files returns the paths in a machine's state directory that match a pattern.
func (s *site) files(machine int, pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(s.dir(machine), pattern))
	return paths
}

func (s *site) remove(machine int, pattern string) {
	for _, path := range s.files(machine, pattern) {
		if err := os.Remove(path); err != nil {
			s.t.Fatal(err)
		}
	}
}

// foundThreeWithRecords is foundThree, and waits until the state records have taken the pins.
func (s *site) foundThreeWithRecords() []*started {
	all := s.foundThree()
	s.until("no founded.pin is left", func() bool {
		return len(s.files(1, "*.pin"))+len(s.files(2, "*.pin"))+len(s.files(3, "*.pin")) == 0
	})
	return all
}

func TestRecordReplacesTheSmallFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.foundThreeWithRecords()
	for _, m := range all {
		m.stop()
	}
	for _, ending := range []string{"rounds", "marker", "sessions", "identity"} {
		if left := s.files(1, "*."+ending); left != nil {
			t.Error(left)
		}
	}
	s.remove(1, "*.state-1")
	m := s.start(s.spec(1, 1, 2, 3), false) // it needs no other node
	if err := s.returned(m); err != nil || len(s.files(1, "*.state-?")) != 2 {
		t.Fatal(err, s.files(1, "*"))
	}
	if epoch := s.joinEpoch(m); epoch != 1 {
		t.Errorf("join epoch %d", epoch)
	}
}

func TestHeldLevelKeepsTheSmallFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	spec := s.spec(1, 1)
	spec.HoldLevel = true
	m := s.start(spec, false)
	s.serves(m)
	m.stop()
	if s.files(1, "*.state-?") != nil || s.files(1, "*.rounds") == nil {
		t.Error(s.files(1, "*"))
	}
}

func TestNodeWithoutItsRecordRejoins(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.foundThreeWithRecords()
	all[2].stop()
	s.remove(3, "*.state-?")
	m := s.start(s.spec(3, 1, 2, 3), false)
	s.serves(m)
	s.until("it votes as a new member", func() bool { return s.joinEpoch(m) > 1 })
	if m.spec.File.Cluster != all[0].spec.File.Cluster || s.files(3, "lost-*.log-1.*") == nil {
		t.Errorf("cluster %x, files %v", m.spec.File.Cluster, s.files(3, "*"))
	}
}

// A single replica could bootstrap without any other.
func TestNoClusterIsFoundedOverALostRecord(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	m := s.start(s.spec(1, 1), false)
	s.serves(m)
	s.until("no founded.pin is left", func() bool { return s.files(1, "*.pin") == nil })
	m.stop()
	s.remove(1, "*.state-?")
	for range 2 { // the first start writes a new identity and founded.pin
		m = s.start(s.spec(1, 1), false)
		s.until("it has listened, and waits", func() bool {
			select {
			case <-m.opened:
				t.Fatalf("Found has returned: %v", m.err)
			default:
			}
			return strings.Contains(m.said.Load().(string), "copies of the state record are lost")
		})
		m.stop()
	}
}

func TestNodeEndsWithoutItsLock(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	spec, err := Found(context.Background(), s.spec(1, 1), false)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Open(spec)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	s.remove(1, "*.lock")
	ended := make(chan error, 1)
	go func() { ended <- p.Run() }()
	defer p.Stop()
	s.until("it ends", func() bool { return len(ended) > 0 })
	if err := <-ended; !strings.Contains(fmt.Sprint(err), "was deleted while the node ran") {
		t.Errorf("it ends with %v", err)
	}
}
