package sim

import (
	"testing"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
)

// testTimers shows that timers follow a round trip that changes, and stay short on a LAN.
func testTimers(t *testing.T) {
	lan := setup{rttNs: 100 * us, valueSize: kib}
	linkCase(t, "round-trip-changes", lan, func(b started) {
		b.app(b.followers[0]).write(1, 20)
		for _, rtt := range []time.Duration{80, 300, 1000, 30, 1, 150} {
			got := b.during(func() { b.changeRoundTrip(rtt * time.Millisecond) })
			b.want(got.elections == 0 && len(got.latencies) > 0, "%d ms: %d elections, %d writes",
				rtt, got.elections, len(got.latencies))
		}
	})
	// The leader's queue fills as under a flow of twice the link's rate, to a delay of one second.
	linkCase(t, "queue-fills", lan, func(b started) {
		b.app(b.leader).write(1, 20)
		got := b.during(func() {
			for delay := int64(0); delay <= s; delay += 5 * ms {
				b.setLines(b.leader, simwire.Line{DelayNs: delay}, simwire.Line{})
				b.pass(5 * ms)
			}
			b.pass(5 * s)
		})
		b.want(got.elections == 0, "%d elections, aim 0", got.elections)
	})
	linkCase(t, "failover-after-a-delay", lan, func(b started) {
		writer := b.app(b.followers[0])
		for _, rtt := range []time.Duration{150 * time.Millisecond, 0} {
			b.changeRoundTrip(rtt)
			for _, m := range b.followers {
				timeout := time.Duration(rolesOf[*paxos.Proposer](m)[0].role.LeaderTimeout())
				b.want(timeout >= 3*rtt && timeout <= max(7*rtt, b.plan.file.Timing.LeaderTimeout),
					"at %v the leader timeout in force is %v", rtt, timeout)
			}
		}
		writer.write(paxos.SessionSpan, 1000)
		crashedAt, aim := b.now, 2*int64(b.plan.file.Timing.LeaderTimeout)
		b.leader.crash()
		b.until(5*s, func() bool { return writer.answeredFrom > crashedAt })
		b.want(b.now-crashedAt <= aim, "no new write is answered for %v, aim %v",
			time.Duration(b.now-crashedAt), time.Duration(aim))
	})
	linkCase(t, "handover", setup{rttNs: 300 * ms, valueSize: kib}, func(b started) {
		b.app(b.leader).write(1, 20)
		heir := b.followers[0]
		from, to := rolesOf[*paxos.Proposer](b.leader)[0].role, rolesOf[*paxos.Proposer](heir)[0].id
		if err := from.Handover(b.leader.clock.local(b.now), to); err != nil {
			b.Fatal(err)
		}
		got := b.measure(10 * b.rttNs)
		failed := from.Counters.HandoversFailed
		b.want(heir.leads() && got.elections == 1 && failed == 0,
			"the heir leads: %v, after %d elections and %d failed handovers", heir.leads(),
			got.elections, failed)
	})
}

// changeRoundTrip gives all machines another round trip at once, and lets some time pass.
func (b started) changeRoundTrip(rtt time.Duration) {
	for _, m := range b.machines {
		b.moveAway(m, rtt/2)
	}
	b.pass(500*ms + 10*int64(rtt))
}
