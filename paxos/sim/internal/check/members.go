package check

import (
	"encoding/binary"

	"wirepaxos/paxos"
)

// membership is which acceptors vote from an instance on, each with its join epoch (PROTOCOL.md,
// "Membership"). The ledger works it out from the chosen changes alone.
type membership struct {
	epoch      paxos.Epoch
	from       paxos.Instance
	joinEpochs [paxos.MaxNodes]paxos.Epoch // 0: it does not vote
	names      [paxos.MaxNodes]uint64      // identity of each member
	size       int
	since      int64 // when it was chosen

	emptyFrom paxos.Instance // the instances from here up to from are empty (M8)
}

func (m *membership) quorum() int { return m.size/2 + 1 }

func (m *membership) voters() (s paxos.NodeSet) {
	for id, joinEpoch := range m.joinEpochs {
		if joinEpoch != 0 {
			s |= paxos.SetOf(paxos.NodeID(id))
		}
	}
	return s
}

func firstMembership(m *paxos.Members) membership {
	first := membership{epoch: paxos.FirstEpoch}
	for _, id := range m.Acceptors {
		if !m.Spares.Has(id) {
			first.joinEpochs[id] = paxos.FirstEpoch
			first.size++
		}
	}
	return first
}

// members returns the membership of an instance.
func (l *ledger) members(i paxos.Instance) *membership {
	at := len(l.memberships) - 1
	for l.memberships[at].from > i {
		at--
	}
	return &l.memberships[at]
}

// ofEpoch returns a membership by its number.
func (l *ledger) ofEpoch(e paxos.Epoch) *membership {
	return &l.memberships[max(e, paxos.FirstEpoch)-paxos.FirstEpoch]
}

// latest returns the membership that the last change made.
func (l *ledger) latest() *membership { return &l.memberships[len(l.memberships)-1] }

// readChanges applies the membership changes in the chosen prefix of the log.
func (l *ledger) readChanges() {
	for ; ; l.read++ {
		batch, ok := l.chosen(l.read)
		if !ok {
			return
		}
		if data, ok := changeIn(batch); ok {
			l.change(data)
		} else if level, ok := riseIn(batch); ok {
			l.level = max(l.level, level.Library)
		}
		if last := l.latest(); l.level >= emptyTailLevel {
			last.emptyFrom = min(last.emptyFrom, l.read+1)
		}
	}
}

const emptyTailLevel = 9

// isEmpty reports whether the chosen prefix of the log leaves an instance empty (M8).
func (l *ledger) isEmpty(i paxos.Instance) bool {
	for k := len(l.memberships) - 1; k > 0 && i < l.memberships[k].from; k-- {
		if l.memberships[k].emptyFrom <= i {
			return true
		}
	}
	return false
}

// change applies the membership change chosen in instance l.read. The change is ignored unless it
// names the next epoch and the previous change has taken effect.
func (l *ledger) change(data []byte) {
	le := binary.LittleEndian
	last := &l.memberships[len(l.memberships)-1]
	next := *last
	next.epoch, next.from = paxos.Epoch(le.Uint32(data)), l.read+l.distance
	if next.epoch != last.epoch+1 || l.read < last.from {
		return
	}
	next.emptyFrom = next.from
	out, in := le.Uint16(data[4:]), le.Uint16(data[6:])
	if out != 0 {
		next.joinEpochs[out] = 0
		next.size--
	}
	if in != 0 {
		identity := le.Uint64(data[8:])
		if last.joinEpochs[in] != 0 && last.names[in] == identity {
			l.suite.Fail("seat", "epoch %d lets acceptor %d in, whose identity has seat %d already",
				next.epoch, in, last.joinEpochs[in])
		}
		next.joinEpochs[in], next.names[in] = next.epoch, identity
		next.size++
	}
	l.changedAt = l.now()
	next.since = l.changedAt
	l.memberships = append(l.memberships, next)
}

// changeIn returns the change of the membership in a batch, if it is one: a value of kind 0 without
// a client.
func changeIn(batch []byte) (data []byte, ok bool) {
	const header, size = 24, 16
	le := binary.LittleEndian
	return batch[min(header, len(batch)):], len(batch) == header+size && le.Uint32(batch) == size &&
		le.Uint64(batch[8:]) == 0
}

// isAnyQuorum reports whether nodes include a quorum of some membership, past or present.
func (l *ledger) isAnyQuorum(nodes paxos.NodeSet) bool {
	counts := func(id paxos.NodeID, _ paxos.Epoch) bool { return nodes.Has(id) }
	for i := range l.memberships {
		if m := &l.memberships[i]; m.votes(counts) >= m.quorum() {
			return true
		}
	}
	return false
}
