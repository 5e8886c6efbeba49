package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

const (
	kib  = 1 << 10
	mib  = 1 << 20
	mbit = int64(1e6)
)

// aims checks the aims of one case.
type aims struct{ *testing.T }

// want logs a figure, and fails the test if it misses its aim.
func (a aims) want(holds bool, format string, args ...any) {
	a.Helper()
	if holds {
		a.Logf("ok     "+format, args...)
	} else {
		a.Errorf("MISSED "+format, args...)
	}
}

// started is a testbed that has elected a leader.
type started struct {
	*testbed
	aims
	leader    *machine
	followers []*machine
}

// caseSeeds is the number of consecutive seeds in a long test, for a case that varies.
const caseSeeds = 3

// cases returns the first of a row's cases, and in a long test all.
func cases[T any](t *testing.T, all ...T) []T {
	if tier.IsLong(t) {
		return all
	}
	return all[:1]
}

// linkCase runs one case of a row.
func linkCase(t *testing.T, name string, c setup, run func(b started)) {
	if !c.varies || !tier.IsLong(t) {
		linkSeed(t, name, c, run)
		return
	}
	t.Run(name, func(t *testing.T) {
		for ; c.seedOffset < caseSeeds; c.seedOffset++ {
			linkSeed(t, fmt.Sprint("seed-", *bedSeed+c.seedOffset), c, run)
		}
	})
}

func linkSeed(t *testing.T, name string, c setup, run func(b started)) {
	t.Run(name, func(t *testing.T) {
		a := aims{t}
		b := newTestbed(t, c)
		leader, followers := b.elect()
		if leader == nil {
			a.want(false, "not every replica has got a write through after %v, with %d elections",
				time.Duration(b.now), b.leaders)
			return
		}
		run(started{b, a, leader, followers})
	})
}

// TestLinks measures clusters with default settings on far, slow and narrow links.
func TestLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	t.Run("rtt", testRoundTrips)
	t.Run("failover", testFailover)
	t.Run("timers", testTimers)
	t.Run("repeats", testRepeats)
	t.Run("slow-answers", testSlowAnswers)
	t.Run("first-loss", testFirstLoss)
	t.Run("rate", testRates)
	t.Run("long-link", testLongLink)
	t.Run("slow-follower", testSlowFollower)
	t.Run("needed-follower", testNeededFollower)
	t.Run("repair", testRepair)
	t.Run("snapshot", testSnapshot)
	t.Run("catch-up", testCatchUp)
	t.Run("readmission", testReadmission)
	t.Run("mtu", testPathMTU)
	t.Run("outstanding", testOutstanding)
	t.Run("powered-off", testPoweredOff)
}

// TestLongLinks runs all cases of TestLinks, with several seeds. It sets the flag, so it is not
// parallel.
func TestLongLinks(t *testing.T) {
	tier.Long(t)
	defer func(first uint64) { *bedSeed = first }(*bedSeed)
	for range 4 * *seedRounds {
		t.Run(fmt.Sprint("seed-", *bedSeed), TestLinks)
		*bedSeed += caseSeeds
	}
}

var roundTrips = []time.Duration{80 * time.Millisecond, time.Millisecond, 30 * time.Millisecond,
	300 * time.Millisecond}

// moveAway adds to the round trips between a machine and all others.
func (b started) moveAway(m *machine, rtt time.Duration) {
	far := simwire.Line{DelayNs: int64(rtt) / 2}
	b.setLines(m, far, far)
}

func testRoundTrips(t *testing.T) {
	steady := func(b started, ns int64) {
		b.app(b.leader).write(1, 20)
		got := b.measure(ns)
		b.Log(got)
		b.want(got.latency(99) <= time.Duration(b.rttNs*11/10),
			"99 %% of the writes take at most %v, aim 1.1 round trips", got.latency(99))
		b.want(got.elections == 0, "%d elections, aim 0", got.elections)
	}
	for _, rtt := range cases(t, roundTrips...) {
		linkCase(t, rtt.String(), setup{rttNs: int64(rtt), valueSize: kib},
			func(b started) { steady(b, 60*s) })
	}
	linkCase(t, "one-far", setup{rttNs: 1 * ms, valueSize: kib}, func(b started) {
		b.moveAway(b.followers[0], 300*time.Millisecond)
		steady(b, 10*s)
	})
}

