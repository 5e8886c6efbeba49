package paxos

import (
	"wirepaxos/paxos/internal/election"
	"wirepaxos/paxos/internal/group"
	"wirepaxos/paxos/internal/wire"
)

// Linearizable reads by read index, without a leader, lease or clock (Charapko, Ailijiang,
// Demirbas, "Linearizable Quorum Reads in Paxos", HotStorage 2019). PROTOCOL.md, "Reads", has the
// rule and its proof.
//
// The learner asks all acceptors for their high watermark. Once a quorum has answered, the highest
// answer is the read index of all reads that waited for that request. They may run when everything
// below the read index is delivered.

// reads is the state of a learner's read index requests.
type reads struct {
	request    uint64              // number of the latest request
	asking     bool                // no quorum has answered it yet
	wanted     bool                // reads wait for the next one
	epoch      Epoch               // of the membership that was asked
	joinEpochs [MaxAcceptors]Epoch // of the acceptors that answered; 0: no answer
	high       Instance            // the highest answer
	due        Time                // when to ask again
	wait       Time                // the next retry interval

	restart group.Restart
	early   bool // the request began before restart was over
	unsure  bool // it is early, and a restarted acceptor has answered it

	indexes [maxReadIndexes]readIndex // not yet reached, in ascending order
	n       int
	served  uint64 // reads of requests up to this one may run
}

// readIndex is the result of a request that a quorum has answered.
type readIndex struct {
	challenge uint64
	high      Instance // everything below has to be delivered
}

// maxReadIndexes limits the pending read indexes. Beyond it, the last two requests share the higher
// one.
const maxReadIndexes = 8

// Read requests a read index and returns the request's number. The read may run once Readable
// returns at least that number.
func (l *Learner) Read(now Time, out *Outbox) uint64 {
	r := &l.reads
	if r.asking {
		r.wanted = true
		return r.request + 1
	}
	l.requestReadIndex(now, out)
	return r.request
}

// Readable returns the highest request whose read index is delivered. Its reads see every write
// that completed before they began. It returns 0 while a snapshot is being installed.
func (l *Learner) Readable() uint64 {
	r := &l.reads
	if l.snapshot.frozen {
		return 0
	}
	for r.n > 0 && r.epoch == l.voters.Membership.Epoch && r.indexes[0].high <= l.next {
		r.served = r.indexes[0].challenge
		r.n = copy(r.indexes[:], r.indexes[1:r.n])
	}
	return r.served
}

// requestReadIndex sends a new request on behalf of all waiting reads.
func (l *Learner) requestReadIndex(now Time, out *Outbox) {
	r := &l.reads
	if r.epoch != l.voters.Membership.Epoch {
		r.n = 0 // the old voters may not know what the new ones have accepted
	}
	r.request++
	r.early, r.unsure = !r.restart.Over(), false
	r.asking, r.wanted, r.epoch = true, false, l.voters.Membership.Epoch
	r.joinEpochs, r.high, r.wait = [MaxAcceptors]Epoch{}, 0, l.cfg.Retry
	if rtt := l.register.rtt; rtt > 0 {
		r.wait = min(max(rttsPerRepair*rtt, LeastProbe), l.cfg.Retry)
	}
	l.sendReadRequest(now, out)
}

func (l *Learner) sendReadRequest(now Time, out *Outbox) {
	r := &l.reads
	quorum, _ := l.voters.PTOs(l.cfg.Links, l.cfg.Members.Acceptors)
	r.due, r.wait = now+max(r.wait, quorum), min(2*r.wait, l.cfg.Retry)
	for k, id := range l.cfg.Members.Acceptors {
		if l.voters.Votes(k) {
			wire.SetReadID(out.Send(KindRead, id), l.readID())
		}
	}
}

// readID identifies the latest request. It differs between runs of this node, so that late answers
// to an earlier run do not count.
func (l *Learner) readID() uint64 { return l.cfg.Seed + l.reads.request }

// onReadMark counts a read index reply under its sender's join epoch, like a vote (M4).
func (l *Learner) onReadMark(m *Message) {
	k, r := l.acceptor.Of(m.From), &l.reads
	if k < 0 || !r.asking || wire.ReadID(m) != l.readID() ||
		!l.ledger.Admit(k, m, &l.Counters.Reborn) {
		return
	}
	if first, until := l.voters.Span(k, m.FromSeat); first == until {
		return
	}
	r.joinEpochs[k] = max(r.joinEpochs[k], m.FromSeat)
	r.restart.Note(m)
	r.unsure = r.unsure || r.early && m.Flags&wire.FlagRestarted != 0
	r.high = max(r.high, m.High)
	l.high = max(l.high, m.High)
}

