package rig

import (
	"slices"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/host"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/wal"
)

// HostConfig says what a Host runs.
type HostConfig struct {
	Files []*cluster.File // one cluster file per group to run
	Nodes []uint16        // of one endpoint; over memory of any number
	// Spec returns the base node.Spec of a group. The Host fills in File, Nodes, Links and its
	// instrumentation hooks.
	Spec func(*cluster.File) node.Spec
	// Check enables test instrumentation: learners tally every delivery for Cluster.Check, and disk
	// hangs can be injected.
	Check   bool
	Sampled bool          // the tallied loads use Load.Sampled
	Stages  uint          // trace one value in this many through the roles; 0: none
	Client  *ClientConfig // what the client among Nodes does; nil: there is none
	// Ring is the shared-memory ring where the first learner of Nodes publishes its log; an empty
	// name disables it. With several groups the name gets the suffix -g and the group number. Other
	// processes submit through the client among Nodes.
	Ring delivery.Config
	// Padding includes the tallies in a learner's snapshot, padded by this many bytes. 0 leaves
	// them out.
	Padding uint
	// WriteTime is as in Config. It requires Check.
	WriteTime time.Duration
	// Machine, if not nil, creates a state machine for each loop with learners. It requires Check.
	Machine func() replica.Machine
}

// Host is a host.Host whose learners tally their deliveries, and whose clients submit loads.
type Host struct {
	*host.Host
	loops   []*hostLoop
	clients *clients // nil: there are none
}

// hostLoop is the nodes of one endpoint in one group.
type hostLoop struct {
	*host.Loop
	tallies map[paxos.NodeID]*bench.Tally // of its learners, if they are checked
	notes   *bench.StageNotes             // nil: no tracing
	client  *clientLoop                   // nil: no client runs here
	brake   *brake                        // nil: the disk cannot be made to hang

	follower  *replica.Follower // nil: no state machine
	stepEnded paxos.Time        // the latest traced step; owned by the loop
}

// OpenHost opens the ports of all loops. On an error nothing stays open.
func OpenHost(c HostConfig) (h *Host, err error) {
	h = &Host{}
	defer func() {
		if err != nil {
			h.closeHooks()
			h = nil
		}
	}()
	if c.Client != nil {
		h.clients = newClients(c.Client)
	}
	var all []*host.Loop
	for i, f := range c.Files {
		s := c.Spec(f)
		s.File, s.Nodes = f, c.Nodes
		loops, err := host.Loops(s)
		for _, one := range loops {
			l := &hostLoop{Loop: one}
			h.loops, all = append(h.loops, l), append(all, one)
			if err == nil {
				err = l.prepare(h, &c, i)
			}
		}
		if err != nil {
			return h, err
		}
	}
	if c.Ring.Name != "" {
		if err = host.Publish(all, c.Ring); err != nil {
			return h, err
		}
	}
	h.Host, err = host.Open(all)
	if err != nil {
		return h, err
	}
	for _, l := range h.loops {
		l.attach()
	}
	return h, nil
}

func isClient(f *cluster.File) func(id uint16) bool {
	return func(id uint16) bool {
		n, err := f.Node(id)
		return err == nil && n.Roles.Has(cluster.Client)
	}
}

