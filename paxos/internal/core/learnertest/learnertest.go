// Package learnertest sets up the parts that the tests of a learner's other parts stand on.
package learnertest

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/level"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/register"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/votes"
	"wirepaxos/paxos/internal/core/wire"
)

// The learner's configured times.
const (
	Retry         wire.Time = 1e6
	LeaderTimeout wire.Time = 10e6
	Lease         wire.Time = 800e6
)

// Parts belong to node 1 of the replicas 1, 2 and 3, at time 0.
type Parts struct {
	Links    link.Table
	Group    group.View
	Window   votes.Window
	Register register.Registration
	Out      *outbox.Outbox
}

// New returns the parts of a learner that has heard nobody.
func New() *Parts {
	p := &Parts{Out: outbox.NewOutboxOf(256, 0)}
	ids, drops := []wire.NodeID{1, 2, 3}, new(uint64)
	p.Group = group.NewView(1, &wire.Members{Acceptors: ids, Proposers: ids, Learners: ids},
		&p.Links, 0, group.Timers{Retry: Retry, LeaderTimeout: LeaderTimeout, Lease: Lease})
	p.Window = votes.New(&p.Group, 1<<13, ring.New(1<<16), ring.NewReassembler(512, 512),
		votes.Drops{OutOfWindow: drops, StoreFull: drops, Forgotten: drops})
	p.Register = register.New(0, &p.Group, &p.Window, &level.State{}, 0, 64<<20)
	return p
}

// Heartbeat returns a heartbeat of leader 2, which the registration has heard.
func (p *Parts) Heartbeat(now wire.Time) *wire.Message {
	m := &wire.Message{Kind: wire.KindHeartbeat, From: 2, Ballot: wire.MakeBallot(1, 2)}
	p.Register.HearLeader(now, m)
	return m
}

// Sent empties the outbox, and returns its messages and their destinations.
func (p *Parts) Sent() (list []wire.Message, to wire.NodeSet) {
	for _, m := range p.Out.Now {
		list, to = append(list, m), to|wire.SetOf(m.To)
	}
	p.Out.Reset()
	return list, to
}
