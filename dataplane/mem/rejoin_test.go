package mem

import (
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/dataplane"
)

func remove(t *testing.T, dir, pattern string) {
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

func rejoin(t *testing.T, p *Port, want bool) {
	t.Helper()
	moved, err := p.Rejoin(func(f func()) error { f(); return nil })
	if moved != want || err != nil {
		t.Fatalf("moved: %v, %v", moved, err)
	}
}

func TestRejoin(t *testing.T) {
	c := Config{Dir: t.TempDir(), Frames: 64}
	a, b := mustShared(t, on(c, A)), mustShared(t, on(c, B))
	meet(t, a, b)
	for _, pattern := range []string{"*", "*", "*.ring", "*.bell"} {
		remove(t, c.Dir, pattern)
		rejoin(t, a, false) // the peer may be of a release that would not follow
		exchange(t, a, b, 64)
		var open [1]dataplane.Frame
		a.Alloc(open[:])
		open[0].Peer, open[0].Data = 0, append(open[0].Data, pattern...)
		fd := a.FD()
		kill(b)
		b = mustShared(t, on(c, B))
		rejoin(t, a, pattern != "*.bell")
		meet(t, a, b)
		a.Arm()
		b.Arm()
		a.TxBurst(open[:])
		a.Flush()
		if !rung(b) || b.RxBurst(open[:]) != 1 || string(open[0].Data) != pattern {
			t.Fatalf("without %s, B is not woken, or gets %q", pattern, open[0].Data)
		}
		b.Free(open[:])
		exchange(t, b, a, 64)
		if !rung(a) || a.FD() != fd {
			t.Fatalf("without %s, A is not woken on its descriptor", pattern)
		}
	}
}

func TestRejoinWaitsForReceivedFrames(t *testing.T) {
	c := Config{Dir: t.TempDir(), Frames: 64}
	a, b := mustShared(t, on(c, A)), mustShared(t, on(c, B))
	meet(t, a, b)
	var f [1]dataplane.Frame
	b.Alloc(f[:])
	f[0].Peer, f[0].Data = 0, append(f[0].Data, 7)
	b.TxBurst(f[:])
	b.Flush()
	a.RxBurst(f[:])
	remove(t, c.Dir, "*")
	kill(b)
	rejoin(t, a, false)
	a.Free(f[:])
	rejoin(t, a, true)
	meet(t, a, mustShared(t, on(c, B)))
}

func TestCloseLeavesANewerRing(t *testing.T) {
	c := Config{Dir: t.TempDir(), Frames: 64}
	a := mustShared(t, on(c, A))
	remove(t, c.Dir, "*")
	b := mustShared(t, on(c, B))
	a.Close()
	meet(t, mustShared(t, on(c, A)), b)
}
