package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/sim/internal/check"
)

// The profile "disks" has episodes in which one, two or all disks return errors or fill up. The
// disks have the size that the RUNBOOK asks for. machine_supervisor.go has the promise.

const (
	errorEpisodes    = "disks with errors for a while"
	errorsAtStart    = "starts with errors"
	foreignFiles     = "disks that a foreign file filled"
	lastGroupCommits = "flipped bits in the last group"
	lastVotes        = "flipped bits in an answered vote"
)

// spareSegments is the RUNBOOK's 200 MB, in segments of 16 MiB.
const spareSegments = 12

// fitDisks leaves 3 or 5 of the deployed replicas to the profiles "rot" and "disks". In the first,
// larger segments make checkpoints rarer, so that more depends on the logs. In the second, the
// state is as large as up to 8 segments.
func (c *plan) fitDisks(p *Profile, r random) {
	if !p.rots && !p.disks {
		return
	}
	voters := 3
	if len(c.file.Nodes) >= 5 && !c.file.Nodes[4].Spare && r.percent(50) {
		voters = 5
	}
	c.file.Nodes = c.file.Nodes[:voters]
	if p.rots {
		c.sizes.LogSegment *= pick(&r, 1, 1, 2, 4)
	} else {
		c.ballast = pick(&r, 0, 1, 4, 8) * c.sizes.LogSegment
	}
}

// playDisks is the whole run of this profile.
func (w *world) playDisks() {
	// The registers and the sessions take less than this.
	state := int64(w.plan.ballast + 4096 + 168*w.plan.file.Sessions)
	w.upgraded, w.missingAfter = false, 0
	for _, m := range w.machines {
		m.level = newLevel
		m.disk.capacity = state*7/2 + spareSegments*int64(w.plan.sizes.LogSegment)
		m.disk.observe, m.disk.random = m.checkKept, newRandom(w.faults.seed, "disk of "+m.name)
		m.supervise()
	}
	w.faults.begin()
	w.pass(w.plan.runNs)
	w.faults.ended = true
	w.net.HealAll()
	w.net.SetAllFaults(w.faults.calm)
	w.trace.text("the faults end")
	w.leadersInFaults = w.leaders
	for _, m := range w.machines {
		m.disk.repair()
	}
	w.run(never, func() bool {
		return !slices.ContainsFunc(w.machines, func(m *machine) bool { return m.isHeldOff })
	})
	ending := newRandom(w.faults.seed, "repair")
	w.quiet = ending.percent(30)
	w.checkRepaired()
	for _, m := range w.machines {
		m.isSupervised = false
	}
	w.checkRecovery()
	w.readBack()
}

// episodes injects the faults of this profile. They may overlap.
type episodes struct {
	*faults
	random
}

func (f *faults) beginEpisodes() {
	e := &episodes{faults: f, random: newRandom(f.seed, "episodes")}
	f.repeat(700*ms, &e.random, e.failDisks)
	f.repeat(900*ms, &e.random, e.fillDisks)
	f.repeat(1200*ms, &e.random, func() { e.switchOff(e.some(), pick(&e.random, 1*ms, 300*ms)) })
	f.repeat(600*ms, &e.random, e.aimAtLastGroupCommit)
}

// some returns one, two or all machines, in random order.
func (e *episodes) some() (list []*machine) {
	for _, m := range e.w.machines {
		list = slices.Insert(list, int(e.below(int64(len(list)+1))), m)
	}
	return list[:pick(&e.random, 1, 2, len(list))]
}

// failDisks lets one kind of operations fail for a while. Often the processes restart meanwhile.
func (e *episodes) failDisks() {
	failing := pick(&e.random, diskError{verbs: growingOps, err: errFull},
		diskError{verbs: changingOps, err: errFull}, diskError{verbs: changingOps, err: errIO},
		diskError{verbs: readingOps | changingOps, err: errIO},
		diskError{verbs: readingOps, err: errIO}, diskError{verbs: opRead, err: errIO},
		diskError{verbs: opRead, err: errIO, ending: checkpointEnding},
		diskError{verbs: opRead, err: errBlocks, ending: ".end"},
		diskError{verbs: opLoad, err: errBlocks})
	restarts := failing.verbs&changingOps == 0 || e.percent(30)
	for _, m := range e.some() {
		e.tally[errorEpisodes]++
		e.w.trace.event(m, "has a disk that fails %v of *%s: %v", failing.verbs, failing.ending,
			failing.err)
		m.disk.inject(failing)
		if restarts && m.up() {
			e.tally[errorsAtStart]++
			m.stop()
		}
		e.after(e.between(5*ms, 500*ms), func() {
			e.w.trace.event(m, "has a disk without errors")
			m.disk.failing = diskError{}
		})
	}
}

