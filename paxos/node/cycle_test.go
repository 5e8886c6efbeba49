package node

import (
	"fmt"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// steady is a Source that keeps the client busy and allocates nothing.
type steady struct {
	value [64]byte
	done  uint64
}

func (s *steady) Done(_ paxos.Time, o *client.Outcome) {
	if o.Status == paxos.StatusDelivered {
		s.done++
	}
}

func (s *steady) Fill(_ paxos.Time, c *client.Client) {
	for c.Submit(0, s.value[:]) {
	}
}

func (*steady) Deadline() paxos.Time { return 1<<63 - 1 }

// packed is a cluster of two processes over memory whose cycles a test calls: acceptors in one,
// proposer, learner and client in the other.
type packed struct {
	t         testing.TB
	processes []*Process
	source    *steady
	now       paxos.Time
}

func newPacked(t testing.TB, batch cluster.Batch, multicast string, outstanding int) *packed {
	t.Helper()
	tier.OneGoroutine(t)
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Batch = batch
	f.Window = 1 << 14
	f.ValueBytes = 1 << 22
	if err := f.SetMulticast(multicast); err != nil {
		t.Fatal(err)
	}
	for _, n := range []struct {
		roles    cluster.Roles
		endpoint string
	}{
		{cluster.Acceptor, "b"}, {cluster.Acceptor, "b"}, {cluster.Acceptor, "b"},
		{cluster.Proposer | cluster.Learner, "a"}, {cluster.Client, "a"},
	} {
		node := cluster.NewNode(uint16(len(f.Nodes)+1), n.roles)
		node.Endpoint = n.endpoint
		f.Nodes = append(f.Nodes, node)
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	a, b, err := mem.NewPair(mem.Config{Frames: 2048})
	if err != nil {
		t.Fatal(err)
	}
	p := &packed{t: t, source: &steady{}}
	ends := f.Endpoints() // b, then a
	for _, s := range []Spec{
		{Nodes: []uint16{1, 2, 3}, Links: map[string]dataplane.Port{ends[1].Key: b}},
		{Nodes: []uint16{4, 5}, Links: map[string]dataplane.Port{ends[0].Key: a},
			Client: &ClientSpec{Sessions: 1, Outstanding: outstanding, MaxValue: 64,
				Source: p.source},
			Deliver: func(paxos.NodeID, *paxos.Delivery) {}},
	} {
		s.File = f
		s.StateDir = t.TempDir()
		s.Core = CoreOfFile
		s.Idle = cluster.IdleYield
		if err := f.KeepIdentities(s.StateDir); err != nil {
			t.Fatal(err)
		}
		process, err := Open(s)
		if err != nil {
			t.Fatal(err)
		}
		process.node.disk.startWrite = atOnce
		t.Cleanup(process.Close)
		p.processes, p.now = append(p.processes, process), process.node.now
	}
	return p
}

// cycle runs a cycle of both, which takes 2 µs of their clock.
func (p *packed) cycle() {
	p.now += 2000
	for _, q := range p.processes {
		q.node.Cycle(p.now)
	}
}

// until runs cycles until that many values are delivered.
func (p *packed) until(values uint64) {
	p.t.Helper()
	for n := 0; p.source.done < values; n++ {
		if p.cycle(); n > 10_000_000 {
			p.t.Fatalf("%d values after %d cycles", p.source.done, n)
		}
	}
}

// packedRuns returns every combination of batching and multicast.
func packedRuns() (all []struct {
	batch     cluster.Batch
	multicast string
}) {
	for _, batch := range []cluster.Batch{cluster.BatchInstance, cluster.BatchFrame,
		cluster.BatchOff} {
		for _, multicast := range []string{"false", "true", "auto", "apart"} {
			all = append(all, struct {
				batch     cluster.Batch
				multicast string
			}{batch, multicast})
		}
	}
	return all
}

// The steady state allocates nothing: not for values, nor for heartbeats, leases, trimming and
// retries.
func TestCyclesDoNotAllocate(t *testing.T) {
	for _, c := range tier.Variants(t, 2, packedRuns()...) {
		for _, outstanding := range []int{1, 256} {
			t.Run(fmt.Sprint(c.batch, c.multicast, outstanding), func(t *testing.T) {
				p := newPacked(t, c.batch, c.multicast, outstanding)
				p.until(1000)
				before := p.source.done
				cycles := uint64(2000 / max(1, outstanding/32))
				perRun := alloctest.PerRun(5, func() {
					for range cycles {
						p.cycle()
					}
				})
				if perRun != 0 {
					t.Errorf("%v allocations in %d cycles", perRun, cycles)
				}
				if p.source.done < before+cycles {
					t.Errorf("%d values in %d cycles", p.source.done-before, cycles)
				}
				// longer than a lease and every retry: all that runs by time has its turn
				p.now += 3e9
				if perRun := alloctest.PerRun(5,
					func() { p.now += 50e6; p.cycle() }); perRun != 0 {
					t.Errorf("%v allocations in a cycle of timers", perRun)
				}
			})
		}
	}
}

// A value alone in flight takes at most four cycles: nothing waits for a timer.
func TestNothingWaitsForATimer(t *testing.T) {
	p := newPacked(t, cluster.BatchInstance, "false", 1)
	p.until(100)
	before := p.now
	p.until(1100)
	if cycles := (p.now - before) / 2000; cycles > 4*1000 {
		t.Errorf("1000 values, one after the other, took %d cycles", cycles)
	}
	for _, q := range p.processes {
		c := &q.node.Counters
		if c.InboxFull+c.NoFrame+c.TxDropped+c.NoRoute+c.TooLong != 0 ||
			c.Dropped != [wire.NumDrops]uint64{} {
			t.Errorf("something was dropped: %+v", c)
		}
	}
}

// frames returns how many frames the processes sent in all, after that many more values.
func (p *packed) frames(values uint64) (n uint64) {
	p.until(p.source.done + values)
	for _, q := range p.processes {
		n += q.node.Counters.Frames
	}
	return n
}

// Three acceptors of one process share a frame, which saves two of three accepts. With one message
// a frame that takes multicast.
func TestAcceptorsOfAProcessShareFrames(t *testing.T) {
	for _, c := range []struct {
		batch       cluster.Batch
		shared, own string
	}{{cluster.BatchInstance, "false", "apart"}, {cluster.BatchFrame, "false", "apart"},
		{cluster.BatchOff, "true", "false"}} {
		const values = 2000
		own, shared := newPacked(t, c.batch, c.own, 1).frames(values),
			newPacked(t, c.batch, c.shared, 1).frames(values)
		if shared+2*values*9/10 > own {
			t.Errorf("batch %s: %d frames for %d values where they are shared, %d where not",
				c.batch, shared, values, own)
		}
	}
}
