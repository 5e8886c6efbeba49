package roster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// Requests that change the roster: an operator's, and those of a replica that joins or has moved.
// Each names the desired roster, and is repeated until the leader has it.

// Target is a node as a request names it: by its id, its address, or both. The zero Target is no
// node.
type Target struct {
	ID      paxos.NodeID
	Address string
}

// ParseAddress reads ADDRESS or ID=ADDRESS.
func (v *View) ParseAddress(text string) (t Target, err error) {
	one, err := cluster.FromPeers(text)
	if err != nil {
		return t, fmt.Errorf("%q is neither a node id nor one address of %w", text, err)
	}
	if len(one.Acceptors()) > 1 {
		return t, fmt.Errorf("%q is neither a node id nor one address of --peers", text)
	}
	trial := *v.file
	trial.Nodes, trial.Retired = one.Acceptors(), nil
	trial.UDPPort -= config.PortOffset(v.file, v.status.Charter)
	t.Address = config.AddressOf(&trial, trial.Nodes[0])
	if trial.Validate() != nil || len(t.Address) > wire.MaxAddress {
		return t, fmt.Errorf("%s is not an address of this cluster's kind, such as %s", text,
			v.address())
	}
	if strings.Contains(text, "=") {
		t.ID = paxos.NodeID(trial.Nodes[0].ID)
	}
	return t, nil
}

// CheckNewcomer returns why a target cannot be a new member, or nil. If the target would bring a
// new address, it also returns the result of check, which may look that address up.
func (v *View) CheckNewcomer(t Target,
	check func(address string, members []bootstrap.Server) error) error {
	address := t.Address
	if address == "" && t.ID != 0 && !v.status.Lists(uint16(t.ID)) {
		address = v.formerAddress(t.ID)
	}
	current := v.status.Current()
	if address == "" || current.At(address).ID != 0 {
		return nil
	}
	if err := config.CheckNew(v.file, v.status.Charter, address); err != nil {
		return err
	}
	return check(address, current.Servers)
}

// CheckID refuses a target that is only an id, unless that is or was a member's.
func (m *Tracker) CheckID(t Target) error {
	if m == nil || m.learner == nil || t.ID == 0 || t.Address != "" {
		return nil
	}
	v, voters := m.view.Load(), m.learner.Members()
	if v.status.Lists(uint16(t.ID)) || voters.Has(t.ID) || v.formerAddress(t.ID) != "" {
		return nil
	}
	return fmt.Errorf("node %d is no member: `wirepaxos admin members list` shows them, and a "+
		"new one is added by its address", t.ID)
}

// Change advances the change "members LEAVES JOINS" by one step if the local proposer leads, and
// fills in the answer. A node that serves nothing returns the reason, unless the request has
// removed it.
func (m *Tracker) Change(now paxos.Time, a *control.MembersAnswer, leaves, joins Target) error {
	v := m.view.Load()
	switch {
	case v.exclusion != nil:
		a.Removed = v.Removed()
		isSelf := leaves.ID == a.Node || leaves.Address == v.address()
		if !a.Removed || joins != (Target{}) || !isSelf {
			return v.exclusion
		}
	case !a.Leads:
	case m.learner.Roster().Version != 0:
		m.changeRoster(now, a, leaves, joins)
	default:
		m.changeWithoutRoster(now, a, leaves, joins)
	}
	return nil
}

// changeWithoutRoster is changeRoster before the first roster: only votes can change.
func (m *Tracker) changeWithoutRoster(now paxos.Time, a *control.MembersAnswer, leaves,
	joins Target) {
	level := m.learner.Level().Library
	byID := leaves.Address+joins.Address == ""
	if byID {
		a.Refused, a.Waits = ChangeVoters(m.proposer, now, leaves.ID, joins.ID)
	}
	switch {
	case a.Refused+a.Waits != "", byID && leaves.ID == 0:
	case level >= wire.LevelRoster:
		a.Waits = "the leader records the addresses of the members"
	case !byID:
		a.Refused = fmt.Sprintf("members have addresses from library level %d on, and the cluster "+
			"is at %d: upgrade all nodes, and start them without --hold-level", wire.LevelRoster,
			level)
	}
}

