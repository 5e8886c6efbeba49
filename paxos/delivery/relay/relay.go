// Package relay offers the log of a local learner to Redis clients, as a stream. It serves only
// this module's programs; users run `wirepaxos relay`.
//
// Each client has two goroutines: one reads its commands (connection.go), the other one answers
// them (commands.go). Reads copy from the shared memory that package delivery maps (stream.go). All
// clients that wait for new values share one sleeper. When the learner restarts, the relay opens
// its next log, and clients notice nothing but what was lost.
package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"wirepaxos/internal/connlimit"
	"wirepaxos/internal/loopback"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/delivery"
)

// UsualAddress is the default listen address.
const UsualAddress = "127.0.0.1:6380"

// Config describes a relay.
type Config struct {
	Dir    string // as in delivery.Open
	Ring   string // the name of the log
	Listen string // address; without a host 127.0.0.1, which includes ::1
}

// maxClients bounds the connections, as Redis does by default. The limit on files may be lower.
const maxClients = 10_000

// leakedAfter is the idle time after which a client gives way to a new one, if no place is free.
const leakedAfter = time.Minute

// Relay serves one log.
type Relay struct {
	config   Config
	listener *connlimit.Listener
	ctx      context.Context // of Run
	running  sync.WaitGroup

	// lock guards log: read-locked to use it, write-locked to replace it.
	lock sync.RWMutex
	log  *delivery.Log

	sleeping sync.Mutex
	arrived  chan struct{} // closed when something has arrived; nil: nobody waits
}

// Open opens the log and listens.
func Open(c Config) (*Relay, error) { return OpenContext(context.Background(), c) }

// OpenContext is Open with a limit on the wait for a log that its learner is making.
func OpenContext(ctx context.Context, c Config) (*Relay, error) {
	host, port, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return nil, fmt.Errorf("--listen %s: %w: want HOST:PORT", c.Listen, err)
	}
	host = cmp.Or(host, "127.0.0.1")
	l, err := delivery.OpenContext(ctx, c.Dir, c.Ring)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("--listen %s: %w", c.Listen, err), l.Close())
	}
	listener = loopback.WithTwin(listener)
	limited := &connlimit.Listener{Listener: listener, Grace: leakedAfter,
		Max:     func() int { return min(maxClients, sys.ReadFiles().Clients) },
		Refusal: "-ERR max number of clients reached\r\n"}
	return &Relay{config: c, log: l, listener: limited}, nil
}

// Addr returns the address on which the relay listens.
func (r *Relay) Addr() net.Addr { return r.listener.Addr() }

// Run serves clients until the context ends. The error is nil then.
func (r *Relay) Run(outer context.Context) error {
	ctx, stop := context.WithCancelCause(outer)
	defer stop(nil)
	r.ctx = ctx
	defer context.AfterFunc(ctx, func() { r.listener.Close() })()
	r.running.Go(func() {
		if err := r.follow(ctx); ctx.Err() == nil {
			stop(err)
		}
	})
	r.accept(ctx)
	var err error
	if outer.Err() == nil {
		err = context.Cause(ctx)
	}
	r.running.Wait()
	return errors.Join(err, r.log.Close())
}

// accept serves each client on goroutines of its own.
func (r *Relay) accept(ctx context.Context) {
	for {
		socket, err := r.listener.Accept()
		if err != nil { // it was closed because ctx has ended
			return
		}
		r.running.Go(func() { r.serve(ctx, socket.(*connlimit.Conn)) })
	}
}

// pollInterval is the interval for polling whether the log has ended, which costs one load.
const pollInterval = 50 * time.Millisecond

// follow opens the next log whenever one has ended.
func (r *Relay) follow(ctx context.Context) error {
	for {
		if wait.Sleep(ctx, pollInterval) != nil {
			return nil
		}
		if !r.log.Ended() {
			continue
		}
		next, err := r.log.Reopen(ctx)
		if errors.Is(err, delivery.ErrOtherHistory) { // each client's id names its own
			next, err = delivery.OpenContext(ctx, r.config.Dir, r.config.Ring)
		}
		if err != nil {
			return err
		}
		r.lock.Lock()
		old := r.log
		r.log = next
		r.lock.Unlock()
		if err := old.Close(); err != nil {
			return err
		}
	}
}

// end returns the next position to be written.
func (r *Relay) end() bound {
	r.lock.RLock()
	defer r.lock.RUnlock()
	_, next := r.log.Bounds()
	return bound{next, r.log.HistoryBefore(next)}
}

// extent is what a read depends on.
type extent struct {
	log            *delivery.Log
	next, revision uint64
}

func (r *Relay) extent() extent {
	r.lock.RLock()
	defer r.lock.RUnlock()
	_, next := r.log.Bounds()
	return extent{r.log, next, r.log.Revision()}
}

// wait returns when the log differs from what was seen, when the context ends, and sometimes
// spuriously. Any number of goroutines may wait, and one thread sleeps for all of them.
func (r *Relay) wait(ctx context.Context, seen extent) {
	r.sleeping.Lock()
	if r.arrived == nil {
		r.arrived = make(chan struct{})
		now := r.extent()
		r.running.Go(func() { r.sleep(now) })
	}
	arrived := r.arrived
	r.sleeping.Unlock()
	if r.extent() != seen {
		return // the news arrived before sleep began to wait
	}
	select {
	case <-arrived:
	case <-ctx.Done():
	}
}

// sleep blocks until the log has changed or ended, then wakes all callers of wait.
func (r *Relay) sleep(from extent) {
	r.lock.RLock()
	ended := r.log.Ended()
	if r.log == from.log {
		_ = r.log.WaitForNews(r.ctx, from.next, from.revision) // the waiters check for themselves
	}
	r.lock.RUnlock()
	if ended { // avoid spinning until the next log is opened
		time.Sleep(pollInterval)
	}
	r.sleeping.Lock()
	close(r.arrived)
	r.arrived = nil
	r.sleeping.Unlock()
}
