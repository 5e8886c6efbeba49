package recovery

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// If a majority was restored from snapshots and ran, the cluster has chosen some instances twice,
// and its state directories hold different histories. This file finds such forks. It compares whole
// batches and whole learner states, since the running hash covers only the application's values.

// fork says where two histories diverge: the first instance that differs is in [from, to]. An
// unknown from is 0, not the cluster's first instance: release 0.2.0 could start a recovered
// cluster from several states.
type fork struct{ from, to paxos.Instance }

// branch is one history, and the nodes whose files belong to it. A node whose log ends before a
// fork is on both branches.
type branch struct {
	*groupRecovery
	learners   []*survivor // the furthest first
	nodes      []*survivor // whose journals and votes count
	all        []*branch   // this one and the others
	fork       *fork       // the earliest fork from another branch; nil: there is none
	uncompared []*survivor // learners whose log overlaps no journal of a learner ahead of them
}

// findBranches groups the nodes by history.
func (g *groupRecovery) findBranches() (branches []*branch, err error) {
	learners := slices.DeleteFunc(slices.Clone(g.survivors),
		func(r *survivor) bool { return r.learner == nil })
	slices.SortStableFunc(learners, func(x, y *survivor) int { return cmp.Compare(y.end, x.end) })
	for _, r := range learners {
		var earliest *fork
		placed := false
		for _, s := range branches {
			f, err := s.admit(r)
			if err != nil {
				return nil, err
			}
			earliest, placed = earlier(earliest, f), placed || f == nil
		}
		if !placed {
			branches = append(branches,
				&branch{groupRecovery: g, learners: []*survivor{r}, fork: earliest})
		}
	}
	for _, s := range branches {
		s.all = branches
		for _, r := range g.survivors {
			if part := s.claim(r, branches); part != nil {
				s.nodes = append(s.nodes, part)
			}
		}
	}
	return branches, nil
}

// admit adds learner r to the branch, or returns where it forks from it. No learner of the branch
// may be behind r.
func (s *branch) admit(r *survivor) (earliest *fork, err error) {
	compared := r.end == 0 || r.isPart
	for _, further := range s.learners {
		f, overlap, err := s.compare(r, further)
		if err != nil {
			return nil, err
		}
		earliest, compared = earlier(earliest, f), compared || overlap
	}
	if earliest != nil {
		s.fork = earlier(s.fork, earliest)
		return earliest, nil
	}
	s.learners = append(s.learners, r)
	if !compared {
		s.uncompared = append(s.uncompared, r)
	}
	return nil, nil
}

// earlier returns the fork that is known to be earlier. Either may be nil.
func earlier(f, g *fork) *fork {
	if f == nil || g == nil {
		return cmp.Or(f, g)
	}
	isNarrower := g.to == f.to && g.from > f.from
	if g.to < f.to || isNarrower {
		return g
	}
	return f
}

// compare returns where the histories of two learners fork, or nil. y is not behind x. Without an
// overlap only a contradiction between their states shows a fork.
func (g *groupRecovery) compare(x, y *survivor) (f *fork, overlap bool, err error) {
	at := max(x.begin, y.begin) // the first instance at which both states are available
	early, err := g.learnerAt(x, at)
	if err != nil {
		return nil, false, err
	}
	late, err := g.learnerAt(y, at)
	if err != nil {
		return nil, false, err
	}
	from, differ := max(x.oldest, y.oldest), early.Contradicts(late)
	overlap = from < x.end || at <= x.end
	agreed := from == 0 // the histories are known to be the same below i
	for i := from; i < x.end && !(differ && i >= at); i++ {
		digest := x.digests[i-x.oldest]
		if digest == y.digests[i-y.oldest] {
			agreed = agreed || digest != noOpDigest
			continue
		}
		if agreed || i >= at {
			return &fork{i, i}, true, nil
		}
		return &fork{0, i}, true, nil
	}
	if differ {
		return &fork{0, min(at, x.end) - 1}, overlap, nil
	}
	return nil, overlap, nil
}

