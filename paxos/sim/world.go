package sim

import (
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/internal/offheap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/sim/internal/check"
)

// world is one run: the machines, the network between them, and the events to come. Times are
// virtual, in nanoseconds from the start.
type world struct {
	flawed []*machine // whose state was corrupted: see fault_corrupt_state.go

	plan     *plan
	profile  *Profile
	net      *simwire.Net
	machines []*machine                      // by network address
	home     [paxos.MaxNodes]simwire.Address // of each node
	events   simwire.Timeline[func()]
	turnAt   []int64 // by machine: when it takes its next turn, or never
	suite    *check.Suite
	trace    trace
	registry registry
	faults   faults
	features Tally
	// Large buffers are mostly untouched, and the heap would clear them for every start. Checkers
	// may read those of a process that has ended, so they last as long as the world.
	memory *offheap.Arena

	now      int64
	quiet    bool   // clients submit nothing new
	failure  string // why the run cannot go on; "": it can
	turns    uint64
	messages uint64 // received by processes that ended

	leaders         uint64 // elections won
	leadersInFaults uint64 // of them before the end of the faults

	healedAt  int64 // when the faults ended; 0: not yet
	servedAt  int64 // when every client was served again
	quietAt   int64 // when the last load ended
	settledAt int64 // when all learners had caught up after it

	steps     []step // of the profile "ordinary"
	isOutside bool   // they have left the promise, which ends the run

	upgraded     bool  // while it runs: see fault_upgrade.go
	missingAfter int64 // as in node.Config

	pollAt      int64        // when await polls next
	successor   paxos.NodeID // that the leader was asked to hand over to; 0: nobody
	deliveredAt int64        // when a value was last delivered for the first time
	longestGap  int64        // between two such deliveries, since it was reset
	values      int          // delivered for the first time
	gaps        int          // gap reports that restarted phase 1, since the reset
}

// wireFrames is more frames than the longest and fastest links of any run hold.
const wireFrames = 1 << 20

// maxTurns ends a run in which a loop always finds something to do.
const maxTurns = 1 << 27

// emptyWorld returns a world with a plan and a network, and without machines.
func emptyWorld(cfg *Config) *world {
	p, network := newPlan(cfg.Seed, cfg.Profile), newRandom(cfg.Seed, "network")
	w := &world{
		plan: p, profile: cfg.Profile, features: Tally{}, memory: new(offheap.Arena),
		net: simwire.New(simwire.Config{Seed: network.next(), MTU: p.file.MTU, Queue: p.queue,
			Cells: p.cells, Wire: wireFrames}),
	}
	w.trace = trace{w: w, out: cfg.Trace}
	w.suite = check.NewSuite(check.Cluster{
		Members: p.file.Members(), Plain: p.plain, Roster: cfg.Profile.roster,
		Window:        int(p.file.Window),
		Distance:      paxos.Instance(cmp.Or(p.file.Distance, p.file.Window)),
		Lease:         int64(p.file.Timing.Lease),
		LeaderTimeout: int64(p.file.Timing.LeaderTimeout),
		// A probe timeout is the mean and four deviations, each at most a worst round trip.
		MaxLeaderTimeout: int64(p.timing(5).LeaderTimeout),
		Sessions:         p.file.Sessions, SessionIdle: paxos.Instance(p.file.SessionIdle),
		Now: func() int64 { return w.now }, Acknowledged: w.acknowledged,
	})
	return w
}

func newWorld(cfg *Config) *world {
	w := emptyWorld(cfg)
	p := w.plan
	w.registry = newRegistry(w)
	w.net.Tap(func(e simwire.TapEvent) { w.trace.frame(&e) })
	w.net.Tap(wholeFrames(w.onFrame))
	random := newRandom(cfg.Seed, "machines")
	for i, e := range p.file.Endpoints() {
		m := newMachine(w, i, e, &random)
		m.policy = p.policies[i]
		w.machines, w.turnAt = append(w.machines, m), append(w.turnAt, never)
		address := w.net.Address(m.name) // given in the order of machines
		for _, id := range m.ids {
			w.home[id] = address
		}
	}
	if p.shared {
		w.shareNIC(firstAcceptor+1, firstAcceptor)
		w.shareNIC(firstLearner, firstAcceptor+2)
	}
	levels := newRandom(cfg.Seed, "levels")
	w.drawLevels(&levels)
	w.faults = newFaults(w, cfg.Seed)
	w.faults.startKeys()
	if p.file.SlowLearner == cluster.SlowDrop {
		w.features[mayDropLearners]++
	}
	if p.file.Sessions < 64 {
		w.features[fewSessions]++
	}
	for _, m := range w.machines {
		w.events.Add(random.below(5*ms), func() { m.start() })
	}
	return w
}

