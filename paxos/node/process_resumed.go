package node

import (
	"context"

	"wirepaxos/paxos/internal/shell/vmclock"
)

// openGeneration returns the generation of the virtual machine, if that has a counter, and begins
// to follow the kernel's log. Call it before the incarnation is drawn. A snapshot cannot harm a
// process that is the whole cluster and has no nonces.
func (p *Process) openGeneration(hasKeys, isWholeCluster bool) *vmclock.Generation {
	if !hasKeys && isWholeCluster {
		return nil
	}
	p.generation, _ = openKernelLog()
	return vmclock.OfMachine().Generation()
}

// watchGeneration ends the process when the kernel's log reports that its machine has resumed from
// a snapshot. Without access to that log or to a generation counter, only peers can prove that.
func (p *Process) watchGeneration(ctx context.Context) {
	if p.generation == nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = p.generation.Close() })()
	if p.generation.Wait() {
		p.node.NoteNewGeneration()
	}
}
