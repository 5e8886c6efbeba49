package thrifty

import (
	"testing"

	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

func TestOnlyAQuorumIsUrgent(t *testing.T) {
	const five, now = wire.NodeSet(0b111110), 10 * Recent
	p := New(Config{Acceptors: five, Learners: five, Local: wire.SetOf(1), CoalesceDelay: 1000,
		Links: &link.Table{}})
	for i, want := range []wire.NodeSet{0b111100, 0b110000, 0b011000, 0b001100} {
		p.Observe(now, &wire.Message{Kind: wire.KindAccepted, From: wire.NodeID(5 - i)})
		if got := p.urgent(now + wire.Time(i)); got != want {
			t.Errorf("after %d votes %b are urgent, want %b", i+1, got, want)
		}
	}
	if got := p.urgent(now + Recent); got != p.replicas {
		t.Errorf("without recent votes only %b are urgent", got)
	}
}

// Node 1 of three leads, node 2 answers the client, and node 9 is a proposer without a learner.
func TestWhoWaitsForHowLong(t *testing.T) {
	const three, now = wire.NodeSet(0b1110), 10 * Recent
	const coalesce, voteDelay = 1000, 50
	sleeps := Config{CoalesceDelay: coalesce}
	spins := Config{VoteDelay: voteDelay}
	logs := Config{VoteDelay: voteDelay, Durable: true}
	for name, c := range map[string]struct {
		Config
		kind     wire.Kind
		from, to wire.NodeID
		waits    wire.Time
	}{
		"sleeps: Accept to the follower that answers": {sleeps, wire.KindAccept, 1, 2, 0},
		"sleeps: Accept to the other follower":        {sleeps, wire.KindAccept, 1, 3, coalesce},
		"sleeps: leader's vote, answering follower":   {sleeps, wire.KindAccepted, 1, 2, 0},
		"sleeps: leader's vote, other follower":       {sleeps, wire.KindAccepted, 1, 3, coalesce},
		"sleeps: vote to the leader":                  {sleeps, wire.KindAccepted, 3, 1, 0},
		"sleeps: vote between followers":              {sleeps, wire.KindAccepted, 3, 2, coalesce},
		"sleeps: vote to a proposer":                  {sleeps, wire.KindAccepted, 3, 9, 0},
		"sleeps: heartbeat":                           {sleeps, wire.KindHeartbeat, 1, 3, 0},
		"spins: Accept to the other follower":         {spins, wire.KindAccept, 1, 3, 0},
		"spins: leader's vote":                        {spins, wire.KindAccepted, 1, 3, 0},
		"spins: vote to the leader":                   {spins, wire.KindAccepted, 3, 1, 0},
		"spins: vote between followers":               {spins, wire.KindAccepted, 3, 2, voteDelay},
		"spins: vote to a proposer":                   {spins, wire.KindAccepted, 3, 9, voteDelay},
		"logs: vote between followers":                {logs, wire.KindAccepted, 3, 2, 0},
		"logs: vote to a proposer":                    {logs, wire.KindAccepted, 3, 9, voteDelay},
	} {
		c.Acceptors, c.Learners = three, three
		c.Local, c.Links = wire.SetOf(c.from), &link.Table{}
		p := New(c.Config)
		p.Observe(now, &wire.Message{Kind: wire.KindSubmit, Leader: 2})
		p.Observe(now, &wire.Message{Kind: wire.KindAccepted, From: 2})
		m := &wire.Message{Kind: c.kind, From: c.from, Ballot: wire.MakeBallot(1, 1)}
		waits := wire.Time(0)
		if p.MayWait(now, m, wire.SetOf(c.to), &Frame{ToLearner: three.Has(c.to)}) {
			waits = p.MaxWait()
		}
		if waits != c.waits {
			t.Errorf("%s: it waits for %d, want %d", name, waits, c.waits)
		}
	}
}

func TestVotesFollowOnlyARecentReply(t *testing.T) {
	const three, now = wire.NodeSet(0b1110), 10 * Recent
	p := New(Config{Acceptors: three, Learners: three, Local: wire.SetOf(2), VoteDelay: 50})
	p.MayWait(now, &wire.Message{Kind: wire.KindReply}, wire.SetOf(9), &Frame{})
	p.SetReplicas(three)
	if got := p.BehindReply(now + Recent - 1); !got.Has(1) || got.Has(2) {
		t.Errorf("after a reply, votes to %b wait; want those to all other processes", got)
	}
	if got := p.BehindReply(now + Recent); got != 0 {
		t.Errorf("without a recent reply, votes to %b wait", got)
	}
}
