package tracker

import "wirepaxos/paxos/internal/core/wire"

// BatchLimit returns how many bytes of a value one Accept may carry now, and so how long an
// instance of several values may be. That is what fits a packet, or more where frames are long.
//
// A long instance stays in the log, so every node must be able to hold it, not only those that get
// it now (PROTOCOL.md, "Long frames"). The level vouches for a learner that is away. A proposer or
// a voter without a learner has no level, and must have said so itself.
func (f *Followers) BatchLimit() int {
	if !f.MayBeLong {
		return f.window.MaxBatch()
	}
	f.updateDests()
	g := f.group
	dests := wire.SetOfAll(f.Dests)
	limit := wire.MaxValueBytes
	for rest := f.all | wire.SetOfAll(g.Proposers); rest != 0; rest &= rest - 1 {
		id := rest.Least()
		switch l, k := g.Link(id), g.Acceptor.Of(id); {
		case dests.Has(id) && !l.Silent:
			limit = min(limit, l.Batch)
		case l.Takes > 0:
			limit = min(limit, l.Takes)
		case g.Learner.Of(id) < 0 && (g.Proposer.Of(id) >= 0 || g.Votes(k)):
			limit = 0
		}
	}
	return max(limit, f.window.MaxBatch())
}
