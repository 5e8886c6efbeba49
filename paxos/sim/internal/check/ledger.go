package check

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// ledger records for each instance and ballot which value was proposed and who voted for it, and so
// which value is chosen:
//
//	ballot     a ballot proposes one value in an instance
//	votes      acceptors vote only for what was proposed
//	seat       no change readmits an acceptor while the membership names its identity
//	agreement  once a quorum voted for a value, no ballot chooses another, and no higher one proposes another
type ledger struct {
	ignore
	suite     *Suite
	acceptors [paxos.MaxNodes]int8 // index by node, -1 for other nodes
	instances []instance

	memberships []membership   // in the order of their effect (members.go)
	read        paxos.Instance // changes below are in memberships
	distance    paxos.Instance
	level       uint32 // of the library, in the instance read
	now         func() int64
	changedAt   int64     // when the last change was chosen
	last        acceptKey // recorded last
}

type instance struct {
	proposals []proposal
	chosen    int // index of the first proposal that a quorum voted for, plus 1; 0: none
}

// proposal is what one ballot proposes in one instance. A large value comes in fragments.
type proposal struct {
	ballot  paxos.Ballot
	data    []byte
	known   []bool // by byte, if it came in fragments
	missing int    // bytes
	digest  uint64 // set once nothing is missing
	votes   uint8  // bit k: acceptor k voted
}

// acceptKey identifies an Accept, which goes to many nodes in a row with the same data.
type acceptKey struct {
	ballot   paxos.Ballot
	instance paxos.Instance
	offset   uint32
	data     *byte
}

// unreachable is an instance and a position that no run reaches: a higher one was made up.
const unreachable = 1 << 24

func newLedger(s *Suite, c Cluster) *ledger {
	return &ledger{suite: s, acceptors: indexOf(c.Members.Acceptors), distance: c.Distance,
		now: c.Now, changedAt: longAgo,
		memberships: []membership{firstMembership(&c.Members)}}
}

// find returns what a ballot proposed in an instance, or nil.
func (l *ledger) find(b paxos.Ballot, i paxos.Instance) *proposal {
	if i >= paxos.Instance(len(l.instances)) {
		return nil
	}
	for k := range l.instances[i].proposals {
		if p := &l.instances[i].proposals[k]; p.ballot == b {
			return p
		}
	}
	return nil
}

// chosen returns the batch that is chosen in an instance.
func (l *ledger) chosen(i paxos.Instance) (batch []byte, ok bool) {
	if l.isEmpty(i) {
		return nil, true
	}
	if i >= paxos.Instance(len(l.instances)) || l.instances[i].chosen == 0 {
		return nil, false
	}
	r := &l.instances[i]
	return r.proposals[r.chosen-1].data, true
}

// isShown reports whether running acceptors alone form a quorum of votes for one ballot in an
// instance.
func (l *ledger) isShown(i paxos.Instance, runs func(paxos.NodeID) bool) bool {
	if l.isEmpty(i) {
		return true
	}
	for _, p := range l.instances[i].proposals {
		votes := 0
		for node, k := range l.acceptors {
			if k >= 0 && p.votes&(1<<k) != 0 && runs(paxos.NodeID(node)) {
				votes++
			}
		}
		if votes >= l.members(i).quorum() {
			return true
		}
	}
	return false
}

// onStep forgets the last Accept: its memory may hold other data in this step.
func (l *ledger) onStep(*Actor, []paxos.Message, *paxos.Outbox) { l.last = acceptKey{} }

func (l *ledger) onSent(a *Actor, m *paxos.Message) {
	switch m.Kind {
	case wire.KindAccept:
		l.propose(a, m)
	case wire.KindStored:
		if a.Role == cluster.Acceptor {
			l.propose(a, m)
			l.vote(a, m.Ballot, m.Instance)
		}
	case wire.KindAccepted:
		eachRange(m.Data, func(first paxos.Instance, count uint32) {
			if first >= unreachable || count > unreachable {
				l.suite.Fail("votes", "%v says that it accepted %d instances from %d on", a, count,
					first)
				return
			}
			for i := range paxos.Instance(count) {
				l.vote(a, m.Ballot, first+i)
			}
		})
	}
}

// propose records the value of an Accept, or compares it with what is recorded. The value of a
// Stored must be on record.
func (l *ledger) propose(a *Actor, m *paxos.Message) {
	this := acceptKey{ballot: m.Ballot, instance: m.Instance, offset: m.Offset}
	if len(m.Data) > 0 {
		this.data = &m.Data[0]
		if this == l.last {
			return
		}
	}
	if m.Instance >= unreachable {
		l.suite.Fail("ballot", "%v names instance %d", a, m.Instance)
		return
	}
	p := l.find(m.Ballot, m.Instance)
	if p == nil {
		if m.Kind == wire.KindStored {
			l.suite.Fail("votes",
				"%v stored a value with ballot %v in instance %d that was never proposed",
				a, m.Ballot, m.Instance)
			return
		}
		p = l.add(m)
	}
	if len(p.data) != int(m.Total) || int(m.Offset)+len(m.Data) > len(p.data) {
		l.suite.Fail("ballot", "%v: ballot %v proposes %d bytes in instance %d, and earlier %d", a,
			m.Ballot, m.Total, m.Instance, len(p.data))
		return
	}
	if !p.take(m.Offset, m.Data) {
		l.suite.Fail("ballot", "%v: ballot %v proposes two values in instance %d", a, m.Ballot,
			m.Instance)
		return
	}
	if p.missing == 0 && p.digest == 0 {
		p.digest = xxhash.Sum64(p.data)
		l.compareWithChosen(p, m.Instance)
	}
	if this.data != nil {
		l.last = this
	}
}

