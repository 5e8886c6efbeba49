package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/tools/vmlab/internal/script"
)

// Virtual times of a cluster in lockstep.
const (
	roundNs = 10_000 // in which every node has one turn
	stallNs = 5e9    // a batch that takes longer has failed
)

// lockstep is a cluster on one thread. The client submits a batch, and the next one when all of its
// values are answered. The nodes take turns on a virtual clock, so no timer and no scheduler can
// split a batch or join two.
type lockstep struct {
	members []*member // in the order of their turns: the client, the leader, the followers
	load    batchLoad
	batch   int // values
	now     paxos.Time
	stream  *streamSender // nil: the client is a node
}

// member is a node in lockstep.
type member struct {
	*node.Process // nil: it is a stream
	cycle         func(now paxos.Time) (work int)
	id            paxos.NodeID
	spent         int64 // instructions of its turns
}

// openLockstep opens a node on each host. The caller closes the result, also after an error.
func openLockstep(p script.Point, all hosts, stateDir string) (*lockstep, error) {
	l := &lockstep{load: batchLoad{value: make([]byte, p.Size)}, batch: p.InFlight}
	if err := writeCluster(p, all, ""); err != nil {
		return l, err
	}
	file, _, err := cluster.Load(clusterFile)
	if err != nil {
		return l, err
	}
	if mode := modeOf(p); mode != "" {
		file.Mode = cluster.Mode(mode)
	}
	if err := file.KeepIdentities(stateDir); err != nil {
		return l, err
	}
	for i, h := range all {
		m := &member{id: paxos.NodeID(i + 1)}
		spec := node.Spec{File: file, Nodes: []uint16{uint16(m.id)}, StateDir: stateDir,
			Core: dataplane.NoCore, Idle: cluster.IdleSpin, Insecure: !p.Key}
		if p.Key {
			spec.KeyFile = keyFile
		}
		if i == replicas && p.Stream {
			return l, l.dialStream(file, h)
		}
		if i == replicas {
			spec.Client = &node.ClientSpec{Source: &l.load, Sessions: 1, Outstanding: p.InFlight,
				MaxValue: p.Size}
		}
		open := m.openPlain
		if p.Stream {
			open = func(spec node.Spec) error { return m.openReplica(spec, &l.now) }
		}
		err := h.inside(func() error { return open(spec) })
		if err != nil {
			return l, fmt.Errorf("the node on %s: %w", h.nic, err)
		}
		l.members = slices.Insert(l.members, 0, m)
	}
	l.now = dataplane.Now()
	return l, nil
}

// openPlain opens a node that applies nothing.
func (m *member) openPlain(spec node.Spec) (err error) {
	m.Process, err = node.Open(spec)
	if err == nil {
		m.cycle = m.Loop().Turn
	}
	return err
}

func (l *lockstep) close() {
	for _, m := range l.members {
		if m.Process != nil {
			m.Close()
		}
	}
	if l.stream != nil {
		_ = l.stream.Close() // the count is made
	}
}

// run submits batches, one after the other.
func (l *lockstep) run(batches int) error {
	for range batches {
		l.load.wanted += l.batch
		if l.stream == nil {
			l.members[0].Prompt()
		}
		for end := l.now + stallNs; l.load.delivered < l.load.wanted; l.now += roundNs {
			if l.now > end {
				return fmt.Errorf("only %d of %d values were delivered", l.load.delivered,
					l.load.wanted)
			}
			for _, m := range l.members {
				m.turn(l.now)
			}
		}
	}
	return nil
}

// turn cycles until the node has nothing to do.
func (m *member) turn(now paxos.Time) {
	began := dataplane.Now()
	for m.cycle(now) > 0 {
	}
	m.spent += dataplane.Now() - began
}

func (m *member) leads() (leads bool) {
	m.Roles(func(_ paxos.NodeID, role any) {
		if proposer, ok := role.(*paxos.Proposer); ok {
			_, leads = proposer.Leading()
		}
	})
	return leads
}

