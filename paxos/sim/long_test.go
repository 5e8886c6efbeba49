package sim

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// valuesPerInstance loads a near cluster from a follower, and returns how many values share an
// instance. The third machine supports only the given library level.
func valuesPerInstance(t *testing.T, size int, level uint32) float64 {
	b := newTestbed(t, setup{rttNs: 100 * us, valueSize: size, adjust: func(p *plan) {
		start := p.application
		p.application = func(m *machine, c *node.Config) {
			if start(m, c); m.index == 2 {
				c.LibraryLevel = level
			}
		}
	}})
	leader, followers := b.elect()
	if leader == nil {
		t.Fatal("no leader")
	}
	b.pass(100 * ms) // the level rises
	b.app(followers[0]).write(128, 0)
	b.pass(5 * ms)
	counters := &rolesOf[*paxos.Learner](leader)[0].role.Counters
	before := *counters
	b.pass(5 * ms)
	values, instances := counters.Delivered-before.Delivered, counters.Instances-before.Instances
	return float64(values) / float64(instances)
}

// Also values that exceed a packet share an instance.
func TestInstancesGrowWithTheFrame(t *testing.T) {
	for size, want := range map[int]float64{1000: 10, 1400: 7, 4 * kib: 2} {
		if got := valuesPerInstance(t, size, paxos.LibraryLevel); !(got >= want) {
			t.Errorf("%.1f values of %d bytes in an instance, want at least %v", got, size, want)
		}
	}
}

// A node that holds the level may go back to a release that cannot hold long batches.
func TestHeldLevelKeepsBatchesShort(t *testing.T) {
	if got := valuesPerInstance(t, 1000, wire.LevelLongBatches-1); !(got <= 1.01) {
		t.Errorf("%.1f values of 1,000 bytes in an instance", got)
	}
}