// prepare adds the instrumentation hooks to the Spec of a loop of group i.
func (l *hostLoop) prepare(h *Host, c *HostConfig, i int) (err error) {
	s, f := &l.Spec, l.Spec.File
	if c.Client != nil && slices.ContainsFunc(s.Nodes, isClient(f)) {
		l.client, s.Client, err = h.clients.add(f, s.Nodes, i, len(c.Files) > 1)
		if err != nil {
			return err
		}
	}
	if c.Check {
		l.brake = &brake{}
		s.Disk = func(files wal.Store) wal.Store {
			return braked{files.(*wal.Files), l.brake, c.WriteTime}
		}
		l.tallies, err = newTallies(f, s.Nodes, c.Sampled)
		if err != nil {
			return err
		}
	}
	if len(l.tallies) > 0 {
		s.Deliver = func(id paxos.NodeID, d *paxos.Delivery) { l.tallies[id].Deliver(d) }
		s.AllowGaps = c.Padding == 0 // a tally tolerates a snapshot transfer
		s.Level = paxos.AnyLevel     // and supports any feature level
		s.States = func(id paxos.NodeID) node.State { return padded{l.tallies[id], c.Padding} }
		if c.Machine != nil {
			l.follow(c.Machine(), s)
		}
	}
	if c.Stages > 0 {
		return l.trace(c.Stages)
	}
	return nil
}

// attach instruments the open process and registers its control handlers.
func (l *hostLoop) attach() {
	l.Process.Roles(func(id paxos.NodeID, role any) {
		if r, ok := role.(*paxos.Learner); ok && l.tallies[id] != nil {
			l.tallies[id].CountTransfers(func() uint64 { return r.Counters.Transfers })
		}
	})
	l.Answers = map[string]control.Answer{
		"stages": control.NoWords(func() (any, error) { return stageReply{l.stages()}, nil }),
		"tally":  control.NoWords(func() (any, error) { return l.accounts(), nil }),
	}
	if l.client != nil {
		l.client.process = l.Process
		l.client.answer(l.Answers)
	}
	if l.brake != nil {
		l.Answers["disk"] = l.brake.answer
	}
}

// follow applies the learners' deliveries to a state machine after they are tallied.
func (l *hostLoop) follow(m replica.Machine, s *node.Spec) {
	l.follower = replica.Follow(m)
	account := s.Deliver
	s.Deliver = func(id paxos.NodeID, d *paxos.Delivery) {
		account(id, d)
		l.follower.Deliver(id, d)
	}
	s.Takes, s.Level = l.follower.Takes, 0
}

// newTallies creates a tally for each learner among the nodes.
func newTallies(f *cluster.File, ids []uint16,
	sampled bool) (map[paxos.NodeID]*bench.Tally, error) {
	all := map[paxos.NodeID]*bench.Tally{}
	for _, id := range ids {
		if n, err := f.Node(id); err != nil || !n.Roles.Has(cluster.Learner) {
			continue
		}
		tally, err := bench.NewTally(paxos.MaxSessions) // no load has more clients
		if err != nil {
			return nil, err
		}
		if sampled {
			tally.CheckSamples()
		} else {
			tally.CheckValues()
		}
		all[paxos.NodeID(id)] = tally
	}
	return all, nil
}

// Run runs the loops until Stop, or until one of them fails: that ends them all. With clients it
// ends when their loads have, unless Linger is set. systemd is told when all loops run.
func (h *Host) Run() error {
	if h.clients == nil {
		return h.Serve()
	}
	return h.clients.run(h)
}

// Close releases the resources of all loops.
func (h *Host) Close() {
	h.Host.Close()
	h.closeHooks()
}

// closeHooks releases what prepare made. No loop runs.
func (h *Host) closeHooks() {
	for _, l := range h.loops {
		if l.follower != nil {
			l.follower.Stop()
		}
	}
}

// stageReply is the answer to "stages".
type stageReply struct {
	Notes []bench.StageNote `json:"notes"`
}

// accounts copies the learners' tallies, between two cycles of the loop.
func (l *hostLoop) accounts() map[paxos.NodeID]bench.TallyReport {
	reports := map[paxos.NodeID]bench.TallyReport{}
	l.Process.Inspect(func() {
		for id, tally := range l.tallies {
			reports[id] = tally.Report()
		}
	})
	return reports
}

// stages copies the trace records, between two cycles of the loop.
func (l *hostLoop) stages() (notes []bench.StageNote) {
	if l.notes != nil {
		l.Process.Inspect(func() { notes = l.notes.Notes() })
	}
	return notes
}
