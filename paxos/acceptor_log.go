package paxos

import "fmt"

// How a durable acceptor keeps what it must remember: Members.Durable says that it is one.
//
// A step puts a record of each promise and each vote into Outbox.Log, unless the log has it
// already. Outbox.After waits until that is on disk. A record that the log has no room for is a
// message that was lost: nothing changes, nobody is answered, and its sender repeats it.
//
// Trimming frees the log. It needs a leader, who needs promises, and then learners that deliver the
// instance at the low watermark. So these may use all of the room, and everything else leaves
// LogReserve to them.

const (
	// grantedLease is how long a restarted acceptor sends its votes to learners that it does not
	// know yet. They register again within an eighth of their lease.
	grantedLease Time = 2e9

	rewritePause Time = 1e6     // between two steps that rewrite
	rewriteBytes      = 1 << 16 // logged by each of them
)

// LogReserve returns the bytes of a log that only promises and the instance at the low watermark
// may use. largest is the length of the largest value.
func LogReserve(largest int) int { return 4 * LogSize(largest) }

// LargestBatch returns the length of the largest value that an acceptor of such a cluster stores.
func LargestBatch(mtu, maxValue int) int { return largestBatch(min(mtu, MaxMTU), maxValue) }

// hasRoom reports whether the log takes a record with n bytes of data.
func (a *Acceptor) hasRoom(n int, mayUseReserve bool, out *Outbox) bool {
	reserve := a.reserve
	if mayUseReserve {
		reserve = 0
	}
	if out.takes(n, reserve) {
		return true
	}
	a.Counters.LogFull++
	return false
}

// logAgain adds the record of a vote for a stored value. It leaves out the value, unless a rewrite
// is still to come to it: the log will then free where the value is.
func (a *Acceptor) logAgain(m *Message, s *acceptorSlot, out *Outbox) {
	r := Record{Kind: RecordAgain, Ballot: m.Ballot, Incarnation: m.FromIncarnation,
		Instance: m.Instance}
	if a.rewriting && m.Instance >= a.rewriteNext {
		r.Kind, r.Data = RecordAccept, a.values.get(s.at, s.length)
	}
	out.log(r)
}

// Restore makes a new acceptor continue from its log. Replay follows for each record, and then the
// first step.
func (a *Acceptor) Restore(s LogState) {
	a.promised, a.promisedTo, a.low = s.Promised, s.PromisedTo, max(a.low, s.Low)
	a.high = a.low
	a.seat, a.members, a.cfg.Identity = s.Seat, s.Members, s.Identity
	a.clock = keptClock{of: s.Clock, ahead: s.Time} // greet makes that relative to now
	a.restored, a.changing = true, a.low < a.members.From
}

// Replay takes a record from the log. Records come in the order in which they were logged. An error
// means that the log holds more than this acceptor is configured for.
func (a *Acceptor) Replay(r *Record) error {
	if !r.Kind.IsVote() || r.Instance < a.low {
		return nil // Restore was told of the others
	}
	if r.Instance-a.low > a.mask {
		return fmt.Errorf("the log holds instance %d, %d above the low watermark, and window is %d: "+
			"raise it to what it was", r.Instance, r.Instance-a.low, a.cfg.Window)
	}
	s := &a.slots[r.Instance&a.mask]
	if r.Kind == RecordAgain {
		if s.ballot == 0 || s.instance != r.Instance {
			return fmt.Errorf("the log has a vote in instance %d without its value", r.Instance)
		}
		s.ballot = r.Ballot
		return nil
	}
	if !a.values.fits(len(r.Data)) {
		a.values.compact(a.position)
		if !a.values.fits(len(r.Data)) {
			return fmt.Errorf("the log holds more values than value_bytes, %d, has room for: raise it "+
				"to what it was", a.cfg.ValueBytes)
		}
	}
	a.keep(s, &Message{Instance: r.Instance, Ballot: r.Ballot, Data: r.Data})
	return nil
}

// greet sends the votes of a restarted acceptor to all learners, until they have registered again.
// The log's clock goes on from where the log has it.
func (a *Acceptor) greet(now Time) {
	a.restored = false
	a.clock.ahead -= now
	for _, id := range a.cfg.Members.Learners {
		a.leases.grant(id, now, now+grantedLease)
	}
}

// Rewrite begins to log everything anew that the acceptor holds, so that the log can free what came
// before. It takes several steps; Rewriting reports whether it goes on.
func (a *Acceptor) Rewrite() { a.rewriting, a.rewriteNext = true, a.low }

// LimitRewrite says about how many bytes a rewrite may log in a step from now on. If it filled the
// log, there would be no room for votes until it has ended.
func (a *Acceptor) LimitRewrite(bytes int) { a.rewriteLess = max(0, rewriteBytes-bytes) }

// Rewriting reports whether a rewrite is under way.
func (a *Acceptor) Rewriting() bool { return a.rewriting }

// RewriteDue returns when the next step of a rewrite is due, for ever if there is none.
func (a *Acceptor) RewriteDue(now Time) Time {
	if !a.rewriting {
		return never
	}
	return now + rewritePause
}

// rewrite logs the next instances. Those above high are logged already: their votes came after
// Rewrite.
func (a *Acceptor) rewrite(out *Outbox) {
	i, end := max(a.rewriteNext, a.low), out.Room-(rewriteBytes-a.rewriteLess)
	for ; i < a.high && out.Room > end; i++ {
		s := a.slot(i)
		if s == nil {
			continue
		}
		if !a.hasRoom(int(s.length), true, out) {
			break
		}
		r := Record{Kind: RecordAccept, Ballot: s.ballot, Instance: i,
			Data: a.values.get(s.at, s.length)}
		if s.ballot == a.promised {
			r.Incarnation = a.promisedTo
		}
		out.log(r)
	}
	a.rewriteNext, a.rewriting = i, i < a.high
}
