package sim

import (
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/wire"
)

// A node changes from two logs to one in the steps of wal/FORMAT.md, "The change of format". Each
// lasts about a millisecond, so random power cuts seldom hit them.
const (
	cutInRotation   = "power cuts in the rotation to version 2"
	cutInLeaving    = "power cuts as a learner leaves its old journal"
	cutInCheckpoint = "power cuts in the checkpoint that replaces an old journal"
	cutInRemoval    = "power cuts in the removal of an old journal"
)

// formatPollNs is the time between two looks at a node that changes its format.
const formatPollNs = 100 * us

// beginFormatChange aims power cuts at the change of format. In most runs the change comes with the
// first leader. In the others the cluster runs an older program for a while.
func (f *faults) beginFormatChange(r random) {
	w := f.w
	w.upgraded, w.missingAfter = r.percent(30), 0
	for _, m := range w.machines {
		m.level = newLevel
		if w.upgraded && r.percent(70) {
			m.level = paxos.Level{}
			w.events.Add(r.between(50*ms, w.plan.runNs/2), m.upgrade)
		}
		if w.upgraded || r.percent(25) {
			c := &formatCuts{f: f, m: m, r: &r}
			c.aim()
			c.watch()
		}
	}
}

// formatCuts follows one machine through the change.
type formatCuts struct {
	f    *faults
	m    *machine
	r    *random
	step string // in which the power fails next; "": none

	start      int    // of the machine, in which its log was seen to have version 2
	checkpoint *inode // at that time
}

func (c *formatCuts) aim() {
	c.step = pick(c.r, cutInRotation, cutInLeaving, cutInCheckpoint, cutInRemoval)
}

func (c *formatCuts) watch() {
	f, m := c.f, c.m
	if m.hasOneLog() {
		return
	}
	if m.up() && c.current() == c.step && c.r.percent(30) {
		f.tally[c.step]++
		if c.r.percent(25) {
			f.cutPower(nil)
		} else {
			f.crash(m)
			f.restartDamaged(m, c.r)
		}
		if c.r.percent(40) {
			return
		}
		c.aim()
	}
	f.after(formatPollNs, c.watch)
}

// current returns the step that the machine is in, or "".
func (c *formatCuts) current() string {
	m := c.m
	if !m.logs[0].log.Shared() {
		if roleOf[*paxos.Learner](m, paxos.NodeID(m.ids[0])).Level().Library < wire.LevelOneLog {
			return ""
		}
		return cutInRotation
	}
	var checkpoint *inode
	for _, n := range m.disk.synced {
		if strings.HasSuffix(n.path, checkpointEnding) {
			checkpoint = n.file
		}
	}
	if c.start != m.starts {
		c.start, c.checkpoint = m.starts, checkpoint
	}
	switch {
	case len(m.logs) > 1 && m.logs[1].log.Written() != m.logs[1].log.Appended(),
		len(m.writes) == 0 && checkpoint == c.checkpoint:
		return cutInLeaving
	case checkpoint == c.checkpoint:
		return cutInCheckpoint
	}
	return cutInRemoval
}

// hasOneLog reports whether the machine has finished the change of format.
func (m *machine) hasOneLog() bool {
	return !m.disk.has(".learner.log-") && slices.ContainsFunc(m.disk.synced,
		func(n name) bool { return strings.Contains(n.path, checkpointEnding) })
}