var noOpDigest = xxhash.Sum64(nil)

// claim returns the part of a node's journal and votes that belongs to the branch, or nil.
//
// If the node's learner is on exactly one branch, so is the node. Its acceptor may also have voted
// for a leader of another branch: those ballots are excluded, and its WAL then counts towards no
// majority. Any other node is excluded if it holds a batch of another branch, and so are all other
// remains: they may begin after the fork.
func (s *branch) claim(r *survivor, branches []*branch) *survivor {
	on := branchesOf(r, branches)
	isElsewhere := r.learner != nil && !slices.Contains(on, s)
	isAmbiguous := r.isPart && len(branches) > 1 && len(on) != 1
	if isElsewhere || isAmbiguous {
		return nil
	}
	isForeign := func(i paxos.Instance, digest uint64) bool {
		isUnknown := !s.has(i, digest) && digest != noOpDigest
		return (s.conflicts(i, digest) || isUnknown) &&
			slices.ContainsFunc(branches, func(o *branch) bool { return o.has(i, digest) })
	}
	foreign := map[paxos.Ballot]bool{}
	for i, v := range r.accepted {
		if isForeign(i, xxhash.Sum64(v.value)) {
			foreign[v.ballot] = true
		}
	}
	if len(on) != 1 && (len(foreign) > 0 || slices.ContainsFunc(r.strays,
		func(e stray) bool { return isForeign(e.instance, e.digest) })) {
		return nil
	}
	if len(foreign) == 0 {
		return r
	}
	part := *r
	part.votes, part.accepted = nil, maps.Clone(r.accepted)
	maps.DeleteFunc(part.accepted, func(_ paxos.Instance, v vote) bool { return foreign[v.ballot] })
	return &part
}

func branchesOf(learner *survivor, branches []*branch) []*branch {
	return slices.DeleteFunc(slices.Clone(branches),
		func(s *branch) bool { return !slices.Contains(s.learners, learner) })
}

// digest returns the digest of the branch's batch in instance i, if a journal has it.
func (s *branch) digest(i paxos.Instance) (digest uint64, known bool) {
	for _, r := range s.learners {
		if r.oldest <= i && i < r.end {
			return r.digests[i-r.oldest], true
		}
	}
	return 0, false
}

// has reports whether the branch is known to have this batch in instance i.
func (s *branch) has(i paxos.Instance, digest uint64) bool {
	own, known := s.digest(i)
	return known && own == digest
}

// conflicts reports whether the branch is known to have a different batch in instance i.
func (s *branch) conflicts(i paxos.Instance, digest uint64) bool {
	own, known := s.digest(i)
	return known && own != digest
}

// outvoted finds a fork whose other branch has no surviving learner: the first instance in which a
// quorum accepted a different batch in one ballot. It returns that quorum, or nil.
func (s *branch) outvoted() (at paxos.Instance, quorum []*survivor) {
	members := s.learners[0].learner.Members()
	hasEmptyTail := s.learners[0].learner.Level().Library >= wire.LevelEmptyTail
	for _, r := range s.nodes {
		for i, v := range r.accepted {
			if hasEmptyTail && s.deliveredBefore(&members) <= i && i < members.From {
				continue // the votes there do not count (M8)
			}
			hasEarlierFork := quorum != nil && i >= at
			if i < members.Since || hasEarlierFork || !s.conflicts(i, xxhash.Sum64(v.value)) {
				continue
			}
			voters, absent := s.votersOf(&members, i)
			var same []*survivor
			for _, id := range voters {
				k := slices.IndexFunc(s.nodes, func(o *survivor) bool {
					return paxos.NodeID(o.id) == id && o.accepted[i].ballot == v.ballot &&
						bytes.Equal(o.accepted[i].value, v.value)
				})
				if k >= 0 && !slices.Contains(absent, id) {
					same = append(same, s.nodes[k])
				}
			}
			if len(same) >= paxos.Quorum(len(voters)) {
				at, quorum = i, same
			}
		}
	}
	return at, quorum
}
