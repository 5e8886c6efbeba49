package rig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/loopsurvey"
	"wirepaxos/paxos/node"
)

// Floor measures the baseline: a fan-out of the load's bytes with no protocol, on the network and
// the cores of a plan in LayoutReplicas. The result has one run.
func (p *Plan) Floor(ctx context.Context) (point *bench.Point, err error) {
	c, err := p.Build(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	result, l := filepath.Join(c.Dir, "floor.json"), &p.Config.Load
	exits := make(chan *Process, len(c.Processes))
	for _, q := range c.Processes {
		q.Args = []string{"bench", "floor", q.Args[0], "--config", FileIn(c.Dir),
			"--id", fmt.Sprint(q.Nodes[0]), "--nice", fmt.Sprint(p.Config.Nice)}
		if q.IsClient {
			q.Args = slices.Concat(q.Args, l.Flags(), []string{"--json", result})
		} else if p.Config.Storage == cluster.StorageWAL {
			q.Args = append(q.Args, "--durable", "--state-dir", c.Dir)
		}
		if err := q.Start(); err != nil {
			return nil, ended(ctx, err)
		}
		go func() {
			<-q.Done()
			exits <- q
		}()
	}
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case q := <-exits:
		text, err := os.ReadFile(result)
		if err != nil {
			return nil, ended(ctx, q.Failure())
		}
		point = &bench.Point{}
		err = json.Unmarshal(text, point)
		point.Nodes = nil // the plan has set them up
		point.Config.Idle, point.Config.BusyPoll = "", ""
		return point, err
	}
}

// FloorEnd is one process of the baseline that Floor measures. Each endpoint with a voting acceptor
// is a replica.
type FloorEnd struct {
	Dir string // a replica makes synchronous writes below it; "": none

	local    cluster.Endpoint
	setup    loopsurvey.Setup
	port     dataplane.Port
	loop     *dataplane.Loop
	replicas []dataplane.Peer // excluding this process
	names    []string         // indexed like replicas
	roles    []string         // the replicas and then this process, as a cluster's run names them
	place    int              // index among all replicas; -1: not a replica
	unlisted bool             // the file has clients without an address
	file     *cluster.File
}

// OpenFloor opens the port of the Spec's nodes. The caller closes the result.
func OpenFloor(s node.Spec) (*FloorEnd, error) {
	local, err := s.File.EndpointOf(s.Nodes[0])
	if err != nil {
		return nil, err
	}
	e := &FloorEnd{local: local, place: -1, file: s.File}
	var replicas, others []cluster.Endpoint
	for _, end := range s.File.Endpoints() {
		votes := slices.ContainsFunc(s.File.FirstAcceptors(),
			func(n cluster.Node) bool { return end.Has(n.ID) })
		switch {
		case end.Key == local.Key:
			if votes {
				e.place = len(replicas)
			}
		case votes && s.File.Transport == cluster.TransportAFXDP && cluster.SameHost(local, end):
			return nil, fmt.Errorf("%s: nodes %d and %d are on one machine: over AF_XDP the floor "+
				"needs one for each", s.File.Name, s.Nodes[0], end.Nodes[0].ID)
		case votes:
			replicas = append(replicas, end)
			e.names = append(e.names, fmt.Sprintf("node %d (%s)", end.Nodes[0].ID, end.Key))
			e.roles = append(e.roles, nameOf(&end, 0))
		case end.Listed():
			others = append(others, end)
		default:
			e.unlisted = true
		}
	}
	if len(replicas) == 0 || len(replicas) == 1 && e.place < 0 {
		return nil, fmt.Errorf("%s: the floor needs acceptors at two addresses or more",
			s.File.Name)
	}
	port, peers, err := node.OpenPort(s, slices.Concat(replicas, others))
	if err != nil {
		return nil, err
	}
	e.roles = append(e.roles, nameOf(&local, paxos.NodeID(s.Nodes[0])))
	e.port, e.replicas = port, peers[:len(replicas)]
	idle := local.Idle.Resolve(local.Core != dataplane.NoCore)
	e.setup = loopsurvey.Setup{Core: local.Core, Idle: string(idle),
		Interface: port.Info().Interface, Queue: port.Info().Queue}
	e.setup.ReadMachine()
	return e, nil
}

