package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// diskProbe finds out whether a state directory can still be written. The log does not show that
// while the cluster is idle. It belongs to the loop.
type diskProbe struct {
	write *wal.Work
	start func(*wal.Work)

	begunAt  paxos.Time // of the last write; 0: there was none
	workedAt paxos.Time // when the last write began that has succeeded; 0: none has
}

func newDiskProbe(name string, state *cluster.State, start func(*wal.Work)) *diskProbe {
	write := wal.NewWork(name, "cannot write to its state directory", state.Probe)
	return &diskProbe{write: write, start: start}
}

// works reports whether a write that began within lifetime has succeeded. It begins the next write
// early enough that a working disk passes without a gap.
func (p *diskProbe) works(now, lifetime paxos.Time) bool {
	if p.write.Ended(now) && p.write.Err() == nil {
		p.workedAt = p.begunAt
	}
	isDue := p.begunAt == 0 || now-p.begunAt >= lifetime/4
	if isDue && p.write.Idle(now) {
		p.begunAt = now
		p.write.Begin(p.start)
	}
	return p.workedAt != 0 && now-p.workedAt < lifetime
}
