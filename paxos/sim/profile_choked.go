package sim

import (
	"fmt"
	"slices"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// The profile "choked": links become so narrow that heartbeats pass and few values do. A leader
// must give way if only its own link is narrow, and leadership must not circle otherwise. A
// longer route with jitter looks the same at first, and must not count as narrow for long.

// choke says which links are narrow.
type choke int

const (
	chokeLeader choke = iota
	chokeAll
	chokeByLoad  // no link changes, and the clients submit more than any leader could send
	chokeByRoute // no link is narrow, and all become longer
	numChokes
)

func (c choke) String() string {
	return [...]string{"narrow leaders", "narrow links everywhere", "loads beyond the links",
		"longer routes"}[c]
}

// chokeOf takes the kinds in turn, so that the first four seeds have them all.
func chokeOf(seed uint64) choke { return choke((seed - 1) % uint64(numChokes)) }

// placeLinked makes a cluster of replicas with the sizes of a real process. The caller adds the
// clients.
func (c *plan) placeLinked(replicas int, roles cluster.Roles) {
	c.setMeasured()
	f := c.file
	f.Nodes = nil
	f.SlowLearner = cluster.SlowAuto
	f.ValueBytes = 1 << 22
	f.Timing.Heartbeat = 10 * time.Millisecond
	for i := range replicas {
		n := cluster.NewNode(uint16(firstAcceptor+i), roles)
		n.Endpoint = fmt.Sprint("r", n.ID)
		f.Nodes = append(f.Nodes, n)
	}
	c.sizes = node.UsualSizes()
	c.cells = 4096
	c.keys = firstReplicaKey // few operations on each: see registry.checkHistory
	c.sessions = 1
	c.oneSize = true
}

// choked is 3 or 5 replicas with a long leader timeout, each with a client.
func (c *plan) choked() {
	r := newRandom(c.file.Cluster, "choked")
	c.placeLinked(pick(&r, 3, 3, 5), cluster.Replica|cluster.Client)
	c.file.Timing.LeaderTimeout = pick(&r, 500*time.Millisecond, time.Second)
	c.maxValue = pick(&r, 1000, 4000)
	c.file.MaxValue = 4000
	c.outstanding = pick(&r, 1, 4)
	c.paceNs = 20 * ms
}

// giveWayBoundNs is how long a leader behind a narrow link may stay: it waits for four leader
// timeouts or 3 s, and its request to hand over has to cross that link.
func (c *plan) giveWayBoundNs() int64 {
	return 2*max(4*int64(c.file.Timing.LeaderTimeout), 3*s) + 2*s
}

// choke narrows links of a healthy cluster, and checks who leads and how many values get through.
func (w *world) choke() {
	w.await("every client is served", w.plan.recoveryBoundNs(), w.served)
	baseline := w.valuesIn(s)
	i := slices.IndexFunc(w.machines, (*machine).leads)
	if w.over() || i < 0 {
		return
	}
	r := newRandom(w.faults.seed, "choke")
	line := simwire.Line{BitsPerSecond: int64(w.plan.maxValue) * pick(&r, int64(250), 400),
		QueueBytes: pick(&r, 10_000, 30_000)}
	kind := chokeOf(w.faults.seed)
	w.faults.tally[kind.String()]++
	switch kind {
	case chokeLeader:
		w.chokeLeader(w.machines[i], line, pick(&r, line, simwire.Line{}), baseline)
	case chokeAll:
		w.chokeAll(line)
	case chokeByLoad:
		w.chokeByLoad()
	case chokeByRoute:
		w.lengthenRoutes(pick(&r, 15*ms, 40*ms), pick(&r, 6*ms, 10*ms))
	}
	w.limitLines(simwire.Line{}, simwire.Line{}, w.machines...)
	w.healedAt = w.now
}

func (w *world) chokeLeader(m *machine, up, down simwire.Line, baseline int) {
	w.limitLines(up, down, m)
	w.pass(w.plan.giveWayBoundNs())
	// The narrow machine's own client may get nothing.
	if got := w.valuesIn(s); !w.over() && (m.leads() || got < baseline/2) {
		w.suite.Fail("narrow leader", "%d ms after the link of the leader %s fell to %d bit/s, %d "+
			"values a second are delivered, of %d before: %s", w.plan.giveWayBoundNs()/ms, m.name,
			up.BitsPerSecond, got, baseline, w.describe())
	}
}

// chokeAll allows each replica one handover. Then the leader must name its link.
func (w *world) chokeAll(line simwire.Line) {
	w.limitLines(line, line, w.machines...)
	w.pass(3 * w.plan.giveWayBoundNs())
	if n := w.features[leadersGaveWay]; !w.over() && n > uint64(len(w.machines)) {
		w.suite.Fail("narrow leader", "all links are narrow, and leaders gave way %d times", n)
	}
	if len(w.machines) > 3 { // their votes and retries may overflow the lines, so that nobody leads
		return
	}
	w.healedAt = w.now
	w.await("the leader names its narrow link", 3*w.plan.giveWayBoundNs(), w.namesNarrowLink)
}

func (w *world) chokeByLoad() {
	line := simwire.Line{BitsPerSecond: 20e6, QueueBytes: 256 << 10}
	w.limitLines(line, line, w.machines...)
	paceNs, outstanding := w.plan.paceNs, w.plan.outstanding
	w.plan.paceNs, w.plan.outstanding = 0, (128<<10)/w.plan.maxValue
	w.pass(w.plan.giveWayBoundNs() * 2 / 3)
	if n := w.features[leadersGaveWay]; !w.over() && n > 0 {
		w.suite.Fail("narrow leader", "the load is too high for any leader, and %d gave way", n)
	}
	w.plan.paceNs, w.plan.outstanding = paceNs, outstanding
}

// newRouteNs is how long links may remember a shorter route.
const newRouteNs = 25 * s

func (w *world) lengthenRoutes(delayNs, jitterNs int64) {
	w.net.SetAllFaults(simwire.Faults{DelayNs: delayNs, JitterNs: jitterNs})
	w.pass(newRouteNs)
	before := w.features[leadersGaveWay]
	for until := w.now + w.plan.giveWayBoundNs(); w.now < until && !w.over(); w.pass(100 * ms) {
		if w.namesNarrowLink() || w.features[leadersGaveWay] > before {
			w.suite.Fail("narrow leader", "a route with a delay of %d ms and %d ms of jitter still "+
				"counts as a narrow link after %d s", delayNs/ms, jitterNs/ms, newRouteNs/s)
		}
	}
	w.net.SetAllFaults(w.faults.calm)
}

func (w *world) namesNarrowLink() bool {
	return slices.ContainsFunc(rolesOf[*paxos.Proposer](w.machines...),
		func(p proposer) bool { return p.role.NarrowLink(p.m.clock.local(w.now)) != 0 })
}

func (w *world) limitLines(up, down simwire.Line, list ...*machine) {
	for _, m := range list {
		w.net.SetLines(simwire.Address(m.index), up, down)
		w.trace.event(m, "has the uplink %+v and the downlink %+v", up, down)
	}
}

// valuesIn lets time pass, and returns how many values were delivered for the first time.
func (w *world) valuesIn(ns int64) int {
	before := w.values
	w.pass(ns)
	return w.values - before
}
