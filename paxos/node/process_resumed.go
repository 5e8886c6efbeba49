package node

import "context"

// openGeneration begins to follow the kernel's log. Call it before the incarnation is drawn. A
// snapshot cannot harm a process that is the whole cluster and has no nonces.
func (p *Process) openGeneration(hasKeys, isWholeCluster bool) {
	if hasKeys || !isWholeCluster {
		p.generation, _ = openKernelLog()
	}
}

// watchGeneration ends the process when the kernel reports that its machine has resumed from a
// snapshot. Without access to the kernel's log, only peers can prove that.
func (p *Process) watchGeneration(ctx context.Context) {
	if p.generation == nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = p.generation.Close() })()
	if p.generation.Wait() {
		p.node.NoteNewGeneration()
	}
}