// Close releases the port.
func (e *FloorEnd) Close() { e.port.Close() }

// Serve runs a server of the no-protocol baseline until ctx ends or, if once is set, until a client
// completes a run.
func (e *FloorEnd) Serve(ctx context.Context, once bool) error {
	var followers []dataplane.Peer
	if e.place == 0 {
		followers = e.replicas
	}
	r := bench.NewFloorReplica(e.port, followers, e.unlisted, func() {
		if once {
			e.loop.Stop()
		}
	})
	r.Survey = e.survey
	return e.storing(r, func() error { return e.run(ctx, r, nil) })
}

// storing calls run, while a replica stores its bytes where Dir says.
func (e *FloorEnd) storing(r *bench.FloorReplica, run func() error) error {
	if e.Dir == "" {
		e.setup.Storage = string(cluster.StorageMemory)
		return run()
	}
	e.setup.Storage = cluster.StorageWAL.In(e.Dir)
	end, err := r.Durable(e.Dir, func() { e.loop.Wake() })
	if err != nil {
		return err
	}
	return errors.Join(run(), end())
}

// Measure runs the client, with a load that has a duration. At the address of a follower it is
// that follower too. If ctx ends after the warm-up, it returns the report so far, and the cause as
// its error.
func (e *FloorEnd) Measure(ctx context.Context, l *Load) (*bench.Report, error) {
	if e.place == 0 {
		return nil, fmt.Errorf("%s is the address of the first acceptor too: the floor needs a "+
			"client with another", e.local.Key)
	}
	client, err := bench.NewFloorClient(l.config(uint64(e.local.Nodes[0].ID)),
		e.file.Batch != cluster.BatchOff, e.port, e.replicas, func() { e.loop.Stop() })
	if err != nil {
		return nil, err
	}
	client.Clock, client.Survey = dataplane.Now, e.survey
	run := func() error { return e.run(ctx, client, client.Stop) }
	if e.place > 0 {
		err = e.storing(client.AddFollower(), run)
	} else {
		err = run()
	}
	if err != nil {
		return nil, err
	}
	r, err := client.Report(e.names)
	if err != nil || r.Values == 0 && ctx.Err() != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	r.Acceptors = len(e.file.FirstAcceptors())
	for i := range r.Nodes {
		r.Nodes[i].Name = cmp.Or(e.roles[i], r.Nodes[i].Name)
	}
	return r, context.Cause(ctx)
}

// Sweep is Measure for each step of a sweep that begins with a load.
func (e *FloorEnd) Sweep(ctx context.Context, s *LoadSweep, first Load) error {
	err := s.plan(first, paxos.MaxSessions)
	for err == nil && !s.over {
		var r *bench.Report
		r, err = e.Measure(ctx, new(s.next()))
		if err == nil {
			err = s.add(bench.FloorSystem, r)
		}
	}
	return err
}

// survey describes this process. It runs on the loop.
func (e *FloorEnd) survey() *loopsurvey.Survey {
	s := &loopsurvey.Survey{Incarnation: uint64(os.Getpid()), Setup: e.setup}
	s.ReadLoop(e.loop, e.port)
	s.ReadCounters()
	return s
}

// run runs the loop. When ctx ends it calls drain on the loop, or stops the loop if drain is nil.
func (e *FloorEnd) run(ctx context.Context, task dataplane.Task, drain func()) (err error) {
	e.loop, err = newLoop("floor", e.local.Idle, e.local.Core, e.port, task)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() {
		if drain == nil || e.loop.Inspect(drain) != nil {
			e.loop.Stop()
		}
	})()
	return e.loop.Run()
}
