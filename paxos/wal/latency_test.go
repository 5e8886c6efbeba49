package wal

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// The quantiles follow the disk within a minute, however many writes came before.
func TestQuantilesFollowTheDisk(t *testing.T) {
	disk := newMemory(largeConfig.Segment)
	l, _ := New(disk, largeConfig, paxos.LogState{})
	now := int64(1e9)
	write := func(n int, tookNs int64) {
		for range n {
			l.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: 1 << 16}}, 0)
			op, _ := l.Next(now)
			now += tookNs
			l.Done(now, op.Do(disk))
		}
	}
	want := func(when string, ns int64) {
		t.Helper()
		s := l.Stats(now)
		for _, got := range []int64{s.MedianNs, s.P99Ns, s.MaxNs} {
			if got < ns || got > ns+ns/50 {
				t.Errorf("%s: median %d, p99 %d, max %d ns, want %d", when, s.MedianNs, s.P99Ns,
					s.MaxNs, ns)
				return
			}
		}
	}
	write(200, 1e6)
	want("a fast disk", 1e6)
	write(100, 600e6)
	want("after a minute of slow writes", 600e6)
	write(120, 500e6)
	want("after a minute of faster writes", 500e6)
	now += 60e9
	want("after a minute without writes", 0)
}

// A disk stays quick through one stall, and its class follows a lasting change.
func TestIsQuick(t *testing.T) {
	disk := newMemory(largeConfig.Segment)
	l, _ := New(disk, largeConfig, paxos.LogState{})
	now := int64(1e9)
	for _, c := range []struct {
		writes int
		tookNs int64
		quick  bool
	}{{50, 100e3, true}, {1, 500e6, true}, {10, 1e6, false}, {50, 100e3, true}} {
		for range c.writes {
			l.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: 1 << 16}}, 0)
			op, _ := l.Next(now)
			now += c.tookNs
			l.Done(now, op.Do(disk))
		}
		if l.IsQuick() != c.quick {
			t.Errorf("after %d writes of %d ns: quick is %v", c.writes, c.tookNs, !c.quick)
		}
	}
}
