package node

import (
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Frames and requests that do not belong here are counted, and Status says what they mean.
func TestStrangersAreTold(t *testing.T) {
	handover := func(b paxos.Ballot) paxos.Message {
		return paxos.Message{Kind: wire.KindHandover, Ballot: b}
	}
	r := newRig(t, rigFile(t), "m", nil)
	b := wire.MakeBallot(7, proposer9)
	// of a node that is not in the file
	r.receive("p", r.frame(60, proposer4, handover(b)))
	// of an acceptor
	r.receive("a", r.frame(acceptor1, proposer4, handover(b)))
	// of a proposer that does not lead
	r.receive("p", r.frame(proposer9, proposer4, handover(b)))
	// that proposer leads now
	r.receive("p", r.frame(proposer9, proposer4, paxos.Message{Kind: wire.KindHeartbeat, Ballot: b,
		Sent: 1}))
	// with an old ballot
	r.receive("p", r.frame(proposer9, proposer4, handover(wire.MakeBallot(6, proposer9))))
	s, err := r.statusHere()
	if err != nil {
		t.Fatal(err)
	}
	told := strings.Join(s.Trouble, "\n")
	for _, want := range []string{
		"1 frames came from nodes that the cluster file does not name",
		"1 messages did not match the roles of their sender or receiver",
		"proposer 4 ignored 2 requests to take over",
	} {
		if !strings.Contains(told, want) {
			t.Errorf("not told: %q; told is\n%s", want, told)
		}
	}
	p := s.Proposers[0]
	if p.Leads || p.Leader != proposer9 || p.Ballot != "7.9" || p.Cause != "heard" ||
		p.Why != "node 9 was heard" || len(p.Changes) != 2 ||
		p.Causes["heard"] != 1 {
		t.Errorf("%+v", p)
	}
	if got := r.kinds("a")[wire.KindPrepare]; got != 0 {
		t.Errorf("it took over: %d prepares", got)
	}
}
