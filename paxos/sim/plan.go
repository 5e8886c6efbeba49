package sim

import (
	"fmt"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paths"
	"wirepaxos/paxos/node"
)

// plan is a cluster and its load, drawn from the seed.
type plan struct {
	file       *cluster.File
	sizes      node.Sizes
	queue      int // frames in a port's receive queue
	cells      int // frames that a port's owner may hold
	voteDelay  int64
	coalesceNs int64
	switched   bool // the switch copies multicast frames to all machines with acceptors or learners
	shared     bool // some machines share a NIC (world.shareNIC)
	gaps       bool // applications may skip values that acceptors have trimmed
	replicas   bool // learners run replicas, also those of clients on their machines: see host

	plain paxos.NodeSet // learners that miss values although others must not: see profile_plain.go

	lines lineLimits

	// Of a history, whose machines make their own files.
	settings []string // as --set has them
	founded  string   // describes the founding

	runNs    int64 // how long the faults last
	delayNs  int64 // of a link without faults
	jitterNs int64
	turnNs   int64 // duration of a turn of a loop
	workNs   int64 // and of each frame or message in it

	completeAfter int // flushes until TX completion of a scatter-gather payload

	sessions, outstanding int             // of each client; outstanding values of each session
	paceNs                int64           // between two values of a client; 0: no pause
	maxValue              int             // bytes
	oneSize               bool            // all values have maxValue bytes
	keys                  int64           // registers
	policies              []sessionPolicy // by machine
	ballast               int             // bytes that a replica adds to its state

	// application replaces the registers, their load and the checkers in a process that starts. It
	// is nil except in measurements.
	application func(m *machine, c *node.Config)
}

func newPlan(seed uint64, p *Profile) *plan {
	if p.history {
		return newHistoryPlan(seed, p)
	}
	return drawPlan(seed, p)
}

func drawPlan(seed uint64, p *Profile) *plan {
	r := newRandom(seed, "cluster")
	f := cluster.New()
	f.Name, f.Cluster = "simulated", r.next()|1 // replaces the id that New drew
	f.Transport, f.Idle = cluster.TransportMem, cluster.IdleBlock
	f.SlowLearner = pick(&r, cluster.SlowHold, cluster.SlowDrop)
	if auto := newRandom(seed, "slow learners"); p.rates && auto.percent(33) {
		f.SlowLearner = cluster.SlowAuto
	}
	f.Sessions, f.SessionIdle = manySessions, 1<<20
	c := &plan{file: f, runNs: r.between(p.runNs[0], p.runNs[1])}
	c.drawSizes(&r, p.small)
	if p.narrow {
		f.MTU = longMTU
	} else if p.mtus && f.MTU < minPathMTU {
		f.MTU = simwire.DefaultMTU
	}
	c.drawTimers(&r)
	delay := newRandom(seed, "patience")
	c.voteDelay = pick(&delay, 0, 0, 50*us, 500*us)
	c.coalesceNs = pick(&delay, 0, 200*us, 1000*us)
	c.drawLoad(&r)
	n := nodeCounts{
		acceptors: pick(&r, 3, 3, 3, 5), proposers: int(r.between(2, 3)),
		learners: int(r.between(1, 3)), clients: int(r.between(1, 3)),
	}
	layout := pick(&r, apart, apart, paired, replicas)
	rare := newRandom(seed, "wide")
	c.drawRare(&rare, p, &n)
	spares := newRandom(seed, "spares")
	if p.membersNs > 0 && spares.percent(40) {
		n.spares = min(int(spares.between(1, 2)), paxos.MaxAcceptors-n.acceptors)
	}
	layout = c.fitLearners(&r, p, &n, layout)
	c.place(n, layout)
	multicast := newRandom(seed, "multicast")
	c.drawMulticast(&multicast)
	c.placeReplicas(&r, p)
	if lines := newRandom(seed, "line limits"); p.linesNs > 0 {
		c.drawLines(&lines, p)
	}
	c.fitQueue(p)
	if p.durable {
		c.drawLogs(newRandom(seed, "logs"))
	}
	c.fitDisks(p, newRandom(seed, "rot"))
	if p.fixed != nil {
		p.fixed(c)
	}
	pool, gaps := newRandom(seed, "pool"), newRandom(seed, "gaps")
	c.drawPool(&pool)
	c.gaps = gaps.percent(30) && !p.replicas && !p.plain
	c.policies = make([]sessionPolicy, len(c.file.Nodes))
	if p.fixed == nil {
		sessions := newRandom(seed, "sessions")
		c.drawSessions(&sessions, p.clientNs > 0)
	}
	replicas := newRandom(seed, "replicas")
	c.replicas = p.replicas || layout == paired && p.fixed == nil && !c.gaps && !p.plain &&
		f.Sessions == manySessions && replicas.percent(80)
	c.fitSessions(p)
	c.drawIdentities(newRandom(seed, "identities"))
	if err := c.file.Validate(); err != nil {
		panic(fmt.Sprintf("sim: seed %d: %v", seed, err))
	}
	return c
}

