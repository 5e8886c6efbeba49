package sim

import (
	"fmt"
	"testing"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
)

// retransmissions counts what the roles of all machines have sent or asked for again.
type retransmissions struct{ values, accepts, repeats uint64 }

func (b started) retransmissions() (n retransmissions) {
	for _, r := range rolesOf[*client.Client](b.machines...) {
		n.values += r.role.Counters.Retries
	}
	for _, r := range rolesOf[*paxos.Proposer](b.machines...) {
		n.accepts += r.role.Counters.Retries
	}
	for _, r := range rolesOf[*paxos.Learner](b.machines...) {
		n.repeats += r.role.Counters.Repeats
	}
	return n
}

// withClient describes a near cluster whose last machine is only a client. No heartbeat reaches it.
func withClient(valueSize int, storage cluster.Storage) setup {
	return setup{rttNs: 100 * us, valueSize: valueSize, varies: true, adjust: func(p *plan) {
		n := cluster.NewNode(4, cluster.Client)
		n.Endpoint = "client"
		p.file.Storage, p.file.Nodes = storage, append(p.file.Nodes, n)
	}}
}

// settle lets the links forget the start, when frames were lost.
func (b started) settle() { b.pass(1100 * ms) }

// testSlowAnswers shows that nothing is sent again while nothing is lost, although disks are slow
// and processes pause.
func testSlowAnswers(t *testing.T) {
	type load struct{ size, outstanding int }
	for _, l := range []load{{kib, 1}, {kib, 64}, {4 * kib, 256}} {
		c := withClient(l.size, cluster.StorageWAL)
		linkCase(t, fmt.Sprint(l.size, "x", l.outstanding), c, func(b started) {
			b.settle()
			before, r := b.retransmissions(), newRandom(*bedSeed+b.seedOffset, "pauses")
			got := b.during(func() {
				for _, a := range b.apps {
					a.write(l.outstanding, 2000)
				}
				for set := 1; set < 1<<len(b.machines); set++ {
					for _, m := range b.machines {
						m.disk.lagNs = pick(&r, 0, 1*ms, 4*ms)
					}
					b.pass(r.between(20*ms, 40*ms))
					for k, m := range b.machines {
						if set>>k&1 != 0 {
							m.pause(20 * ms)
						}
					}
					b.pass(20 * ms)
				}
				b.drain()
			})
			b.Log(got)
			b.want(got.dropped == 0 && got.elections == 0 && len(got.latencies) > 100,
				"%d drops, %d elections, %d writes", got.dropped, got.elections, len(got.latencies))
			after := b.retransmissions()
			b.want(after == before, "retransmissions: %+v before, %+v after", before, after)
		})
	}
}

// testFirstLoss shows that the links find a loss after a long time without one, although the roles
// then do not suspect any.
func testFirstLoss(t *testing.T) {
	linkCase(t, "each-hop", withClient(kib, cluster.StorageMemory), func(b started) {
		writer := b.apps[3]
		// The outage begins at each moment of a value's way in turn.
		for after := int64(0); after < 3*b.rttNs; after += b.rttNs / 4 {
			b.settle()
			writer.write(1, 0)
			b.pass(2*ms + after)
			got := b.during(func() {
				b.net.SetAllFaults(simwire.Faults{DelayNs: b.rttNs / 2, DropPPM: 1e6})
				b.pass(b.rttNs)
				b.net.SetAllFaults(simwire.Faults{DelayNs: b.rttNs / 2})
				b.drain()
			})
			b.want(got.dropped > 0 && got.latency(100) < 5*time.Millisecond,
				"after %d drops a write takes %v, aim 5 ms", got.dropped, got.latency(100))
		}
	})
}
