package node

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/vmclock"
)

// A process that has resumed from a snapshot of its memory would repeat nonces, and vote although
// it has forgotten promises. So it sends nothing more, and ends. PROTOCOL.md, "Resumed processes".

// resumption is the state of that rule.
type resumption struct {
	why  atomic.Pointer[error] // nil: nothing shows that the process has resumed
	end  func()                // stops the loop; may be nil
	draw func() uint64         // Config.Draw

	generation *vmclock.Generation // may be nil
}

const resumedAdvice = "The process ends, since it would repeat nonces and may have forgotten " +
	"votes: restart it, and it rejoins by itself"

var errNewGeneration = errors.New("the kernel reports that this virtual machine was resumed " +
	"from a snapshot, or cloned. " + resumedAdvice)

// err is the part of Node.Err for a resumed process.
func (r *resumption) err() error {
	if why := r.why.Load(); why != nil {
		return *why
	}
	return nil
}

// hasHappened reports whether the process has resumed. Only the loop calls it.
func (r *resumption) hasHappened() bool {
	if r.generation.HasEnded() {
		r.note(errNewGeneration)
	}
	return r.why.Load() != nil
}

func (r *resumption) note(why error) {
	if r.why.CompareAndSwap(nil, &why) && r.end != nil {
		r.end()
	}
}

// NoteNewGeneration tells the node that its virtual machine has resumed from a snapshot. From its
// next cycle on it sends nothing, and Err says that it must restart. Any goroutine may call it.
func (n *Node) NoteNewGeneration() { n.resumption.note(errNewGeneration) }

// noteResumed handles a peer's proof that the process has resumed from a snapshot, which was taken
// at since or later.
//
// The rollback check of the next start compares only positions in the log. An acceptor that may
// have logged anything since the snapshot could pass it with other votes, so it gives up its vote
// here.
func (n *Node) noteResumed(by paxos.NodeID, since paxos.Time) {
	if n.resumption.err() != nil {
		return
	}
	n.audible = 0
	for _, r := range n.roles.durableAcceptors {
		if r.loggedAt < since || r.isHeld() {
			continue
		}
		r.out.Reset()
		r.durable.BeforeStep(r.Acceptor, r.out)
		r.DropVote(paxos.Incarnation(max(1, n.resumption.draw())), by, r.out)
		r.durable.AfterStep(r.Acceptor, r.out)
	}
	n.resumption.note(fmt.Errorf("node %d has received frames of this process that it has not "+
		"sent, so its machine was resumed from a snapshot of its memory. %s", by, resumedAdvice))
}

// cycleResumed is the cycle of a resumed process. It only finishes the writes of its logs.
func (n *Node) cycleResumed() int {
	n.net.Discard()
	n.startWriting()
	return 0
}

// deadlineResumed is the Deadline of a resumed process.
func (n *Node) deadlineResumed() paxos.Time {
	due := paxos.Time(math.MaxInt64)
	for _, l := range n.disk.logs {
		due = min(due, l.Deadline())
	}
	return due
}