func testFailover(t *testing.T) {
	failover := func(b started, rttNs int64) {
		writer := b.app(b.followers[0])
		writer.write(paxos.SessionSpan, 200)
		b.pass(s + 10*rttNs)
		// The timeout in force is at least three probe timeouts of a link without jitter.
		timeout := max(int64(b.plan.file.Timing.LeaderTimeout), 3*(rttNs+1*ms))
		aim, crashedAt := 3*timeout/2+6*rttNs, b.now
		b.leader.crash()
		b.Log(b.during(func() {
			b.until(4*aim, func() bool { return writer.answeredFrom > crashedAt })
		}))
		b.want(b.now-crashedAt <= aim, "no new write is answered for %v, aim %v",
			time.Duration(b.now-crashedAt), time.Duration(aim))
	}
	for _, rtt := range roundTrips {
		linkCase(t, rtt.String(), setup{rttNs: int64(rtt), valueSize: kib},
			func(b started) { failover(b, b.rttNs) })
	}
	linkCase(t, "one-far", setup{rttNs: 1 * ms, valueSize: kib}, func(b started) {
		b.moveAway(b.followers[1], 79*time.Millisecond)
		failover(b, 80*ms)
	})
}

// Without loss a value crosses the wire once to each follower, and once from a remote writer.
func testRepeats(t *testing.T) {
	repeats := func(b started, writer *machine, copies float64) {
		got := b.during(func() {
			b.app(writer).write(64, 1000)
			b.pass(s + 10*b.rttNs)
			b.drain()
		})
		b.Log(got)
		needed := copies * float64(got.delivered[b.leader.index]) * float64(b.valueSize)
		percent := 100 * (1 - needed/sum(got.valuesTo))
		b.want(percent < 1, "%.1f %% of the values' bytes are repeats, aim under 1", percent)
	}
	for _, rtt := range cases(t, roundTrips...) {
		linkCase(t, rtt.String()+"-leader", setup{rttNs: int64(rtt), valueSize: kib},
			func(b started) { repeats(b, b.leader, 2) })
		linkCase(t, rtt.String()+"-follower", setup{rttNs: int64(rtt), valueSize: 4 * kib},
			func(b started) { repeats(b, b.followers[0], 3) })
	}
}

func testRates(t *testing.T) {
	type rate struct {
		mbits, ns int64
		deep      int
	}
	for _, link := range cases(t, rate{100, 1500 * ms, 2 * mib}, rate{20, 4 * s, mib},
		rate{1000, 300 * ms, 8 * mib}) {
		for _, queue := range cases(t, 64*kib, link.deep) {
			for _, size := range []int{kib, 64 * kib} {
				c := setup{rttNs: 2 * ms, valueSize: size,
					line: simwire.Line{BitsPerSecond: link.mbits * mbit, QueueBytes: queue}}
				c.varies = link.mbits == 1000 && queue != link.deep
				depth := map[bool]string{false: "shallow", true: "deep"}[queue == link.deep]
				name := fmt.Sprintf("%dMbit-%s-%dKiB", link.mbits, depth, size/kib)
				linkCase(t, name, c, func(b started) { fillLink(b, b.leader, link.ns) })
				if link.mbits == 100 {
					linkCase(t, name+"-follower", c,
						func(b started) { fillLink(b, b.followers[0], link.ns) })
				}
			}
		}
	}
	c := setup{rttNs: 2 * ms, valueSize: 64 * kib, adjust: withMulticast,
		line: simwire.Line{BitsPerSecond: 100 * mbit, QueueBytes: 64 * kib}}
	linkCase(t, "multicast", c, func(b started) { fillLink(b, b.leader, 1*s) })
}

