package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// told is what an acceptor has told others that it promised and accepted.
type told struct {
	promise paxos.Ballot
	votes   []paxos.Ballot // by instance, the last
}

func (t *told) voteIn(i paxos.Instance) paxos.Ballot {
	if i >= paxos.Instance(len(t.votes)) {
		return 0
	}
	return t.votes[i]
}

// add records what a message says. A Promise also says how the acceptor voted.
func (t *told) add(m *paxos.Message) {
	switch m.Kind {
	case wire.KindPromise:
		t.promise = max(t.promise, m.Ballot)
		for data := m.Data; len(data) >= reportSize; data = data[reportSize:] {
			r := reportAt(data)
			t.vote(r.instance, r.ballot)
		}
	case wire.KindStored:
		t.vote(m.Instance, m.Ballot)
	case wire.KindAccepted:
		eachRange(m.Data, func(first paxos.Instance, count uint32) {
			for k := range paxos.Instance(count) {
				t.vote(first+k, m.Ballot)
			}
		})
	}
}

func (t *told) vote(i paxos.Instance, b paxos.Ballot) {
	if i >= unreachable {
		return // the ledger reports it
	}
	for paxos.Instance(len(t.votes)) <= i {
		t.votes = append(t.votes, 0)
	}
	t.votes[i], t.promise = max(t.votes[i], b), max(t.promise, b)
}
