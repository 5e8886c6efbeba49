package sim

import (
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/sim/internal/check"
)

// The profile "rot" damages the disks of several replicas at once. It tries one damage after the
// other, and keeps each that leaves the promise of check/damage.go in force. So it ends at the
// limit of that promise.

// beginRot starts the faults that only this profile has.
func (f *faults) beginRot() {
	r := newRandom(f.seed, "rot")
	f.beginFormatChange(newRandom(f.seed, "format"))
	f.repeat(120*ms, &r, func() { f.damageDisks(&r) })
}

// damaged is what the next start of a machine must cope with.
type damaged struct {
	ever    bool
	pending bool // no start has seen the damage yet
	harm    check.Harm
}

// round is one attack on the disks of all machines.
type round struct {
	f      *faults
	r      *random
	disks  []*target
	needed paxos.Instance // the instances below must keep a good copy
}

// target is the disk of one machine during a round.
type target struct {
	m             *machine
	files         map[string][]byte
	before, after *check.Holdings
	harm          check.Harm
	isHit         bool
}

// damageDisks damages disks while all machines are off, or some, or none. Each machine with a
// damaged disk restarts.
func (f *faults) damageDisks(r *random) {
	all := f.w.machines
	if slices.ContainsFunc(all, func(m *machine) bool { return m.damaged.pending }) ||
		!slices.ContainsFunc(all, (*machine).hasOneLog) {
		return
	}
	f.noteReturned()
	var cut []*machine
	percent := pick(r, int64(100), 100, 100, 50, 0)
	for _, m := range all {
		if m.up() && r.percent(percent) {
			f.crash(m)
			cut = append(cut, m)
		}
	}
	o := f.newRound(r)
	if r.percent(30) {
		o.attackCheckpoints()
	}
	o.attack(pick(r, 2, 10, 40, 80))
	isScattered := o.count()
	if !slices.ContainsFunc(all, (*machine).up) && (isScattered || r.percent(30)) {
		f.recoverDamaged(r, isScattered)
	}
	for _, m := range cut {
		f.restartDamaged(m, r)
	}
	for _, t := range o.disks {
		if m := t.m; t.isHit && m.up() {
			f.tally["disks damaged while their machine runs"]++
			f.after(r.below(100*ms), func() { f.revealDamage(m, r) })
		}
	}
}

func (f *faults) newRound(r *random) *round {
	o := &round{f: f, r: r, needed: f.w.suite.Trimmed()}
	runs := slices.ContainsFunc(f.w.machines, (*machine).up)
	for _, m := range f.w.machines {
		t := &target{m: m, files: m.disk.files()}
		t.before = check.ReadHoldings(t.files)
		t.after, o.disks = t.before, append(o.disks, t)
		if runs { // a leader may yet trim whatever a learner has reported
			o.needed = max(o.needed, t.before.State)
		}
	}
	return o
}

// attack tries n damages.
func (o *round) attack(n int) {
	checkpoints := pick(o.r, int64(0), 5, 30) // percent of the damages
	for range n {
		t := pick(o.r, o.disks...)
		if !t.m.hasOneLog() || !t.before.IsShared() || t.m.disk.has(".damaged-") {
			continue // a node that keeps too many damaged files refuses to start
		}
		d := t.drawDamage(o.r, o.r.percent(checkpoints))
		if d.kind != "" && o.try(t, &d) {
			o.f.tally[d.kind]++
			o.f.w.trace.event(t.m, "has %s in %s at offset %d; its state ends at %d, harm %d",
				d.kind, d.path, d.at, t.after.State, t.harm)
		}
	}
}

