package sim

import (
	"slices"

	"wirepaxos/paxos/sim/internal/guarantee"
)

// The events of the profile "ordinary" in which one bad disk meets an outage of other nodes. Each
// alone is harmless, and they rarely fall into this order by chance.

const zeroLog verb = "kill the process on {at}, and put zeros in place of the end of its log"

// zeroedGroupCommits is how many that step overwrites: a few values, with their empty ones.
const zeroedGroupCommits = 8

// damageLog takes that step, and reports whether it has happened. It is skipped in the time after a
// vote for which nothing is promised.
func (o *ordinary) damageLog(st step) bool {
	v := o.places[st.at]
	if st.verb != zeroLog || !v.up() || v.directory == nil || v.disk.latest == nil ||
		v.disk.isImpaired() || o.w.now-v.loggedAt < guarantee.RecordNs {
		return false
	}
	o.end(v, v.kill)
	f := v.disk.latest
	if kept := max(1, len(f.groupCommits)-zeroedGroupCommits); kept < len(f.groupCommits) {
		clear(f.written[f.groupCommits[kept]:])
		f.groupCommits = f.groupCommits[:kept]
		v.directory.LoseEnd()
	}
	return true
}

// deferRecord is called while no process runs on a machine. Nothing records its last vote then, so
// the time for that begins again with the next run.
func (v *place) deferRecord(now int64) {
	if now-v.loggedAt < guarantee.RecordNs {
		v.loggedAt = now
	}
}

// split divides the processes of the other voters: the first make a bare majority with v.
func (c *composer) split(v *place) (with, without []*place) {
	others := slices.DeleteFunc(someOf(&c.random, c.validPlaces(), places),
		func(other *place) bool { return other.member == v.member })
	n := min(len(others), len(c.model.Voters())/2)
	return others[:n], others[n:]
}

// each plans a step for some machines, at the time of the last one.
func (c *composer) each(list []*place, do verb) {
	for _, v := range list {
		c.then(step{verb: do, at: v.index})
	}
}

// leaveBehind lets v and a bare majority go on while the other voters are down.
func (c *composer) leaveBehind(v *place) (ahead, behind []*place) {
	ahead, behind = c.split(v)
	c.each(behind, pick(&c.timing, stopProcess, killProcess))
	c.at += c.timing.between(0, 3) * s
	return ahead, behind
}

// restoreInOutage restores v while all are down. Those that have its later votes start last.
func (c *composer) restoreInOutage(v *place) {
	if !c.mayLoseDisk(v) {
		return
	}
	c.then(step{verb: takeBackup, at: v.index})
	c.at += c.timing.between(0, 3) * s
	ahead, behind := c.leaveBehind(v)
	c.each(append(ahead[:len(ahead):len(ahead)], v), killProcess)
	c.then(step{verb: startBackup, at: v.index, member: v.member})
	c.each(behind, startProcess)
	c.at += c.timing.between(0, 8) * s
	c.each(ahead, startProcess)
}

// zerosInOutage damages the end of v's log while the others that have those votes are paused.
func (c *composer) zerosInOutage(v *place) {
	if !c.mayLoseDisk(v) {
		return
	}
	ahead, behind := c.leaveBehind(v)
	c.then(step{verb: stopLoad})
	c.at += 1 * s
	c.each(ahead, pauseProcess)
	c.then(step{verb: zeroLog, at: v.index})
	c.each(append(behind[:len(behind):len(behind)], v), startProcess)
	c.then(step{verb: resumeLoad})
	c.at += c.timing.between(0, 8) * s
	c.each(ahead, resumeProcess)
}

// moveInPartition moves v's disk out of a partition in which its process lingers with a majority.
func (c *composer) moveInPartition(v *place) {
	to, ok := c.unused(v, false)
	if !ok {
		return
	}
	with, _ := c.split(v)
	c.each(append(with, v), isolate)
	c.maybe(50, step{verb: stopLoad})
	c.later(step{verb: moveDisk, at: v.index, to: to})
	c.then(step{verb: moveName, at: to, member: v.member})
	c.then(step{verb: startProcess, at: to})
	c.maybe(80, step{verb: resumeLoad})
}
