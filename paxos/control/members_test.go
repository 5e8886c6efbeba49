package control

import (
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/election"
)

// answering returns the socket of a leader that gives these answers, and counts the requests.
func answering(t *testing.T, answers ...MembersAnswer) (sockets []string, asked *atomic.Int32) {
	sockets, asked = []string{filepath.Join(t.TempDir(), "s")}, new(atomic.Int32)
	c, err := Listen(sockets[0], map[string]Answer{"members": func([]string) (any, error) {
		a := answers[min(int(asked.Add(1)), len(answers))-1]
		a.Leads = true
		return a, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return sockets, asked
}

// An address that is no member is an error, unless the removal that has begun took it off.
func TestRemovalOutlastsARestartOfTheLeader(t *testing.T) {
	unknown := MembersAnswer{Refused: "kv2 is no member", NoMember: true}
	sockets, asked := answering(t, unknown, MembersAnswer{Waits: "node 2"}, unknown)
	for _, refused := range []bool{true, false} {
		_, err := ChangeMembers(sockets, 0, "kv2", "0", func(string) {})
		if (err != nil) != refused {
			t.Fatalf("after %d answers: %v", asked.Load(), err)
		}
	}
}

// A refusal is final at first, but not in the middle of a wait for a replica.
func TestChangeOutlastsALateAcceptor(t *testing.T) {
	sockets, asked := answering(t,
		[]MembersAnswer{{Refused: "no"}, {Waits: "node 4"}, {Refused: "late"}, {}}...)
	for _, refused := range []bool{true, false} {
		if _, err := ChangeMembers(sockets, 0, "0", "4", func(string) {}); (err != nil) != refused {
			t.Fatalf("after %d answers: %v", asked.Load(), err)
		}
	}
}

// An idle leader has not looked at the change yet, so its next refusal is final.
func TestRefusalAfterAnIdleLeaderIsFinal(t *testing.T) {
	sockets, _ := answering(t,
		[]MembersAnswer{{Waits: election.WakingText}, {Refused: "no"}, {}}...)
	if _, err := ChangeMembers(sockets, 0, "2", "0", func(string) {}); err == nil {
		t.Error("it has asked again")
	}
}

// The warning follows the present voters, not those of the cluster file.
func TestWarnsOfASingleVoter(t *testing.T) {
	f, err := cluster.FromPeers("a,b,c")
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes[1].Spare, f.Nodes[2].Spare = true, true
	m := &MembersStatus{Acceptors: []MemberStatus{{ID: 1, Seat: 1}, {ID: 2}, {ID: 3}}}
	leader := []ProposerStatus{{Leads: true, Members: m}}
	if got := copiesWarnings(f, leader); len(got) != 1 || !strings.Contains(got[0], "only one") {
		t.Errorf("with one voter: %q", got)
	}
	m.Acceptors[1].Seat = 2
	if got := copiesWarnings(f, leader); got != nil {
		t.Errorf("with two voters: %q", got)
	}
}

// Progress that lasts is told once, and an error that is retried is only returned.
func TestLongChangeSaysEachTextOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	waits := slices.Repeat([]MembersAnswer{{Waits: "node 4"}}, int(3*membersTell/membersPoll))
	sockets, _ := answering(t, append(waits, MembersAnswer{Refused: "late"})...)
	var said []string
	_, err := ChangeMembers(sockets, 0, "0", "4", func(text string) { said = append(said, text) })
	if err == nil || err.Error() != "late" || !slices.Equal(said, []string{"node 4"}) {
		t.Errorf("it told %q, and returned %v", said, err)
	}
}
