package sim

import (
	"cmp"
	"slices"

	"wirepaxos/paxos/sim/internal/guarantee"
)

// An event is a few steps that people and machines commonly take together, such as a kill and the
// next start. Each comes after a random delay or never, so the steps of several events interleave.
// Each seed enables a random subset of the events, as in Groce et al., "Swarm Testing" (2012).

// composer draws the steps of a history while it runs.
type composer struct {
	*ordinary
	random
	planned []plannedStep // by time
	focus   int           // a member
	taken   [places]bool  // unused machines that a planned step will use
	at      int64         // the time of the step that was planned last
	timing  random        // is the same for all subjects of an event
}

type plannedStep struct {
	step
	at int64
}

// event plans the steps of an event that happens to the process on v.
type event func(c *composer, v *place)

// copyEvents start a second process of a member. The profile "copies" always enables them.
var copyEvents = []event{(*composer).backupElsewhere, (*composer).backupInTest,
	(*composer).emptyElsewhere, (*composer).diskElsewhere}

var otherEvents = []event{(*composer).restart, (*composer).pause, (*composer).wipe,
	(*composer).restoreInOutage, (*composer).zerosInOutage, (*composer).moveInPartition,
	(*composer).restore, fault(fillDisk, repairDisk), fault(hangDisk, repairDisk),
	fault(limitFiles, repairDisk), fault(isolate, repairLinks), fault(lengthenLinks, repairLinks),
	(*composer).cutLink, (*composer).changeMembers, (*composer).handOver, (*composer).changeLoad,
	(*composer).failAtChange,
	(*composer).lateVolume, (*composer).lateVolumes}

// playOrdinary is the whole run.
func (o *ordinary) playOrdinary(seed uint64) {
	c := &composer{ordinary: o, random: newRandom(seed, "steps")}
	c.focus = int(c.between(1, int64(len(o.members))))
	enabled := someOf(&c.random, otherEvents, c.between(1, 4))
	if o.w.profile.duplicates || c.percent(80) {
		enabled = append(enabled, someOf(&c.random, copyEvents, c.between(1, 2))...)
	}
	if c.percent(40) { // as one of otherEvents, a change would meet few faults
		enabled = append(enabled, (*composer).changeMembers)
	}
	events := slices.Concat(enabled, someOf(&c.random, enabled, c.below(3)))
	for _, e := range someOf(&c.random, events, int64(len(events))) {
		c.plan(e)
		c.runUntil(o.w.now + c.delay(&c.random))
	}
	for len(c.planned) > 0 && !o.w.over() {
		c.runUntil(c.planned[0].at)
	}
	c.finish()
}

// someOf draws up to count different elements, in random order.
func someOf[T any](r *random, all []T, count int64) (some []T) {
	for _, one := range all {
		some = slices.Insert(some, int(r.below(int64(len(some)+1))), one)
	}
	return some[:min(int(count), len(some))]
}

// replay is the run of a given history.
func (o *ordinary) replay(steps []step) {
	at := o.w.now
	for _, st := range steps {
		at += st.afterMs * ms
		if at > o.w.now {
			o.w.pass(at - o.w.now)
		}
		o.take(st)
		at = o.w.now
	}
}

func (c *composer) runUntil(end int64) {
	for !c.w.over() {
		next := end
		if len(c.planned) > 0 {
			next = min(end, c.planned[0].at)
		}
		if next > c.w.now {
			c.w.pass(next - c.w.now)
		}
		if len(c.planned) == 0 || c.planned[0].at > end {
			return
		}
		st := c.planned[0].step
		c.planned = c.planned[1:]
		c.take(st)
	}
}

// delay draws a time between two steps. Its scales are those of a script, a supervisor, a failure
// detector and a person.
func (c *composer) delay(r *random) int64 {
	notice := c.model.NoticeNs / ms
	return r.below(pick(r, 1, 500, notice, 2*notice, 3*notice)) / 10 * 10 * ms
}

// plan plans an event for one process, for two, or for all. Half of the events concern the seed's
// favourite member, so that they meet.
func (c *composer) plan(e event) {
	subjects := slices.DeleteFunc(someOf(&c.random, c.places, places),
		func(v *place) bool { return v.process == nil })
	i := slices.IndexFunc(subjects, func(v *place) bool { return v.member == c.focus })
	if i > 0 && c.percent(50) {
		subjects[0], subjects[i] = subjects[i], subjects[0]
	}
	count := min(len(subjects), pick(&c.random, 1, 1, 1, 1, 1, 2, 2, 2, 2, places))
	timing := c.next()
	for _, v := range subjects[:count] {
		c.at, c.timing = c.w.now, random{timing}
		e(c, v)
	}
}

