package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// changeMembers asks the leader to remove an acceptor, add one, or both, as an operator would. Most
// requests are valid.
func (f *faults) changeMembers() {
	r := &f.members
	leaves, joins, kind := f.pickAcceptor(r), f.pickAcceptor(r), r.below(10)
	p, ok := f.awakeLeader()
	if !ok || f.w.plan.file.Members().Spares == 0 {
		return
	}
	members := p.role.Members()
	switch {
	case kind == 0:
		leaves = 0
	case kind == 1 && members.Size() > 3:
		joins = 0
	case !members.Has(leaves) || members.Has(joins):
		leaves, joins = joins, leaves
	}
	f.askChange(leaves, joins)
}

// awakeLeader returns a proposer that leads, unless its machine is paused.
func (f *faults) awakeLeader() (p running[*paxos.Proposer], ok bool) {
	list := rolesOf[*paxos.Proposer](f.w.machines...)
	i := slices.IndexFunc(list, isLeader)
	if i < 0 {
		return p, false
	}
	return list[i], list[i].m.pausedUntil <= f.w.now
}

// askChange asks the leader for a change, if a majority would still vote after it.
func (f *faults) askChange(leaves, joins paxos.NodeID) {
	p, ok := f.awakeLeader()
	if !ok {
		return
	}
	members := p.role.Members()
	if joins != 0 {
		if m := f.w.machines[f.w.home[joins]]; !m.up() || !m.disk.works() {
			return
		}
	}
	if !f.staysPossible(&members, leaves, joins) {
		return
	}
	if err := p.role.Change(p.m.clock.local(f.w.now), leaves, joins); err != nil {
		f.w.features[changesRefused]++
		return
	}
	f.w.features[changesAsked]++
	f.asked = append(f.asked, wire.Change{Epoch: members.Epoch, Out: leaves, In: joins})
	f.w.trace.event(p.m, "proposer %d is asked to let acceptor %d in for %d", p.id, joins, leaves)
	p.m.wake(f.w.now)
	f.retire(f.asked[len(f.asked)-1])
}

func (f *faults) pickAcceptor(r *random) paxos.NodeID {
	list := f.w.plan.file.Acceptors()
	return paxos.NodeID(list[r.below(int64(len(list)))].ID)
}

// voterSet is acceptors that vote in the same instances.
type voterSet []paxos.NodeID

// staysPossible reports whether a majority would still vote after a change.
func (f *faults) staysPossible(m *paxos.Membership, leaves, joins paxos.NodeID) bool {
	f.noteReturned()
	return f.holds(after(m, leaves, joins), nil)
}

// after returns who votes after a change of a membership.
func after(m *paxos.Membership, leaves, joins paxos.NodeID) (s voterSet) {
	for _, v := range m.Voters() {
		if v.Now && v.Node != leaves && v.Node != joins {
			s = append(s, v.Node)
		}
	}
	if joins != 0 {
		s = append(s, joins)
	}
	return s
}

// holds reports whether a majority of s can still vote, not counting the nodes in without.
func (f *faults) holds(s voterSet, without []paxos.NodeID) bool {
	lost := 0
	for _, id := range s {
		if _, gone := f.restarts[id]; gone || slices.Contains(without, id) {
			lost++
		}
	}
	return lost <= (len(s)-1)/2
}

// mayLoseVotes reports whether every membership that may be in force keeps a voting majority if the
// machine's acceptors lose their state.
func (f *faults) mayLoseVotes(m *machine) bool {
	lost := m.acceptors()
	if len(lost) == 0 {
		return true
	}
	latest, ended := f.latestMembers()
	now, before := after(&latest, 0, 0), voterSet(nil)
	for _, v := range latest.Voters() {
		if v.Before && !ended {
			before = append(before, v.Node)
		}
	}
	for _, c := range f.asked { // a later leader may find any of them
		if c.Epoch == latest.Epoch && !f.holds(after(&latest, c.Out, c.In), lost) {
			return false
		}
	}
	if c := f.roster.goal; c.In != 0 && !f.holds(after(&latest, c.Out, c.In), lost) {
		return false
	}
	return f.holds(now, lost) && (before == nil || f.holds(before, lost))
}

// latestMembers returns the latest membership that anybody ever knew, and whether a leader says
// that the one before is not needed any more.
func (f *faults) latestMembers() (latest paxos.Membership, ended bool) {
	w, members := f.w, f.w.plan.file.Members()
	if f.latest.Epoch == 0 {
		f.latest = members.FirstMembership()
	}
	take := func(m paxos.Membership) {
		if m.Epoch > f.latest.Epoch {
			f.latest = m
		}
	}
	for _, l := range rolesOf[*paxos.Learner](w.machines...) {
		take(l.role.Members())
	}
	for _, a := range rolesOf[*paxos.Acceptor](w.machines...) {
		take(a.role.Members())
	}
	for _, p := range rolesOf[*paxos.Proposer](w.machines...) {
		take(p.role.Members())
	}
	for _, p := range rolesOf[*paxos.Proposer](w.machines...) {
		if m := p.role.Members(); isLeader(p) && m.Epoch == f.latest.Epoch && !p.role.Changing() {
			ended = true
		}
	}
	return f.latest, ended || f.latest.Epoch == paxos.FirstEpoch
}

// noteReturned finds the acceptors that were readmitted. They count once a leader says that the
// change has ended, even if they still have to hear of it.
func (f *faults) noteReturned() {
	latest, ended := f.latestMembers()
	for _, a := range rolesOf[*paxos.Acceptor](f.w.machines...) {
		start, lost := f.restarts[a.id]
		if !ended || !lost || a.m.starts <= start || a.role.Asks() || a.m.late != nil {
			continue
		}
		v := latest.Voter(a.id)
		if v != nil && v.Now &&
			(v.Seat == a.role.Seat() || v.Identity != 0 && v.Identity == a.role.Identity()) {
			delete(f.restarts, a.id)
			f.tally["acceptors let in again"]++
		}
	}
}

// voters counts the acceptors that have adopted their join epoch of the latest membership.
func (w *world) voters() (n, of int) {
	latest, _ := w.faults.latestMembers()
	for _, a := range rolesOf[*paxos.Acceptor](w.machines...) {
		if v := latest.Voter(a.id); v != nil && v.Now && v.Seat == a.role.Seat() {
			n++
		}
	}
	return n, latest.Size()
}

// readmitted reports whether every running member can vote. A majority serves clients just as well,
// until the next failure. One without an identity needs an operator (W3).
func (w *world) readmitted() bool {
	latest, _ := w.faults.latestMembers()
	lacks := func(a running[*paxos.Acceptor]) bool {
		return latest.Has(a.id) && a.role.Identity() != 0 &&
			(a.role.Asks() || a.role.Seat() != latest.Voter(a.id).Seat)
	}
	return w.faults.remembered() &&
		!slices.ContainsFunc(rolesOf[*paxos.Acceptor](w.machines...), lacks)
}
