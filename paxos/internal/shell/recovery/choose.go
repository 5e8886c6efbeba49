package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
)

// This file chooses the branch to keep after a fork, and the state that all learners start from.

// chooseBranch returns the branch to keep. It prints any forks and records the data loss.
func (g *groupRecovery) chooseBranch() (*branch, error) {
	branches, err := g.findBranches()
	if err != nil {
		return nil, err
	}
	if len(branches) == 0 {
		return nil, fmt.Errorf("no learner of cluster 0x%016x, group %d, has left its state in %q: "+
			"name the --state-dir of one with --state", g.old.Cluster, g.old.Group, g.dirs.Names)
	}
	counts := make([]count, len(branches))
	if len(branches) > 1 {
		counts, err = g.printBranches(branches)
		if err != nil {
			return nil, err
		}
	}
	kept, err := g.kept(branches, counts)
	if err != nil {
		return nil, err
	}
	for i, s := range branches {
		if s != kept {
			g.lose("the history of %s is dropped, with %v; its files stay",
				names("learner", s.own(branches)), counts[i])
		}
	}
	if len(branches) == 1 {
		err = kept.dropOutvoting()
	}
	if err != nil {
		return nil, err
	}
	return kept, kept.noteOverwritten()
}

// lose records delivered data that the new cluster will not have.
func (g *groupRecovery) lose(format string, args ...any) {
	g.losses = append(g.losses, fmt.Sprintf(format, args...))
}

// own returns the learners that are on no other branch.
func (s *branch) own(branches []*branch) []*survivor {
	return slices.DeleteFunc(slices.Clone(s.learners),
		func(r *survivor) bool { return len(branchesOf(r, branches)) > 1 })
}

// printBranches prints the operator's choices, and counts each branch's values since its fork.
func (g *groupRecovery) printBranches(branches []*branch) (counts []count, err error) {
	g.printf("the histories of group %d fork %v:", g.old.Group, branches[0].fork)
	for _, s := range branches {
		head := s.learners[0]
		h, err := s.extend(head, noLimit)
		if err != nil {
			return nil, err
		}
		from := max(s.fork.from, head.oldest)
		c, err := g.count(head, h.more, func(r *paxos.Record) bool { return r.Instance >= from })
		if err != nil {
			return nil, err
		}
		c.partial, c.early = from > s.fork.from, s.fork.from < s.fork.to
		counts = append(counts, c)
		where := ""
		if *s.fork != *branches[0].fork {
			where = fmt.Sprint(", forks ", s.fork)
		}
		g.printf("  --keep %d: that of %s%s, ends at instance %d, and has %v", head.id,
			names("learner", s.own(branches)), where, h.First, c)
	}
	return counts, nil
}

// kept returns the branch that --keep selects. By default it returns the only branch that may have
// client values since the fork, or the longest if none has.
func (g *groupRecovery) kept(branches []*branch, counts []count) (*branch, error) {
	id := g.dirs.Keep
	var candidates []*branch
	named := func(r *survivor) bool { return r.id == id && r.learner != nil }
	inUse := func(r *survivor) bool { return named(r) && !r.isPart }
	decides := slices.ContainsFunc(g.survivors,
		func(r *survivor) bool { return inUse(r) && len(branchesOf(r, branches)) == 1 })
	for i, s := range branches {
		isNamed := slices.ContainsFunc(s.learners, inUse)
		if !decides && len(branches) > 1 { // perhaps what it has set aside does
			isNamed = slices.ContainsFunc(s.own(branches), named)
		}
		mayHaveAnswered := counts[i].ofClients > 0 || counts[i].partial
		isDefault := id == 0 && mayHaveAnswered
		if isNamed || isDefault {
			candidates = append(candidates, s)
		}
	}
	switch {
	case id != 0 && !slices.ContainsFunc(g.survivors, named):
		return nil, fmt.Errorf("--keep %d: no learner of that number has left its state in %q",
			id, g.dirs.Names)
	case id != 0 && len(candidates) != 1 && len(branches) > 1:
		return nil, fmt.Errorf("--keep %d: that learner's files fit several histories: choose one "+
			"of those above, and name one directory for each node", id)
	case len(candidates) > 1:
		return nil, errors.New("the state directories hold different histories, and each may have answered " +
			"clients: choose the one that goes on with --keep; nothing was changed")
	}
	kept := append(candidates, branches[0])[0]
	if id == 0 && len(branches) > 1 {
		g.printf("the history of %s goes on: no other has a value of a client since the fork",
			names("learner", kept.own(branches)))
	}
	return kept, nil
}