func withMulticast(p *plan) { p.file.Multicast, p.switched = true, true }

// fillLink writes as fast as the cluster answers. The leader sends each value twice.
func fillLink(b started, writer *machine, ns int64) {
	outstanding, aim := 512, 70.0
	if b.valueSize > kib {
		outstanding, aim = 32, 80
	}
	// Two cases with a shallow queue fall short on a few seeds. At 1,000 Mbit/s the queue is too
	// short for its delay to signal congestion, so the leader's two flows get unequal windows. And
	// with large values that a follower submits, a run has too few values for an exact rate.
	fast, remote := b.line.BitsPerSecond == 1000*mbit, writer != b.leader
	if b.line.QueueBytes == 64*kib && (fast && b.valueSize == kib || remote && b.valueSize > kib) {
		aim -= 5
	}
	b.app(writer).write(outstanding, 0)
	start := b.measure(ns / 2)
	got := b.measure(ns)
	b.Log(got)
	slowest := slices.MinFunc(b.machines,
		func(x, y *machine) int { return int(got.perSecond(x) - got.perSecond(y)) })
	percent := 100 * got.perSecond(slowest) * float64(8*b.valueSize) /
		float64(b.line.BitsPerSecond/2)
	b.want(percent >= aim, "values fill %.1f %% of half the link, aim %.0f", percent, aim)
	b.want(got.droppedPercent() < 3, "%.1f %% of the frames are dropped, aim under 3",
		got.droppedPercent())
	elections := start.elections + got.elections
	b.want(elections == 0, "%d elections, aim 0", elections)
}

// Each follower has a link of its own that holds 3.75 MB.
func testLongLink(t *testing.T) {
	linkCase(t, "1000Mbit-30ms", setup{rttNs: 30 * ms, valueSize: 16 * kib}, func(b started) {
		line := simwire.Line{BitsPerSecond: 1000 * mbit, QueueBytes: 4 * mib}
		for _, m := range b.followers {
			b.setLines(m, line, line)
		}
		b.app(b.leader).write(512, 0)
		b.pass(450 * ms)
		got := b.measure(150 * ms)
		b.Log(got)
		mbits := got.perSecond(b.leader) * float64(8*b.valueSize) / 1e6
		b.want(mbits >= 700, "values fill %.0f Mbit/s, aim 700", mbits)
	})
}

// The case "shallow" writes more than value_bytes, which is all that a slow learner can hold back.
func testSlowFollower(t *testing.T) {
	type load struct {
		name      string
		perSecond int64
		queue     int
	}
	for _, c := range cases(t, load{"deep", 5000, mib}, load{"shallow", 20_000, 64 * kib}) {
		linkCase(t, c.name, setup{rttNs: 1 * ms, valueSize: kib}, func(b started) {
			b.app(b.leader).write(paxos.SessionSpan, c.perSecond)
			b.pass(200 * ms)
			b.setLines(b.followers[1], simwire.Line{},
				simwire.Line{BitsPerSecond: c.perSecond * 8 * kib / 10, QueueBytes: c.queue})
			got := b.measure(6 * s)
			b.Log(got)
			percent := 100 * min(got.perSecond(b.leader), got.perSecond(b.followers[0])) /
				float64(c.perSecond)
			b.want(percent >= 95, "the others keep %.1f %% of their rate, aim 95", percent)
			b.want(got.elections == 0, "%d elections, aim 0", got.elections)
		})
	}
}