// onFrame sees every event of the network.
func (w *world) onFrame(e simwire.TapEvent) {
	w.watchContact(&e)
	w.watchFrameOrder(&e)
	switch {
	case e.Kind == simwire.Delivered:
		w.watchLeases(&e)
	case e.Kind == simwire.Sent && w.plan.file.Multicast:
		w.watchMulticast(&e)
	}
}

// shareNIC puts the machine of one node behind the NIC of another's, which forwards its frames. It
// does nothing if there is no such node.
func (w *world) shareNIC(id, owner uint16) {
	for _, m := range w.machines {
		if slices.Contains(m.ids, id) {
			m.nic = int(w.home[owner])
		}
	}
}

// play is the whole run: load and faults, in some runs with a lull, then load alone, then silence.
func (w *world) play() {
	w.faults.begin()
	w.run(w.plan.runNs, func() bool { return false })
	r := newRandom(w.faults.seed, "lull")
	if w.profile.fixed == nil && r.percent(20) {
		w.lull(&r)
		w.pass(r.between(0, 100*ms))
	}
	if w.profile.deployed && !w.profile.rots {
		w.faults.destroyMinority()
	}
	w.faults.end()
	w.healedAt, w.leadersInFaults = w.now, w.leaders
	if w.profile.timed {
		w.cutForLong()
	}
	if w.profile.half {
		w.halfAlive()
		w.stallAllDisks()
	}
	if w.profile.chokes {
		w.choke()
	}
	if w.profile.failsOver {
		w.failOver()
	}
	w.checkRecovery()
	if w.profile.deployed {
		w.readBack()
	}
	if w.profile.rots {
		w.endRot()
	}
}

// run makes events happen until stop returns true, something is wrong, or the time is until.
func (w *world) run(until int64, stop func() bool) {
	for !w.over() && !stop() {
		due, ok := w.events.Next()
		if !ok {
			due = never
		}
		next := min(due, slices.Min(w.turnAt))
		if arrival, ok := w.net.Next(); ok {
			next = min(next, arrival)
		}
		if next > until {
			w.advance(until)
			return
		}
		w.advance(next)
		if due == next {
			w.events.Take()()
		} else if i := slices.IndexFunc(w.turnAt, w.hasCome); i >= 0 {
			w.machines[i].turn()
		}
		if w.turns > maxTurns {
			w.failure = fmt.Sprintf("after %d turns of loops the run is no further than %d ns",
				w.turns, w.now)
		}
	}
}

func (w *world) hasCome(at int64) bool { return at <= w.now }

// over reports whether an invariant is violated or the run cannot go on.
func (w *world) over() bool { return w.failure != "" || w.isOutside || w.suite.Violation() != nil }

// advance moves time to a moment and wakes the machines at which frames arrive.
func (w *world) advance(to int64) {
	w.now = max(w.now, to)
	for _, a := range w.net.AdvanceTo(w.now) {
		w.machines[a].wake(w.now)
	}
}

// wakeAll wakes all machines and their applications, because what they may do has changed.
func (w *world) wakeAll() {
	for _, m := range w.machines {
		if m.up() {
			m.node.Prompt()
		}
		m.wake(w.now)
	}
}

// end returns how far each learner is.
func (w *world) end() (e check.End) {
	for _, l := range rolesOf[*paxos.Learner](w.machines...) {
		watermark, values, hash := l.role.Delivered()
		e.Learners = append(e.Learners, check.LearnerEnd{Node: l.id, Watermark: watermark,
			Values: values, Hash: hash})
	}
	return e
}
