package node

import (
	"context"

	"wirepaxos/dataplane/mem"
	"wirepaxos/internal/wait"
)

// watchRings rejoins the rings whose files were removed, until ctx ends.
func (p *Process) watchRings(ctx context.Context) {
	failing := map[*mem.Port]bool{}
	for _, port := range p.ports {
		if ring, ok := port.(*mem.Port); ok && ring.Shared() {
			failing[ring] = false
		}
	}
	for len(failing) > 0 && wait.Sleep(ctx, watchInterval) == nil {
		for ring, warned := range failing {
			moved, err := ring.Rejoin(p.loop.Inspect)
			failing[ring] = err != nil
			if moved {
				p.spec.warn("ring %s was removed from shared memory, and is there again: no "+
					"action is needed", ring.Info().Interface)
			} else if err != nil && !warned && ctx.Err() == nil {
				p.spec.warn("a ring was removed from shared memory, and is not back yet: %v", err)
			}
		}
	}
}