// dropOutvoting excludes a quorum of acceptors that chose another history. That requires --keep.
func (s *branch) dropOutvoting() error {
	at, quorum := s.outvoted()
	if quorum == nil {
		return nil
	}
	if s.dirs.Keep == 0 {
		return fmt.Errorf("the histories of group %d fork at or before instance %d, where %s chose "+
			"another value than the learners delivered: name the directory of a learner of that "+
			"history with --state, or drop it with --keep %d; nothing was changed", s.old.Group, at,
			names("acceptor", quorum), s.learners[0].id)
	}
	s.lose("the history of %s is dropped: it forks at or before instance %d; its files stay",
		names("acceptor", quorum), at)
	for _, r := range quorum {
		r.votes, r.accepted = nil, nil
	}
	return nil
}

// noteOverwritten finds forks that the old cluster has hidden: a learner delivered one history, and
// then installed a snapshot of the other.
func (s *branch) noteOverwritten() error {
	for _, r := range s.learners {
		k := slices.IndexFunc(r.strays,
			func(e stray) bool { return s.conflicts(e.instance, e.digest) })
		if k < 0 {
			continue
		}
		c, err := s.count(r, nil, func(record *paxos.Record) bool {
			return s.conflicts(record.Instance, xxhash.Sum64(record.Data))
		})
		if err != nil {
			return err
		}
		loss := fmt.Sprintf("learner %d once delivered another history, from instance %d on: it "+
			"is missing, with %v", r.id, r.strays[k].instance, c)
		if c.ofClients > 0 && s.dirs.Keep == 0 {
			return fmt.Errorf("%s: accept that with --keep %d; nothing was changed", loss,
				s.learners[0].id)
		}
		s.lose("%s", loss)
	}
	return nil
}

// noLimit is above all instances.
const noLimit = paxos.Instance(math.MaxUint64)

// bases returns the states that the new cluster may begin from, the preferred first. It is the one
// place that decides whose checkpoint all learners get.
//
// A journal from the start of the log serves any application. A checkpoint without an application's
// state would leave replicas unable to start, so it serves only if no learner has such state.
func (s *branch) bases() (bases []*survivor) {
	var fromStart, bare []*survivor
	for _, r := range s.learners {
		if r.application && (!r.suspect || r.id == s.dirs.Keep) {
			bases = append(bases, r)
		} else if !r.application && r.begin > 0 {
			bare = append(bare, r)
		}
		if r.oldest == 0 {
			journal := *r
			journal.checkpoint, journal.begin = nil, 0
			fromStart = append(fromStart, &journal)
		}
	}
	bases = append(bases, fromStart...)
	if !slices.ContainsFunc(s.survivors, func(r *survivor) bool { return r.application }) {
		bases = append(bases, bare...)
	}
	return bases
}

// best returns the longest history below limit that any base yields, or nil without a base. The
// learner that --keep selects takes precedence, unless it has lost its state.
func (s *branch) best(limit paxos.Instance) (best *timeline, err error) {
	bases := slices.DeleteFunc(s.bases(), func(r *survivor) bool { return r.begin > limit })
	named := slices.DeleteFunc(slices.Clone(bases), func(r *survivor) bool {
		hasLostState := r.damaged && r.begin == 0
		return r.id != s.dirs.Keep || hasLostState
	})
	if len(named) > 0 {
		bases = named
	}
	goal := min(limit, s.learners[0].end)
	for _, base := range bases {
		h, err := s.extend(base, limit)
		if err != nil {
			return nil, err
		}
		if best == nil || cmp.Or(cmp.Compare(h.First, best.First),
			cmp.Compare(h.Known, best.Known)) > 0 {
			best = h
		}
		if best.Known >= goal {
			break
		}
	}
	return best, nil
}

// checkLoss refuses a history that lacks something that was delivered, unless the operator has
// accepted a loss. It also refuses an incomplete one if no learner has intact state: the new
// cluster might be empty, while the damaged files hold nearly everything.
func (s *branch) checkLoss(h *timeline) error {
	damaged := slices.ContainsFunc(s.survivors, func(r *survivor) bool { return r.damaged })
	intact := slices.ContainsFunc(s.survivors,
		func(r *survivor) bool { return !r.damaged && r.end > 0 })
	cause, ousted := "no learner has intact state", s.yieldedQuorum(h)
	isCutEarlier := s.dirs.Before != 0 && s.dirs.Before < h.First
	switch {
	case s.dirs.Keep != 0 || isCutEarlier:
		return nil
	case h.First < h.delivered && len(ousted) > 0:
		s.lose("%s have yielded to other processes: what those have answered is dropped",
			names("node", ousted))
		return nil
	case h.First < h.delivered:
		cause = fmt.Sprintf("all below instance %d was delivered, but no file has instance %d or "+
			"a usable state after it", h.delivered, h.First)
	case !damaged || intact || h.Whole:
		return nil
	}
	if further := s.furtherSuspect(h); further != nil {
		return fmt.Errorf("only learner %d has a state up to instance %d, and nothing confirms "+
			"it: go on from it with --keep %[1]d, or name another directory with --state. Without "+
			"it only %[3]d values can be read; nothing was changed", further.id, further.end,
			h.values())
	}
	return fmt.Errorf("%s, and only %d values can be read: name another directory with --state, "+
		"begin from a backup, or accept the loss with --keep %d; nothing was changed", cause,
		h.values(), h.base.id)
}

