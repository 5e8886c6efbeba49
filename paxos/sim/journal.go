package sim

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// delayWrite returns how much longer a write to the state directory takes. Some checkpoints of a
// learner take long, and its journal stalls for a part of that time: it gets a gap that the
// checkpoint does not cover.
func (f *faults) delayWrite(m *machine) int64 {
	p := f.w.profile
	if f.ended || !p.durable || p.diskNs == 0 || !m.has(cluster.Learner) ||
		m.has(cluster.Client) || m.disk.lagNs > 0 || !f.disks.percent(30) {
		return m.disk.lagNs
	}
	f.tally["journals that stalled during a checkpoint"]++
	f.w.trace.event(m, "has a disk that stalls")
	m.disk.lagNs = 150 * ms
	f.after(10*ms, func() { m.disk.lagNs = 0 })
	return 200 * ms
}

// noteSaved records the watermark that each learner of an ending process believes durable.
// Acceptors may have trimmed everything below.
func (m *machine) noteSaved() {
	if !m.w.profile.durable || m.file != m.w.plan.file {
		return
	}
	for _, l := range rolesOf[*paxos.Learner](m) {
		m.disk.saved[l.id] = l.role.SavedBelow()
	}
}

// checkSaved checks that the learners of a process that starts have found that much (W4).
func (m *machine) checkSaved() {
	for _, l := range rolesOf[*paxos.Learner](m) {
		at, _, _ := l.role.Delivered()
		if saved := m.disk.saved[l.id]; at < saved && l.role.Outdated() == nil {
			m.w.suite.Fail("saved", "learner %d starts at instance %d, and had saved all below %d",
				l.id, at, saved)
		}
	}
}