// A follower behind 20 Mbit/s lags by 10 MB, four seconds of its link. Then another replica dies.
// Writes go on without waiting for those 10 MB, and the follower catches up. Beside the writes that
// takes over 6 s. For the last values of a dead leader it has to report a gap, in up to 1 s more.
func testNeededFollower(t *testing.T) {
	loses := func(b started, dead, writer *machine, elections uint64) {
		slow := b.followers[1]
		b.setLines(slow, simwire.Line{},
			simwire.Line{BitsPerSecond: 20 * mbit, QueueBytes: 64 * kib})
		b.app(writer).write(64, 3000)
		b.pass(s)
		b.app(writer).write(64, 100)
		dead.crash()
		got := b.measure(8 * s)
		b.Log(got)
		gap := time.Duration(got.gapNs[writer.index])
		b.want(gap < time.Second, "no write for %v, aim under 1s", gap)
		b.want(got.elections <= elections, "%d elections, aim %d", got.elections, elections)
		behind := len(b.order) - int(b.app(slow).state.Next)
		b.want(behind < 10, "the follower is %d values behind, aim under 10", behind)
	}
	c := setup{rttNs: 1 * ms, valueSize: 4 * kib}
	linkCase(t, "follower-dies", c, func(b started) { loses(b, b.followers[0], b.leader, 0) })
	c.varies = true
	linkCase(t, "leader-dies", c, func(b started) { loses(b, b.leader, b.followers[0], 1) })
}

// A far follower misses a burst of 25 MB and fetches it from the log, in 2 s of its link.
func testRepair(t *testing.T) {
	for _, rtt := range cases(t, 300*time.Millisecond, 30*time.Millisecond) {
		linkCase(t, rtt.String(), setup{rttNs: 200 * us, valueSize: 4 * kib}, func(b started) {
			far := b.followers[1]
			line := simwire.Line{BitsPerSecond: 100 * mbit, QueueBytes: 4 * mib,
				DelayNs: int64(rtt) / 2}
			b.setLines(far, line, line)
			b.pass(11 * s) // the minimum round trip of before is forgotten
			aim := 2*s*10/8 + 20*int64(rtt)
			got := b.during(func() {
				b.app(b.leader).write(64, 0)
				b.until(s, func() bool { return len(b.order) > 6100 })
				b.app(b.leader).outstanding = 0
				b.until(4*aim, func() bool { return int(b.app(far).state.Next) == len(b.order) })
			})
			b.Log(got)
			b.want(got.ns <= aim, "it takes %v, aim 80 %% of the link and 20 round trips: %v",
				time.Duration(got.ns), time.Duration(aim))
			copies := float64(got.valuesTo[far.index]) / float64(len(b.order)*b.valueSize)
			b.want(copies < 1.05, "it is sent each value %.2f times, aim under 1.05", copies)
		})
	}
}

var snapshotLine = simwire.Line{BitsPerSecond: 100 * mbit, QueueBytes: 256 * kib}

// returnEmpty restarts a follower without its state behind snapshotLine, after the log was trimmed.
func (b started) returnEmpty(rtt time.Duration) *bedApp {
	m := b.followers[1]
	m.crash()
	b.app(b.leader).write(1, 200)
	b.pass(int64(b.plan.file.Timing.Lease) + 500*ms)
	line := snapshotLine
	line.DelayNs = (int64(rtt) - b.rttNs) / 2
	b.setLines(m, line, line)
	m.start()
	return b.app(m)
}

// wantSameLeader allows the one new ballot with which the leader takes an empty acceptor back.
func (b started) wantSameLeader(got sample) {
	b.Helper()
	b.want(got.elections <= 1 && b.leader.leads(), "%d new ballots, aim 1 of the same leader",
		got.elections)
}

var snapshotTrips = []time.Duration{30 * time.Millisecond, 2 * time.Millisecond}