// try does a damage unless that ends the promise, and reports whether it did.
func (o *round) try(t *target, d *damage) bool {
	was := *t
	t.files = d.applyTo(t.files)
	t.after = check.ReadHoldings(t.files)
	t.harm = t.before.HarmTo(t.after, t.files)
	end, _ := o.joined()
	if t.harm == check.Unseen || end < o.needed ||
		t.harm != check.VotesKept && !o.f.mayLoseVotes(t.m) {
		*t = was
		return false
	}
	m := t.m
	d.commit(m.disk)
	t.isHit, m.damaged = true, damaged{ever: true, pending: true, harm: t.harm}
	if t.harm != check.VotesKept {
		o.f.loseVotes(m)
	}
	if m.up() { // the vote may be trimmed before the restart
		m.damaged.harm = min(t.harm, check.VotesUnsure)
	}
	return true
}

// joined is check.Joined for the disks that will keep their copies. A running node relies on its
// checkpoint, and overwrites the log below it.
func (o *round) joined() (end, lone paxos.Instance) {
	var disks []*check.Holdings
	for _, t := range o.disks {
		if !t.m.up() || t.after.Checkpoint == t.before.Checkpoint {
			disks = append(disks, t.after)
		}
	}
	return check.Joined(disks)
}

// count tallies how close the round came to the limit. It reports whether every replica has a hole.
func (o *round) count() (isScattered bool) {
	trimmed := o.f.w.suite.Trimmed()
	isScattered = !slices.ContainsFunc(o.disks,
		func(t *target) bool { return t.after.State >= trimmed })
	if isScattered {
		o.f.tally[holesEverywhere]++
	}
	if _, lone := o.joined(); lone < trimmed {
		o.f.tally[loneCopies]++
	}
	return isScattered
}

const (
	holesEverywhere = "holes on every replica"
	loneCopies      = "only copies behind a hole"
	rangesJoined    = "recoveries that joined the ranges of damaged disks"
)

// revealDamage restarts a machine that has run on with a damaged disk.
func (f *faults) revealDamage(m *machine, r *random) {
	if m.up() && m.damaged.pending {
		f.crash(m)
		f.restartDamaged(m, r)
	}
}

// restartDamaged is like restart, but the power may also fail late in the start, which sets damaged
// files aside.
func (f *faults) restartDamaged(m *machine, r *random) {
	f.after(pick(r, 1*ms, 1*ms, 10*ms, 60*ms), func() {
		if r.percent(25) {
			m.disk.stepsLeft = int(r.below(30))
		}
		if m.start() {
			m.disk.stepsLeft = forever
			return
		}
		f.tally["failed starts"]++
		m.disk.crash(r)
		f.restart(m)
	})
}

// expectDamage returns what a start will find on a damaged disk, or nil if there is no new damage.
// The learner has to recover only what is left.
func (m *machine) expectDamage() *check.Holdings {
	if !m.damaged.pending {
		return nil
	}
	h := check.ReadHoldings(m.disk.files())
	m.disk.saved[m.ids[0]] = h.State
	return h
}

// checkDamage checks that a start has noticed the damage that matters, and no other.
func (m *machine) checkDamage(found *check.Holdings) {
	if !m.w.profile.rots {
		return
	}
	id, fail := paxos.NodeID(m.ids[0]), m.w.suite.Fail
	if !m.damaged.ever && (m.hasLost("acceptor") || m.hasLost("learner")) {
		fail("damage", "node %d records a loss, and its disk was never damaged", id)
	}
	if found == nil {
		return
	}
	m.damaged.pending = false
	_, mayLack := m.w.faults.restarts[id]
	switch votes := roleOf[*paxos.Acceptor](m, id).Seat() != 0; {
	case votes && m.damaged.harm == check.VotesLost:
		fail("damage", "acceptor %d has lost an untrimmed vote, and goes on voting", id)
	case !votes && !mayLack && found.HasJoined():
		fail("damage", "acceptor %d does not vote, although it has lost nothing that it needs", id)
	case votes:
		m.w.features[votesKept]++
	}
	at, _, _ := roleOf[*paxos.Learner](m, id).Delivered()
	if at < found.Saved() && !m.hasLost("learner") {
		fail("damage", "learner %d starts at instance %d, had reached %d, and records no loss", id,
			at, found.Saved())
	}
}

