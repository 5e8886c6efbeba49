package sim

import "wirepaxos/paxos/cluster"

// The profile "jitter": a load starts on far links whose delay varies, or has grown, though nothing
// is lost or queued. It must reach 70 % of what steady links allow.

const (
	rampDelays  = 240 // one-way delays for which the load runs
	rampPercent = 70
	// A value crosses three links: to the leader, to a follower that answers, and to the client.
	delaysPerValue = 3
)

// jittery is three replicas and a client, all equally far from each other. The client has so many
// values outstanding that a link needs several rounds of slow start.
func (c *plan) jittery() {
	r := newRandom(c.file.Cluster, "jittery")
	c.placeLinked(3, cluster.Replica)
	client := cluster.NewNode(firstClient, cluster.Client)
	client.Endpoint = "client"
	c.file.Nodes = append(c.file.Nodes, client)
	c.delayNs, c.jitterNs = pick(&r, 10*ms, 20*ms, 40*ms), 0
	c.file.MaxValue, c.maxValue = 4000, 4000
	c.outstanding, c.paceNs = 48, 0
}

// playJitter is the whole run. The links change before the load, or during its slow start.
func (w *world) playJitter() {
	r := newRandom(w.faults.seed, "jitter")
	changed, delayNs := w.faults.calm, w.plan.delayNs
	switch w.faults.seed % 3 { // the first three seeds have all kinds
	case 1:
		changed.DelayNs += delayNs / 10
	case 2:
		changed.JitterNs = delayNs / 10
	default:
		changed.DelayNs += r.between(delayNs/20, delayNs/10)
		changed.JitterNs = r.between(delayNs/20, delayNs/10)
	}
	w.faults.tally["changes of the delay"]++
	w.quiet = true
	w.faults.begin()
	w.events.Add(2*s+pick(&r, 0, s, s+4*delayNs), func() { w.net.SetAllFaults(changed) })
	w.pass(3 * s) // a leader is elected, and the links are measured
	w.quiet = false
	w.wakeAll()
	got := w.valuesIn(rampDelays * delayNs)
	steady := w.plan.outstanding * rampDelays / delaysPerValue
	if !w.over() && 100*got < rampPercent*steady {
		w.suite.Fail("slow start", "a new load gets %d values through, and steady links allow %d: "+
			"their delay has changed from %d µs to %d µs, with %d µs of jitter", got, steady,
			delayNs/us, changed.DelayNs/us, changed.JitterNs/us)
	}
	w.healedAt = w.now
	w.checkRecovery()
}