// then plans a step at the time of the last one.
func (c *composer) then(st step) {
	i, _ := slices.BinarySearchFunc(c.planned, c.at+1,
		func(p plannedStep, at int64) int { return cmp.Compare(p.at, at) })
	c.planned = slices.Insert(c.planned, i, plannedStep{st, c.at})
}

// later plans a step some time after the last one.
func (c *composer) later(st step) {
	c.at += c.delay(&c.timing)
	c.then(st)
}

// maybe plans a step some time after the last one, in a percentage of the events.
func (c *composer) maybe(percent int64, st step) {
	if c.timing.percent(percent) {
		c.later(st)
	}
}

func (c *composer) ending(v *place) step {
	return step{verb: pick(&c.timing, stopProcess, killProcess), at: v.index}
}

func (c *composer) restart(v *place) {
	c.then(c.ending(v))
	c.maybe(85, step{verb: startProcess, at: v.index})
}

func (c *composer) pause(v *place) {
	c.then(step{verb: pauseProcess, at: v.index})
	c.maybe(85, step{verb: resumeProcess, at: v.index})
}

func (c *composer) wipe(v *place) { c.loseDisk(v, startEmpty) }

func (c *composer) restore(v *place) { c.loseDisk(v, startBackup) }

// loseDisk replaces the directory of a process, as long as a majority keeps its own.
func (c *composer) loseDisk(v *place, start verb) {
	if c.mayLoseDisk(v) {
		c.then(c.ending(v))
		c.later(step{verb: start, at: v.index, member: v.member})
	}
}

func (c *composer) mayLoseDisk(v *place) bool {
	kept := c.validPlaces()
	kept = slices.DeleteFunc(kept, func(k *place) bool {
		return k == v || slices.ContainsFunc(c.planned, func(p plannedStep) bool {
			return p.step.at == k.index &&
				(p.verb == startEmpty || p.verb == startBackup || p.verb == zeroLog)
		})
	})
	return 2*len(kept) > len(c.model.Voters()) && zoneOf(v.index) == 0
}

// unused returns a host that has had no directory, or sometimes the container of v's member. It
// returns false if there is none.
func (c *composer) unused(v *place, mayBeContainer bool) (int, bool) {
	first, end := len(c.members), hosts
	if mayBeContainer && v.member <= len(c.members) && c.timing.percent(20) {
		first = firstContainer + v.member - 1
		end = first + 1
	}
	for i := first; i < end; i++ {
		if c.places[i].member == 0 && !c.taken[i] {
			c.taken[i] = true
			return i, true
		}
	}
	return 0, false
}

func (c *composer) backupElsewhere(v *place) {
	if to, ok := c.unused(v, true); ok {
		c.maybe(50, step{verb: takeBackup, at: v.index})
		c.later(step{verb: startBackup, at: to, member: v.member})
		c.maybe(30, step{verb: moveName, at: to, member: v.member})
		c.maybe(30, c.ending(pick(&c.timing, v, c.places[to])))
	}
}

func (c *composer) backupInTest(v *place) {
	if v.member > len(c.members) {
		return
	}
	to := c.places[firstTestHost+v.member-1]
	c.maybe(50, step{verb: takeBackup, at: v.index})
	c.maybe(60, step{verb: closeFirewall})
	c.later(step{verb: startBackup, at: to.index, member: v.member})
	c.maybe(70, step{verb: openFirewall})
	c.maybe(30, c.ending(to))
}

// emptyElsewhere gives a member a new machine. The old one mostly has a fault, and may linger.
func (c *composer) emptyElsewhere(v *place) {
	to, ok := c.unused(v, false)
	if !ok {
		return
	}
	reason := pick(&c.timing, func(*composer, *place) {}, (*composer).cutLink,
		fault(isolate, repairLinks), fault(pauseProcess, resumeProcess),
		fault(killProcess, startProcess))
	begin := c.at
	reason(c, v)
	c.at = begin
	c.later(step{verb: moveName, at: to, member: v.member})
	c.then(step{verb: startEmpty, at: to, member: v.member})
	c.maybe(30, c.ending(v))
}

// diskElsewhere moves a disk to a new machine. The old process may linger.
func (c *composer) diskElsewhere(v *place) {
	to, ok := c.unused(v, true)
	if !ok {
		return
	}
	c.maybe(40, c.ending(v))
	c.later(step{verb: moveDisk, at: v.index, to: to})
	c.later(step{verb: moveName, at: to, member: v.member})
	c.then(step{verb: startProcess, at: to})
	c.maybe(80, step{verb: killProcess, at: v.index})
}