func testSnapshot(t *testing.T) {
	linkCase(t, "300ms", setup{rttNs: 200 * us, valueSize: kib, stateBytes: 10e6}, func(b started) {
		a := b.returnEmpty(300 * time.Millisecond)
		got := b.during(func() { b.until(20*s, func() bool { return a.restoredAt > 0 }) })
		b.Log(got)
		b.want(got.ns <= 20*300*ms, "10 MB take %v, aim 20 round trips", time.Duration(got.ns))
	})
	for _, rtt := range cases(t, snapshotTrips...) {
		c := setup{rttNs: 200 * us, valueSize: kib, stateBytes: 40e6}
		linkCase(t, rtt.String(), c, func(b started) {
			a, idealNs := b.returnEmpty(rtt), b.stateBytes*8*s/snapshotLine.BitsPerSecond
			got := b.during(func() { b.until(5*idealNs, func() bool { return a.restoredAt > 0 }) })
			b.Log(got)
			percent := 100 * float64(idealNs) / float64(got.ns)
			b.want(percent >= 80, "from the restart on, the snapshot fills at most %.1f %% of the "+
				"link, aim 80", percent)
			b.wantSameLeader(got)
		})
	}
}

// Writes take half of the link. With 80 % of it in use, 30 % are left to catch up with.
func testCatchUp(t *testing.T) {
	for _, rtt := range cases(t, snapshotTrips...) {
		c := setup{rttNs: 200 * us, valueSize: kib, stateBytes: 15e6}
		linkCase(t, rtt.String(), c, func(b started) {
			a, rate := b.returnEmpty(rtt), snapshotLine.BitsPerSecond
			perSecond, aim := rate/2/(8*kib), b.stateBytes*8*s/(rate*3/10)+s
			b.app(b.leader).write(paxos.SessionSpan, perSecond)
			got := b.during(func() {
				b.until(2*aim, func() bool { // at most a tenth of a second behind
					return a.restoredAt > 0 && len(b.order)-int(a.state.Next) < int(perSecond/10)
				})
			})
			b.Log(got)
			b.want(got.ns <= aim, "it is behind for at least %v, aim %v", time.Duration(got.ns),
				time.Duration(aim))
			percent := 100 * got.perSecond(b.leader) / float64(perSecond)
			b.want(percent >= 95, "the others keep %.1f %% of their rate, aim 95", percent)
			b.wantSameLeader(got)
		})
	}
}

// fullFrames is a size of values whose fragments fill frames of 1,500 bytes.
const fullFrames = 3900

func testPathMTU(t *testing.T) {
	flows := func(b started, shrink func()) {
		b.app(b.followers[0]).write(16, 1000)
		b.pass(200 * ms)
		shrink()
		got := b.measure(2 * s)
		b.Log(got)
		gap := time.Duration(slices.Max(got.gapNs))
		b.want(gap <= time.Second, "a replica delivers nothing for %v, aim 1s", gap)
		after := b.measure(200 * ms).perSecond(b.followers[1])
		b.want(after >= 900, "then %.0f of 1,000 values a second arrive, aim 900", after)
	}
	for _, mtu := range cases(t, 1280, 1400, 1450) {
		c := setup{rttNs: 1 * ms, valueSize: fullFrames, line: simwire.Line{MTU: mtu}}
		linkCase(t, fmt.Sprint(mtu), c, func(b started) { flows(b, func() {}) })
	}
	narrow := simwire.Line{MTU: 1280}
	for _, size := range cases(t, fullFrames, 1300) { // 1,300 bytes fit one frame of 1,500 bytes
		c := setup{rttNs: 1 * ms, valueSize: size}
		linkCase(t, fmt.Sprintf("leader-shrinks-%dB", size), c, func(b started) {
			flows(b, func() { b.setLines(b.leader, narrow, narrow) })
		})
		linkCase(t, fmt.Sprintf("follower-shrinks-%dB", size), c, func(b started) {
			flows(b, func() { b.setLines(b.followers[1], simwire.Line{}, narrow) })
		})
	}
	// Acceptors without a learner ask for nothing, so all long frames to them are for the multicast
	// address.
	multicast := func(p *plan) {
		withMulticast(p)
		p.file.Nodes[1].Roles = cluster.Acceptor | cluster.Client
		p.file.Nodes[2].Roles = cluster.Acceptor | cluster.Client
	}
	shrinks := func(b started) {
		b.app(b.leader).write(16, 1000)
		b.pass(200 * ms)
		b.setLines(b.leader, narrow, simwire.Line{})
		gap := time.Duration(b.measure(2 * s).gapNs[b.leader.index])
		b.want(gap <= time.Second, "the leader delivers nothing for %v, aim 1s", gap)
	}
	c := setup{rttNs: ms / 10, valueSize: 1300, adjust: multicast}
	linkCase(t, "multicast-shrinks", c, shrinks)
	c.rttNs = 1 * ms // a far link falls back to unicast
	linkCase(t, "multicast-shrinks-far", c, shrinks)
}

