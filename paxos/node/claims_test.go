package node

import (
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// F8: a node that the first cluster has claimed serves nothing, and does not vote.
func TestClaimedNodeDoesNotVote(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	m, other := s.foundOne(s.spec(1, 1)), s.listen(2)
	own, err := bootstrap.Parse(m.spec.File.Charter)
	if err != nil {
		t.Fatal(err)
	}
	older := bootstrap.Charter{Cluster: 77,
		Origin: bootstrap.Origin{Root: 77, Born: own.Origin.Born - 1, Homes: own.Origin.Homes}}
	answer := bootstrap.Status{Phase: bootstrap.Begun, Identity: 7, Charter: older}.
		Adopt(wire.Roster{Version: 3, Replicas: []wire.Replica{
			{Node: 1, Since: 1, Address: s.peer(1)}, {Node: 2, Since: 2, Address: s.peer(2)}}})
	answer.ID = 2
	frame := make([]byte, bootstrap.FrameSize)
	send := func(h bootstrap.Header, text []byte) {
		_, _ = other.WriteToUDPAddrPort(bootstrap.Write(frame, h, text, nil), s.address(1))
	}
	s.until("it is claimed", func() bool { // a question with a later roster makes it ask back
		send(bootstrap.Header{Group: 1, From: 2, Roster: 3}, nil)
		_ = other.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := other.Read(frame); err == nil {
			h, _, _ := bootstrap.Read(frame, 1, nil)
			h = h.Reply()
			h.Leadership = bootstrap.Led
			send(h, answer.Encode())
		}
		return m.process.node.isClaimed()
	})
	s.says(m, "belongs to cluster 0x000000000000004d")
	s.until("it stops voting, and so leading", func() bool {
		status := s.status(m)
		return !status.Proposers[0].Leads && strings.Contains(status.Unready[0], "serves nothing")
	})
}
