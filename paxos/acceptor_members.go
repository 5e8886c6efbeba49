package paxos

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// An acceptor stores the membership, forwards it to proposers that missed a change, and learns from
// it when it has been admitted.

// onMembers adopts a newer membership. If that names this acceptor's identity, the acceptor votes
// from now on (M6). It ignores the message if its WAL is full.
func (a *Acceptor) onMembers(m *Message, out *Outbox) {
	next, ok := wire.MembershipIn(m)
	if !ok || next.Epoch <= a.members.Epoch {
		return
	}
	a.noteSource(m)
	was, joinEpoch := a.members, a.joinEpoch
	a.members = next
	v := next.Voter(a.cfg.ID)
	if v != nil && a.cfg.Identity != 0 && v.Identity == a.cfg.Identity && v.Seat > a.joinEpoch {
		a.joinEpoch = v.Seat
	}
	if a.joinEpoch != joinEpoch && a.rollback.acked.JoinEpoch >= a.joinEpoch { // it lost votes
		a.joinEpoch = joinEpoch
		if !a.dropVote(out) {
			a.members = was
		}
		return
	}
	if a.wal.durable && !a.logMembers(out) {
		a.members, a.joinEpoch = was, joinEpoch // the sender will retry
		return
	}
	if a.joinEpoch != joinEpoch {
		a.retract(out)
		a.rollback.log = 0
		outbox.Emit(out, Event{Kind: EventLetIn, Count: int(a.joinEpoch)})
	}
	a.trim(next.Since)
	a.wal.changing = a.wal.durable && a.low < next.From
}

// retract drops the messages of this step when the join epoch has changed. They would be sent with
// the new epoch, but are valid only under the old one (M4). The requesters retry.
func (a *Acceptor) retract(out *Outbox) {
	a.votes.flush(a, out)
	out.Dropped += uint64(len(out.Now) + len(out.After))
	out.Now = out.Now[:0]
	out.After = out.After[:0]
	a.readers.asked = 0
}

// saveMembers logs the membership again once the low watermark has reached Membership.From. The old
// voters are no longer needed then, and that must survive a restart (M7). It reports false if the
// WAL is full; the acceptor must then not answer heartbeats.
func (a *Acceptor) saveMembers(out *Outbox) bool {
	if a.low < a.members.From {
		return true
	}
	if !a.logMembers(out) {
		return false
	}
	a.wal.changing = false
	return true
}

// membersRecord is the maximum data length of a RecordMembers: the join epoch in 8 bytes, the
// membership, and the identity.
const membersRecord = 16 + wire.MembershipBytes

// logMembers logs join epoch, identity and membership. It reports false if the WAL or the outbox is
// full.
func (a *Acceptor) logMembers(out *Outbox) bool {
	if !a.logFits(membersRecord, true, out) {
		return false
	}
	b := out.Bytes(membersRecord)
	if b == nil {
		return false
	}
	wire.PutPair(b, uint32(a.joinEpoch), 0)
	n := 8 + a.members.Encode(b[8:])
	binary.LittleEndian.PutUint64(b[n:], uint64(a.cfg.Identity))
	outbox.Log(out, Record{Kind: outbox.RecordMembers, Ballot: a.promised,
		Incarnation: a.promisedTo, Data: b[:n+8]})
	return true
}

// tellMembers sends the membership to a proposer whose request shows an older one.
func (a *Acceptor) tellMembers(m *Message, out *Outbox) {
	if m.Epoch < a.members.Epoch {
		outbox.SendMembers(&a.members, m.From, out)
	}
}

func (a *Acceptor) tellTrimmed(to NodeID, out *Outbox) {
	m := out.Send(wire.KindTrimmed, to)
	m.Low, m.Epoch = a.low, a.members.Epoch
}

// Members returns the latest membership that the acceptor knows.
func (a *Acceptor) Members() Membership { return a.members }