// placeReplicas replaces the nodes that were drawn, if the profile has a shape of its own.
func (c *plan) placeReplicas(r *random, p *Profile) {
	switch {
	case p.deployed:
		c.placeDeployed(r, p)
	case p.timed:
		c.placeTimed(r, p)
	}
}

func (c *plan) drawIdentities(r random) {
	for i := range c.file.Nodes {
		if n := &c.file.Nodes[i]; n.Roles.Has(cluster.Acceptor) && !n.Spare {
			n.Identity = max(1, r.next())
		}
	}
}

// longMTU is the length of frames that a path may be too narrow for.
const longMTU = 4000

// fitLearners gives a profile the learners and the layout that its faults need.
func (c *plan) fitLearners(r *random, p *Profile, n *nodeCounts, layout layout) layout {
	if p.replicas {
		layout, n.learners, n.clients = paired, max(n.learners, 2), max(n.clients, 2)
		c.sessions = 1 // as replicas have
	}
	if p.plain {
		layout, n.learners = pick(r, apart, paired), pick(r, 3, 4, 4)
		c.plain = paxos.SetOf(paxos.NodeID(firstLearner + n.learners - 1))
	}
	if p.flawNs > 0 {
		n.learners, n.clients = 3, 3
	}
	return layout
}

func (c *plan) drawSizes(r *random, small bool) {
	f := c.file
	f.MTU = pick(r, paxos.MinMTU, 600, 1472, 1472, longMTU)
	f.Batch = pick(r, cluster.BatchInstance, cluster.BatchInstance, cluster.BatchFrame,
		cluster.BatchOff)
	f.Window = pick(r, int64(256), 1024)
	f.ValueBytes = 1 << 18
	c.queue, c.cells = 1024, 512
	c.sizes = node.Sizes{
		Inbox: 1024, Outbox: 1024, Arena: max(1<<16, 48*f.MTU), Queue: 1 << 16,
		ProposerBytes: 1 << 17, Rounds: 64,
	}
	if small {
		f.Window = pick(r, int64(64), 64, 256)
		f.ValueBytes = pick(r, int64(1<<16), 1<<17)
		c.queue = pick(r, 16, 64, 1024)
		c.sizes.Queue = pick(r, 2, 4, 16) * f.MTU
		c.sizes.ProposerBytes = pick(r, 1<<14, 1<<16)
		c.sizes.Inbox = pick(r, 64, 1024)
		c.cells = pick(r, 36, 512)
		c.sizes.Outbox, c.sizes.Arena = pick(r, 64, 1024), pick(r, 8*f.MTU, c.sizes.Arena)
		c.sizes.Rounds = pick(r, uint64(1), 4, 64)
		c.sizes.InFlight = pick(r, 0, 4, 32)
	}
}

func (c *plan) drawTimers(r *random) {
	heartbeat := pick(r, 1*ms, 2*ms, 5*ms, 10*ms)
	retry := pick(r, 2*ms, 5*ms, 10*ms)
	c.file.Timing = cluster.Timing{
		Heartbeat: time.Duration(heartbeat), Retry: time.Duration(retry),
		Lease:         time.Duration(r.between(100*ms, 600*ms)),
		LeaderTimeout: time.Duration(max(r.between(10*ms, 80*ms), 4*heartbeat)),
		SlowAfter:     time.Duration(pick(r, 50*ms, 200*ms, 1*s)),
		ClientRetry:   time.Duration(pick(r, 5*ms, 10*ms, 20*ms)),
	}
	c.delayNs, c.jitterNs = r.between(2*us, 200*us), r.between(0, 200*us)
	c.turnNs, c.workNs = r.between(200, 2000), r.between(50, 500)
}

