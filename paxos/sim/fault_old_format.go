package sim

import (
	"slices"
	"strings"

	"wirepaxos/paxos"
)

// A node converts a directory of format 1 in the steps of wal/FORMAT.md, "The change of format".
// Each lasts about a millisecond, so random power cuts seldom hit them.
const (
	cutInRotation   = "power cuts in the rotation to version 2"
	cutInCheckpoint = "power cuts in the checkpoint that replaces an old journal"
	cutInRemoval    = "power cuts in the removal of an old journal"
)

// formatPollNs is the time between two looks at a node that has an old journal.
const formatPollNs = 100 * us

// beginFormatChange restarts some machines with the logs of an older release, and aims power cuts
// at their conversion.
func (f *faults) beginFormatChange(r random) {
	w := f.w
	w.upgraded, w.missingAfter = false, 0
	for _, m := range w.machines {
		m.level = newLevel
		if r.percent(30) {
			f.after(r.between(30*ms, 100*ms), func() { f.restartInFormat1(m, &r) })
		}
	}
}

// restartInFormat1 stops a sound machine, and rewrites its log as the two logs of format 1. Then it
// cuts the power one step later in each start, until a start succeeds.
func (f *faults) restartInFormat1(m *machine, r *random) {
	if m.damaged.ever {
		return
	}
	if !m.up() || !m.hasOneLog() || m.doubts() || !m.disk.works() || !f.mayCrash(m) {
		f.after(5*ms, func() { f.restartInFormat1(m, r) })
		return
	}
	log := m.logs[0].log
	m.stop()
	left, id := leftover{machine: m}, m.ids[0]
	_, records, err := left.read(m.file, id, func(*paxos.Delivery) {})
	if err == nil {
		err = left.dropDelivered(id, log.Newest())
	}
	if err == nil {
		_, err = left.writeJournal(id, records, func(*paxos.Delivery) {})
	}
	if err != nil {
		f.w.suite.Fail("format", "%s cannot go back to format 1: %v", m.name, err)
		return
	}
	const maxSteps = 100
	for steps := range maxSteps {
		m.disk.stepsLeft = steps
		if m.start() {
			m.disk.stepsLeft = forever
			f.cutBesideOldJournal(m, m.syncedCheckpoint(),
				pick(r, cutInCheckpoint, cutInRemoval), r)
			return
		}
		f.tally[cutInRotation]++
		m.disk.crash(r)
	}
	f.w.suite.Fail("format", "%s does not start from format 1", m.name)
}

// cutBesideOldJournal follows a machine until it has removed its old journal, and cuts the power in
// a step. before is the checkpoint that the journal continues.
func (f *faults) cutBesideOldJournal(m *machine, before *inode, step string, r *random) {
	if m.hasOneLog() {
		return
	}
	if !m.up() || (m.syncedCheckpoint() == before) != (step == cutInCheckpoint) || !r.percent(30) {
		f.after(formatPollNs, func() { f.cutBesideOldJournal(m, before, step, r) })
		return
	}
	f.tally[step]++
	if r.percent(25) {
		f.cutPower(nil)
		return
	}
	f.crash(m)
	f.restartDamaged(m, r)
}

// syncedCheckpoint returns the checkpoint that survives a power cut, or nil.
func (m *machine) syncedCheckpoint() *inode {
	i := slices.IndexFunc(m.disk.synced,
		func(n name) bool { return strings.HasSuffix(n.path, checkpointEnding) })
	if i < 0 {
		return nil
	}
	return m.disk.synced[i].file
}

// hasOneLog reports whether the machine has a checkpoint, and no old journal.
func (m *machine) hasOneLog() bool {
	return !m.disk.has(".learner.log-") && m.syncedCheckpoint() != nil
}
