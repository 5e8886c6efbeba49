package recovery

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Acceptors that are spares at first.
const spare10, spare11 = paxos.NodeID(10), paxos.NodeID(11)

// newEndedWithSpares is newEnded with small windows, so that changes of the acceptors soon hold.
func newEndedWithSpares(t *testing.T) *ended {
	e := newEnded(t)
	e.file.Window = 64
	for _, id := range []paxos.NodeID{spare10, spare11} {
		n := cluster.NewNode(uint16(id), cluster.Acceptor)
		n.Endpoint, n.Spare = fmt.Sprint(id), true
		e.file.Nodes = append(e.file.Nodes, n)
	}
	if err := e.file.Validate(); err != nil {
		t.Fatal(err)
	}
	return e
}

// replaces returns a record by which one acceptor gives way to another. It holds a window later.
func replaces(i paxos.Instance, epoch paxos.Epoch, out, in paxos.NodeID) paxos.Record {
	change := binary.LittleEndian.AppendUint32(nil, uint32(epoch))
	change = binary.LittleEndian.AppendUint32(change, uint32(out)|uint32(in)<<16)
	change = binary.LittleEndian.AppendUint64(change, uint64(1000+epoch))
	data := make([]byte, paxos.ValueOverhead+len(change))
	return paxos.Record{Kind: outbox.RecordAccept, Instance: i,
		Data: data[:paxos.PutValue(data, 0, &paxos.Value{Data: change})]}
}

// Which acceptors make a majority depends on the instance. Learner 5 has delivered that 10 replaced
// 2, but not what came before, so only learner 7 and it together tell. Acceptors 1 and 10 alone
// have chosen instance 101.
func TestBeginAnewCountsTheMajorityOfEachInstance(t *testing.T) {
	for _, c := range []struct {
		name  string
		left  []paxos.NodeID
		first int64
		told  string
	}{
		{"the former majority", []paxos.NodeID{acceptor2, acceptor3}, 101,
			"from instance 101 on may be missing: its acceptors were [1 3 10], " +
				"and the votes of [1 10]"},
		{"the present majority", []paxos.NodeID{acceptor1, spare10}, 103, nothingMissing},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEndedWithSpares(t)
			e.joinEpochs = map[paxos.NodeID]paxos.Epoch{spare10: 2}
			e.leaves(learner7, cluster.Learner, 0, records(0, 20, 0)...)
			e.leaves(learner5, cluster.Learner, 0, slices.Concat(records(15, 21, 0),
				[]paxos.Record{replaces(21, 2, acceptor2, spare10)}, records(22, 101, 0))...)
			for id, list := range map[paxos.NodeID][]paxos.Record{
				acceptor1: records(90, 103, ballot4), spare10: records(90, 102, ballot4),
				acceptor2: records(80, 85, ballot4),
				acceptor3: append(records(90, 101, ballot4), record(102, ballot4)),
			} {
				if slices.Contains(c.left, id) {
					e.leaves(id, cluster.Acceptor, list[0].Instance, list...)
				}
			}
			if err := e.recover(); err != nil {
				t.Fatal(err)
			}
			if e.file.First != c.first || !strings.Contains(e.told.String(), c.told) {
				t.Errorf("the file begins at %d, want %d; told is\n%s", e.file.First, c.first,
					e.told.String())
			}
		})
	}
}

// journalWithChange ends at level 9 with a change, by which 10 replaces 2 from instance 85 on.
func journalWithChange() []paxos.Record {
	upgrade := paxos.Record{Kind: outbox.RecordAccept, Instance: 20,
		Data: make([]byte, wire.LevelBatchSize)}
	wire.PutLevelBatch(upgrade.Data, paxos.Level{Library: wire.LevelEmptyTail})
	return append(records(0, 20, 0), upgrade, replaces(21, 2, acceptor2, spare10))
}

