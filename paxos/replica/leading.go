package replica

import (
	"context"
	"errors"
	"sync/atomic"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// Leads reports whether the proposer of this node believes that it leads. It never waits, and is
// false after Close.
func (r *Replica) Leads() bool {
	l := &r.leadership
	return leads(l.changes.Load()) && !l.ended.Load()
}

// Leading waits until this replica leads, for work that one replica should do. It returns a child
// of ctx that ends when that leadership does, or the replica. The error is that of ctx, or
// ErrClosed.
//
// Leadership is no lease: the context of a paused or isolated replica may end after another one has
// taken over. So fence the work. Submit a command that makes this replica the owner and returns its
// Command.Position. Send that number with the work, and have Apply, or the other system, reject a
// number below the highest that it has seen.
func (r *Replica) Leading(ctx context.Context) (context.Context, error) {
	for ctx.Err() == nil && !r.leadership.ended.Load() {
		t := r.leadership.term.Load()
		if leads(t.changes) && t.changes == r.leadership.changes.Load() {
			child, cancel := context.WithCancelCause(ctx)
			stop := context.AfterFunc(t.ctx, func() { cancel(errNotLeading) })
			context.AfterFunc(child, func() { stop() })
			return child, nil
		}
		select {
		case <-t.ctx.Done():
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return nil, r.whyClosed()
}

var errNotLeading = errors.New("this replica no longer leads")

// leadership tells other goroutines whether the node's proposer leads.
type leadership struct {
	proposer *paxos.Proposer // belongs to the loop; nil: the node has none
	changes  atomic.Uint64   // how often it began or ceased to lead
	changed  chan struct{}   // wakes run
	term     atomic.Pointer[term]
	ended    atomic.Bool
}

func leads(changes uint64) bool { return changes%2 == 1 }

// term is the time between two changes, as run sees it.
type term struct {
	changes uint64
	ctx     context.Context
}

// start follows the proposer of p, until the replica ends.
func (l *leadership) start(p *node.Process, ended <-chan struct{}) {
	p.Roles(func(_ paxos.NodeID, role any) {
		if proposer, ok := role.(*paxos.Proposer); ok {
			l.proposer = proposer
		}
	})
	l.changed = make(chan struct{}, 1)
	go l.run(l.begin(0), ended)
}

// observe runs on the loop, after each step of a role.
func (l *leadership) observe(s node.Stepped) {
	if s.Role == cluster.Proposer {
		_, now := l.proposer.Leading()
		l.set(now)
	}
}

// set runs on the loop, or after its end. It never blocks.
func (l *leadership) set(now bool) {
	if now == leads(l.changes.Load()) {
		return
	}
	l.changes.Add(1)
	wait.Wake(l.changed)
}

// run ends each term and begins the next, since the loop must not allocate or lock.
func (l *leadership) run(end context.CancelFunc, ended <-chan struct{}) {
	for {
		select {
		case <-l.changed:
			if changes := l.changes.Load(); changes != l.term.Load().changes {
				next := l.begin(changes)
				end()
				end = next
			}
		case <-ended:
			end()
			return
		}
	}
}

func (l *leadership) begin(changes uint64) (end context.CancelFunc) {
	ctx, end := context.WithCancel(context.Background())
	l.term.Store(&term{changes, ctx})
	return end
}
