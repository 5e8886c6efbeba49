// Package transfer implements snapshot transfer: it sends the state of a learner and its
// application to another learner. It serves only this module's nodes and programs; applications use
// package replica.
//
//	sender                                             receiver
//	Checkpoint() freezes the state at an instance,     keeps its parts in a file,
//	write goes into a file             ── parts ──▶    checks them and calls Restore()
//	what it delivers from there on is
//	the tail, in memory or a file      ── parts ──▶    delivers it, until acceptors have the rest
//
// A receiver that has a state needs only what it missed. If the sender's log on disk reaches back
// that far, the snapshot has no checkpoint, and its tail begins with that log (history.go).
//
// Other goroutines do all that touches a file or the application's state: see wal.Work. The loop
// copies a few parts in each step, so votes, heartbeats and replies never wait. A sender serves one
// snapshot at a time, and any number of learners may fetch it.
//
// The application has one frozen state at a time, and none while it is restored. The journal's
// checkpoints need one too. Where the receiver has no application, or one that copes with gaps, the
// learner's part is all that is sent.
package transfer

import (
	"io"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// State is the state of an application. It has to be complete: what Deliver does may depend on
// nothing else.
type State interface {
	// Checkpoint freezes the state and returns at once. write runs later, exactly once, on another
	// goroutine and during Deliver. It returns the first error of w.
	// Checkpoint is not called again while write may still run.
	Checkpoint() (write func(io.Writer) error)
	// Restore replaces the state by one that write has written, here or in another process. It runs
	// before the loop, or on another goroutine; Deliver and write never run meanwhile. After an
	// error the next call is another Restore.
	Restore(r io.Reader) error
}

// Config configures a learner's snapshot transfers.
type Config struct {
	// Ahead reports whether State may have more than the learner has delivered, as a database may
	// after a start. nil: it never has.
	Ahead func() bool

	Learner paxos.NodeID
	Others  []paxos.NodeID
	State   State // nil: the learner has no application, or one that copes with gaps
	Scratch func() (Scratch, error)
	Token   uint64 // random id of the first snapshot
	MTU     int
	Retry   paxos.Time
	Lease   paxos.Time
	Start   func(*wal.Work) // runs the work on another goroutine

	// History returns the learner's log on disk from an instance on, or nil if it does not reach
	// that far. cheap says that a snapshot would be no better. History is nil without such a log.
	History func(from paxos.Instance) (h *wal.History, cheap bool)

	Links *link.Table // to the other nodes; nil: links have no limits
}

// Transfer sends a learner's snapshots to others, and receives one when the learner is behind. It
// belongs to the learner's loop.
type Transfer struct {
	sender   sender
	receiver receiver
	start    func(*wal.Work)
	links    *link.Table
	now      paxos.Time
	saved    bool // as in Disk
}

// pollNs is the polling interval while a transfer waits for the application, the disk or a link.
const pollNs = 100_000

// New makes a Transfer.
func New(c Config) *Transfer {
	x := &Transfer{start: c.Start, links: c.Links,
		sender: sender{state: c.State, scratch: c.Scratch, token: c.Token, history: c.History,
			isAhead: c.Ahead,
			part:    wire.StatePartSize(c.MTU), keep: c.Lease, rest: 4 * c.Retry},
		receiver: receiver{state: c.State, scratch: c.Scratch, others: slices.Clone(c.Others),
			retry: c.Retry, maxSilence: c.Lease, history: c.History, self: c.Learner},
	}
	x.sender.init(c.Learner)
	x.receiver.init(c.Learner)
	return x
}

func (x *Transfer) link(to paxos.NodeID) *link.State { return x.links.Of(uint16(to)) }

// Disk is the state of the learner's journal (its log of delivered values), if it has one.
type Disk struct {
	Saving bool // the application has a frozen state for the journal's checkpoint
	Saved  bool // all that the learner delivered is on disk, or there is no journal
}

// Step runs after each step of the learner, with that step's input and outbox. It returns when the
// next step is due, unless a message comes or Ready says so.
func (x *Transfer) Step(now paxos.Time, l *paxos.Learner, in []paxos.Message, out *paxos.Outbox,
	d Disk) (due paxos.Time) {
	x.now, x.saved = now, d.Saved
	x.receiver.step(x, l, in, out, !d.Saving && !x.sender.writes())
	x.sender.step(x, l, in, out, !d.Saving) // sees what the receiver has delivered
	return min(x.sender.due(now), x.receiver.due(now))
}

// Restrict limits snapshots while replicas differ. The learner sends none if withhold is set, and
// takes one only from sources; 0: from any learner.
func (x *Transfer) Restrict(withhold bool, sources paxos.NodeSet) {
	x.sender.withheld, x.receiver.sources = withhold, sources
}

// Idle reports whether no snapshot is being sent or received. Step then has nothing to do, unless
// the learner is behind or a request has arrived.
func (x *Transfer) Idle() bool { return x.sender.snapshot == nil && !x.Taking() }

// Writing reports whether the application has a frozen state for another learner.
func (x *Transfer) Writing() bool { return x.sender.writes() }

// Ready reports whether another goroutine has done something that the learner waits for.
func (x *Transfer) Ready() bool {
	return x.sender.store.Over() || x.sender.spill.Over() || x.sender.exchange.Over() ||
		x.receiver.exchange.Over() || x.receiver.check.Over() || x.receiver.restore.Over()
}

// Away reports whether the learner is catching up by snapshot, so that trimming need not wait for
// it.
func (x *Transfer) Away() bool { return x.receiver.lagging }

// Taking reports whether the learner is receiving a snapshot or its tail.
func (x *Transfer) Taking() bool { return x.receiver.stage != resting }

// Taken returns the number of snapshot bytes received so far.
func (x *Transfer) Taken() uint64 { return x.receiver.length + x.receiver.in.have }

// Trouble returns a health warning if an incoming snapshot cannot be written or installed, or "".
func (x *Transfer) Trouble() string { return x.FailedWork().Trouble() }

// FailedWork returns the work whose failure Trouble describes, or nil.
func (x *Transfer) FailedWork() *wal.Work {
	if !x.Taking() || x.receiver.stage == following { // a tail needs neither of these
		return nil
	}
	for _, w := range [...]*wal.Work{x.receiver.exchange, x.receiver.restore} {
		if w != nil && w.Err() != nil {
			return w
		}
	}
	return nil
}

// MayCheckpoint reports whether the journal may have a checkpoint of learner and application now.
// A learner that stopped at an unsupported feature level may know less than its checkpoint on disk.
// A learner whose log has forked keeps its files.
func (x *Transfer) MayCheckpoint(l *paxos.Learner) bool {
	return !x.sender.writes() && !l.Frozen() && !l.Ended() &&
		(!l.Behind() || x.receiver.stage == following)
}

// End cancels the file I/O. Call it after the loop has ended.
func (x *Transfer) End() {
	x.receiver.over.Store(true)
	if o := x.sender.snapshot; o != nil {
		o.over.Store(true)
	}
}

// Close closes the files, which nobody uses any more.
func (x *Transfer) Close() {
	x.start = func(w *wal.Work) { _ = w.Do() } // to close an unnamed file never fails
	x.receiver.discard(x)
	if o := x.sender.snapshot; o != nil {
		_ = o.close()
	}
}