// hasLost reports whether the disk records a loss of a role that is not resolved.
func (m *machine) hasLost(role string) bool {
	return slices.ContainsFunc(m.disk.synced, func(n name) bool {
		return strings.HasSuffix(n.path, role+"-loss") && string(n.file.synced) != "resolved\n"
	})
}

// recoverDamaged runs a disaster recovery on copies of damaged disks. Given all of them, it must
// join their good ranges. isScattered says that none of them has all trimmed instances.
func (f *faults) recoverDamaged(r *random, isScattered bool) {
	left := f.endNow(r)
	if h := f.checkDisaster(&left, r.next()|1, r); h != nil && h.Whole && isScattered {
		f.tally[rangesJoined]++
	}
}

// endRot checks that all damage is repaired. Some runs go on with a short absence, and some with
// damage beyond repair.
func (w *world) endRot() {
	needsRepair := func(m *machine) bool {
		return !m.up() || !m.hasOneLog() || m.hasLost("acceptor") || m.hasLost("learner") ||
			slices.ContainsFunc(rolesOf[*paxos.Acceptor](m), isRejoining)
	}
	w.await("every replica runs, has one log, and has resolved its losses",
		w.plan.recoveryBoundNs(),
		func() bool { return !slices.ContainsFunc(w.machines, needsRepair) })
	switch r := newRandom(w.faults.seed, "after rot"); {
	case w.over():
	case r.percent(25):
		w.shortAbsence(pick(&r, w.machines...))
	case r.percent(25):
		w.loseAllCopies(&r)
	}
}

// isRejoining reports whether an acceptor has no vote, or a change of the membership does not hold
// yet. One that gave up unreadable votes has recorded no loss.
func isRejoining(a running[*paxos.Acceptor]) bool {
	return a.role.Seat() == 0 || a.role.Low() < a.role.Members().From
}

// shortAbsence checks that a replica which missed a few trimmed values takes them from a log. A
// snapshot is allowed only if another replica has a checkpoint past its position.
func (w *world) shortAbsence(m *machine) {
	id, bound := paxos.NodeID(m.ids[0]), w.plan.recoveryBoundNs()
	w.pass(10 * ms)
	w.faults.crash(m)
	position, values := m.disk.saved[id], w.values
	w.quiet = false
	w.wakeAll()
	w.await("values are delivered without one replica", bound,
		func() bool { return w.values >= values+10 })
	w.quiet = true
	w.run(w.now+2*int64(w.plan.file.Timing.Lease),
		func() bool { return w.suite.Trimmed() > position })
	w.pass(2 * int64(w.plan.file.Timing.Heartbeat))
	if !m.start() {
		w.failure = m.name + " does not start after an absence"
	}
	w.await("a replica catches up after a short absence", bound, w.settled)
	if w.over() || slices.ContainsFunc(w.machines, func(o *machine) bool {
		return o != m && check.ReadHoldings(o.disk.files()).Checkpoint > position
	}) {
		return
	}
	if c := &roleOf[*paxos.Learner](m, id).Counters; c.Transfers > 0 {
		w.suite.Fail("absence", "learner %d installs a snapshot, although all logs have the "+
			"instances from %d on", id, position)
	} else if c.CaughtUp > 0 {
		w.features[shortAbsences]++
	}
}

// loseAllCopies damages the disks with no regard for the last good copy. The cluster may stop then,
// but no replica may skip a value or answer without it.
func (w *world) loseAllCopies(r *random) {
	f := &w.faults
	f.noteReturned()
	for _, m := range w.machines {
		f.crash(m)
	}
	o := f.newRound(r)
	o.needed = 0
	o.attack(100)
	if end, _ := o.joined(); end < w.suite.Trimmed() {
		f.tally["values without a good copy"]++
	}
	w.quiet = false
	for _, m := range w.machines {
		m.start()
	}
	w.pass(3*int64(w.plan.file.Timing.LeaderTimeout) + 50*ms)
	w.registry.checkHistory()
}
