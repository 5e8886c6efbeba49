package node

import (
	"fmt"
	"sync"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// firstRounds reserves a proposer's first ballot rounds before the loop runs, so that startup fails
// if the state directory is not writable.
func firstRounds(p *paxos.Proposer, s *cluster.State, block uint64) error {
	first, limit, err := s.ReserveRounds(1, block)
	if err != nil {
		return err
	}
	p.GrantRounds(first, limit)
	return nil
}

// prepareStateWrite sets what a role writes: an acceptor marks its state directory as that of a
// voter, and a proposer reserves another block of rounds.
func (s *localRole) prepareStateWrite(f *cluster.File, block uint64) {
	switch r := s.role.(type) {
	case *acceptorRole:
		if r.noVoteReason == "" && (r.durable == nil || !r.votedBefore) {
			r.unmarked, r.early = true, make([]paxos.Message, 0, paxos.MaxNodes)
			s.stateWrite = wal.NewWork(fmt.Sprintf("acceptor %d", s.node), "does not vote",
				func() error { return s.state.Mark() })
		}
	case *proposerRole:
		s.stateWrite = wal.NewWork(fmt.Sprintf("proposer %d", s.node), "cannot lead",
			func() (err error) {
				r.rounds.first, r.rounds.limit, err = s.state.ReserveRounds(r.rounds.atLeast, block)
				return err
			})
	}
}

// grantRounds reserves the rounds that a proposer asks for, and grants them once that is on disk.
func (n *Node) grantRounds(r *proposerRole, s *localRole) {
	atLeast, want := r.WantRounds()
	if !want {
		return
	}
	if !s.stateWrite.Running() {
		r.rounds.atLeast = atLeast
	}
	if s.stateWrite.Poll(n.now, n.startWrite) {
		r.GrantRounds(r.rounds.first, r.rounds.limit)
	}
}

// markVoter records in the state directory that the acceptor has voted, and reports whether that is
// on disk. Until then messages are dropped, and their senders retransmit. The mark forbids voting
// after a restart without a WAL, so it is written at the first message, not during a startup that
// may still fail. Registrations are kept: a learner does not repeat one that this node's proposer
// answered.
func (n *Node) markVoter(r *acceptorRole, s *localRole) bool {
	r.unmarked = len(s.inbox) == 0 || !s.stateWrite.Poll(n.now, n.startWrite)
	if !r.unmarked {
		s.inbox = append(s.inbox, r.early[:min(len(r.early), cap(s.inbox)-len(s.inbox))]...)
		return true
	}
	for _, m := range s.inbox {
		if m.Kind == paxos.KindHi && len(r.early) < cap(r.early) {
			m.Data = nil
			r.early = append(r.early, m)
		}
	}
	return false
}

// stateWarnings returns the health warnings about a role's state directory.
func (s *localRole) stateWarnings() (t warnings) {
	if s.log() != nil {
		t = append(t, logWarnings(s)...)
	}
	if text := s.stateWrite.Trouble(); text != "" {
		t = append(t, text)
	}
	return t
}

// stateWriter does the state writes of a process, each on a goroutine of its own: one may take
// seconds, and another role must not wait for it. It warns when a write begins to fail, and when it
// succeeds again.
type stateWriter struct {
	running sync.WaitGroup
	warn    func(format string, args ...any)
	wake    func() // wakes the loop
}

func (r *stateWriter) start(w *wal.Work) {
	r.running.Go(func() {
		w.Tell(r.warn)
		r.wake()
	})
}