func (c *plan) drawLoad(r *random) {
	c.sessions, c.outstanding = int(r.between(1, 3)), int(pick(r, int64(1), 2, 4, 8))
	c.paceNs = pick(r, 2*ms, 4*ms, 8*ms)
	oneFrame := paxos.MaxValue(c.file.MTU)
	c.maxValue = min(pick(r, 16, 64, 400, oneFrame), oneFrame)
	c.keys = r.between(2, 8)
}

// drawRare draws what only some runs have: seven acceptors, many learners, one proposer, many or
// long sessions, values up to the largest possible.
func (c *plan) drawRare(r *random, p *Profile, n *nodeCounts) {
	if r.percent(10) {
		n.acceptors = paxos.MaxAcceptors
	}
	if r.percent(20) {
		n.learners = int(r.between(3, 5))
	}
	if r.percent(5) {
		n.proposers = 1
	}
	if r.percent(25) {
		c.sessions = int(r.between(4, 12))
	}
	c.sizes.Rounds = pick(r, uint64(1), 4, c.sizes.Rounds)
	if large, long := r.percent(p.largePercent), r.percent(10); large {
		size := pick(r, int64(2000), 6000, 20_000, paxos.MaxValueBytes)
		c.setLargeValues(size, n.acceptors+n.learners)
		c.oneSize = p.tears && r.percent(70)
	} else if long {
		c.setLongSessions(r)
	}
}

// setLargeValues makes values larger than a frame. As in a real process, the outbox of a step holds
// all fragments of a value to all nodes, and an inbox all fragments of one.
func (c *plan) setLargeValues(size int64, nodes int) {
	f := c.file
	const later = 4 // spares and learners that a profile may add
	for wire.AcceptFrames(f.MTU, int(size))*(nodes+later) > outbox.OutboxSize/2 {
		size /= 2 // the cluster file would be refused
	}
	f.MaxValue, c.maxValue = size, int(size)
	if size > 6000 { // more in flight would take longer than the bounds allow
		c.sessions, c.outstanding = min(c.sessions, 3), min(c.outstanding, 2)
	}
	c.sizes.Queue = max(c.sizes.Queue, 3*c.maxValue)
	capacity := int64(1 << 15)
	for capacity < 5*size {
		capacity *= 2
	}
	c.sizes.ProposerBytes = max(c.sizes.ProposerBytes, int(capacity))
	f.ValueBytes = max(f.ValueBytes, 1<<17, capacity)
	frames := wire.AcceptFrames(f.MTU, c.maxValue)
	c.sizes.Inbox = max(c.sizes.Inbox, 2*frames)
	c.sizes.Outbox = max(c.sizes.Outbox, 2*nodes*frames)
	c.sizes.Arena = max(c.sizes.Arena, 4*c.maxValue)
}

// fitQueue sizes a port's queue for two values in fragments: with less, retries alone fill it. On a
// path that shrank each fragment is several frames, and is lost with any of them.
func (c *plan) fitQueue(p *Profile) {
	if c.file.MaxValue == 0 {
		return
	}
	frames := wire.AcceptFrames(c.file.MTU, c.maxValue)
	if c.narrows(p) {
		frames *= paths.Frames(c.file.MTU)
	}
	if c.shared { // one NIC receives for several machines
		frames *= 2
	}
	c.queue = max(c.queue, 2*frames)
}

// narrows reports whether all paths shrink in the course of the run.
func (c *plan) narrows(p *Profile) bool {
	return p.narrow || p.badLinkNs > 0 && c.file.MTU > paths.ShortMTU
}

// setLongSessions gives sessions more values than their bitmap has bits. Some clients have up to a
// whole bitmap of unanswered values after a pause.
func (c *plan) setLongSessions(r *random) {
	c.sessions, c.outstanding = 1, int(pick(r, int64(16), 64, paxos.SessionSpan))
	c.paceNs, c.maxValue = 300*us, min(c.maxValue, 64)
	if c.file.Batch == cluster.BatchOff {
		c.file.Batch = cluster.BatchFrame
	}
}