// yieldedQuorum returns the voters at the end of h that have yielded to duplicates, if they are a
// quorum. Only those duplicates can have chosen more, which a survivor may have heard of.
func (s *branch) yieldedQuorum(h *timeline) (yielded []*survivor) {
	members := h.learner.Members()
	voters, absent := s.votersOf(&members, h.First)
	for _, id := range voters {
		i := slices.IndexFunc(s.nodes, func(r *survivor) bool {
			return paxos.NodeID(r.id) == id && r.hasYielded()
		})
		if i >= 0 && !slices.Contains(absent, id) {
			yielded = append(yielded, s.nodes[i])
		}
	}
	if len(yielded) < paxos.Quorum(len(voters)) {
		return nil
	}
	return yielded
}

// furtherSuspect returns the furthest learner beyond h whose checkpoint needs --keep, or nil.
func (s *branch) furtherSuspect(h *timeline) *survivor {
	for _, r := range s.learners {
		if r.suspect && r.application && r.end > h.First {
			return r
		}
	}
	return nil
}

// cut returns the part of a history below StateDirs.Before, and notes what is dropped.
func (s *branch) cut(whole *timeline) (*timeline, error) {
	before := s.dirs.Before
	if before >= whole.First {
		return nil, fmt.Errorf("--before %d: the log has no such instance: it ends below %d",
			before, whole.First)
	}
	h, err := s.best(before)
	if err != nil {
		return nil, err
	}
	if h == nil || h.First < before {
		return nil, fmt.Errorf("--before %d: no learner has a checkpoint at or before that instance, "+
			"with the log from there on: name more directories with --state, or begin from a backup; "+
			"nothing was changed", before)
	}
	if err = s.widen(h); err == nil {
		err = s.keepApplied(h)
	}
	if err != nil {
		return nil, err
	}
	s.lose("the instances %d to %d are dropped, with %d values; the old files keep them", before,
		whole.First-1, whole.values()-h.values())
	if whole.First < whole.delivered {
		s.lose("the instances %d to %d are missing: a learner had delivered them", whole.First,
			whole.delivered-1)
	}
	return h, nil
}

// count is the number of values in a part of a history.
type count struct {
	values, ofClients int  // the rest is housekeeping
	partial           bool // a checkpoint hides earlier ones
	early             bool // counted from the lower bound of an inexact fork
}

// count counts the distinct values in r's journal and the records in more, filtered by counts.
func (g *groupRecovery) count(r *survivor, more []paxos.Record, counts func(*paxos.Record) bool) (
	c count, err error) {
	seen := map[[3]uint64]bool{}
	add := func(record *paxos.Record) error {
		var v paxos.Value
		for rest, ok := record.Data, counts(record); ok && len(rest) > 0; {
			rest, ok = paxos.NextValue(rest, &v)
			id := [3]uint64{uint64(v.Client), uint64(v.Generation), v.Sequence}
			if !ok || v.Kind != paxos.ValueData || seen[id] {
				continue
			}
			seen[id] = true
			c.values++
			if g.dirs.Housekeeping == nil || !g.dirs.Housekeeping(v.Data) {
				c.ofClients++
			}
		}
		return nil
	}
	for i := range more {
		_ = add(&more[i]) // it never fails
	}
	err = r.replay(add)
	return c, err
}

func (c count) String() string {
	text := fmt.Sprintf("%d values since the fork, %d of them from clients", c.values, c.ofClients)
	switch {
	case c.partial:
		return text + ", and perhaps more in its checkpoint"
	case c.early:
		return "at most " + text
	}
	return text
}

func (f *fork) String() string {
	if f.from == f.to {
		return fmt.Sprintf("at instance %d", f.to)
	}
	return fmt.Sprintf("between the instances %d and %d", f.from, f.to)
}

// names returns "learner 3" or "learners [1 2]".
func names(role string, nodes []*survivor) string {
	var ids []uint16
	for _, r := range nodes {
		ids = append(ids, r.id)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) == 1 {
		return fmt.Sprint(role, " ", ids[0])
	}
	return fmt.Sprint(role, "s ", ids)
}
