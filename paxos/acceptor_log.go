package paxos

import (
	"bytes"
	"fmt"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// The write-ahead log of a durable acceptor (Members.Durable).
//
// A step adds a record to Outbox.Log for each new promise and vote. Outbox.After waits until those
// are on disk. If the WAL is full, the acceptor treats the message as lost: it changes nothing and
// does not answer, and the sender retries.
//
// Only trimming frees the WAL. Trimming needs a leader, and delivery of the instance at the low
// watermark. So promises and that instance may use the whole WAL, and all other records leave
// LogReserve free.

const (
	// grantedLease is how long a restarted acceptor sends its votes to learners that it does not
	// know yet. They register again within an eighth of their lease.
	grantedLease Time = 2e9

	rewritePause Time = 1e6     // between two steps that rewrite
	rewriteBytes      = 1 << 16 // logged by each of them
)

// LogReserve returns the bytes of a log that only promises and the instance at the low watermark
// may use. largest is the length of the largest value.
func LogReserve(largest int) int { return 4 * outbox.LogSize(largest) }

// walState is a durable acceptor's bookkeeping for its WAL.
type walState struct {
	durable     bool
	reserve     int  // see LogReserve
	changing    bool // the low watermark has not reached members.From yet
	restored    bool // Restore was called, and no step has run since
	clockLogged Time // when the clock was logged last
	rewriting   bool
	rewriteNext Instance // next instance to rewrite
	rewriteLess int      // a step rewrites this much less than rewriteBytes
}

// logFits reports whether the WAL has space for a record with n bytes of data.
func (a *Acceptor) logFits(n int, mayUseReserve bool, out *Outbox) bool {
	reserve := a.wal.reserve
	if mayUseReserve {
		reserve = 0
	}
	if outbox.LogFits(out, n, reserve) {
		return true
	}
	a.Counters.LogFull++
	return false
}

// logAgain logs a new vote for a stored value. It omits the value, unless a running rewrite has yet
// to reach the instance: the WAL will then free the record that holds the value.
func (a *Acceptor) logAgain(m *Message, s *acceptorSlot, out *Outbox) {
	r := Record{Kind: outbox.RecordAgain, Ballot: m.Ballot, Incarnation: m.FromIncarnation,
		Instance: m.Instance}
	if a.wal.rewriting && m.Instance >= a.wal.rewriteNext {
		r.Kind, r.Data = outbox.RecordAccept, a.values.Get(s.at, s.length)
	}
	outbox.Log(out, r)
}

// Holds reports whether the acceptor's last vote in an instance is for this batch.
func (a *Acceptor) Holds(i Instance, batch []byte) bool {
	s := a.slot(i)
	return s != nil && bytes.Equal(a.values.Get(s.at, s.length), batch)
}

// Restore makes a new acceptor continue from its log. Replay follows for each record, and then the
// first step.
func (a *Acceptor) Restore(s LogState) {
	a.promised = s.Promised
	a.promisedTo = s.PromisedTo
	a.low = max(a.low, s.Low)
	a.high = a.low
	a.joinEpoch = s.Seat
	a.members = s.Members
	a.cfg.Identity = s.Identity
	a.clock.Restore(s.Clock, s.Time)
	a.wal.restored, a.wal.changing = true, a.low < a.members.From
}

// Replay applies a record from the WAL. Records must come in log order. An error means that the WAL
// holds more instances than this acceptor is configured for, or is incomplete.
func (a *Acceptor) Replay(r *Record) error {
	if !r.Kind.IsVote() || r.Instance < a.low {
		return nil // Restore has already applied these records
	}
	if r.Instance-a.low > a.mask {
		return fmt.Errorf("the log holds instance %d, %d above the low watermark, and window is %d: "+
			"raise it to what it was", r.Instance, r.Instance-a.low, a.cfg.Window)
	}
	s := &a.slots[r.Instance&a.mask]
	if r.Kind == outbox.RecordAgain {
		if s.ballot == 0 || s.instance != r.Instance {
			return fmt.Errorf("the log has a vote in instance %d without its value", r.Instance)
		}
		s.ballot = r.Ballot
		return nil
	}
	if !a.values.Fits(len(r.Data)) {
		a.values.Compact(a.position)
	}
	for !a.values.Fits(len(r.Data)) { // value_bytes was higher when the votes were cast
		a.values.Grow(a.cfg.Memory, a.position)
	}
	a.keep(s, &Message{Instance: r.Instance, Ballot: r.Ballot, Data: r.Data})
	return nil
}

// resume runs in the first step after Restore. It grants every learner a lease, so that they get
// votes before they register again, and restarts the log clock at the logged time.
func (a *Acceptor) resume(now Time) {
	a.wal.restored = false
	a.clock.Resume(now)
	for _, id := range a.cfg.Members.Learners {
		a.leases.Grant(id, now, now+grantedLease)
	}
}

// Rewrite starts a WAL compaction: the acceptor logs all that it holds again, so that older records
// can be freed. It takes several steps; see Rewriting.
func (a *Acceptor) Rewrite() { a.wal.rewriting, a.wal.rewriteNext = true, a.low }

// LimitRewrite sets roughly how many bytes a rewrite may log per step. A rewrite that filled the
// WAL would block votes until it ends.
func (a *Acceptor) LimitRewrite(bytes int) { a.wal.rewriteLess = max(0, rewriteBytes-bytes) }

// Rewriting reports whether a rewrite is under way.
func (a *Acceptor) Rewriting() bool { return a.wal.rewriting }

// RewriteDue returns when the next step of a rewrite is due, or the maximum Time if none runs.
func (a *Acceptor) RewriteDue(now Time) Time {
	if !a.wal.rewriting {
		return wire.Never
	}
	return now + rewritePause
}

// rewrite logs the next instances. Those above high are logged already: their votes came after
// Rewrite.
func (a *Acceptor) rewrite(out *Outbox) {
	i, end := max(a.wal.rewriteNext, a.low), out.Room-(rewriteBytes-a.wal.rewriteLess)
	for ; i < a.high && out.Room > end; i++ {
		s := a.slot(i)
		if s == nil {
			continue
		}
		if !a.logFits(int(s.length), true, out) {
			break
		}
		r := Record{Kind: outbox.RecordAccept, Ballot: s.ballot, Instance: i,
			Data: a.values.Get(s.at, s.length)}
		if s.ballot == a.promised {
			r.Incarnation = a.promisedTo
		}
		outbox.Log(out, r)
	}
	a.wal.rewriteNext, a.wal.rewriting = i, i < a.high
}
