package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
)

// This file watches the core of a pinned loop. Another process may spin there, and a change of the
// cpuset may take the core away.

// spinners is a variable so that tests can replace it.
var spinners = topology.Spinners

// watchCore warns of each change in the loop's pinning until ctx ends, and pins the loop again when
// it may.
func (p *Process) watchCore(ctx context.Context) {
	if p.core == dataplane.NoCore {
		return
	}
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	wasLost := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		repinned := p.loop.Repin()
		actual := p.loop.Core()
		isLost := actual != p.core
		switch {
		case ctx.Err() != nil: // the loop has ended
		case isLost && !wasLost:
			p.spec.warn("%s", p.lostCoreWarning(actual))
		case repinned, wasLost && !isLost:
			p.spec.warn("the loop is pinned to core %d again, after a change of its cpuset or "+
				"affinity", p.core)
		}
		wasLost = isLost
	}
}

// warnOfTakenCore warns if this loop and another process both spin on one core. It reads the
// status of every thread of the machine, so it runs before the loop, and not into a measurement.
func (p *Process) warnOfTakenCore() {
	if p.idle != dataplane.IdleSpin || p.core == dataplane.NoCore {
		return
	}
	if others := spinners("/", p.core); len(others) > 0 {
		p.spec.warn("core %d is taken: %s spins there too, so the loop waits for milliseconds at "+
			"a time. Choose another core with --core", p.core, strings.Join(others, ", "))
	}
}

// lostCoreWarning returns a health warning if the loop is not on the core that it was given, or "".
// actual is as of dataplane.Loop.Core.
func (p *Process) lostCoreWarning(actual int) string {
	if actual == p.core {
		return ""
	}
	where := "runs unpinned"
	if actual != dataplane.NoCore {
		where = fmt.Sprint("runs on core ", actual)
	}
	return fmt.Sprintf("the loop has lost core %d, and %s: its cpuset or affinity was changed. "+
		"Allow that core again, and the loop returns by itself; or restart it with another --core",
		p.core, where)
}