// changeRoster advances the change "members LEAVES JOINS" by one step, on a leader with a roster.
func (m *Tracker) changeRoster(now paxos.Time, a *control.MembersAnswer, leaves, joins Target) {
	r := m.proposer
	roster := m.learner.Roster()
	v := m.view.Load()
	voters := r.Members()
	byAddress := joins.Address != ""
	if leaves.Address != "" {
		id := cmp.Or(roster.At(leaves.Address).Node, v.status.Roster.At(leaves.Address).Node)
		a.Refused, a.NoMember = v.checkLeaving(leaves, id, joins, roster)
		if a.Refused != "" {
			return
		}
		leaves.ID = id
	}
	if joins.ID != 0 && !byAddress && !roster.Has(joins.ID) {
		joins.Address = v.formerAddress(joins.ID)
	}
	if joins.Address != "" {
		a.Refused, a.Waits = m.enlist(now, joins, wire.GoalVote, leaves.ID)
		if a.Refused+a.Waits != "" {
			return
		}
		joins.ID = roster.At(joins.Address).Node
	}
	if byAddress && (!voters.Has(joins.ID) || leaves.ID == joins.ID || leaves.ID == 0) {
		a.Added = joins.ID
		a.Peers = peersText(roster)
		return
	}
	a.Refused, a.Waits = ChangeVoters(r, now, leaves.ID, joins.ID)
	e := roster.Of(leaves.ID)
	hasLeft := e.Node == 0 && !v.status.Roster.Has(leaves.ID)
	if a.Refused+a.Waits != "" || leaves.ID == joins.ID || hasLeft {
		return
	}
	a.Waits = fmt.Sprintf("the leader takes node %d off the list of members", leaves.ID)
	if e.Node != 0 && e.Goal != wire.GoalLeave {
		e.Goal = wire.GoalLeave
		r.ChangeRoster(now, roster.With(e))
	}
}

// checkLeaving returns why a node that is named by its address cannot leave, and whether that is
// because no member has the address. id is the member that has it, or 0. A former member has left
// already, so a request may be repeated; but it has no vote for a new one to take.
func (v *View) checkLeaving(leaves Target, id paxos.NodeID, joins Target,
	roster wire.Roster) (refused string, noMember bool) {
	wasMember := slices.ContainsFunc(v.seeds,
		func(s seed) bool { return s.member && s.Address == leaves.Address })
	isNew := joins != Target{} && !roster.Has(joins.ID) && roster.At(joins.Address).Node == 0
	switch {
	case id != 0 && leaves.ID != 0 && leaves.ID != id:
		return fmt.Sprintf("%s is node %d, not node %d", leaves.Address, id, leaves.ID), false
	case id == 0 && (!wasMember || isNew):
		return fmt.Sprintf("%s is no member; the members are %s", leaves.Address,
			peersText(roster)), true
	}
	return "", false
}

// enlist advances the addition of a replica to the roster by one step. It returns why that is
// refused, or what it waits for.
func (m *Tracker) enlist(now paxos.Time, t Target, goal wire.Goal,
	replaces paxos.NodeID) (refused, waits string) {
	roster := m.learner.Roster()
	voters := m.proposer.Members()
	v := m.view.Load()
	was := roster.At(t.Address)
	e := was
	switch {
	case t.ID != 0 && roster.Of(t.ID) != was:
		taken := cmp.Or(roster.Of(t.ID), was)
		return fmt.Sprintf("node %d is %s: choose another id and address, or remove that "+
			"node first", taken.Node, taken.Address), ""
	case was.Node == 0 && len(roster.Replicas) == paxos.MaxAcceptors:
		return fmt.Sprintf("the cluster has %d members, which is the limit: remove one first",
			paxos.MaxAcceptors), ""
	case was.Node == 0:
		e = wire.Replica{Node: cmp.Or(t.ID, v.freeID(roster, &voters, t.Address)),
			Since: roster.Version + 1, Address: t.Address}
	}
	if !voters.Has(e.Node) && goal == wire.GoalVote {
		if replaces != 0 && !voters.Has(replaces) && e.Replaces != replaces {
			return fmt.Sprintf("node %d has no vote to give up: remove it, and add the new one",
				replaces), ""
		}
		e.Goal, e.Replaces = goal, cmp.Or(replaces, e.Replaces)
	}
	if excess := len(v.status.Adopt(roster.With(e)).Encode()) - bootstrap.MaxStatus; excess > 0 {
		return fmt.Sprintf("the addresses of the members would be %d bytes too long for a frame: "+
			"use shorter names", excess), ""
	}
	if e != was {
		m.proposer.ChangeRoster(now, roster.With(e))
	}
	if e != was || v.status.Roster.Version < roster.Version {
		return "", "the leader records the address of the new member"
	}
	return "", ""
}

// freeID returns the id for a new replica: the one that its address had, or else the next one. Ids
// are used again only when they have run out.
func (v *View) freeID(r wire.Roster, voters *paxos.Membership, address string) paxos.NodeID {
	isFree := func(id paxos.NodeID) bool { return !r.Has(id) && voters.Voter(id) == nil }
	highest := r.Replicas[len(r.Replicas)-1].Node
	for _, s := range v.seeds {
		if id := paxos.NodeID(s.ID); s.Address == address && !r.Has(id) && !voters.Has(id) {
			return id
		}
	}
	for _, s := range v.status.Servers {
		highest = max(highest, paxos.NodeID(s.ID))
	}
	id := highest%cluster.MaxReplicaID + 1
	for !isFree(id) {
		id = id%cluster.MaxReplicaID + 1
	}
	return id
}

// peersText returns a roster as a list of peers.
func peersText(r wire.Roster) string {
	var items []string
	for _, e := range r.Replicas {
		items = append(items, fmt.Sprintf("%d=%s", e.Node, e.Address))
	}
	return strings.Join(items, ",")
}
