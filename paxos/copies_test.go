package paxos

import (
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// The fields of a Hi.
const (
	anyLevel = "level=0.4294967295"
	replica  = "values"
	plain    = "plain " + anyLevel
	silent   = "-" // it was never heard
	raised   = " in-force=0.3"
	oldStore = "level=0.3" + raised
)

var fiveReplicas = []string{replica, replica, replica, replica, replica}

var copyCases = []struct {
	name     string
	learners []string // the Hi of nodes 1, 2, …
	voters   []NodeID // default: an acceptor that is no learner
	memory   bool
	have     []NodeID
	missing  int
	few      int
}{
	{name: "two of five learners", learners: fiveReplicas, have: []NodeID{1, 2}, missing: 1},
	{name: "one of five learners in memory", learners: fiveReplicas, memory: true,
		have: []NodeID{1}},
	{name: "two of five voters in memory", learners: fiveReplicas, voters: []NodeID{1, 2, 3, 4, 5},
		memory: true, have: []NodeID{1, 2}, missing: 1},
	{name: "two of three voters", learners: fiveReplicas, voters: []NodeID{1, 2, 3},
		have: []NodeID{1, 2}},
	{name: "a voter and two others", learners: fiveReplicas, voters: []NodeID{1, 2, 3},
		have: []NodeID{1, 4, 5}, missing: 1},
	{name: "a voter that is no learner", learners: fiveReplicas[:2], voters: []NodeID{1, 2, 3},
		have: []NodeID{1}},
	{name: "voters that cannot install a snapshot", learners: []string{"last", "last", "last"},
		voters: []NodeID{1, 2, 3}, memory: true, have: []NodeID{1}},
	{name: "two replicas", learners: []string{replica, replica, replica, plain},
		have: []NodeID{1, 2}},
	{name: "a replica and a plain one", learners: []string{replica, replica, replica, plain},
		have: []NodeID{1, 4}, missing: 1},
	{name: "replicas that were never heard", learners: []string{replica, silent, silent, plain},
		have: []NodeID{1, 4}, missing: 1},
	{name: "only the level shows an application",
		learners: []string{silent, silent, silent, plain + raised, plain + raised},
		have:     []NodeID{4, 5}, missing: 2},
	{name: "release 0.2.0", learners: []string{oldStore, oldStore, oldStore, anyLevel + raised},
		have: []NodeID{1, 4}, missing: 1},
	{name: "a replica that is away", learners: []string{replica, replica + " away", replica},
		have: []NodeID{1, 2}, missing: 1},
	{name: "one of only two replicas", learners: []string{replica, replica, plain},
		have: []NodeID{1, 3}, few: 2},
	{name: "one of only two replicas, and no other disk",
		learners: []string{replica, replica, plain}, have: []NodeID{1}, missing: 1, few: 2},
	{name: "none of only two replicas", learners: []string{replica, replica, plain, plain},
		have: []NodeID{3, 4}, missing: 1, few: 2},
	{name: "in memory", learners: []string{replica, replica, plain}, memory: true,
		have: []NodeID{3}, missing: 1},
	{name: "only plain learners", learners: []string{plain, plain, silent},
		have: []NodeID{1, 2}},
	{name: "one of only plain learners", learners: []string{plain, plain, plain},
		have: []NodeID{1}, missing: 1},
	{name: "plain learners with levels of their own",
		learners: []string{"plain " + oldStore, "plain " + oldStore, silent},
		have:     []NodeID{1, 2}},
	{name: "the last ring of release 0.2.0 is upgraded", learners: []string{plain, plain, ""},
		have: []NodeID{1, 2}},
	{name: "the application was removed",
		learners: []string{plain + raised, plain + raised, plain + raised},
		have:     []NodeID{1, 2}},
}

// Which learners are enough to trim, by what their Hi have said. Learners of release 0.2.0 set
// neither of the flags values and plain.
func TestWhoCountsAsACopy(t *testing.T) {
	for _, c := range copyCases {
		cfg := pairProposer(0).cfg
		cfg.Members.Learners, cfg.Members.Durable =
			[]NodeID{1, 2, 3, 4, 5}[:len(c.learners)], !c.memory
		cfg.Members.Acceptors = []NodeID{9}
		if c.voters != nil {
			cfg.Members.Acceptors = c.voters
		}
		p := NewProposer(cfg, 0)
		p.phase = leading
		for k, hi := range c.learners {
			if hi != silent {
				p.learners.Note(hiOf(t, NodeID(k+1), hi))
			}
		}
		missing, few := p.learners.Copies.Missing(wire.SetOfAll(c.have)), p.FewHolders()
		if missing != c.missing || few != c.few {
			t.Errorf("%s: %d are missing, and it warns of %d holders; want %d and %d", c.name,
				missing, few, c.missing, c.few)
		}
	}
}

func hiOf(t *testing.T, from NodeID, fields string) *Message {
	t.Helper()
	m, err := parseMessage(strings.TrimSpace("1 hi " + fields))
	if err != nil {
		t.Fatal(err)
	}
	m.From = from
	return &m
}
