package sim

import (
	"maps"
	"slices"

	"wirepaxos/paxos/internal/shell/call"
)

// The profile "followers" is a history whose callers only follow events, while all machines reboot
// or are restored, and members take snapshots. Besides those of profile_callers_events.go, the
// check "events" has these promises:
//
//   - Each member has the latest events that fit its ring. A power cut may cost a database's
//     replica those, since a start does not emit them again.
//   - A follower of new events gets none of a write that was answered before it began, and all of
//     those that follow its start.
//   - The history of new events stays the same while a node runs.

const (
	rebootsOfAll     = "reboots of all"
	restoresOfAll    = "restores of all"
	refusedFollowers = "followers of lost events"
	newFollowers     = "followers of new events"
	checkedRings     = "rings that had the latest events"
)

// playFollowers is the whole run.
func (h *history) playFollowers() {
	h.kind.hasDatabase = h.random.percent(25)
	callers := h.addCallers(callerMachines)
	h.tick()
	h.found(3)
	for _, c := range callers {
		c.resting = true
		c.dial()
		for i := len(h.members); i < len(h.servers); i++ {
			c.caller.SetPeer(i, false) // or each gap would wait for their answers
		}
		c.follow(0, 0)
	}
	for rounds := h.random.between(3, 5); rounds > 0 && !h.w.over(); rounds-- {
		h.pause(4 * s)
		switch h.random.below(4) {
		case 0:
			h.restart(rebootsOfAll, h.members...)
		case 1:
			h.restoreAll(callers)
		case 2:
			h.loseDisks(1)
		default:
			h.followBehindACut(pick(&h.random, callers...))
		}
		h.checkRings()
		h.awaitFollowers(callers, historyBoundNs)
	}
}

// haltAll ends all members once they have applied the same writes, and no frame is on its way.
func (h *history) haltAll(halt func(*server)) {
	h.w.quiet = true
	h.await("end of the writes", historyBoundNs, func() string {
		for _, v := range h.members {
			if v.app.call != nil || len(v.app.hashes) != len(h.hashes)-1 {
				return v.name + " has not applied all"
			}
		}
		return ""
	})
	for _, v := range h.members {
		halt(v)
	}
	h.w.pass(1 * s)
	h.w.quiet = false
}

// restoreAll puts back the disks that all members had at one moment. Their rings may outlive that,
// and a follower may sleep until the lost indexes have been given out again.
func (h *history) restoreAll(callers []*caller) {
	h.haltAll((*server).halt)
	var copies []*disk
	for _, v := range h.members {
		copies = append(copies, v.disk.copy())
	}
	writes, events := len(h.hashes)-1, len(h.emitted)
	h.boot(h.members...)
	h.heal("a backup of all")
	h.pause(1 * s)
	h.haltAll((*server).kill)
	if h.w.over() {
		return
	}

	h.note(restoresOfAll)
	keepsRings := h.random.percent(50)
	for i, v := range h.members {
		v.disk = copies[i]
		if keepsRings {
			v.shared.disk = v.disk
			v.shared.crashes = v.disk.crashes
			oldest, _ := v.app.ring.Bounds() // lost events have taken the place of those below
			h.keptFrom = max(h.keptFrom, min(int(oldest), events))
		}
	}
	for _, c := range callers {
		if _, index := c.follower.Position(); index > uint64(events) {
			c.lost = h.emitted
		}
		c.pause(pick(&h.random, 0, 6*s))
	}
	h.forgetAfter(writes, events)
	h.boot(h.members...)
	h.heal(restoresOfAll)
}

// forgetAfter drops what the checks know beyond so many writes and events.
func (h *history) forgetAfter(writes, events int) {
	h.hashes = h.hashes[:writes+1]
	h.answered = h.answered[:min(len(h.answered), writes)]
	h.emitted = slices.Clone(h.emitted[:events])
	maps.DeleteFunc(h.places, func(_ uint64, place int) bool { return place > writes })
}

// fitsRing reports whether a ring surely has space for the events from an index on.
func (h *history) fitsRing(from int) bool {
	bytes := 0
	for _, event := range h.emitted[from:] {
		bytes += len(event)
	}
	return len(h.emitted)-from < ringEvents*9/10 && bytes < ringBytes*9/10
}

// checkRings wants each member to have as many of the latest events as fit.
func (h *history) checkRings() {
	if h.w.over() || h.kind.hasDatabase {
		return
	}
	for _, v := range h.members {
		oldest, next := v.app.ring.Bounds()
		const droppedAtOnce = ringEvents / 64
		if int(oldest) > h.keptFrom && h.fitsRing(max(int(oldest)-droppedAtOnce, 0)) {
			h.w.suite.Fail("events", "%v has only the events from %d to %d", v, oldest, next)
		}
		h.w.features[checkedRings]++
	}
}

// followBehindACut has a caller follow the new events while a member that it may ask lags.
func (h *history) followBehindACut(c *caller) {
	h.w.pass(2 * s) // all have heard the leader
	if h.w.over() {
		return
	}
	v := pick(&h.random, h.members...)
	history := v.app.ring.Runs().Latest()
	h.note("partitions", v)
	h.eachLink(v.machine, h.w.net.Cut)
	h.pause(300 * ms)
	c.followNew()
	h.pause(1 * s)
	h.eachLink(v.machine, h.w.net.Heal)
	h.heal("a partition")
	if v.app.ring.Runs().Latest() != history {
		h.w.suite.Fail("events", "the history has changed, and no node was down")
	}
}

func (c *caller) followNew() {
	c.follow(0, call.Newest)
	c.isPlacing = true
	c.mustSkip = eventsOf(c.h.answered)
}

// checkPlace checks the index at which a follower of new events begins.
func (c *caller) checkPlace(index uint64) {
	if !c.isPlacing || index == call.Newest {
		return
	}
	c.isPlacing = false
	c.h.note(newFollowers, c.name)
	if index < c.mustSkip || index > uint64(len(c.h.emitted)) {
		c.w.suite.Fail("events", "%s follows the new events from %d on. %d were of answered "+
			"writes, and there are %d", c.name, index, c.mustSkip, len(c.h.emitted))
	}
}
