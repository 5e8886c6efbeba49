package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos/replica"
)

// quorum tracks whether this replica can reach a majority.
type quorum struct {
	state    atomic.Pointer[quorumContext]
	answered atomic.Uint64 // counts successful requests
	caughtUp atomic.Bool   // a probe has succeeded since the start
	timeout  atomic.Int64  // minimum probe timeout in ns: probeTimeout, except in tests
	found    chan struct{} // see awaitQuorum
	path     atomic.Int64  // the replica's PathTimeout, as of the last probe
}

// atLeast returns the timeout d, extended if the network path is slow or congested.
func (q *quorum) atLeast(d time.Duration) time.Duration {
	return max(d, 2*time.Duration(q.path.Load()))
}

// quorumContext is the context of requests. It is cancelled with a cause when the quorum is lost.
type quorumContext struct {
	context.Context
	end context.CancelCauseFunc
}

func (q *quorum) lose(why error) {
	ctx, end := context.WithCancelCause(context.Background())
	end(why)
	if before := q.state.Swap(&quorumContext{ctx, end}); before != nil {
		before.end(why)
	}
}

func (q *quorum) find() {
	q.caughtUp.Store(true)
	ctx, end := context.WithCancelCause(context.Background())
	q.state.Store(&quorumContext{ctx, end})
	wait.Wake(q.found)
}

// lost returns why there is no quorum, or nil if there is one.
func (q *quorum) lost() error { return context.Cause(q.state.Load()) }

// errLoading is the result of lost from startup until the first probe completes.
var errLoading = errors.New("this replica has just started")

func (s *Server) loading() bool { return s.quorum.lost() == errLoading }

// quorumSize returns how many acceptors are a majority. It follows changes of the membership.
func (s *Server) quorumSize() int {
	if s.loading() || s.replica == nil {
		return s.Quorum
	}
	return cmp.Or(s.replica.Quorum(), s.Quorum)
}

// mayReadStale reports whether READONLY clients may read the local state. It may be stale, but must
// not have diverged from the other replicas.
func (s *Server) mayReadStale() bool { return s.hasState() && s.replica.Refusal() == nil }

// hasState reports whether the local state is more than what was left after a loss.
func (s *Server) hasState() bool {
	return !s.loading() && (s.quorum.caughtUp.Load() || s.replica.Resumed())
}

// awaitQuorum waits for a quorum, at most for probeInterval. Only one goroutine may call it.
func (s *Server) awaitQuorum() {
	select {
	case <-s.quorum.found:
	case <-time.After(probeInterval):
	case <-s.ended.Done():
	}
}

// On a LAN a lost quorum is noticed within the sum of these. Clients get an answer in two seconds.
const (
	probeInterval = 400 * time.Millisecond
	probeTimeout  = 1400 * time.Millisecond
)

// watchQuorum probes the cluster with empty reads. A failed probe means that the
// quorum is lost. Reads need no leader, so a replica that is cut off from it counts as lost too.
func (s *Server) watchQuorum() {
	p := prober{
		read: s.replica.Ping,
		// Each peek at a hung store leaks a goroutine, so stop peeking once the quorum is lost.
		idle: func() bool { return s.quorum.lost() != nil || s.peek(func() {}) },
		timeout: func() time.Duration {
			s.quorum.path.Store(int64(s.replica.PathTimeout()))
			return s.quorum.atLeast(time.Duration(s.quorum.timeout.Load()))
		},
		answered: s.quorum.answered.Load,
		progress: func() uint64 {
			if s.loading() { // READONLY clients need not wait until the replica has caught up
				return 0
			}
			return s.replica.Progress()
		},
	}
	for s.ended.Err() == nil {
		err := cmp.Or(p.probe(s.ended), s.replica.CutOff())
		timedOut := errors.Is(err, context.Canceled)
		switch {
		case errors.Is(err, replica.ErrClosed):
			s.end(errors.New("the replica has ended"))
		case s.ended.Err() != nil:
		case err == nil && s.quorum.lost() != nil:
			s.clock.debt.incur()
			s.quorum.find()
			wait.Wake(s.clock.debt.wake)
			wait.Wake(s.registry.wake)
			wait.Wake(s.sizes.wake)
			s.sentinel.ChoosePrimary()
		case s.loading() && timedOut && !s.peek(func() {}):
			// The replica is installing a snapshot.
		case err != nil:
			s.quorum.lose(reason(err))
			s.sentinel.ChoosePrimary()
			s.tracker.Replaced() // every time, since a read may have completed meanwhile
		}
		if !timedOut { // a timeout has already waited
			s.sleep(probeInterval)
		}
	}
}

// prober is what a probe needs of the server.
type prober struct {
	read     func(context.Context) error
	timeout  func() time.Duration
	idle     func() bool   // reports whether the store could run a read now
	answered func() uint64 // counts the successful requests of clients
	progress func() uint64 // replica.Replica.Progress
}

// probe calls read, and gives up after a timeout without progress. The timeout counts ticks, and
// only while the store is idle. So neither a slow link or disk, nor a long request, nor a stalled
// process is mistaken for a lost quorum.
func (p *prober) probe(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered, progress := p.answered(), p.progress()
	answer, passed := make(chan error, 1), make(chan struct{}, 1)
	go func() { answer <- p.read(ctx) }()
	for waited, busy := time.Duration(0), 0; waited < p.timeout() && busy < maxBusyTicks; {
		select {
		case err := <-answer:
			return err
		case <-passed:
			return nil
		case <-time.After(peekTimeout):
		}
		idle := p.idle()
		answeredNow, progressNow := p.answered(), p.progress()
		switch {
		case answeredNow != answered:
			waited, busy = 0, 0
		case !idle:
			busy++
		case progressNow != progress:
			waited = 0
		default:
			waited += peekTimeout
		}
		if idle && waited == 0 {
			go p.readAgain(ctx, passed)
		}
		answered, progress = answeredNow, progressNow
	}
	cancel()
	return <-answer
}

// readAgain reads for one tick. A replica that lags shows progress only if a quorum goes on
// answering its reads.
func (p *prober) readAgain(ctx context.Context, passed chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	if p.read(ctx) == nil {
		wait.Wake(passed)
	}
}

// maxBusyTicks bounds how long a probe waits for a busy store, to about 40 seconds. A script with
// millions of commands takes seconds.
const maxBusyTicks = 200

// reason turns a probe's error into a message for clients.
func reason(err error) error {
	failure, ok := errors.AsType[*replica.Error](err)
	switch {
	case !ok:
		return err
	case failure.Cause != context.Canceled: // a permanent failure
		return failure.Cause
	}
	err = errors.New(cmp.Or(failure.Diagnosis, "this replica gets no answer from the cluster"))
	if failure.FullDisk != "" {
		err = fmt.Errorf("%w; %w", err, fullDisk(failure.FullDisk))
	}
	return err
}

// sleep returns earlier if the server ends.
func (s *Server) sleep(d time.Duration) { _ = wait.Sleep(s.ended, d) }