// fillDisks lets a foreign file take all or most of the free space for a while.
func (e *episodes) fillDisks() {
	length := e.between(50*ms, 1000*ms)
	for _, m := range e.some() {
		d := m.disk
		e.tally[foreignFiles]++
		d.foreign += d.free() * pick(&e.random, int64(100), 100, 90, 70, 50) / 100
		e.w.trace.event(m, "has a foreign file of %d bytes, and %d free", d.foreign, d.free())
		e.after(length, func() {
			e.w.trace.event(m, "has no foreign file")
			d.foreign = 0
		})
	}
}

// switchOff cuts the power of machines for a while, unless they are off.
func (e *episodes) switchOff(machines []*machine, ns int64) {
	for _, m := range machines {
		if m.isHeldOff {
			continue
		}
		e.tally["power cuts"]++
		if m.up() {
			m.crash()
		} else {
			m.disk.crash(&m.random)
		}
		m.isHeldOff = true
		e.w.events.Add(e.w.now+ns, func() { m.isHeldOff = false }) // also after the faults
	}
}

// aimAtLastGroupCommit lets a bare majority choose a value, and cuts the power of all just after
// its answer. One holder of the value then has a flipped bit in its last group commit, and the
// others start late. So the first majority that runs has no intact copy of the value. Sometimes the
// minority keeps its power, and may include the former leader: it must not vouch for the doubtful
// log.
func (e *episodes) aimAtLastGroupCommit() {
	w := e.w
	voters, _ := e.healthyReplicas(&e.random)
	if voters == nil || !w.isRedundant() || slices.ContainsFunc(voters,
		func(m *machine) bool { return !m.isReady() || !m.hasOneLog() || m.doubts() }) {
		return
	}
	keepsPower, waitNs := e.percent(50), 50*ms
	behind := slices.Clone(voters[:(len(voters)-1)/2])
	if !keepsPower {
		behind = slices.DeleteFunc(slices.Clone(voters), (*machine).leads)[:len(behind)]
	} else if slices.ContainsFunc(behind, (*machine).leads) {
		waitNs += 3 * int64(w.plan.file.Timing.LeaderTimeout)
	}
	holders := slices.DeleteFunc(voters,
		func(m *machine) bool { return slices.Contains(behind, m) })
	for _, m := range behind {
		e.cutOff(m, false, 1)
	}
	values, giveUp := w.values+2, w.now+waitNs // the next value may have been chosen by all
	known := holders[0].lastGroupCommit()      // a running node may have heard of it
	var watch func()
	watch = func() {
		if w.values < values && w.now < giveUp {
			e.after(20*us, watch)
			return
		}
		for _, m := range behind {
			e.cutOff(m, false, -1)
		}
		if w.values >= values && !slices.ContainsFunc(w.machines, (*machine).isDown) {
			if !keepsPower {
				e.switchOff(behind, 1*ms)
			}
			e.switchOff(holders[:1], 1*ms)
			// After a restart of all, a proposer waits two leases for the missing voters.
			e.switchOff(holders[1:], int64(w.plan.file.Timing.Lease)*e.between(2, 4))
			if !keepsPower || !samePlace(holders[0].lastGroupCommit(), known) {
				e.flipLastGroupCommit(holders[0])
			}
		}
	}
	watch()
}

func (m *machine) isDown() bool { return !m.up() }

func (m *machine) doubts() bool { return roleOf[*paxos.Acceptor](m, m.replicaID()).Doubts() }

// lastGroupCommit returns the last intact group commit on the machine's disk.
func (m *machine) lastGroupCommit() check.Group {
	groupCommits := check.ReadHoldings(m.disk.files()).Groups
	return groupCommits[len(groupCommits)-1]
}

func samePlace(a, b check.Group) bool { return a.File == b.File && a.Offset == b.Offset }

// flipLastGroupCommit flips a bit in the last intact group commit of a machine that is off.
func (e *episodes) flipLastGroupCommit(m *machine) {
	before := check.ReadHoldings(m.disk.files())
	g := before.Groups[len(before.Groups)-1]
	e.tally[lastGroupCommits]++
	at := e.below(pick(&e.random, 400, int64(len(g.Blocks))))
	bit := byte(1) << e.below(8)
	e.w.trace.event(m, "has a flipped bit in %s at offset %d + %d", g.File, g.Offset, at)
	g.Blocks[at] ^= bit
	isLost := !samePlace(m.lastGroupCommit(), g) // a bit in the padding does no harm
	g.Blocks[at] ^= bit                          // Forget reads the group commit
	if isLost && e.w.suite.Forget(m.replicaID(), before) {
		e.tally[lastVotes]++
	}
	g.Blocks[at] ^= bit
	m.damaged.ever = true
	clear(m.disk.saved[:])
}
