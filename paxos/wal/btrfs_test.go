package wal

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"wirepaxos/internal/disktest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// On a full btrfs, which copies on write, a log waits. It goes on when there is room again.
func TestFullBtrfs(t *testing.T) {
	tier.System(t)
	dir := disktest.Btrfs(t)
	f, err := OpenDir(dir, "x", largeConfig.Segment)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	l, err := New(f, largeConfig, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	ballast := filepath.Join(dir, "ballast")
	disktest.Fill(t, ballast)
	w := Start(l, f, false, func() {})
	next, data := paxos.Instance(0), make([]byte, 1000)
	appendUntil := func(reached func(s Stats) bool) {
		for s := l.Stats(0); !reached(s); s = l.Stats(0) {
			if s.Failed != "" {
				t.Fatal(s.Failed)
			}
			for ; l.Room() >= outbox.LogSize(len(data)); next++ {
				l.Append(vote(next, data), next)
			}
			w.Wake()
			time.Sleep(10 * time.Microsecond)
		}
	}
	appendUntil(func(s Stats) bool { return s.Full != "" })
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	appendUntil(func(s Stats) bool {
		return s.Full == "" && s.Bytes > 2*uint64(largeConfig.Segment)
	})
	if w.Stop(); l.Written() != l.Appended() {
		t.Errorf("not all is written: %+v", l.Stats(0))
	}
	if _, err := Recover(f, largeConfig); err != nil {
		t.Error(err)
	}
}
