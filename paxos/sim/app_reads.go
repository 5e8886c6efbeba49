package sim

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// reader reads at a learner now and then. It implements node.Reader.
type reader struct {
	m      *machine
	id     paxos.NodeID
	random random
	dueAt  int64 // when the next read begins, by the machine's clock
	open   []openRead
}

// openRead is a read that has begun.
type openRead struct {
	number uint64
	began  paxos.Instance // everything below must be delivered when it runs
	call   int64
}

// maxReadPauseNs is the longest time between two reads of a learner. Sometimes the second begins
// before the first runs.
const maxReadPauseNs = 4 * ms

// newReader returns the reader of a learner; nil for clusters that are measured.
func (m *machine) newReader(id paxos.NodeID) node.Reader {
	if m.w.profile.fixed != nil {
		return nil
	}
	seed := m.w.faults.seed ^ uint64(m.starts)<<40 ^ uint64(id)<<32
	return &reader{m: m, id: id, random: newRandom(seed, "reads"), dueAt: m.clock.local(m.w.now)}
}

// Read implements node.Reader.
func (r *reader) Read(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) (due paxos.Time) {
	w := r.m.w
	readable := l.Readable()
	for len(r.open) > 0 && r.open[0].number <= readable {
		watermark, values, _ := l.Delivered()
		if w.faults.misled != r.m { // by another cluster file it may be a quorum of its own
			w.suite.ReadRan(r.m.actor(r.id, cluster.Learner), r.open[0].began, watermark)
			w.registry.read(r.id, values, r.open[0].call)
		}
		w.features[readsRun]++
		r.open = r.open[1:]
	}
	if w.quiet {
		return never
	}
	if now >= r.dueAt {
		r.open = append(r.open, openRead{number: l.Read(now, out), began: w.suite.ReadBegan(),
			call: w.now})
		r.dueAt = now + r.random.below(maxReadPauseNs) + 1
	}
	return r.dueAt
}
