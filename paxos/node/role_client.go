package node

import (
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
)

// Source gives a client values to submit. The loop calls it, so no method may block.
type Source interface {
	// Done gets the outcome of each value. It may submit another.
	Done(now paxos.Time, o *client.Outcome)
	// Fill submits the values that are ready. It is called at the end of each step of the client.
	Fill(now paxos.Time, c *client.Client)
	// Deadline returns when Fill is due if nothing arrives.
	Deadline() paxos.Time
}

// clientRole steps a client together with its source.
type clientRole struct {
	*localRole
	*client.Client
	source Source
}

func (c *clientRole) Step(now paxos.Time, in []paxos.Message, out *paxos.Outbox) {
	c.Client.Step(now, in, out)
	c.source.Fill(now, c.Client)
	c.End()
}

func (c *clientRole) before(*Node) bool { return true }

func (c *clientRole) after(n *Node) bool {
	c.due = c.Deadline()
	if nodes := outbox.TakeAsked(c.out); nodes != 0 {
		n.net.Ask(nodes)
	}
	return false
}

func (c *clientRole) Deadline() paxos.Time { return min(c.Client.Deadline(), c.source.Deadline()) }

// timedClient is a client with a ClientSpec.Clock. It reads the clock after the step's answers
// have arrived, and before its values are submitted.
type timedClient struct {
	*clientRole
	clock func() paxos.Time
}

func (c *timedClient) Step(_ paxos.Time, in []paxos.Message, out *paxos.Outbox) {
	c.clientRole.Step(c.clock(), in, out)
}

// addClient adds nothing for a client that has no values to submit.
func (n *Node) addClient(c *Config, l *localNode, s *statedir.State) error {
	spec, f := c.clientSpec(), c.File
	if spec == nil {
		return nil
	}
	m := f.Members()
	if spec.Proposer != 0 {
		if err := prefer(f, m.Proposers, spec.Proposer); err != nil {
			return err
		}
	}
	resume := spec.Resume
	if len(n.roles.clients) > 0 {
		resume = nil // the first client node resumes them
	}
	if err := n.checkResumed(l.id, resume); err != nil {
		return err
	}
	n.preferLocal(m.Proposers, spec.Proposer)
	n.preferLocal(m.Learners, 0)
	r, err := client.New(client.Config{
		Node: l.id, Proposers: m.Proposers, Learners: m.Learners,
		Sessions: spec.Sessions, Outstanding: spec.Outstanding, Unopened: spec.Unopened,
		MaxValue: spec.MaxValue, ClusterMax: config.MaxValue(f, n.mtu), MTU: n.mtu,
		OneValue: f.Batch == cluster.BatchOff, Retry: int64(f.Timing.ClientRetry),
		Lease: int64(f.Timing.Lease), Seed: c.Draw(), Done: spec.Source.Done,
		SessionIdle: paxos.Instance(f.SessionIdle), Resume: resume, TakeOver: spec.TakeOver,
		Reopen: spec.Reopen, Patient: spec.Patient, Keep: spec.Keep,
		NeverRan: func() string { return statedir.NeverRan(f) },
		Links:    &n.links, Pool: n.pool, Replicas: n.net.ClientReplicas(),
		LeaderTimeout: n.leaderTimeout, Commands: spec.Commands, Memory: c.Memory,
	}, c.Now)
	if err != nil {
		return err
	}
	n.roles.clients = append(n.roles.clients, r)
	l.client = &clientRole{Client: r, source: spec.Source}
	l.client.localRole = n.addRole(c, l, cluster.Client, l.client, s)
	if spec.Clock != nil {
		l.client.role = &timedClient{l.client, spec.Clock}
	}
	return nil
}

// checkResumed returns an error if a client with a per-client key tries to resume a session that
// another node opened. Proposers would refuse its values.
func (n *Node) checkResumed(id paxos.NodeID, resume []client.SessionID) error {
	for _, s := range resume {
		if owner := s.Client.Node(); owner != id && n.confined.Has(id) {
			return fmt.Errorf("session %v was opened by node %d, and with keys only that node may "+
				"resume it: do so there, or open new sessions here", s, owner)
		}
	}
	return nil
}

// prefer moves proposer id to the front of ids.
func prefer(f *cluster.File, ids []paxos.NodeID, id uint16) error {
	for i := range ids {
		if ids[i] == paxos.NodeID(id) {
			ids[0], ids[i] = ids[i], ids[0]
			return nil
		}
	}
	return fmt.Errorf("%s: node %d is no proposer: the proposers are %v", f.Name, id, ids)
}

// preferLocal moves a node of this loop, which is reached without a hop, to the front of ids unless
// another was asked for.
func (n *Node) preferLocal(ids []paxos.NodeID, asked uint16) {
	if asked != 0 {
		return
	}
	for i := range ids {
		if n.here.Has(ids[i]) {
			ids[0], ids[i] = ids[i], ids[0]
			return
		}
	}
}
