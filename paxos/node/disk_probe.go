package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// diskProbe finds out whether a state directory can still be written. The log does not show that
// while the cluster is idle. It belongs to the loop.
type diskProbe struct {
	write *wal.Work
	start func(*wal.Work)

	until paxos.Time // the last success counts until then
}

func newDiskProbe(name string, state *statedir.State, start func(*wal.Work)) *diskProbe {
	write := wal.NewWork(name, "cannot write to its state directory", state.Probe)
	return &diskProbe{write: write, start: start}
}

// works reports whether a write has succeeded since the previous call, and begins the next. So a
// disk that stops is reported from the second call on, however well it has worked before. A success
// also counts for the calls of the next grace period, since several peers ask at once.
func (p *diskProbe) works(now, grace paxos.Time) bool {
	if p.write.Ended(now) && p.write.Err() == nil {
		p.until = now + grace
	}
	if p.write.Idle(now) {
		p.write.Begin(p.start)
	}
	return now < p.until
}
