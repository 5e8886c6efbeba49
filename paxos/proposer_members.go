package paxos

import "fmt"

// How a leader changes the membership: for people, and by itself, to let an acceptor back in that
// has lost its promises. One change follows the other (M7).

// changing is a leader's work on the membership.
type changing struct {
	wanted Change   // by people; of it, Epoch and Identity are not set; Out and In 0: none
	at     Instance // above the instance in which the last change was proposed
	passed Time     // when the low watermark was seen to have reached From; 0: not yet
	ended  bool     // a quorum knows that
}

// lowIn returns the low watermark in a message, or 0 if this proposer does not know the membership
// there (M3).
func (p *Proposer) lowIn(m *Message) Instance {
	if m.Epoch > p.members.Epoch {
		return 0
	}
	return m.Low
}

// onMembers takes a later membership. Its acceptors may not have promised this proposer's ballot,
// so a proposer that leads or tries to begins phase 1 anew (M5).
func (p *Proposer) onMembers(now Time, m *Message, out *Outbox) {
	next, ok := membershipIn(m)
	if !ok || next.Epoch <= p.members.Epoch {
		return
	}
	was := p.current
	p.seats.take(next, &p.acceptor)
	for k, seat := range p.current {
		if seat != was[k] {
			p.views[k] = acceptorView{} // it may not know of its seat yet
		}
	}
	p.setLow(next.Since)
	p.wanted = Change{} // people asked for it when they knew the membership before
	p.dests = p.dests[:0]
	p.countVoters(out)
	out.event(Event{Kind: EventMembers, Count: int(next.Epoch), Instance: next.From})
	if p.phase != following && !p.prepare(now, reason{cause: CauseMembers}, out) {
		p.resign(now, reason{cause: CauseMembers}, out) // until it has a round for that
	}
}

// tickMembers proposes the next change of the membership, if there is one and the last has ended.
func (p *Proposer) tickMembers(now Time, out *Outbox) {
	c := &p.changing
	if !p.changeEnded(now) || c.at > p.low {
		return
	}
	next := c.wanted
	if next == (Change{}) {
		next = p.lostVoter(now)
	}
	if next == (Change{}) {
		return
	}
	next.Epoch = p.members.Epoch + 1
	if k := p.acceptor.of(next.In); next.In != 0 {
		next.Identity = p.views[k].identity
	}
	var batch [valueHeaderSize + changeSize]byte
	var data [changeSize]byte
	next.encode(data[:])
	PutValue(batch[:], 0, &Value{Data: data[:]})
	if p.proposeOwn(now, batch[:], out) {
		c.at, c.wanted = p.next, Change{}
		out.event(Event{Kind: EventChanging, Node: next.In, Count: int(next.Out)})
	}
}

// changeEnded reports whether a quorum knows a low watermark at which the last change holds (M7).
func (p *Proposer) changeEnded(now Time) bool {
	c := &p.changing
	switch {
	case c.ended:
	case p.low < p.members.From:
	case c.passed == 0:
		c.passed = now // heartbeats say so after this cycle
	default:
		c.ended = p.contact() > c.passed
	}
	return c.ended
}

// lostVoter returns the change that lets an acceptor back in that has lost its seat and answers, if
// the others are a quorum without it.
func (p *Proposer) lostVoter(now Time) Change {
	for k, id := range p.cfg.Members.Acceptors {
		if p.lost(k) && p.answers(now, k) && p.living(now, id) >= p.quorumNow &&
			p.views[k].identity != 0 {
			return Change{Out: id, In: id}
		}
	}
	return Change{}
}

// answers reports whether the acceptor at place k was heard lately.
func (p *Proposer) answers(now Time, k int) bool {
	v := &p.views[k]
	return v.incarnation != 0 && now-p.idle.excuse(v.heard) < p.timeout(p.cfg.Members.Acceptors[k])
}

// living returns how many acceptors vote now and were heard lately, without one of them.
func (p *Proposer) living(now Time, without NodeID) (n int) {
	for k, id := range p.cfg.Members.Acceptors {
		if p.current[k] != 0 && !p.lost(k) && id != without && p.answers(now, k) {
			n++
		}
	}
	return n
}

// Change makes one acceptor leave and lets another in. One of them may be 0. It returns at once;
// Changing reports whether a change is under way. The machine of the acceptor that leaves must run
// until then.
func (p *Proposer) Change(now Time, leaves, joins NodeID) error {
	acceptors := p.cfg.Members.Acceptors
	size, living := p.members.Size(), p.living(now, leaves)
	if leaves != 0 {
		size--
	}
	if joins != 0 {
		size, living = size+1, living+1
	}
	k := p.acceptor.of(joins)
	switch {
	case p.phase != leading:
		return p.notLeading()
	case p.Changing():
		return fmt.Errorf("a change of the acceptors is under way: wait until it has ended")
	case leaves != 0 && !p.members.Has(leaves):
		return fmt.Errorf("node %d is no acceptor that votes", leaves)
	case joins != 0 && k < 0:
		return fmt.Errorf("node %d is no acceptor of the cluster file: choose from %v, or add it to "+
			"the file of all machines", joins, acceptors)
	case joins != 0 && p.answers(now, k) && p.views[k].identity == 0:
		return fmt.Errorf("acceptor %d may not vote: `wirepaxos status` of its process says why",
			joins)
	case joins != 0 && p.members.Has(joins) && (joins != leaves || !p.lost(k)):
		return fmt.Errorf("acceptor %d votes already", joins)
	case joins != 0 && !p.answers(now, k):
		return fmt.Errorf("acceptor %d does not answer: start it first", joins)
	case size == 0 || size > MaxAcceptors:
		return fmt.Errorf("that would leave %d acceptors: want 1 to %d", size, MaxAcceptors)
	case living < Quorum(size):
		return fmt.Errorf("of the %d acceptors after this change only %d would answer, and it takes "+
			"%d: start the others first", size, living, Quorum(size))
	}
	p.wanted = Change{Out: leaves, In: joins}
	p.nextBeat = now
	return nil
}

// Changing reports whether this leader is about to change the membership, or a change has not ended
// yet.
func (p *Proposer) Changing() bool {
	return p.phase == leading && (p.wanted != (Change{}) || p.at > p.low || !p.ended)
}

// Voting reports whether an acceptor votes as far as this leader knows: it answers by its seat, and
// no change is under way.
func (p *Proposer) Voting(now Time, id NodeID) bool {
	k := p.acceptor.of(id)
	return p.phase == leading && p.ended && k >= 0 && p.current[k] != 0 &&
		!p.lacks(k, p.current[k]) && p.answers(now, k)
}

// Standing reports whether an acceptor was heard lately, and whether it lacks the seat that it has
// in the membership.
func (p *Proposer) Standing(now Time, id NodeID) (answers, lost bool) {
	k := p.acceptor.of(id)
	return k >= 0 && p.answers(now, k), k >= 0 && p.lacks(k, p.current[k])
}

// Members returns the latest membership that this proposer knows.
func (p *Proposer) Members() Membership { return p.members }
