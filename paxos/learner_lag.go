package paxos

// catchUp is the state of a learner whose node the leader may have paused. It fetches values by
// repair, round after round, and heartbeats take the place of votes. PROTOCOL.md, "Followers".
type catchUp struct {
	on      bool     // the last heartbeat said so
	ballot  Ballot   // of that heartbeat
	chosen  Instance // slots below are marked as chosen by ballot
	lagging bool     // as it tells acceptors and proposers
	mark    Instance // it is lagging unless it has delivered this much by checkAt
	checkAt Time
}

// catchUpBy takes a heartbeat of the leader. With FlagTail, a quorum has voted by its ballot in all
// instances from Low up to High.
func (l *Learner) catchUpBy(now Time, m *Message) {
	c := &l.catchUp
	c.on = m.Flags&FlagTail != 0
	if c.ballot != m.Ballot {
		c.ballot, c.chosen = m.Ballot, 0
	}
	if c.on {
		c.chosen = max(c.chosen, m.Low, l.next)
		for ; c.chosen < min(m.High, l.next+l.mask+1); c.chosen++ {
			s := l.slot(c.chosen)
			if !l.ready(c.chosen) && s.chosen < m.Ballot {
				s.chosen = m.Ballot
			}
		}
	}
	if now < c.checkAt {
		return
	}
	// Under a steady load the end of the log is a few round trips ahead of the best repair.
	lagging := l.link(m.From).Window > 0 && (l.Behind() || c.on && l.next < c.mark)
	c.mark, c.checkAt = m.High, now+l.cfg.Retry+2*l.linkWait()
	if lagging != c.lagging {
		c.lagging, l.register.renewal, l.register.next = lagging, 0, 0
	}
}
