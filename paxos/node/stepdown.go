package node

import (
	"context"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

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
		p.steer(func() {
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
		time.Sleep(handoverLook)
	}
}