// The new members go on without the old ones, so only they can show that a log ends with a change.
func TestBeginAnewAsksTheNewMembersAfterAChange(t *testing.T) {
	for other, told := range map[paxos.NodeID]string{
		acceptor2: "from instance 85 on may be missing: its acceptors were [1 3 10]",
		acceptor3: nothingMissing,
	} {
		e := newEndedWithSpares(t)
		e.leaves(learner5, cluster.Learner, 0, journalWithChange()...)
		e.leaves(acceptor1, cluster.Acceptor, 0, records(0, 20, ballot4)...)
		e.leaves(other, cluster.Acceptor, 0, records(0, 20, ballot4)...)
		if err := e.recover(); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(e.told.String(), told) {
			t.Errorf("the acceptors 1 and %d are left, and it says:\n%s", other, e.told.String())
		}
	}
}

// From level 9 on the replicas ignore what is accepted between a change and its taking effect. So
// those votes are no part of the new cluster's log, and no sign of a fork.
func TestBeginAnewIgnoresVotesAfterAChange(t *testing.T) {
	for _, emptyBelow := range []paxos.Instance{22, 30} {
		e := newEndedWithSpares(t)
		journal := journalWithChange()
		for i := paxos.Instance(22); i < emptyBelow; i++ {
			journal = append(journal, paxos.Record{Kind: outbox.RecordAccept, Instance: i})
		}
		e.leaves(learner5, cluster.Learner, 0, journal...)
		votes := records(20, 28, ballot4)
		for i := range votes {
			votes[i].Instance += 2
		}
		e.leaves(acceptor1, cluster.Acceptor, 22, votes...)
		e.leaves(acceptor2, cluster.Acceptor, 22, votes...)
		if err := e.recover(); err != nil {
			t.Fatal(err)
		}
		if at := e.now()[uint16(learner5)]; !strings.HasPrefix(at, "19 values below 85,") {
			t.Errorf("a journal that ends at %d gives %s", emptyBelow, at)
		}
	}
}

// The file has one list of spares for all groups, so an acceptor that votes in one of them is none.
func TestBeginAnewKeepsTheVotersOfAllGroups(t *testing.T) {
	for changed := range 2 {
		e := newEndedWithSpares(t)
		e.file.SetGroups(1, 2)
		all := e.file
		for i, f := range all.Split() {
			e.file = f
			list := records(0, 100, 0)
			if i == changed {
				list[20] = replaces(20, 2, acceptor2, spare10)
			}
			e.leaves(learner7, cluster.Learner, 0, list...)
		}
		e.file = all
		if err := e.recover(); err != nil {
			t.Fatal(err)
		}
		var spares []uint16
		for _, n := range e.file.Acceptors() {
			if n.Spare {
				spares = append(spares, n.ID)
			}
		}
		if !slices.Equal(spares, []uint16{uint16(spare11)}) {
			t.Errorf("10 replaced 2 in group number %d: the spares are %v, want 11 alone", changed,
				spares)
		}
	}
}

// Acceptors 1 and 3 chose the instances 20 and 21, and 1 has trimmed them. Acceptor 2 has older
// votes there, which were never chosen. So 1 and 2 are no majority for these instances, and a new
// cluster must not take the votes of 2 for certain.
func TestTrimmedLogRemembersNoVotes(t *testing.T) {
	e := newEnded(t)
	e.leaves(learner7, cluster.Learner, 0, records(0, 20, 0)...)
	e.leaves(acceptor1, cluster.Acceptor, 22, records(22, 24, ballot9)...)
	e.leaves(acceptor2, cluster.Acceptor, 15, records(15, 22, ballot4)...)
	if err := e.recover(); err != nil {
		t.Fatal(err)
	}
	told := e.told.String()
	if strings.Contains(told, nothingMissing) ||
		!strings.Contains(told, "from instance 20 on may be missing") {
		t.Errorf("told is\n%s", told)
	}
}
