package node

import (
	"io"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
)

// Service is a replicated state machine as its node sees it. Package replica implements it, and a
// wrapper embeds that implementation, so that it passes on whatever it does not watch. The loop
// calls the methods below, so none may block.
type Service interface {
	Reader
	State
	storage.Service

	// Deliver and Takes are as in Spec.
	Deliver(d *paxos.Delivery)
	Takes(n int) bool
	// AnnounceSnapshot says that the next Checkpoint is for another learner.
	AnnounceSnapshot()
	// AnnounceBackup says that it is for a backup, which no earlier release reads.
	AnnounceBackup()
	// Client returns the client that submits the service's values, or nil.
	Client() *ClientSpec

	// Exclude gets the reason why the node serves nothing, or nil when it is a member again. The
	// service refuses its clients meanwhile.
	Exclude(why error)
	// SetCutOff says whether the node is cut off from the leader. The service can then send its
	// clients to other members.
	SetCutOff(bool)
	// HearClock gets the Unix time in another voter's health report.
	HearClock(now paxos.Time, from paxos.NodeID, showed paxos.Time)
	// Stalled reports whether the state machine hangs, or is far behind its learner.
	Stalled() bool
	// Verified returns nil if the state has no digest.
	Verified() verify.Machine
	// Callee returns nil if the service takes no remote calls.
	Callee() call.Callee
}

// snapshots is the State of a service for its snapshot transfers.
type snapshots struct{ Service }

func (s snapshots) Checkpoint() func(io.Writer) error {
	s.AnnounceSnapshot()
	return s.Service.Checkpoint()
}

// Backup implements app.Archive.
func (s snapshots) Backup() func(io.Writer) error {
	s.AnnounceBackup()
	return s.Service.Checkpoint()
}

// application is what a learner runs: a service, or the functions of a bare log. Any field may be
// nil.
type application struct {
	deliver func(d *paxos.Delivery)
	takes   func(n int) bool
	state   State
	reader  Reader
}

func (s *Spec) applicationOf(id paxos.NodeID) (a application) {
	if s.Service != nil {
		return application{s.Service.Deliver, s.Service.Takes, s.Service, s.Service}
	}
	if deliver := s.Deliver; deliver != nil {
		a.deliver = func(d *paxos.Delivery) { deliver(id, d) }
		a.takes = s.Takes
	}
	if s.States != nil {
		a.state = s.States(id)
	}
	if s.Readers != nil {
		a.reader = s.Readers(id)
	}
	return a
}

// clientSpec returns the description of the client nodes, or nil if they submit nothing.
func (s *Spec) clientSpec() *ClientSpec {
	if s.Service != nil {
		return s.Service.Client()
	}
	return s.Client
}
