package paxos

// noteLeader notes who leads: the proposer with the highest ballot heard. The low watermark of a
// replaced leader does not count.
func (l *Learner) noteLeader(m *Message) {
	if m.Ballot < l.leaderBallot {
		return
	}
	l.register.led, l.register.idle = true, m.Flags&flagIdle != 0
	l.onLow(m.Low)
	if m.Ballot == l.leaderBallot {
		return
	}
	l.leaderBallot = m.Ballot
	if l.leader != m.From {
		l.leader, l.replies.leader, l.announce = m.From, m.From, true
	}
}

// announceLeader tells all registered clients that the leader has changed. Without it they would
// wait for a timeout before they send their values again.
func (l *Learner) announceLeader(out *Outbox) {
	l.announce = false
	for _, id := range l.clients.list[:l.clients.n] {
		l.okClient(id, 0, out)
	}
}

// okClient answers a client's registration, or tells it of the leader. Replies do that too.
func (l *Learner) okClient(id NodeID, question uint32, out *Outbox) {
	ok := out.send(KindOK, id)
	ok.Flags, ok.Low, ok.Leader, ok.Question = FlagClient, l.next, l.leader, question
}
