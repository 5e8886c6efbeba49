package server

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/eventloop"
	"wirepaxos/cmd/paxoskv/internal/sentinel"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/replica"
)

// Config says how a server treats its clients.
type Config struct {
	Node      uint16 // of the replica
	Quorum    int    // size of a majority, until the replica knows the membership
	Password  string // "": clients need none
	MaxMemory uint64 // bytes above which writes may get OOM, or AutoMemory; 0: no limit
	Sharers   int    // replicas that share the memory of the machine or cgroup; 0 counts as 1
	Gauge     Gauge  // nil: the memory of the process is not measured
	Primary   string // the master name that clients ask a Sentinel for
	Address   string // advertised host:port; an empty host means any local address
	TLS       bool   // clients connect with TLS
	Durable   bool   // the log is on disks
	Version   string
	Warn      func(format string, args ...any)

	SentinelAddress, ReadOnlyAddress string // like Address, of the ports in ports.go; "": none
	// Alone means that clients cannot reach the other replicas, so this one advertises itself as
	// the master.
	Alone bool

	secrets     *secrets          // nil: only Password is accepted
	firstLimits *limits           // nil: defaultLimits
	info        func(line string) // logs a line that is no warning; may be nil
	readFiles   func() sys.Files  // nil: sys.ReadFiles
}

// Server serves clients from a replica.
type Server struct {
	Config
	// Store is the state machine to open the replica with.
	Store *store.Store

	replica  *replica.Replica
	loop     *eventloop.Loop // nil: all connections stay with their goroutines
	serving  chan struct{}   // closed once there is a replica
	quorum   quorum
	others   others
	registry registry
	clock    wallClock
	disks    disks
	waiters  waiters
	pause    atomic.Pointer[pause]
	pausing  sync.Mutex            // orders the changes of pause
	stall    atomic.Pointer[error] // see stalled
	draining atomic.Bool           // see shutDown
	level    atomic.Uint32         // the feature level of the last log entry
	started  time.Time
	ended    context.Context
	end      context.CancelCauseFunc
	running  sync.WaitGroup

	onLoop     atomic.Int64 // commands that the loop has answered
	heartbeats atomic.Int64 // open heartbeat connections
	exports    atomic.Int64 // exports in progress

	limits  atomic.Pointer[limits]
	door    door
	buffers buffers
	sizes   sizes
	board   board
	slowLog slowLog

	gcScheduler gcScheduler
	tracker     tracker
	cork        cork

	endpoint     // shared by the main and read-only ports
	sentinelPort endpoint
	sentinel     *sentinel.Sentinel
}

// New returns a server. The caller opens a replica with its Store, and then calls Serve.
func New(c Config) *Server {
	s := &Server{Config: c, Store: store.New(), started: time.Now(), serving: make(chan struct{})}
	s.gcScheduler.Store, s.Store.Indexed = s.Store, true
	s.gcScheduler.applying = make(chan int, 1)
	s.ended, s.end = context.WithCancelCause(context.Background())
	s.quorum.found = make(chan struct{}, 1)
	s.quorum.timeout.Store(int64(probeTimeout))
	s.sentinel = s.newSentinel()
	s.quorum.lose(errLoading)
	s.Store.Publish, s.Store.Claimed = s.published, s.sentinel.Claimed
	s.Store.Applied, s.tracker.cork = s.applied, &s.cork
	s.waiters.attach(s.Store, c.Node, func(fn func()) { s.replica.Peek(fn) })
	s.Store.ClockBound, s.Store.Posted = s.clockBound, s.posted
	s.initClock()
	s.initNotes()
	s.initRegistry()
	if s.readFiles == nil {
		s.readFiles = sys.ReadFiles
	}
	s.limits.Store(orDefault(c.firstLimits))
	s.buffers.init()
	s.tracker.account = &s.buffers.account
	s.sizes.wake = make(chan struct{}, 1)
	s.readMemory()
	s.fitMaxMemory()
	s.buffers.maxMemory.Store(int64(s.defaultMaxMemory()))
	s.fitBuffers()
	return s
}

// applied is Store.Applied. It clears a stall before the command's reply leaves, since the replica
// reports the end of a stall only at its next sample.
func (s *Server) applied() {
	s.cork.flush()
	s.chargeReplicated()
	if level := s.Store.AppliedLevel(); level != s.level.Load() {
		s.level.Store(level)
		wait.Wake(s.others.reannounce) // for renewBound
		wait.Wake(s.registry.wake)
		wait.Wake(s.sizes.wake)
	}
	if s.stalled() != nil {
		s.stall.Store(nil)
	}
}

// Serve answers clients until Close, or until the replica ends. It returns why it ended, or nil
// after Close. Listeners and replica are closed then.
func (s *Server) Serve(r *replica.Replica, listeners ...net.Listener) error {
	s.replica = r
	if s.loop != nil {
		s.loop.Replica = r
	}
	close(s.serving)
	s.obeyPause(true)
	s.running.Go(s.answerQueries)
	s.running.Go(s.watchDisks)
	s.running.Go(s.watchQuorum)
	s.running.Go(s.sentinel.Run)
	s.running.Go(s.returnSpace)
	s.running.Go(s.expireKeys)
	s.running.Go(s.cancelAbandoned)
	s.running.Go(s.sample)
	s.running.Go(s.watchClock)
	s.running.Go(s.payDebts)
	s.running.Go(s.renewBound)
	s.running.Go(s.postSize)
	s.running.Go(s.register)
	s.running.Go(s.dropDeadSubscribers)
	s.running.Go(s.watchClients)
	for _, l := range listeners {
		to := &s.endpoint
		if _, is := l.(sentinelListener); is {
			to = &s.sentinelPort
		}
		s.running.Go(func() { s.accept(l, to) })
	}
	<-s.ended.Done()
	for _, l := range listeners {
		l.Close()
	}
	for _, c := range s.allClients() {
		c.Close()
	}
	err := r.Close()
	if s.loop != nil {
		s.loop.Close()
	}
	s.running.Wait()
	switch cause := context.Cause(s.ended); {
	case cause == context.Canceled:
		return err
	case err == nil:
		return cause
	default:
		return fmt.Errorf("%w: %w", cause, err)
	}
}

// Close ends Serve.
func (s *Server) Close() { s.end(nil) }
