package sim

import (
	"testing"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
)

// asleep lets an idle cluster run, and checks that its leader stays.
func (b started) asleep(ns int64) sample {
	got := b.measure(ns)
	b.want(got.elections == 0 && b.leader.leads(), "%d elections, aim 0", got.elections)
	return got
}

func TestIdleCluster(t *testing.T) {
	lan := setup{rttNs: 100 * us, valueSize: 64, adjust: addRemoteClient}
	linkCase(t, "sleeps", lan, func(b started) {
		b.asleep(s)
		frames := sum(b.asleep(2*s).framesTo) / 2
		b.want(frames < 120, "%.0f frames a second, aim under 120", frames)
		leader, healthy := rolesOf[*paxos.Proposer](b.leader)[0].role, true
		for range 60 {
			b.pass(10 * ms)
			for _, m := range b.machines[:3] {
				l := rolesOf[*paxos.Learner](m)[0]
				healthy = healthy && l.role.Fresh(m.clock.local(b.now)) &&
					leader.Voting(b.leader.clock.local(b.now), l.id)
			}
		}
		b.want(healthy, "all replicas are fresh and count as voters: %v", healthy)
		b.want(!leader.Wake(b.leader.clock.local(b.now)), "a woken leader waits for answers")
		b.net.SetAllFaults(simwire.Faults{DelayNs: 50 * us, DropPPM: 200_000})
		b.asleep(30 * s)
	})
	for _, rtt := range []int64{100 * us, 30 * ms, 300 * ms} {
		c := lan
		c.rttNs = rtt
		linkCase(t, "failover-"+time.Duration(rtt).String(), c, func(b started) {
			b.asleep(s + 30*rtt)
			for i := 0; i < 100 && sum(b.measure(5 * ms).framesTo[:3]) < 4; i++ { // a pause begins
			}
			b.leader.crash()
			writer := b.apps[3]
			writer.write(1, 0)
			timeout := max(int64(b.plan.file.Timing.LeaderTimeout), 3*(rtt+1*ms))
			aim, began := 3*timeout/2+6*rtt, b.now // as in testFailover
			b.until(10*aim, func() bool { return writer.answeredAt > began })
			b.want(b.now-began <= aim, "the write takes %v, aim %v", time.Duration(b.now-began),
				time.Duration(aim))
		})
	}
	linkCase(t, "one-is-down", lan, func(b started) {
		b.asleep(s)
		down, other := b.followers[0], b.followers[1]
		down.crash()
		b.asleep(2 * s)
		frames := sum(b.asleep(2*s).framesTo) / 2
		b.want(frames < 120, "%.0f frames a second, aim under 120", frames)

		down.start()
		began, learner := b.now, rolesOf[*paxos.Learner](down)[0].role
		b.until(s, func() bool { return learner.Fresh(down.clock.local(b.now)) })
		aim := int64(b.plan.file.Timing.LeaderTimeout) / 2
		b.want(b.now-began <= aim, "it returns within %v, aim %v", time.Duration(b.now-began),
			time.Duration(aim))

		b.pass(5 * s) // it has lost its promises, and is admitted again
		down.crash()
		b.asleep(2 * s)
		other.crash()
		b.pass(s)
		b.want(!b.leader.leads(), "a leader without a quorum resigns")
	})
	linkCase(t, "nobody-waits", lan, func(b started) {
		b.asleep(s)
		b.leader.crash()
		got := b.measure(350 * ms)
		b.want(got.elections == 1, "%d elections within 350 ms, aim 1", got.elections)
	})
}