// fault returns the event in which a fault begins, and may end.
func fault(begin, end verb) event {
	return func(c *composer, v *place) {
		c.then(step{verb: begin, at: v.index})
		c.maybe(50, step{verb: end, at: v.index})
	}
}

func (c *composer) cutLink(v *place) {
	others := slices.DeleteFunc(c.running(), func(other *place) bool { return other == v })
	if len(others) > 0 {
		to := pick(&c.random, others...)
		if leader := c.leader(); leader != nil && leader != v && c.percent(50) {
			to = leader
		}
		c.then(step{verb: pick(&c.timing, cutOneWay, cutBothWays), at: v.index, to: to.index})
		c.maybe(50, step{verb: repairLinks, at: v.index})
	}
}

// changeMembers adds a member, removes v's, or does both at once or in turn. The smallest cluster
// must grow first.
func (c *composer) changeMembers(v *place) {
	change := pick(&c.random, addMember, removeMember, replaceMember, replaceMember)
	if change == removeMember && len(c.model.Voters()) > 3 {
		c.then(step{verb: removeMember, member: v.member})
		c.maybe(40, c.ending(v))
		return
	}
	to, ok := c.unused(v, false)
	switch {
	case !ok:
	case change == replaceMember:
		c.then(step{verb: replaceMember, at: to, member: v.member})
		c.maybe(40, c.ending(v))
	case change == removeMember:
		c.then(step{verb: addMember, at: to})
		c.at += c.model.NoticeNs // an operator waits for the first change
		c.later(step{verb: removeMember, member: v.member})
		c.maybe(40, c.ending(v))
	default:
		c.then(step{verb: addMember, at: to})
	}
}

func (c *composer) handOver(v *place) { c.then(step{verb: handOver, member: v.member}) }

func (c *composer) changeLoad(v *place) {
	if c.timing.percent(30) {
		c.then(step{verb: burstLoad, at: v.index})
		return
	}
	c.then(step{verb: stopLoad})
	c.maybe(30, step{verb: resumeLoad})
}

// validPlaces returns a machine with the valid directory of each voter that has one.
func (o *ordinary) validPlaces() (list []*place) {
	for _, voter := range o.model.Voters() {
		var best *place
		for _, v := range o.places {
			isValid := v.member == voter.Member && o.model.IsValid(v.directory)
			if isValid && (best == nil || v.process != nil) {
				best = v
			}
		}
		if best != nil {
			list = append(list, best)
		}
	}
	return list
}

// finish judges the cluster as the events have left it, and after one more failure. It then repairs
// all faults, and does the same again.
func (c *composer) finish() {
	c.take(step{verb: openFirewall})
	c.take(step{verb: resumeLoad})
	c.take(step{verb: keepQuiet})
	c.failOne()
	for _, v := range c.places { // second processes go on, unless only a person can end them
		if v.astray || v.directory == nil {
			c.take(step{verb: killProcess, at: v.index})
		}
		c.take(step{verb: repairDisk, at: v.index})
		c.take(step{verb: repairLinks, at: v.index})
		c.take(step{verb: resumeProcess, at: v.index})
	}
	valid := c.validPlaces()
	for _, v := range valid {
		c.take(step{verb: moveName, at: v.index, member: v.member})
		c.take(step{verb: startProcess, at: v.index})
	}
	if 2*len(valid) <= len(c.model.Voters()) && !c.w.over() {
		c.model.Left = guarantee.LostMajority
		return
	}
	c.take(step{verb: keepQuiet})
	c.failOne()
}

// failOne kills a process, unless a test cluster runs: nothing would be promised then.
func (c *composer) failOne() {
	hasTestCluster := slices.ContainsFunc(c.running(), func(v *place) bool { return v.astray })
	if victim := c.victim(); victim != nil && !hasTestCluster {
		c.take(step{verb: killProcess, at: victim.index})
		c.take(step{verb: keepQuiet})
	}
}

// victim draws the last process to fail: the leader, or one whose member has a second process, or
// any with a valid directory.
func (c *composer) victim() *place {
	var choices []*place
	for _, v := range c.validPlaces() {
		hasTwin := slices.ContainsFunc(c.running(),
			func(other *place) bool { return other != v && other.member == v.member })
		choices = append(choices, v)
		if v == c.leader() {
			choices = append(choices, slices.Repeat([]*place{v}, 4)...)
		}
		if hasTwin {
			choices = append(choices, slices.Repeat([]*place{v}, 5)...)
		}
	}
	if len(choices) == 0 {
		return nil
	}
	return pick(&c.random, choices...)
}
