package paxos

import (
	"slices"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/repair"
	"wirepaxos/paxos/internal/core/wire"
)

// The acceptor's answers to requests about what it accepted: Prepare, Repeat (retransmission
// request) and Hi (learner registration).

// Limits on answers, so that no request causes a burst that overruns its sender. Package repair
// has those that a learner must know.
const (
	// A bound for all Repeats of one step together, so that repair does not hold up votes.
	repeatFrames = 256 // frames that carry values

	maxPendingRepeats = 1024 // Repeats that wait for link budget
)

// onPrepare answers phase 1a with the first pages of a promise. The proposer asks for the next, or
// for a lost one, by another Prepare of the same ballot.
func (a *Acceptor) onPrepare(now Time, m *Message, out *Outbox) {
	switch {
	case !a.proposer.OwnBallot(m):
		return
	case a.joinEpoch == 0:
		a.refuseToVote(m, out)
		return
	case a.outdated(m): // P1
		a.Counters.Preempted++
		a.preempt(m, out)
		return
	}
	a.tellMembers(m, out)
	if m.Ballot != a.promised {
		if a.wal.durable && !a.logFits(0, true, out) {
			return
		}
		a.promised, a.promisedTo = m.Ballot, m.FromIncarnation
		if a.wal.durable {
			outbox.Log(out,
				Record{Kind: outbox.RecordPromise, Ballot: m.Ballot,
					Incarnation: m.FromIncarnation})
		}
	}
	a.Counters.Prepares++
	a.hearPrepare(now, m)
	from := max(m.Instance, a.low)
	for page := 0; page < wire.PromisePages; page++ {
		next, last := a.promisePage(now, m, from, out)
		if last || next == from {
			return // the promise is complete, or the outbox is full
		}
		from = next
	}
}

// promisePage sends a page that lists every accepted instance in [from, next) (P3). last reports
// that nothing is accepted above.
//
// The first page of an answer covers everything from m.Instance, even if the low watermark is
// higher: what lies between is chosen, delivered and trimmed, as the page's Low says.
func (a *Acceptor) promisePage(now Time, m *Message, from Instance, out *Outbox) (next Instance,
	last bool) {
	list := out.Bytes(wire.Capacity(wire.KindPromise, a.cfg.MTU))
	if list == nil {
		return from, false
	}
	p := outbox.SendAfter(out, wire.KindPromise, m.From)
	n := 0
	for next = from; next < a.high && n+wire.PromiseEntrySize <= len(list); next++ {
		if s := a.slot(next); s != nil {
			sum := wire.Digest(a.values.Get(s.at, s.length))
			wire.PutPromiseEntry(list[n:],
				wire.PromiseEntry{Instance: next, Ballot: s.ballot, Digest: sum, Length: s.length})
			n += wire.PromiseEntrySize
		}
	}
	p.Flags = a.rollback.startFlag | a.doubt.flags
	if next >= a.high {
		last = true
		p.Flags |= wire.FlagLast
	}
	p.Ballot = m.Ballot
	p.Instance = from
	p.Until = next
	p.Low = a.low
	p.Data = list[:n]
	p.Epoch = a.members.Epoch
	p.Promised = a.clock.Ballot
	p.Age = a.clock.Read(now)
	if from == max(m.Instance, a.low) {
		p.Instance = m.Instance
	}
	return next, last
}