func (l *ledger) add(m *paxos.Message) *proposal {
	for paxos.Instance(len(l.instances)) <= m.Instance {
		l.instances = append(l.instances, instance{})
	}
	r := &l.instances[m.Instance]
	r.proposals = append(r.proposals, proposal{ballot: m.Ballot, data: make([]byte, m.Total),
		missing: int(m.Total)})
	return &r.proposals[len(r.proposals)-1]
}

// take adds a fragment. It reports whether the fragment agrees with those before, which may have
// had other lengths.
func (p *proposal) take(offset uint32, data []byte) bool {
	target := p.data[offset : int(offset)+len(data)]
	switch {
	case p.missing == 0:
		return bytes.Equal(target, data)
	case p.known == nil && len(data) == len(p.data):
		p.missing -= copy(target, data)
		return true
	case p.known == nil:
		p.known = make([]bool, len(p.data))
	}
	known := p.known[offset:]
	for k, b := range data {
		if !known[k] {
			target[k], known[k] = b, true
			p.missing--
		}
	}
	return bytes.Equal(target, data)
}

// compareWithChosen checks "Paxos Made Simple", section 2.2, P2b: above the ballot that chose a
// value, every ballot proposes that value.
func (l *ledger) compareWithChosen(p *proposal, i paxos.Instance) {
	r := &l.instances[i]
	if r.chosen == 0 {
		return
	}
	if c := &r.proposals[r.chosen-1]; p.ballot > c.ballot && p.digest != c.digest {
		l.suite.Fail("agreement",
			"instance %d: ballot %v proposes another value than ballot %v has chosen", i, p.ballot,
			c.ballot)
	}
}

// vote records the vote of an acceptor.
func (l *ledger) vote(a *Actor, b paxos.Ballot, i paxos.Instance) {
	k := l.acceptors[a.Node]
	if k < 0 {
		l.suite.Fail("votes", "%v votes, but is no acceptor", a)
		return
	}
	p := l.find(b, i)
	if p == nil || p.missing != 0 {
		l.suite.Fail("votes", "%v accepted ballot %v in instance %d, where it proposed no value", a,
			b, i)
		return
	}
	m := l.members(i)
	if p.votes&(1<<k) != 0 || a.Seat == 0 || m.joinEpochs[a.Node] != a.Seat {
		return
	}
	p.votes |= 1 << k
	if bits.OnesCount8(p.votes) == m.quorum() {
		l.choose(p, i)
		l.readChanges()
	}
}

// choose handles a proposal that has just got its quorum.
func (l *ledger) choose(p *proposal, i paxos.Instance) {
	r := &l.instances[i]
	if r.chosen != 0 {
		if c := &r.proposals[r.chosen-1]; c.digest != p.digest {
			l.suite.Fail("agreement", "instance %d: ballots %v and %v chose different values", i,
				c.ballot, p.ballot)
		}
		return
	}
	for k := range r.proposals {
		if q := &r.proposals[k]; q == p {
			r.chosen = k + 1
		} else if q.ballot > p.ballot && q.missing == 0 && q.digest != p.digest {
			l.suite.Fail("agreement",
				"instance %d: ballot %v chose a value after ballot %v had proposed another", i,
				p.ballot, q.ballot)
		}
	}
}

// eachRange decodes the entries of an Accepted (WIRE.md, "Lists and batches"): first instance
// u64, count u32, zero u32.
func eachRange(data []byte, visit func(first paxos.Instance, count uint32)) {
	for ; len(data) >= 16; data = data[16:] {
		visit(paxos.Instance(binary.LittleEndian.Uint64(data)),
			binary.LittleEndian.Uint32(data[8:]))
	}
}

// report is an entry of a Promise: an instance in which the acceptor voted.
type report struct {
	instance paxos.Instance
	ballot   paxos.Ballot
	digest   uint64
	length   uint32
}

const reportSize = 32

// reportAt decodes a report: instance u64, ballot u64, digest u64, length u32, zero u32.
func reportAt(data []byte) report {
	le := binary.LittleEndian
	return report{
		instance: paxos.Instance(le.Uint64(data)), ballot: paxos.Ballot(le.Uint64(data[8:])),
		digest: le.Uint64(data[16:]), length: le.Uint32(data[24:]),
	}
}
