package rig

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"wirepaxos/bench"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/replica"
)

// Service measures an application of the library on the network and the cores of a plan. The plan
// needs LayoutReplicas and a key. Each replica runs a state machine that numbers its commands, and
// the sender takes the client's place. The result has one run, and of its Config only the Mode.
func (p *Plan) Service(ctx context.Context, sender Sender) (point *bench.Point, err error) {
	for i := range p.File.Nodes {
		p.File.Nodes[i].Roles |= cluster.Client // replicas submit the calls
	}
	p.File.MaxValue = paxos.MaxValueBytes // as in a cluster that starts with --peers
	c, err := p.Build(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(ended(ctx, err), c.Stop()) }()
	for _, q := range c.Processes {
		spec, err := json.Marshal(ServiceEnd{Dir: c.Dir, StateDir: p.stateIn(c.Dir),
			Node: q.Nodes[0], Control: q.Socket, Nice: p.Config.Nice, Sender: sender,
			Load: p.Config.Load})
		if err != nil {
			return nil, err
		}
		q.Args = []string{"bench", "service-end", string(spec)}
	}
	if err := c.StartServers(ctx); err != nil {
		return nil, err
	}
	if err := c.awaitLevel(ctx); err != nil {
		return nil, err
	}
	if err := c.Load(ctx); err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-c.client().Done():
	}
	text, err := os.ReadFile(filepath.Join(c.Dir, serviceRun))
	if err != nil {
		return nil, c.client().Failure()
	}
	run := bench.Run{}
	if err := json.Unmarshal(text, &run); err != nil {
		return nil, err
	}
	run.StealPercent = bench.StealSince(c.cpu)
	status, err := c.Processes[0].Status()
	if err != nil {
		return nil, err
	}
	config := bench.Config{Mode: status[0].Ports[0].Mode}
	return &bench.Point{Config: config, Runs: []bench.Run{run}}, nil
}

// awaitLevel waits until a new cluster has raised its feature level. Its replicas begin to serve
// one after another, and a caller would avoid the later ones for longer than its warm-up.
func (c *Cluster) awaitLevel(ctx context.Context) error {
	isBelow := func(s *control.Status) bool {
		return len(s.Learners) == 0 || s.Learners[0].Level.Library < paxos.LibraryLevel
	}
	for {
		all, err := c.Statuses()
		if err != nil {
			return err
		}
		if err := c.sleep(ctx, settlePause); err != nil || !slices.ContainsFunc(all, isBelow) {
			return err
		}
	}
}

// serviceRun is the file in which the sender leaves its bench.Run.
const serviceRun = "run.json"

// ServiceEnd is one process of Plan.Service: a replica, or the sender.
type ServiceEnd struct {
	Dir, StateDir string // as in Cluster and Config
	Node          uint16
	Control       string // of a replica
	Nice          int
	Sender        Sender
	Load          Load
}

// Run runs a replica until ctx ends, or the sender until its load has.
func (e *ServiceEnd) Run(ctx context.Context) error {
	f, _, err := cluster.Load(FileIn(e.Dir))
	if err != nil {
		return err
	}
	me, err := f.Node(e.Node)
	if err != nil {
		return err
	}
	key := KeyIn(e.Dir, false)
	if !me.Roles.Has(cluster.Learner) {
		return e.send(ctx, replica.ClientConfig{File: f, KeyFile: key, Interface: me.Interface},
			me.Core)
	}
	if err := f.Set("storage=" + string(f.Storage)); err != nil { // memory must be named
		return err
	}
	r, err := replica.OpenContext(ctx, replica.Config{File: f, Node: e.Node, StateDir: e.StateDir,
		KeyFile: key, Machine: &numberer{}, Control: e.Control})
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-r.Done():
	}
	return r.Close()
}

// numberer is a state machine that answers its commands with the numbers from 0 on.
type numberer struct {
	next   uint64
	result [8]byte
}

func (m *numberer) IsShort([]byte) bool { return true }

func (m *numberer) Apply(replica.Command) []byte {
	binary.LittleEndian.PutUint64(m.result[:], m.next)
	m.next++
	return m.result[:]
}

func (m *numberer) Checkpoint() func(io.Writer) error {
	next := m.next
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, next) }
}

func (m *numberer) Restore(r io.Reader) error {
	return binary.Read(r, binary.LittleEndian, &m.next)
}
