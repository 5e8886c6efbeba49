package replica

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/verify"
)

// VerifiedMachine is a Machine whose state the replicas compare. See "Verification" in the
// package's description.
type VerifiedMachine interface {
	Machine
	// Digest freezes the state and returns. write runs once, during later calls of Apply and
	// Checkpoint, and returns the first error of w. Replicas that have applied the same commands
	// must write the same bytes, whichever version they run and whether or not they were restored.
	// Digest can return Checkpoint() if checkpoints meet that rule, and two can be frozen at once.
	Digest() (write func(io.Writer) error)
}

// digests hashes the state of a VerifiedMachine at each marker in the log, for verify.Machine. A
// marker requests a consistency check: kindVerify, then the replica whose state to keep, or 0.
type digests struct {
	machine  VerifiedMachine // nil: the state machine has no digest
	applier  *applier
	queue    *queue
	interval paxos.Time
	start    func(func()) // runs a digest off the loop

	// These belong to the loop.
	latest *digest
	marker *request // the last one that this replica has submitted
}

// digest is the hash of the state at one marker. The state machine writes to it.
type digest struct {
	check    verify.Check // belongs to the loop
	hash     xxhash.Digest
	done     atomic.Bool // hash is complete
	canceled atomic.Bool
	ended    chan struct{} // closed when the state machine's write has returned
}

var errCanceled = errors.New("replica: this digest is no longer needed")

func (d *digest) Write(b []byte) (int, error) {
	if d.canceled.Load() {
		return 0, errCanceled
	}
	return d.hash.Write(b)
}

// Interval implements verify.Machine.
func (s *digests) Interval() paxos.Time { return s.interval }

// Submit implements verify.Machine. Check requests do not pile up while there is no quorum.
func (s *digests) Submit(keep paxos.NodeID) {
	if s.marker != nil && keep == 0 {
		if _, _, ended := s.marker.ended(); !ended {
			return
		}
	}
	s.marker = newRequest(kindVerify, []byte{byte(keep)})
	s.marker.internal = true
	s.queue.append(s.marker, s.marker) // add would wake the loop, and that takes a lock
}

// Latest implements verify.Machine.
func (s *digests) Latest() verify.Check {
	d := s.latest
	if d == nil {
		return verify.Check{}
	}
	if !d.check.Done && d.done.Load() {
		d.check.Done, d.check.Digest = true, d.hash.Sum64()
	}
	return d.check
}

// Refuse implements verify.Machine.
func (s *digests) Refuse(why *paxos.Event) {
	if why == nil {
		s.queue.refuse(byState, nil, false)
		return
	}
	if why.Kind == paxos.EventDiverged {
		s.applier.events.isWrong.Store(true)
	}
	s.queue.refuse(byState, eventError{"this replica ", *why}, why.Kind == paxos.EventDiverged)
}

// eventError is an event as an error. Its text is made off the loop, which must not take locks.
type eventError struct {
	prefix string
	event  paxos.Event
}

func (e eventError) Error() string { return e.prefix + e.event.String() }

// deliver begins the digest for a consistency-check entry, and cancels an earlier digest. It runs
// on the loop. Entries that are replayed from disk at startup start no digest.
func (s *digests) deliver(slot int, marker *paxos.Delivery) {
	if slot != notOurs {
		s.queue.requests[slot].Swap(nil).finish(nil, nil)
	}
	if s.machine == nil || !s.applier.feeder.live || len(marker.Data) < kindSize+1 ||
		marker.Data[kindSize] >= paxos.MaxNodes {
		return
	}
	if s.latest != nil {
		s.latest.canceled.Store(true)
	}
	d := &digest{check: verify.Check{ID: marker.Position + 1, Instance: marker.Instance,
		Keep: paxos.NodeID(marker.Data[kindSize])}}
	s.latest = d
	s.applier.feeder.do(func() { s.freeze(d) })
}

// freeze runs at the consistency-check entry's position among the commands.
func (s *digests) freeze(d *digest) {
	s.applier.endDigest()
	if d.canceled.Load() || s.applier.mayBeAhead() {
		return
	}
	write := s.applier.withPrefix(s.machine.Digest(), forDigest)
	s.applier.digesting, d.ended = d, make(chan struct{})
	d.hash.Reset()
	s.start(func() {
		defer close(d.ended)
		if write(d) == nil {
			d.done.Store(true)
			s.queue.prompt()
		}
	})
}

// endDigest cancels any running digest, and waits until it no longer reads the state machine.
func (a *applier) endDigest() {
	if d := a.digesting; d != nil {
		d.canceled.Store(true)
		<-d.ended
		a.digesting = nil
	}
}
