package paxos

// DropVote makes the acceptor a new member, as a rollback check that fails does. It is for a
// process that a peer has proven to be resumed from a snapshot: see PROTOCOL.md, "Resumed
// processes". The acceptor gets a new identity, since the membership may name its incarnation
// already. The caller logs the records in out, sends nothing more, and restarts.
func (a *Acceptor) DropVote(identity Incarnation, by NodeID, out *Outbox) {
	if a.joinEpoch != 0 {
		a.rollback.incarnation, a.rollback.by = identity, by
		a.dropVote(out)
	}
}
