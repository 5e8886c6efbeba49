package node

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// command runs fn like Inspect and then refreshes the roles' deadlines, so that an idle proposer
// acts on the request at once.
func (p *Process) command(fn func()) {
	p.Inspect(func() {
		fn()
		p.node.refreshDeadlines()
	})
}

// membersRelayWait is how long a process waits for the leader's answer about members.
const membersRelayWait = time.Second

// AnswerMembers handles the membership change "members LEAVES JOINS", which removes the first node
// and adds the second. 0 is no node. In a cluster that bootstrapped itself a node may also be an
// address, or ID=ADDRESS. The leader starts the change unless that is in progress or done. If it
// runs in another process, the request is relayed.
func (p *Process) AnswerMembers(args []string) (any, error) {
	a := &control.MembersAnswer{}
	answered, err := p.relay("members "+strings.Join(args, " "), a, membersRelayWait)
	if answered {
		return a, err
	}
	return p.membersHere(args)
}

// membersHere is AnswerMembers without the relay.
func (p *Process) membersHere(args []string) (any, error) {
	leaves, joins, err := p.node.parseChange(args)
	if err == nil {
		err = p.checkNewAddress(joins)
	}
	if err != nil {
		return nil, err
	}
	var a *control.MembersAnswer
	p.Inspect(func() { a, err = p.node.answerChange(dataplane.Now(), leaves, joins) })
	if a == nil {
		return nil, err
	}
	return a, err
}

const (
	handoverWait = control.Bound * 3 / 4 // shorter than the control client's timeout
	handoverPoll = 500 * time.Microsecond
	catchUpWait  = 3 * time.Second // for the target of a handover: ten round trips of a far link
)

// AnswerHandover handles the leadership transfer "handover NODE": the leader asks proposer NODE to
// take over. It returns once the outcome is known. If the leader runs in another process, the
// request is relayed.
func (p *Process) AnswerHandover(args []string) (any, error) {
	h := &control.Handover{}
	// The first request shows whether the leader takes any, so that an older one costs little time.
	answered, _ := p.relay("members 0 0", new(any), membersRelayWait)
	if answered {
		answered, err := p.relay("handover "+strings.Join(args, " "), h, handoverWait+time.Second)
		if answered {
			return h, err
		}
	}
	return p.handoverHere(args)
}

// handoverHere is AnswerHandover without the relay.
func (p *Process) handoverHere(args []string) (any, error) {
	if len(args) != 1 {
		return nil, fmt.Errorf("handover takes one argument, the proposer that shall lead: got %d",
			len(args))
	}
	number, err := strconv.ParseUint(args[0], 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%q is no node id: want the number of a proposer", args[0])
	}
	to, err := p.file().Find(cluster.Proposer, uint16(number))
	if err != nil {
		return nil, err
	}
	return p.handOver(paxos.NodeID(to.ID))
}

func (p *Process) handOver(to paxos.NodeID) (*control.Handover, error) {
	from, r := p.leadingProposer()
	if r == nil {
		return nil, p.node.noProposer()
	}
	began := time.Now()
	if missing := p.awaitCatchUp(r, to); missing > 0 {
		return nil, fmt.Errorf("node %d is %d instances behind, and as the leader would hold up "+
			"all writes until it has caught up. Node %d still leads: choose a member that is "+
			"\"ok\" in `wirepaxos admin status`", to, missing, from)
	}
	var err error
	p.command(func() { err = r.Handover(dataplane.Now(), to) })
	if err != nil {
		return nil, err
	}
	for {
		var over, leads bool
		var now paxos.Leadership
		p.Inspect(func() {
			_, leads = r.Leading()
			now, over = r.Leadership(), r.HandoverTo() == 0
		})
		late := time.Since(began) > handoverWait
		switch {
		case over && now.Leader == to:
			return &control.Handover{From: from, To: to, Ballot: now.Ballot.String(),
				TookMs: float64(time.Since(began).Microseconds()) / 1e3}, nil
		case over && leads:
			return nil, fmt.Errorf("node %d did not take over, and node %d still leads by ballot "+
				"%v: check that node %d runs and follows node %d", to, from, now.Ballot, to, from)
		case over && now.Leader != 0:
			return nil, fmt.Errorf("node %d leads by ballot %v: it was elected before node %d "+
				"could take over",
				now.Leader, now.Ballot, to)
		case late && over:
			return nil, fmt.Errorf("node %d no longer leads, and does not know who does: see "+
				"`wirepaxos admin status` of the other proposers", from)
		case late:
			return nil, fmt.Errorf("still under way after %v: `wirepaxos admin status` says how it "+
				"ends", handoverWait)
		}
		time.Sleep(handoverPoll)
	}
}

// awaitCatchUp waits until a node has delivered as much as any learner had at the call. It returns
// how many instances the node is behind if that takes longer than catchUpWait, and otherwise 0.
func (p *Process) awaitCatchUp(r *paxos.Proposer, id paxos.NodeID) (missing paxos.Instance) {
	var reported, highest paxos.Instance
	p.Inspect(func() { reported, highest = r.Progress(id) })
	mark := highest
	deadline := time.Now().Add(catchUpWait)
	for reported < min(mark, highest) { // highest is 0 once the proposer no longer leads
		if time.Now().After(deadline) {
			return highest - reported
		}
		time.Sleep(handoverPoll)
		p.Inspect(func() { reported, highest = r.Progress(id) })
	}
	return 0
}

// leadingProposer is Node.leadingProposer for any goroutine.
func (p *Process) leadingProposer() (id paxos.NodeID, r *paxos.Proposer) {
	p.Inspect(func() { id, r = p.node.leadingProposer() })
	return id, r
}

// StepDown hands leadership to another process, so that nobody waits for a leader timeout after
// Stop. It returns when another proposer leads, when none can, or when ctx ends.
func (p *Process) StepDown(ctx context.Context) {
	done := make(chan struct{})
	go func() { // the loop may hang
		defer close(done)
		p.stepDown(ctx)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (p *Process) stepDown(ctx context.Context) {
	_, r := p.leadingProposer()
	var leaving, tried paxos.NodeSet
	for _, id := range p.spec.Nodes {
		leaving |= paxos.SetOf(paxos.NodeID(id))
	}
	var to paxos.NodeID
	for over := r == nil; !over && ctx.Err() == nil; {
		p.command(func() {
			now := dataplane.Now()
			_, leads := r.Leading()
			switch {
			case !leads: // this acceptor stays until the successor's phase 1 has ended
				over = to == 0 || r.Leader() != 0
			case r.HandoverTo() != 0:
				over = r.Successor(now, leaving, 0) == 0 // the others are stopping too
			default:
				to = r.Successor(now, leaving, tried)
				tried |= paxos.SetOf(to)
				over = to == 0 || r.Handover(now, to) != nil
			}
		})
		time.Sleep(handoverPoll)
	}
}
