package sim

import (
	"bytes"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// rollBack rolls a machine's disk back, as a restore from a VM snapshot or a backup does. Its
// acceptors silently lose their later promises. Nodes that received those promises keep running
// until the acceptors have asked them: PROTOCOL.md, W5.
func (f *faults) rollBack() {
	m := f.pickMachine(&f.disks)
	if !m.up() || m.has(cluster.Client) || len(m.acceptors()) == 0 ||
		f.tally[cutsWithRollback] > 0 {
		return
	}
	if f.w.now > f.w.plan.runNs/2 && f.disks.percent(40) {
		f.rollBackInPowerCut(m)
		return
	}
	earlier, start, newest := m.disk.backup(&f.disks), m.starts, m.newestGroupCommit()
	f.after(f.disks.between(5*ms, 200*ms), func() {
		others := !slices.ContainsFunc(f.w.machines, func(o *machine) bool { return !o.up() })
		unheard := slices.ContainsFunc(m.acceptors(), func(id paxos.NodeID) bool {
			return !slices.ContainsFunc(f.w.machines,
				func(o *machine) bool { return o.acked[id] > newest })
		})
		if !others || unheard || m.starts != start || !f.remembered() || !f.mayLoseVotes(m) ||
			m.has(cluster.Learner) && !f.otherLearner(m) {
			return
		}
		f.tally["disks that went back"]++
		f.loseVotes(m)
		f.crash(m)
		m.disk, m.diskLost, f.restored = earlier, true, m
		f.w.trace.event(m, "has its disk of a while ago")
		f.after(pick(&f.disks, 1*ms, 20*ms), func() { f.startRestored(m) })
	})
}

const cutsWithRollback = "power cuts in which a disk went back"

// rollBackInPowerCut lets a bare majority with m choose values. Then all machines lose power, and m
// loses those votes. The rest of that majority starts last, but within the time that the others
// wait for it (PROTOCOL.md, S2). No other disk fails afterwards.
func (f *faults) rollBackInPowerCut(m *machine) {
	f.noteReturned()
	if slices.ContainsFunc(f.w.machines, func(o *machine) bool { return !o.up() }) ||
		len(f.restarts) > 0 || f.misled != nil || !f.remembered() || !f.mayLoseVotes(m) {
		return
	}
	f.tally[cutsWithRollback]++
	restore := f.w.suite.BackUp(m.acceptors())
	members, _ := f.latestMembers()
	earlier, spare := m.disk.backup(&f.disks), members.Size()-paxos.Quorum(members.Size())
	for _, o := range f.w.machines {
		if ids := o.acceptors(); o != m && len(ids) == 1 && members.Has(ids[0]) && spare > 0 {
			spare--
			f.crash(o)
		}
	}
	f.after(f.disks.between(5*ms, 100*ms), func() {
		may := f.mayLoseVotes(m) && (!m.has(cluster.Learner) || f.otherLearner(m))
		for _, o := range f.w.machines {
			downNs := 20 * ms
			if o.up() && o != m && (o.has(cluster.Acceptor) || o.has(cluster.Learner)) {
				downNs += int64(f.w.plan.file.Timing.Lease) * 3 / 2
			}
			if o.up() {
				f.crash(o)
			}
			f.after(downNs, func() {
				if !o.isGone {
					o.start()
				}
			})
		}
		if may {
			m.disk, m.diskLost = earlier, true
			restore()
			f.w.trace.event(m, "has its disk of a while ago")
		}
	})
}

// newestGroupCommit returns the highest number of a group commit in the machine's logs.
func (m *machine) newestGroupCommit() (newest uint64) {
	for _, w := range m.logs {
		newest = max(newest, w.log.Newest())
	}
	return newest
}

// startRestored starts a machine whose disk was rolled back. A busy one hangs for a moment when it
// has asked the others. It then reads their answers in one burst with the leader's messages.
func (f *faults) startRestored(m *machine) {
	if f.disks.percent(40) && !m.has(cluster.Learner) { // a learner would ask for old votes
		f.delayAnswers(m)
	}
	if m.start() && f.disks.percent(50) {
		f.after(10*us, func() { m.pause(2 * int64(f.w.plan.file.Timing.Heartbeat)) })
	}
}

// remembered reports whether the last restored machine has finished its rollback detection, or
// never will.
func (f *faults) remembered() bool {
	m := f.restored
	asks := func(a running[*paxos.Acceptor]) bool { return a.role.Asks() }
	return m == nil || m.isGone ||
		m.up() && m.late == nil && !slices.ContainsFunc(rolesOf[*paxos.Acceptor](m), asks)
}

// noteWALPositions records the acknowledged WAL positions that a machine receives.
func (m *machine) noteWALPositions(s *node.Stepped) {
	for i := range s.In {
		q := &s.In[i]
		if q.Kind == wire.KindAccepted && int(m.w.home[q.From]) != m.index {
			m.acked[q.From] = max(m.acked[q.From], q.Sequence)
		}
		if q.Kind == wire.KindWord && m.late != nil {
			m.noteAnswer(q)
		}
	}
}

// backup returns what a start would find if the power failed now.
func (d *disk) backup(r *random) *disk {
	s := d.copy()
	s.crash(r)
	return s
}

// copy returns a healthy disk with the same files.
func (d *disk) copy() *disk {
	copies := map[*inode]*inode{} // a file may be there under two names
	clone := func(names []name) (list []name) {
		for _, n := range names {
			file := copies[n.file]
			if file == nil {
				file = n.file.clone()
				copies[n.file] = file
			}
			list = append(list, name{n.path, file})
		}
		return list
	}
	s := newDisk()
	s.database = d.database
	s.names, s.synced = clone(d.names), clone(d.synced)
	return s
}

func (f *inode) clone() *inode {
	c := &inode{written: bytes.Clone(f.written), groupCommits: slices.Clone(f.groupCommits),
		unreadable: f.unreadable}
	c.synced = c.written // of a segment of a log, whose writes are durable at once
	if len(f.written) == 0 || len(f.synced) == 0 || &f.written[0] != &f.synced[0] {
		c.synced = bytes.Clone(f.synced)
	}
	return c
}