// drawLogs gives acceptors logs with hardly more capacity than their largest value needs, so that
// segments are recycled soon.
func (c *plan) drawLogs(r random) {
	c.file.Storage = cluster.StorageWAL
	minSize := 3 * paxos.LogReserve(wire.LargestBatch(c.file.MTU, int(c.file.MaxValue))) / 2
	for c.sizes.LogMemory = 1 << 12; c.sizes.LogMemory < minSize; c.sizes.LogMemory *= 2 {
	}
	c.sizes.LogMemory *= pick(&r, 1, 1, 2, 8) // only the largest leaves space for long batches
	c.sizes.LogSegment = 8 * c.sizes.LogMemory
}

// manySessions is the minimum size of a session table that is not meant to fill up.
const manySessions = 256

// fitSessions grows a table of manySessions to hold the sessions that crashed clients abandon,
// since none expires within a run. It assumes the longest idle period, and that each fault that can
// crash a client crashes all of them.
func (c *plan) fitSessions(p *Profile) {
	if c.file.Sessions < manySessions {
		return
	}
	faultsNs := c.runNs + c.lullNs(maxLullTimeouts)
	starts := int64(4) // the first, and those after the faults
	for _, meanNs := range []int64{p.clientNs, p.crashNs, p.learnersNs, p.powerNs, p.absenceNs} {
		if meanNs > 0 {
			starts += 1 + faultsNs/c.stretch(meanNs)
		}
	}
	opened := int(starts) * len(c.file.Clients()) * c.sessions
	c.file.Sessions = min(max(manySessions, opened), paxos.MaxSessions-1) // pickFile may add one
}

// drawSessions draws how clients treat their sessions and, where clients restart, in half of the
// runs a session table with hardly more capacity than they need.
func (c *plan) drawSessions(r *random, canBeFew bool) {
	for i := range c.policies {
		c.policies[i] = sessionPolicy{keep: r.percent(60), takeOver: r.percent(30),
			reopen: r.percent(50)}
	}
	spare, idle := r.below(2), pick(r, int64(40), 40, 100)
	for _, e := range c.file.Endpoints() {
		roles := cluster.Roles(0)
		for _, n := range e.Nodes {
			roles |= n.Roles
		}
		// A client that found the table full restarts, which it may not do together with the only
		// learner.
		if roles.Has(cluster.Client) && roles.Has(cluster.Learner) &&
			len(c.file.Learners()) == 1 {
			canBeFew = false
		}
	}
	if canBeFew && r.percent(50) {
		c.file.Sessions = len(c.file.Clients())*c.sessions + int(spare)
		c.file.SessionIdle = max(idle, c.file.LeastIdle())
	}
}

// String describes the plan in one line.
func (c *plan) String() string {
	if c.settings != nil {
		return fmt.Sprint(c.founded, ", settings ", c.settings)
	}
	f, t := c.file, c.file.Timing
	multicast := "no multicast"
	if f.Multicast {
		multicast = "multicast"
		if !c.switched {
			multicast += " without groups"
		}
		if f.Casting == cluster.CastingAuto {
			multicast += " where it is seen to work"
		}
		if c.shared {
			multicast += ", some machines behind the NIC of another"
		}
	}
	if c.replicas {
		multicast += "; replicas"
	}
	members := f.Members()
	return fmt.Sprintf("%d acceptors, of them %d spares, %d proposers, %d learners, %d clients on %d "+
		"machines; ", len(f.Acceptors()), members.Spares.Len(), len(f.Proposers()),
		len(f.Learners()), len(f.Clients()),
		len(f.Endpoints())) +
		fmt.Sprintf("storage %s, batch %s, mtu %d, window %d, queues %d; ", f.Storage, f.Batch,
			f.MTU, f.Window, c.queue) +
		fmt.Sprintf("heartbeat %v, retry %v, leader timeout %v, lease %v; ", t.Heartbeat, t.Retry,
			t.LeaderTimeout, t.Lease.Round(time.Millisecond)) +
		fmt.Sprintf("%d sessions of %d outstanding, values up to %d bytes; ", c.sessions,
			c.outstanding, c.maxValue) +
		fmt.Sprintf("room for %d sessions, idle after %d instances; slow learners: %s, after %v; ",
			f.Sessions, f.SessionIdle, f.SlowLearner, t.SlowAfter) + multicast + c.lines.String()
}