// onRepeat retransmits the votes for a range of instances, or with FlagValues the values. Each
// comes with the ballot at which it was accepted, never the promised one.
func (a *Acceptor) onRepeat(m *Message, out *Outbox) {
	if m.Instance < a.low {
		a.tellTrimmed(m.From, out)
	}
	from := max(m.Instance, a.low)
	until := min(m.Until, a.high, from+repair.MaxScanned)
	if m.Flags&wire.FlagValues == 0 { // the learner has turned to another acceptor
		a.pending = slices.DeleteFunc(a.pending,
			func(o pendingRepeat) bool { return o.to == m.From })
	} else if a.cfg.Links.Of(uint16(m.From)).Window > 0 {
		if len(a.pending) < cap(a.pending) {
			a.pending = append(a.pending, pendingRepeat{m.From, from, until})
		}
		return
	}
	stored := 0
	for i := from; i < until; i++ {
		a.repeated.scanned++
		if a.repeated.scanned > repair.MaxScannedAll {
			a.Counters.Deferred++
			break
		}
		s := a.slot(i)
		if s == nil {
			continue
		}
		if m.Flags&wire.FlagValues == 0 {
			a.Counters.Repeated++
			a.votes.add(a, m.From, s.ballot, i, out)
			continue
		}
		stored++
		if stored > repair.MaxStored {
			break
		}
		if !a.sendStored(m.From, i, s, out) {
			a.Counters.Deferred++
			break
		}
		a.Counters.Repeated++
	}
	a.votes.flush(a, out)
}

// pendingRepeat is the unsent rest of a request to retransmit values, on a link with a congestion
// window.
type pendingRepeat struct {
	to          NodeID
	from, until Instance
}

// sendPending answers pending retransmission requests in order, within the budgets of their links.
func (a *Acceptor) sendPending(out *Outbox) {
	var sent [MaxNodes]int
	for k := range a.pending {
		o := &a.pending[k]
		if o.from < a.low {
			a.tellTrimmed(o.to, out)
			o.from = a.low
		}
		l := a.cfg.Links.Of(uint16(o.to))
		for ; o.from < o.until && sent[o.to] < l.Budget(); o.from++ {
			s := a.slot(o.from)
			if s == nil {
				continue
			}
			if !a.sendStored(o.to, o.from, s, out) {
				a.repeated.more = true
				break
			}
			sent[o.to] += int(s.length) + wire.AcceptHeaderSize
			a.Counters.Repeated++
		}
	}
	a.pending = slices.DeleteFunc(a.pending,
		func(o pendingRepeat) bool { return o.from >= o.until })
}

// repeats counts the repair work of one step against its limits.
type repeats struct {
	frames, scanned int
	more            bool // a link has budget for more: the next step is due at once
}

// sendStored sends the value of a slot, in fragments if it is larger than a frame. It reports
// false, and sends nothing, if the value would exceed repeatFrames. The first value of a step is
// always sent, however large, or it could never be repaired.
func (a *Acceptor) sendStored(to NodeID, i Instance, s *acceptorSlot, out *Outbox) bool {
	n := wire.FrameCount(wire.KindStored, a.cfg.MTU, int(s.length))
	if a.repeated.frames > 0 && a.repeated.frames+n > repeatFrames {
		return false
	}
	a.repeated.frames += n
	value, size := a.values.Get(s.at, s.length), wire.FragmentSize(int(s.length), n)
	for k, first := 0, wire.FirstFragment(n, a.Counters.Repeated); k < n; k++ {
		at := (first + k) % n * size
		r := outbox.SendAfter(out, wire.KindStored, to)
		r.Ballot = s.ballot
		r.Instance = i
		r.Low = a.low
		r.Offset = uint32(at)
		r.Total = s.length
		r.Data = value[at:min(at+size, len(value))]
	}
	return true
}

// onHi registers a learner or renews its registration. Learners repeat it until they get the OK.
func (a *Acceptor) onHi(now Time, m *Message, out *Outbox) {
	if a.learner.Of(m.From) < 0 || m.Flags&wire.FlagClient != 0 {
		return
	}
	challenge := a.leases.Renew(now, m, out)
	if m.Flags&wire.FlagUpdate != 0 && challenge == 0 {
		return // a progress report for the leader on this node
	}
	ok := out.Send(wire.KindOK, m.From)
	ok.Low = a.low
	ok.High = a.high
	ok.Question = challenge
}
