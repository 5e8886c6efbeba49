package node

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/roster"
)

// This file has the part of an operator's request that needs the roles. It runs on the loop,
// between two cycles.

func (n *Node) refreshDeadlines() {
	for _, s := range n.roles.all {
		s.due = min(s.due, s.role.Deadline())
	}
}

// AnswerMembers is Process.AnswerMembers for the owner of a node's loop, between two cycles. It
// relays no request, and looks up no host name.
func (n *Node) AnswerMembers(now paxos.Time, args []string) (*control.MembersAnswer, error) {
	leaves, joins, err := n.parseChange(args)
	if err != nil {
		return nil, err
	}
	return n.answerChange(now, leaves, joins)
}

// parseChange reads the arguments of "members". Any goroutine may call it.
func (n *Node) parseChange(args []string) (leaves, joins roster.Target, err error) {
	if len(args) != 2 {
		return leaves, joins, fmt.Errorf("members takes two arguments, the acceptor that leaves "+
			"and the one that joins, 0 for none: got %d", len(args))
	}
	leaves, err = n.parseTarget(args[0])
	if err == nil {
		joins, err = n.parseTarget(args[1])
	}
	return leaves, joins, err
}

// parseTarget reads ID, ADDRESS or ID=ADDRESS. The id 0 is no node. Without a roster only the ids
// of acceptors are valid. With one, the tracker checks an id later. Any goroutine may call it.
func (n *Node) parseTarget(text string) (t roster.Target, err error) {
	number, err := strconv.ParseUint(text, 10, 16)
	switch {
	case err != nil && n.roster == nil:
		return t, fmt.Errorf("%q is no node id: want the number of an acceptor", text)
	case err != nil:
		return n.roster.View().ParseAddress(text)
	case number == 0, n.roster != nil && number < paxos.MaxNodes:
		return roster.Target{ID: paxos.NodeID(number)}, nil
	}
	acceptor, err := n.currentFile().Find(cluster.Acceptor, uint16(number))
	return roster.Target{ID: paxos.NodeID(acceptor.ID)}, err
}

// answerChange advances a change by one step if this node leads. It runs on the loop.
func (n *Node) answerChange(now paxos.Time,
	leaves, joins roster.Target) (*control.MembersAnswer, error) {
	err := cmp.Or(n.roster.CheckID(leaves), n.roster.CheckID(joins))
	if err != nil {
		return nil, err
	}
	id, r := n.leadingProposer()
	if r == nil {
		return nil, n.noProposer()
	}
	defer n.refreshDeadlines()
	a := &control.MembersAnswer{Node: id, Leader: r.Leader()}
	_, a.Leads = r.Leading()
	if n.roster != nil {
		err = n.roster.Change(now, a, leaves, joins)
	} else if a.Leads {
		a.Refused, a.Waits = roster.ChangeVoters(r, now, leaves.ID, joins.ID)
	}
	a.MembersStatus = *n.membersStatus(r, now)
	return a, err
}

func (n *Node) noProposer() error {
	return fmt.Errorf("no proposer runs in this process, and no leader answers it: ask the "+
		"leader's process; the proposers are %v", n.currentFile().Members().Proposers)
}

// membersStatus reads the membership that a proposer knows, on its loop.
func (n *Node) membersStatus(r *paxos.Proposer, now paxos.Time) *control.MembersStatus {
	m := r.Members()
	s := &control.MembersStatus{Epoch: m.Epoch, From: m.From, Changing: r.Changing()}
	if m.From > r.Low() {
		s.Change = roster.ChangeText(&m, r.Low())
	}
	ids, listed := n.currentFile().Members().Acceptors, n.roster.Roster()
	for _, v := range m.Voters() {
		if v.Now && !slices.Contains(ids, v.Node) {
			ids = append(ids, v.Node)
		}
	}
	for _, e := range listed.Replicas { // the file lacks one whose address it cannot have
		if !slices.Contains(ids, e.Node) && n.roster.View().Has(e.Node) {
			ids = append(ids, e.Node)
		}
	}
	mayFail, stateless := r.Redundancy(now)
	holds := m.From <= r.Low()
	if _, leads := r.Leading(); leads {
		s.MayFail = &mayFail
		holds = slices.ContainsFunc(ids, func(id paxos.NodeID) bool { return r.Voting(now, id) })
	}
	for _, id := range ids {
		answers, lost := r.Standing(now, id)
		one := control.MemberStatus{ID: id, Votes: r.Voting(now, id), State: control.MemberVotes,
			CatchingUp: answers && stateless.Has(id), Address: n.roster.AddressOf(id),
			Added: listed.Of(id).Goal == wire.GoalVote}
		v := m.Voter(id)
		if m.Has(id) {
			one.Seat = v.Seat
		}
		switch {
		case !answers:
			one.State = control.MemberSilent
		case !holds && v != nil && !v.Now:
			one.State = control.MemberLeaving
		case one.Seat == 0:
			one.State = control.MemberSpare
		case lost:
			one.State = control.MemberLost
		case !holds && !v.Before:
			one.State = control.MemberJoining
		}
		s.Acceptors = append(s.Acceptors, one)
	}
	return s
}

// leadingProposer returns the local proposer that leads, or else any local proposer, or nil.
func (n *Node) leadingProposer() (id paxos.NodeID, r *paxos.Proposer) {
	for _, one := range n.roles.proposers {
		if _, leads := one.Leading(); leads || r == nil {
			id, r = one.node, one.Proposer
		}
	}
	return id, r
}
