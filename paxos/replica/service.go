package replica

import (
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
	"wirepaxos/paxos/node"
)

// service is a replica as its node sees it, in a program and in the simulator. It implements
// node.Service. Its feeder has the methods that concern the state.
type service struct {
	*feeder
	core   *core
	queue  *queue
	reads  *reads
	client node.ClientSpec

	watchdog *watchdog      // nil in a Passive
	verified verify.Machine // nil: the state machine has no digest
	callee   *callee        // nil: the replica has no key

	behind  bool           // the learner needs a snapshot
	lags    bool           // it cannot keep up with the leader
	backlog paxos.Instance // by which it is known to lag
	ended   bool           // it has stopped for good
}

func (s *service) Deliver(d *paxos.Delivery) { s.core.deliver(d) }
func (s *service) Takes(n int) bool          { return s.takes(n) }
func (s *service) Client() *node.ClientSpec  { return &s.client }
func (s *service) Verified() verify.Machine  { return s.verified }
func (s *service) Exclude(why error)         { s.queue.refuse(byExclusion, why, true) }
func (s *service) SetCutOff(is bool)         { s.queue.cutOff.Store(is) }

func (s *service) HearClock(now paxos.Time, from paxos.NodeID, showed paxos.Time) {
	s.queue.voterClocks.hear(now, from, showed)
}

func (s *service) Stalled() bool {
	return s.watchdog != nil && (s.watchdog.current() != nil || s.watchdog.lags.Load())
}

func (s *service) Callee() call.Callee {
	if s.callee == nil {
		return nil
	}
	return s.callee
}

func (s *service) Database() storage.DiskState {
	if s.to.database.disk == nil {
		return nil
	}
	return diskState{s.feeder}
}

// Read follows the learner's state, and runs the reads and the remote queries.
func (s *service) Read(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) (due paxos.Time) {
	queue, reads := s.queue, s.reads
	reads.noteLearner(now, l)
	s.noteLearner(now, l)
	// A frozen learner has not installed its part of the snapshot yet.
	if queue.jumped.Load() && !l.Frozen() && !s.ended {
		queue.afterRestore(l)
		return now
	}
	if why := queue.refused(); why != nil {
		reads.fail(why)
		if s.callee != nil {
			s.callee.waiting.fail(why)
		}
		return never
	}
	due = reads.step(now, l, out)
	if deadlines := &s.to.deadlines; deadlines.mayTick() {
		grace := tickGrace + reads.pathTimeout.Load()
		level := l.Level().Library
		due = min(due, reads.ticker.step(now, l.Time(), grace, level, deadlines, queue))
	}
	if s.callee != nil {
		due = min(due, s.callee.stepQueries(now, l, out, reads.timeout))
	}
	return due
}

// noteLearner records how far the learner lags, and refuses all requests once it has ended.
func (s *service) noteLearner(now paxos.Time, l *paxos.Learner) {
	s.to.events.noteLearner(l)
	if ring := s.to.events.ring; ring != nil {
		isRestoring := l.Frozen() || s.queue.jumped.Load() || !s.queue.caughtUp.Load()
		ring.SetCatchingUp(isRestoring || !l.Fresh(now))
	}
	s.behind = l.Behind()
	s.backlog, s.lags = l.Backlog(now)
	if s.callee != nil {
		s.callee.frozen = l.Frozen()
	}
	if l.Ended() && !s.ended {
		s.ended = true
		why := l.Outdated()
		if l.Forked() {
			why = eventError{event: l.Fork()}
		}
		s.queue.refuse(byState, why, true)
	}
}

// explain returns why a command or a read gets no answer. trouble is the client's warning, which
// would blame the cluster for this replica's own lag.
func (s *service) explain(trouble string) string {
	switch {
	case s.behind:
		return "it is catching up, and waits for a snapshot"
	case s.backlog > 0:
		return fmt.Sprintf("it is catching up, and is %d instances behind: use another replica",
			s.backlog)
	case trouble == "" && s.queue.held.first != nil && s.queue.backlog.queued.sum() > 0:
		return overloaded
	case s.lags:
		return "it is behind a congested link to the leader: use another replica"
	case trouble == "" && s.reads.late:
		return "a read waits for the acceptors' disks, or for an earlier write"
	}
	return trouble
}
