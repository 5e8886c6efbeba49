package sim

import (
	"fmt"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// Steady is a cluster of three acceptors, a proposer, a learner and a client, without faults, under
// constant load. What a value costs there is the same on every machine.
type Steady struct {
	// Packed puts acceptors and learner on one machine, proposer and client on another. Otherwise
	// each node has its own.
	Packed      bool
	Multicast   bool // with multicast addresses
	Batch       cluster.Batch
	Outstanding int    // values without an answer at any time
	Size        int    // bytes of a value
	Values      uint64 // to measure, after as many to warm up
}

// Traffic is what a number of values cost on all machines together.
type Traffic struct {
	Values   uint64 // delivered
	Frames   uint64 // sent; one to a multicast address counts once
	Messages uint64
	Bytes    uint64 // of payloads, without link headers
	Turns    uint64 // of loops
}

// maxSteadyNs is the longest virtual time that Measure waits for the values.
const maxSteadyNs = 1000 * s

// Measure runs the load. The result includes a few heartbeats.
func (c Steady) Measure() (Traffic, error) {
	if c.Outstanding < 1 || c.Outstanding > paxos.SessionSpan || c.Size < 1 || c.Values < 1 {
		return Traffic{}, fmt.Errorf(
			"sim: %d values of %d bytes with %d outstanding: want at least 1 of each, and at most %d outstanding",
			c.Values, c.Size, c.Outstanding, paxos.SessionSpan)
	}
	w := newWorld(&Config{Seed: 1, Profile: &Profile{Name: "steady",
		fixed: func(p *plan) { p.constant(&c) }}})
	count := func() (t Traffic) {
		t.Turns = w.turns
		for _, m := range w.machines {
			if m.up() {
				t.Frames += m.port.Counters().TxFrames
				t.Bytes += m.port.Counters().TxBytes
				t.Messages += m.node.Counters.Sent
			}
		}
		for _, l := range w.end().Learners {
			t.Values = l.Values
		}
		return t
	}
	w.faults.begin() // sets the links' delay; there are no faults
	w.run(maxSteadyNs, func() bool { return count().Values >= c.Values })
	before := count()
	w.run(maxSteadyNs, func() bool { return count().Values >= before.Values+c.Values })
	after := count()
	for _, m := range w.machines {
		if m.up() {
			m.port.Close()
		}
	}
	switch v := w.suite.Violation(); {
	case v != nil:
		return Traffic{}, fmt.Errorf("sim: steady load: %v", v)
	case w.failure != "":
		return Traffic{}, fmt.Errorf("sim: steady load: %s", w.failure)
	case after.Values < before.Values+c.Values:
		return Traffic{}, fmt.Errorf("sim: steady load: %d values in %d virtual seconds, want %d",
			after.Values, maxSteadyNs/s, 2*c.Values)
	}
	return Traffic{
		Values: after.Values - before.Values, Frames: after.Frames - before.Frames,
		Messages: after.Messages - before.Messages,
		Bytes:    after.Bytes - before.Bytes, Turns: after.Turns - before.Turns,
	}, nil
}

// idle, load and constant replace the random plan with a fixed cluster for measurements.

func (c *plan) idle() {
	c.setMeasured()
	c.file.Timing = cluster.Timing{
		Heartbeat: 100 * time.Millisecond, Retry: 100 * time.Millisecond, Lease: 4 * time.Second,
		LeaderTimeout: time.Second, SlowAfter: time.Second, ClientRetry: 100 * time.Millisecond,
	}
	c.sessions, c.outstanding, c.paceNs = 1, 1, 60*s
}

func (c *plan) load() {
	c.setMeasured()
	c.file.Batch = cluster.BatchFrame
	c.sessions, c.outstanding, c.paceNs, c.maxValue = 4, 64, 0, 64
	c.keys = firstReplicaKey // few operations on each: see registry.checkHistory
}

func (c *plan) constant(load *Steady) {
	c.setMeasured()
	f := c.file
	f.Nodes, f.Batch, f.SlowLearner, f.Sessions = nil, load.Batch, cluster.SlowHold, manySessions
	f.Multicast, c.switched = load.Multicast, load.Multicast
	c.place(nodeCounts{acceptors: 3, proposers: 1, learners: 1, clients: 1}, apart)
	for i := range f.Nodes {
		switch n := &f.Nodes[i]; {
		case !load.Packed:
		case n.Roles&(cluster.Proposer|cluster.Client) != 0:
			n.Endpoint = "near"
		default:
			n.Endpoint = "far"
		}
	}
	f.Timing = cluster.Timing{
		Heartbeat: 100 * time.Millisecond, Retry: 100 * time.Millisecond, Lease: 10 * time.Second,
		LeaderTimeout: time.Second, SlowAfter: 10 * time.Second,
		ClientRetry: 100 * time.Millisecond,
	}
	c.delayNs, c.jitterNs = 10*us, 0
	c.sessions, c.outstanding, c.paceNs = 1, load.Outstanding, 0
	c.maxValue, c.oneSize = load.Size, true
}

// setMeasured applies the settings that idle, load and constant share.
func (c *plan) setMeasured() {
	f := c.file
	f.Nodes, f.MTU, f.Batch, f.Window, f.ValueBytes = nil, 1472, cluster.BatchInstance, 4096, 1<<20
	f.Multicast, f.Casting, c.switched, c.shared = false, "", false, false
	c.place(nodeCounts{acceptors: 3, proposers: 2, learners: 2, clients: 1}, apart)
	f.Timing = cluster.Timing{
		Heartbeat: time.Millisecond, Retry: 10 * time.Millisecond, Lease: 2 * time.Second,
		LeaderTimeout: 100 * time.Millisecond, SlowAfter: time.Second,
		ClientRetry: 10 * time.Millisecond,
	}
	c.queue, c.cells, c.sizes = 4096, 512, node.Sizes{Inbox: 1 << 12, Outbox: 1 << 12,
		Arena: 1 << 18, Queue: 1 << 18, ProposerBytes: 1 << 18, Rounds: 64}
	c.delayNs, c.jitterNs, c.turnNs, c.workNs = 10*us, 10*us, 1000, 100
	c.maxValue, c.keys, f.MaxValue = 16, 1, 0
}
