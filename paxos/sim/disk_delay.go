package sim

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// delayWrite returns the extra latency of a write to the state directory. Some checkpoints are
// slow, and the learner's journal (its log of delivered values) stalls for part of that time. This
// leaves a gap in the journal that the checkpoint does not cover.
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

// checkSaved checks that restarted learners recover up to the watermark of noteSaved (W4).
func (m *machine) checkSaved() {
	for _, l := range rolesOf[*paxos.Learner](m) {
		at, _, _ := l.role.Delivered()
		if saved := m.disk.saved[l.id]; at < saved && l.role.Outdated() == nil {
			m.w.suite.Fail("saved", "learner %d starts at instance %d, and had saved all below %d",
				l.id, at, saved)
		}
	}
}