// tickReads completes a request that a quorum has answered and sends the next, or retries.
func (l *Learner) tickReads(now Time, out *Outbox) {
	r := &l.reads
	if r.epoch != l.voters.Membership.Epoch {
		l.requestReadIndex(now, out)
		return
	}
	if !r.asking {
		return
	}
	if r.unsure && r.restart.Over() { // that answer may be from before the leader's recovery
		l.requestReadIndex(now, out)
	} else if l.hasReadQuorum() && !l.awaitsVoters(now) {
		r.note(readIndex{r.request, r.high})
		r.asking, r.due = false, wire.Never
		if r.wanted {
			l.requestReadIndex(now, out)
		}
	} else if now >= r.due {
		l.sendReadRequest(now, out)
	}
}

// hasReadQuorum reports whether a quorum has answered in each membership that may govern an
// undelivered instance.
func (l *Learner) hasReadQuorum() bool {
	before, now := 0, 0
	for k, joinEpoch := range l.reads.joinEpochs {
		if joinEpoch == 0 {
			continue
		}
		if l.voters.Before[k] == joinEpoch {
			before++
		}
		if l.voters.Current[k] == joinEpoch {
			now++
		}
	}
	return now >= l.voters.QuorumNow &&
		(before >= l.voters.QuorumBefore || l.next >= l.voters.Membership.From)
}

// awaitsVoters reports whether a request goes on although a quorum has answered (S4). A learner
// waits longer than a proposer, so that no read misses a value which the first leader finds.
func (l *Learner) awaitsVoters(now Time) bool {
	r, missing := &l.reads, NodeSet(0)
	if !r.restart.Active() {
		return false
	}
	for k, id := range l.cfg.Members.Acceptors {
		if l.voters.NodesFrom(l.next).Has(id) && r.joinEpochs[k] == 0 {
			missing |= wire.SetOf(id)
		}
	}
	return r.restart.Waits(now, 2*group.RestartWait(l.cfg.Lease), missing)
}

// note adds a read index. It replaces those that are not lower: their reads began earlier, so the
// new index is valid for them too.
func (r *reads) note(m readIndex) {
	for r.n > 0 && (r.indexes[r.n-1].high >= m.high || r.n == maxReadIndexes) {
		r.n--
	}
	r.indexes[r.n] = m
	r.n++
}

// PathTimeout returns three probe timeouts of the path to the leader or to a quorum, whichever is
// longer. It is 0 on a LAN. A timeout for a read or a write should not be shorter.
func (l *Learner) PathTimeout() Time {
	quorum, _ := l.voters.PTOs(l.cfg.Links, l.cfg.Members.Acceptors)
	return group.PTOsPerTimeout * max(quorum, group.FarPTO(l.cfg.Links, l.leader))
}

// freshness tracks how stale a learner's state is. Only a leader with a quorum keeps sending
// heartbeats, and each carries the end of the log. So one measure covers both a lost quorum and a
// backlog.
type freshness struct {
	end    Instance // end of the log in a heartbeat, not yet seen delivered
	ballot Ballot   // of that heartbeat; 0: none has come
	heard  Time     // when it came

	known bool // the learner has reached the end that a heartbeat named
	asOf  Time // when the latest such heartbeat came
}

// note records a heartbeat of the leader. next is the delivered watermark.
func (f *freshness) note(now Time, b Ballot, end, next Instance) {
	reached := f.ballot != 0 && next >= f.end
	if reached {
		f.known, f.asOf = true, f.heard
	}
	if reached || f.ballot != b { // the log of a new leader may be shorter
		f.end, f.ballot, f.heard = end, b, now
	}
}

// Fresh reports whether the learner has delivered all that a leader had proposed two seconds ago,
// or four leader timeouts ago if that is longer. It is for health checks and does not make a read
// linearizable.
func (l *Learner) Fresh(now Time) bool {
	return l.fresh.known &&
		now-l.fresh.asOf < max(election.MaxStaleness, 4*l.cfg.LeaderTimeout, 4*l.PathTimeout())
}
