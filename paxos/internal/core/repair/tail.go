package repair

import "wirepaxos/paxos/internal/core/wire"

// tail is the state of a learner that the leader may have stopped sending Accepts to. It fetches
// values in repair rounds, and heartbeats take the place of votes. PROTOCOL.md, "Followers".
type tail struct {
	on      bool          // the last heartbeat had FlagTail
	ballot  wire.Ballot   // of that heartbeat
	chosen  wire.Instance // slots below are marked as chosen by ballot
	vouched wire.Instance // the highest High of any heartbeat with FlagTail, of any ballot
	mark    wire.Instance // it is lagging unless it has delivered this much by checkAt
	checkAt wire.Time
}

// Vouched returns the instance below which a leader has said that all are chosen, while it sent
// this learner no Accepts.
func (r *Repair) Vouched() wire.Instance { return r.tail.vouched }

// OnHeartbeat handles a heartbeat of the leader, and returns how far the log reaches. With
// FlagTail, all instances in [Low, High) are chosen at its ballot. behind says that the learner
// needs a snapshot.
func (r *Repair) OnHeartbeat(now wire.Time, m *wire.Message, behind bool) (end wire.Instance) {
	t := &r.tail
	t.on = m.Flags&wire.FlagTail != 0
	if t.ballot != m.Ballot {
		t.ballot, t.chosen = m.Ballot, 0
	}
	if t.on {
		t.vouched = max(t.vouched, m.High)
		t.chosen = r.window.Vouch(max(t.chosen, m.Low), m.High, m.Ballot)
	}
	// A new leader that has skipped instances vouches for none of them, but they stay chosen.
	end = max(m.High, t.vouched)
	// A stall briefly inflates the RTT, so move the deadline earlier when the estimate drops.
	next := now + r.group.Retry + 2*r.linkWait()
	t.checkAt = min(t.checkAt, next)
	if now >= t.checkAt {
		// Compare with the previous check: under steady load repair always trails by a few RTTs.
		trails := t.on && r.window.Next() < t.mark
		r.register.SetLagging(r.group.Link(m.From).Window > 0 && (behind || trails))
		t.mark, t.checkAt = end, next
	}
	return end
}