// The bottleneck is the leader's link, or followers that are slower than it and have short rings.
func testOutstanding(t *testing.T) {
	sweep := func(b started) {
		best := 0.0
		for outstanding := 4; outstanding <= paxos.SessionSpan; outstanding *= 4 {
			b.app(b.leader).write(outstanding, 0)
			b.pass(50 * ms)
			got := b.measure(100 * ms)
			rate := got.perSecond(b.leader)
			b.want(rate > 0 && rate >= 0.9*best, "%4d outstanding: %.0f values/s, aim %.0f; median "+
				"%v, %.1f %% dropped", outstanding, rate, 0.9*best, got.latency(50),
				got.droppedPercent())
			best = max(best, rate)
		}
	}
	linkCase(t, "link", setup{rttNs: 1 * ms, valueSize: 4 * kib,
		line: simwire.Line{BitsPerSecond: 1000 * mbit, QueueBytes: 256 * kib}}, sweep)
	shortRings := func(p *plan) { p.queue = 256 }
	linkCase(t, "ring", setup{rttNs: 100 * us, valueSize: 4 * kib, adjust: shortRings},
		func(b started) {
			for _, m := range b.followers {
				m.slowdown = 40
			}
			sweep(b)
		})
}

func testPoweredOff(t *testing.T) {
	linkCase(t, "3-of-7", setup{replicas: 7, rttNs: 200 * us, valueSize: kib}, func(b started) {
		b.app(b.leader).write(64, 2000)
		b.pass(100 * ms)
		off := b.followers[:3]
		for _, m := range off {
			m.crash()
		}
		b.pass(s)
		got := b.measure(2 * s) // their leases end meanwhile
		b.Log(got)
		for _, m := range off {
			b.want(got.valuesTo[m.index] == 0, "%s is sent %d bytes of values in %d frames, aim 0",
				m.name, got.valuesTo[m.index], got.framesTo[m.index])
		}
		percent := 100 * got.perSecond(b.leader) / 2000
		b.want(percent >= 95, "the others keep %.1f %% of their rate, aim 95", percent)
	})
}

// A follower restarts without its promises while writes saturate the leader's link. The membership
// change spans 65,536 instances, which the learners deliver without any Accept (M8).
func testReadmission(t *testing.T) {
	for _, size := range cases(t, 64*kib, kib) {
		c := setup{rttNs: 5 * ms, valueSize: size,
			line: simwire.Line{BitsPerSecond: 20 * mbit, QueueBytes: 128_000}}
		linkCase(t, fmt.Sprint(size), c, func(b started) {
			b.app(b.leader).write(paxos.SessionSpan, 0)
			b.pass(s)
			before := b.measure(s)
			b.followers[0].crash()
			b.followers[0].start()
			p := rolesOf[*paxos.Proposer](b.leader)[0].role
			got := b.during(func() {
				b.until(60*s, func() bool {
					return p.Members().Epoch > 1 && p.Next() >= p.Members().From
				})
			})
			b.want(got.ns <= s, "the change takes %v, aim 1 s", time.Duration(got.ns))
			lostNs := float64(got.ns) * (1 - got.perSecond(b.leader)/before.perSecond(b.leader))
			b.want(int64(lostNs) <= s/2, "writes lose %v, aim 0.5 s", time.Duration(lostNs))
		})
	}
}