// sortByRole orders the turns as a value meets the nodes, whichever has won the election.
func (l *lockstep) sortByRole() {
	var answers paxos.NodeID
	if l.stream == nil {
		answers = l.members[0].Clients()[0].Learner()
	}
	rank := func(m *member) int {
		switch {
		case m.leads():
			return 0
		case m.id == answers:
			return 1
		}
		return 2
	}
	slices.SortFunc(l.members[1:], func(a, b *member) int {
		return cmp.Or(rank(a)-rank(b), int(a.id)-int(b.id)) // a stream asks the lower follower
	})
}

// batchLoad is the client's node.Source. It submits values until it has the wanted number.
type batchLoad struct {
	value                        []byte
	wanted, submitted, delivered int
}

func (b *batchLoad) Fill(_ paxos.Time, c *client.Client) {
	for b.submitted < b.wanted && c.Submit(0, b.value) {
		b.submitted++
	}
}

func (b *batchLoad) Done(_ paxos.Time, o *client.Outcome) {
	if o.Status == paxos.StatusDelivered {
		b.delivered++
	}
}

func (b *batchLoad) Deadline() paxos.Time { return math.MaxInt64 }

// batchesOf returns the batches of a window. That has about 50 million instructions, and so several
// of the kernel's ticks.
func batchesOf(p script.Point) int {
	if p.InFlight == 1 {
		return 512
	}
	return max(8, 8192/(p.Size+64))
}

// countInLockstep returns the count of a point's cheapest window. The windows differ only in what
// the kernel and Go's runtime do beside the nodes.
func countInLockstep(p script.Point, all hosts) (c script.Count, err error) {
	const warmUpWindows = 2 // a leader is elected, and congestion windows open
	runtime.LockOSThread()
	stateDir, err := os.MkdirTemp("", "state")
	if err != nil {
		return c, err
	}
	defer os.RemoveAll(stateDir)
	l, err := openLockstep(p, all, stateDir)
	defer l.close()
	if err := errors.Join(err, finishInterruptsFirst()); err != nil {
		return c, err
	}
	for range warmUpWindows {
		if err := l.run(batchesOf(p)); err != nil {
			return c, err
		}
		l.sortByRole()
	}
	c.All.Total = math.Inf(1)
	c.Leader.Total = math.Inf(1)
	for range countedWindows {
		window, err := l.count(batchesOf(p), all)
		if err != nil {
			return c, err
		}
		fmt.Printf("a window has %.0f instructions for a value, and %.0f in the leader\n",
			window.All.Total, window.Leader.Total)
		c.All.Total = min(c.All.Total, window.All.Total)
		c.Leader.Total = min(c.Leader.Total, window.Leader.Total)
		c.Packets = window.Packets
	}
	if p.Profile {
		c.Functions, err = l.profile(4*batchesOf(p), c.All.Total)
	}
	return c, err
}

// count counts one window.
func (l *lockstep) count(batches int, all hosts) (c script.Count, err error) {
	for _, m := range l.members {
		m.spent = 0
	}
	before, errBefore := all.sentPackets()
	errRun := l.run(batches)
	after, errAfter := all.sentPackets()
	values := float64(batches * l.batch)
	for _, m := range l.members {
		c.All.Total += float64(m.spent) / values
	}
	leader := l.members[1]
	c.Leader.Total = float64(leader.spent) / values
	c.Packets = float64(after-before) / values
	if !leader.leads() {
		return c, errors.New("the leader has changed")
	}
	return c, errors.Join(errBefore, errRun, errAfter)
}

// profile divides the instructions for a value among the functions.
func (l *lockstep) profile(batches int, total float64) (map[string]float64, error) {
	samples, err := record(false, func() error { return l.run(batches) })
	if err != nil {
		return nil, err
	}
	return byFunction(samples, total/float64(len(samples)), os.Args[0])
}
