package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/wire"
)

// A leader measures an instance from its first Accept on, also if it had to send it again.
func TestTimeUntilChosen(t *testing.T) {
	p := pairProposer(0)
	out := NewOutbox()
	now := Time(5e7)
	step := func(after Time, in ...Message) {
		now += after
		out.Reset()
		p.Step(now, in, out)
	}
	p.GrantRounds(1, 9)
	p.prepare(now, election.Reason{}, out)
	step(1e6, Message{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: p.window.Ballot(),
		Flags: wire.FlagLast}, heard(p.window.Ballot(), now+1e6))
	step(1e6, Message{Kind: wire.KindSubmit, From: 50, Data: batchOf(1, 1, 'a')})
	step(1000, votesOf(1, p.window.Ballot(), 0, 1))
	step(1e6, Message{Kind: wire.KindSubmit, From: 50, Data: batchOf(2, 1, 'a')})
	for p.Counters.Retries < 2 {
		if step(4e6, heard(p.window.Ballot(), now)); now > 1e9 {
			t.Fatal("the Accept was not sent again")
		}
	}
	since := p.window.Slot(1).ProposedAt()
	step(1000, votesOf(1, p.window.Ballot(), 1, 1))
	took := p.Took().Below()
	if len(took) != 2 || took[1024] != 1 || p.Took().Sum != 1000+now-since || now-since < 8e6 {
		t.Errorf("%v, %d ns in all", took, p.Took().Sum)
	}
}
