package sim

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/replica"
)

// In a timed profile each command of a replica also takes a lease, which only Expire ends. The
// checker "deadline" holds the replicas to what the library's guide promises:
//
//   - No lease ends early. Its time has passed since its command was submitted, by the fastest
//     clock that a machine may have.
//   - Every replica ends a lease between the same two commands, and at the same time of the log.
//   - Every lease ends, also if nobody submits a command.

// Features of timed profiles.
const (
	leasesEnded = "leases ended"
	leasesIdle  = "leases ended without commands"
	ticksSent   = "ticks"
	longTicks   = "ticks with several calls"
)

const (
	maxLease    = 400 * time.Millisecond
	maxPortions = 50
	// tickGraceNs is how long a replica.Passive waits for the leader's tick, and tickPauseNs is the
	// shortest time between two of its own.
	tickGraceNs, tickPauseNs = 250 * ms, 5 * ms
)

// timedApplication implements replica.DeadlineMachine.
type timedApplication struct {
	*application
	held []heldLease // the first to end comes first
}

type heldLease struct {
	Until    time.Duration
	Op       uint32 // that took it
	Portions uint32 // calls of Expire that it still needs
}

// leaseEnd is the point of the log at which a lease has ended.
type leaseEnd struct {
	commands uint64
	time     time.Duration
}

// stateMachine returns the state machine of the replica.
func (h *host) stateMachine() replica.Machine {
	if !h.m.w.profile.timed {
		return &h.app
	}
	h.timed = &timedApplication{application: &h.app}
	return h.timed
}

// leaseOf returns the length of the lease that an operation takes, and the calls that end it.
func leaseOf(op uint32) (length time.Duration, portions uint32) {
	r := newRandom(uint64(op), "lease")
	length = time.Duration(r.below(int64(maxLease)))
	if r.percent(2) {
		return length, maxPortions
	}
	return length, 1
}

// Apply implements replica.Machine.
func (a *timedApplication) Apply(c replica.Command) []byte {
	op := binary.LittleEndian.Uint32(c.Data)
	length, portions := leaseOf(op)
	l := heldLease{Until: c.Time + length, Op: op, Portions: portions}
	at, _ := slices.BinarySearchFunc(a.held, l,
		func(a, b heldLease) int { return cmp.Compare(a.Until, b.Until) })
	a.held = slices.Insert(a.held, at, l)
	return a.application.Apply(c)
}

// Deadline implements replica.DeadlineMachine.
func (a *timedApplication) Deadline() (at time.Duration, ok bool) {
	if len(a.held) == 0 {
		return 0, false
	}
	return a.held[0].Until, true
}

// Expire implements replica.DeadlineMachine. It stops at a lease that needs another call.
func (a *timedApplication) Expire(t replica.Tick) {
	if a.onLoop != nil && *a.onLoop {
		a.w.suite.Fail("replica", "Expire is called on the loop")
	}
	for len(a.held) > 0 && t.Passed(a.held[0].Until) {
		l := &a.held[0]
		l.Portions--
		if l.Portions > 0 {
			return
		}
		a.w.checkLeaseEnd(l.Op, leaseEnd{commands: a.applied, time: t.Time})
		a.held = a.held[1:]
	}
}

// Checkpoint implements replica.Machine.
func (a *timedApplication) Checkpoint() (write func(io.Writer) error) {
	registers, held := a.application.Checkpoint(), slices.Clone(a.held)
	return func(w io.Writer) error {
		return errors.Join(registers(w), binary.Write(w, binary.LittleEndian, uint32(len(held))),
			binary.Write(w, binary.LittleEndian, held))
	}
}

// Digest implements replica.VerifiedMachine.
func (a *timedApplication) Digest() (write func(io.Writer) error) { return a.Checkpoint() }

// Restore implements replica.Machine.
func (a *timedApplication) Restore(r io.Reader) error {
	var n uint32
	err := errors.Join(a.application.Restore(r), binary.Read(r, binary.LittleEndian, &n))
	if err != nil {
		return err
	}
	a.held = make([]heldLease, n)
	return binary.Read(r, binary.LittleEndian, a.held)
}

// checkLeaseEnd is called whenever a replica ends the lease of an operation.
func (w *world) checkLeaseEnd(op uint32, end leaseEnd) {
	o := &w.registry.ops[op]
	if o.leaseEnd != (leaseEnd{}) {
		if o.leaseEnd != end {
			w.suite.Fail("deadline", "the lease of operation %d ends at %+v and at %+v", op,
				o.leaseEnd, end)
		}
		return
	}
	o.leaseEnd = end
	w.features[leasesEnded]++
	fastest := clock{drift: maxDrift}
	lasted := time.Duration(fastest.local(w.now) - fastest.local(o.call))
	if length, _ := leaseOf(op); lasted < length {
		w.suite.Fail("deadline", "the lease of operation %d is for %v, and ends after %v", op,
			length, lasted)
	}
}

// countTick counts a replica's value that carries no command, if it is a tick.
func (w *world) countTick(value []byte) {
	if len(value) > 1 && value[1] == 't' {
		w.features[ticksSent]++
		w.features[longTicks] += uint64(len(value) - 2)
	}
}

// portionsLeft returns the most calls of Expire that any replica still needs.
func (w *world) portionsLeft() (most int64) {
	for _, m := range w.machines {
		if m.host == nil {
			continue
		}
		n := int64(0)
		for _, l := range m.host.timed.held {
			n += int64(l.Portions)
		}
		most = max(most, n)
	}
	return most
}

// awaitLeases checks that all leases end after the load has. Call it when the world is quiet.
func (w *world) awaitLeases() {
	bound := w.plan.recoveryBoundNs()
	w.await("all learners are level while leases are held", bound, w.settled)
	before := w.features[leasesEnded]
	bound += int64(maxLease) + wire.Tick + tickGraceNs + w.portionsLeft()*tickPauseNs
	w.await("every lease has ended", bound, func() bool { return w.portionsLeft() == 0 })
	w.features[leasesIdle] += w.features[leasesEnded] - before
}
