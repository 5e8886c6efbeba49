package paxos

import "wirepaxos/paxos/internal/core/wire"

// A volume can be detached by force and attached to another machine while its process lingers. That
// process casts no vote, since a vote needs a write. It must give no read index either, which would
// miss the votes of its successor. So an acceptor holds a lease on its disk, which each write
// renews, and a successor waits for the lease to end. PROTOCOL.md, "The disk lease".

const (
	// DiskLease is how long after the beginning of a successful write the disk counts as attached.
	// The processes that share a disk must agree on it, so it is no setting.
	DiskLease Time = 1e9

	// moveWait is how long a successor does not vote. The margin is for the rates of two clocks.
	moveWait = DiskLease + DiskLease/64
)

// diskLease is the acceptor's state of that lease.
type diskLease struct {
	until     Time // requests that arrive from then on wait for a write
	votesFrom Time // when the lease of a predecessor has surely ended
	askedAt   Time // when the latest request for a read index arrived; 0: none has
}

// NoteWrite tells the acceptor when its disk's latest successful write began. An acceptor for which
// it is never called needs no lease.
func (a *Acceptor) NoteWrite(began Time) { a.lease.until = began + DiskLease }

// AwaitPredecessor makes the acceptor cast no vote until the lease has ended that another process
// may have taken on its disk before now. It promises at once.
func (a *Acceptor) AwaitPredecessor(now Time) { a.lease.votesFrom = now + moveWait }

// VotesFrom returns when that wait ends, or 0 if there was none.
func (a *Acceptor) VotesFrom() Time { return a.lease.votesFrom }

// LastRead returns when the latest request for a read index arrived, or 0.
func (a *Acceptor) LastRead() Time { return a.lease.askedAt }

// ReadsWait reports whether a request for a read index waits for a write.
func (a *Acceptor) ReadsWait() bool { return a.readers.asked != 0 }

// readers holds each learner's latest unanswered read index request. See package reads.
type readers struct {
	asked   NodeSet
	tokens  [MaxNodes]uint64
	arrived [MaxNodes]Time
}

// onRead records a read index request. An acceptor without a vote may have lost accepted values, so
// it does not answer. A repetition keeps the first arrival, so that a slow write can cover it.
func (a *Acceptor) onRead(now Time, m *Message) {
	if a.joinEpoch == 0 || a.learner.Of(m.From) < 0 {
		return
	}
	r := &a.readers
	if !r.asked.Has(m.From) || r.tokens[m.From] != wire.ReadID(m) {
		r.arrived[m.From] = now
	}
	r.asked |= wire.SetOf(m.From)
	r.tokens[m.From] = wire.ReadID(m)
	if m.Flags&wire.FlagPing != 0 {
		r.arrived[m.From] = 0 // before the end of every lease
	} else {
		a.lease.askedAt = now
	}
}

// answerReads sends the high watermark to each learner whose request the lease covers (A1). It need
// not wait for its own records: a vote that a restart could lose has never been counted.
func (a *Acceptor) answerReads(out *Outbox) {
	for rest := a.readers.asked; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		if a.readers.arrived[id] >= a.lease.until {
			continue
		}
		a.readers.asked &^= wire.SetOf(id)
		m := out.Send(wire.KindReadMark, id)
		m.High, m.Flags = a.high, a.rollback.startFlag|a.doubt.flags
		wire.SetReadID(m, a.readers.tokens[id])
	}
}
