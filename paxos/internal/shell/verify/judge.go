package verify

import "wirepaxos/paxos"

// Result is the outcome of a consistency check so far.
type Result struct {
	ID       uint64
	Instance paxos.Instance
	Final    bool // no further digest is expected

	Replicas paxos.NodeSet // the replicas among which a majority decides
	Voted    paxos.NodeSet // the replicas whose digest has arrived
	Copied   paxos.NodeSet // subset of Voted whose state is a copy of another replica's
	Matched  paxos.NodeSet // subset of Voted with the right digest; 0: undecided
	Differ   bool          // not all digests are the same
	Digests  [paxos.MaxNodes]uint64
}

// ResultAfter returns the result of a check with an id above after, if there is one. It prefers one
// that found a difference: the check that follows a repair may be over before anybody has looked.
func (v *Verifier) ResultAfter(after uint64) (r Result, ok bool) {
	if v.mismatch.ID <= after {
		return v.latest, v.latest.ID > after
	}
	r = v.mismatch
	r.Final = r.Final || r.ID != v.check.ID
	return r, true
}

// judge determines the replica's health from the digests of the latest check (D2 to D4).
func (v *Verifier) judge(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) {
	if !v.check.Done {
		return
	}
	r := &v.latest
	v.tally(now, l, r)
	if r.Differ {
		if v.mismatch.ID != r.ID {
			v.Counters.Mismatches++
		}
		v.mismatch = *r
	}
	switch {
	case l.Frozen() || v.void: // the state is being replaced, or was since the check began
	case r.Matched.Has(v.cfg.Learner):
		if v.record.Health == Disputed {
			v.schedule(now, v.cfg.Machine.Interval())
		}
		v.change(Record{}, l, out)
	case r.Matched != 0:
		v.change(Record{Health: Diverged, Instance: r.Instance, Sources: r.Matched}, l, out)
	case r.Final && (r.Differ || v.record.Health == Disputed):
		if r.Differ {
			disputed := Record{Health: Disputed, Instance: r.Instance, Copied: v.record.Copied}
			v.change(disputed, l, out)
		}
		if wait := retryLeases * v.cfg.Lease; v.submitAt > now+2*wait {
			v.schedule(now, wait) // a replica that was down votes only in a new check
		}
	}
}

// tally adds the digests of the latest check to r. They stay when a peer starts a later check.
func (v *Verifier) tally(now paxos.Time, l *paxos.Learner, r *Result) {
	if r.ID != v.check.ID {
		*r = Result{ID: v.check.ID, Instance: v.check.Instance}
	}
	r.Replicas, r.Final = 0, true
	members := l.Members()
	for rest := v.cfg.Others | paxos.SetOf(v.cfg.Learner); rest != 0; rest &= rest - 1 {
		id := rest.Least()
		p, set := &v.peers[id], paxos.SetOf(id)
		if p.vote.check == r.ID {
			r.Voted, r.Digests[id] = r.Voted|set, p.vote.digest
			r.Differ = r.Differ || p.vote.digest != v.check.Digest
			if p.vote.copied {
				r.Copied |= set
			}
		}
		if r.Voted.Has(id) || v.isReplica(now, id, &members) {
			r.Replicas |= set
			r.Final = r.Final && (r.Voted.Has(id) || !v.awaits(now, p))
		}
	}
	r.Matched = r.majority(v.check.Keep)
}

// isReplica reports whether a learner counts for the size of a majority. One that is silent counts
// if the cluster file lets it be a replica, unless it is a spare or was replaced.
func (v *Verifier) isReplica(now paxos.Time, id paxos.NodeID, m *paxos.Membership) bool {
	p := &v.peers[id]
	if p.stage == noDigests || v.answers(now, p) {
		return p.stage != noDigests
	}
	return v.cfg.Replicas.Has(id) && (!v.cfg.Acceptors.Has(id) || m.Has(id))
}

func (v *Verifier) answers(now paxos.Time, p *peer) bool {
	return p.stage != unheard && now-p.heard < v.cfg.Lease
}

// awaits reports whether peer p will still send a digest for the latest check, or for a later check
// that this replica will reach. A snapshot may have made this replica skip the later check.
func (v *Verifier) awaits(now paxos.Time, p *peer) bool {
	if !v.answers(now, p) || p.stage == halted || now-v.doneAt >= waitLeases*v.cfg.Lease {
		return false
	}
	return p.delivered <= v.check.Instance || p.check > v.check.ID && !v.void ||
		p.check == v.check.ID && p.stage == digesting
}

// majority returns the replicas with the right digest. If an operator chose a replica (keep), its
// digest is right. Otherwise all replicas must agree, or a majority without those that copied their
// state from another replica.
func (r *Result) majority(keep paxos.NodeID) paxos.NodeSet {
	for rest := r.Voted; rest != 0; rest &= rest - 1 {
		same := r.with(r.Digests[rest.Least()])
		wins := 2*(same&^r.Copied).Len() > r.Replicas.Len() || same == r.Replicas
		if keep == 0 && wins || keep != 0 && same.Has(keep) {
			return same
		}
	}
	return 0
}

// with returns the replicas that reported the given digest.
func (r *Result) with(digest uint64) (same paxos.NodeSet) {
	for rest := r.Voted; rest != 0; rest &= rest - 1 {
		if r.Digests[rest.Least()] == digest {
			same |= paxos.SetOf(rest.Least())
		}
	}
	return same
}
