package node

import (
	"context"
	"sync"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

// Resumed reports whether all learners of the process started from state on disk, and no part of it
// was lost. It is safe for concurrent use.
func (p *Process) Resumed() bool {
	for _, r := range p.node.roles.learners {
		if r.journal == nil || !r.journal.Resumed {
			return false
		}
	}
	return true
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

// watchInterval is how long a node may go on after its log has failed or its directory was deleted.
const watchInterval = 500 * time.Millisecond

// watchDisks stops the loop if the node must end, and returns why: Node.Err says so, or a state
// directory or its lock was deleted or replaced. Otherwise it returns nil when ctx ends.
func (p *Process) watchDisks(ctx context.Context) error {
	if len(p.states) == 0 {
		return nil
	}
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := p.checkDisks(); err != nil {
			p.Stop()
			return err
		}
	}
}

func (p *Process) checkDisks() error {
	for _, s := range p.states {
		if err := s.CheckLock(); err != nil {
			return err
		}
	}
	for _, nodeLog := range p.node.disk.logs {
		// The space may be what another group's checkpoint needs.
		if nodeLog.PollSurplus() || nodeLog.WAL.IsShort(nodeLog.Store) {
			nodeLog.WAL.Shrink()
			p.logs.Wake(nodeLog.WAL)
			p.loop.Wake() // for a log in memory, that call may have done the loop's group commit
		}
	}
	return p.node.Err()
}

// RequestCheckpoint makes a checkpoint due for each learner with a log. It waits for the loop.
func (p *Process) RequestCheckpoint() {
	p.Inspect(func() {
		for _, r := range p.node.roles.learners {
			if r.journal != nil {
				r.journal.RequestCheckpoint()
			}
		}
		p.node.wakeRoles()
	})
}

// diskCheckInterval is the interval of reportDisks.
const diskCheckInterval = time.Second

// reportDisks logs each change in the health of a log's disk.
func (p *Process) reportDisks() {
	for _, r := range p.node.roles.withLog {
		s := p.node.subjectOf(r, dataplane.Now())
		before := diskFault(r.reported.Swap(uint32(s.disk)))
		switch {
		case s.disk == before || p.node.sharesLog(r):
		case s.disk == diskWorks:
			p.spec.warn("%v %d: its log in %s works again", r.kind, r.node, r.state.Dir())
		default:
			p.spec.warn("%s", diskWarning(s))
		}
	}
}

// FullDisk returns the first health warning whose cause is a full disk, or "". It waits for the
// loop as Status does.
func (p *Process) FullDisk() (warning string, err error) {
	if err := p.inspectOnce(func() { warning = p.node.fullDisk(dataplane.Now()) }); err != nil {
		return "", err
	}
	return warning, nil
}

// AnswerTrust answers the request "trust-log": the acceptors of this process end their doubt about
// their logs (paxos.Acceptor.Trust). It returns the ids of those that had one.
func (p *Process) AnswerTrust() (any, error) {
	var ids []paxos.NodeID
	p.Inspect(func() { ids = p.node.trust() })
	p.loop.Wake()
	for _, id := range ids {
		p.spec.warn("acceptor %d trusts its log, as an operator has asked: if its last write was "+
			"answered, that write may be lost", id)
	}
	return ids, nil
}
