package bootstrap

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos"
)

// running returns the status of one of five servers, in a recovered cluster with some founders.
func running(id uint16, cluster uint64, founders int) Status {
	s := Status{Phase: Begun, ID: id, Identity: cluster << 8,
		Charter: Charter{Cluster: cluster, Settings: []string{"first=9"}}}
	for i := range 5 {
		s.Servers = append(s.Servers, Server{ID: uint16(i + 1), Address: fmt.Sprint("kv", i+1),
			Identity: cluster * 1000 * uint64(max(0, founders-i))})
	}
	return s
}

// answersOf makes answers name a number of voters. One node may have lost its vote.
func answersOf(voters uint8, voteless paxos.NodeID) func(*Header) {
	return func(h *Header) {
		h.Voters = voters
		if h.From == voteless {
			h.Voters = NoVoter
		}
	}
}

func TestFence(t *testing.T) {
	rival := []Status{running(2, 9, 1)}
	oneOfFive := []Status{running(2, 9, 5)}
	majority := []Status{running(2, 9, 5), running(3, 9, 5), running(4, 9, 5)}
	grown := []Status{running(2, 9, 1), running(3, 9, 1)}
	waiting := running(2, 9, 1)
	waiting.Phase = Pinned
	for name, c := range map[string]struct {
		voters int
		others []Status
		change func(*Header)
		closed bool
	}{
		"a single survivor":        {1, nil, nil, false},
		"its own spare":            {1, []Status{running(2, 7, 1)}, nil, false},
		"recovered separately":     {1, rival, nil, true},
		"a smaller rival":          {2, rival, nil, false},
		"a majority of the list":   {5, rival, nil, false},
		"no member":                {0, rival, nil, false},
		"two against two":          {2, []Status{running(3, 9, 2), running(4, 9, 2)}, nil, true},
		"two different clusters":   {2, []Status{running(3, 8, 1), running(4, 9, 1)}, nil, false},
		"an old minority":          {1, []Status{running(3, 9, 5), running(4, 9, 5)}, nil, false},
		"a node that does not run": {1, []Status{waiting}, nil, false},
		"an old nonce":             {1, rival, func(h *Header) { h.Nonce++ }, false},
		"a client's key":           {1, rival, func(h *Header) { h.Owner = 51 }, false},
		"no such server":           {1, rival, func(h *Header) { h.From = 99 }, false},
		"a rival that has grown":   {1, rival, func(h *Header) { h.Voters = 3 }, false},
		"a rival that has shrunk":  {1, oneOfFive, func(h *Header) { h.Voters = 1 }, true},
		"a rival's spare":          {1, rival, func(h *Header) { h.Voters = NoVoter }, false},
		"a quorum off the list":    {2, oneOfFive, func(h *Header) { h.Leadership = Led }, true},
		"a smaller one that leads": {2, rival, func(h *Header) { h.Leadership = Led }, false},
		"an old majority":          {1, majority, answersOf(5, 0), true},
		"one of it has no vote":    {1, majority, answersOf(5, 3), false},
		"the rest is a quorum":     {1, majority, answersOf(3, 3), true},
		"grown, and one vote left": {1, grown, answersOf(3, 3), false},
		"a complete cluster":       {5, oneOfFive, func(h *Header) { h.Leadership = Led }, false},
	} {
		f := NewFence(running(1, 7, 1), rand.Uint64)
		for range 2 * answerRounds * asksPerRound {
			f.Tick(f.Deadline(), c.voters, func(h Header) {
				reply := h.Reply()
				if c.change != nil {
					c.change(&reply)
				}
				for _, s := range c.others {
					if s.ID == uint16(h.To) {
						f.Take(reply, s.Encode())
					}
				}
			})
		}
		if f.Closed() != c.closed {
			t.Errorf("%s: closed is %t", name, f.Closed())
		}
	}
}

// The fence is closed until the others have had time to answer. It closes again for a late rival,
// and opens when that has ended, even if its last answer is replayed.
func TestFenceOverTime(t *testing.T) {
	f, text := NewFence(running(1, 7, 1), rand.Uint64), running(2, 9, 1).Encode()
	var last Header
	silent := func(Header) {}
	replay := func(Header) { f.Take(last, text) }
	answer := func(h Header) {
		if h.To == 2 {
			last = h.Reply()
			f.Take(last, text)
		}
	}
	run := func(ticks int, ask func(Header), closed bool) {
		for range ticks {
			f.Tick(f.Deadline(), 1, ask)
		}
		if f.Closed() != closed {
			t.Fatalf("at %d ms closed is %t", f.Deadline()/1e6, f.Closed())
		}
	}
	run(asksPerRound, silent, true)
	run(1, silent, false)
	run(1, answer, true)
	if n := alloctest.PerRun(5, func() { run(asksPerRound, answer, true) }); n != 0 {
		t.Errorf("a round allocates %v objects", n)
	}
	run((answerRounds-1)*asksPerRound, silent, true)
	run(asksPerRound, replay, false)
}
