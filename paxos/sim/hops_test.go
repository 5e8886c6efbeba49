package sim

import (
	"slices"
	"testing"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
)

// addRemoteClient adds a last machine that is only a client.
func addRemoteClient(p *plan) {
	n := cluster.NewNode(uint16(len(p.file.Nodes)+1), cluster.Client)
	n.Endpoint = "client"
	p.file.Nodes = append(p.file.Nodes, n)
}

// learnerOf returns the machine that answers the client of m.
func (b started) learnerOf(m *machine) *machine {
	return b.machines[b.home[rolesOf[*client.Client](m)[0].role.Learner()]]
}

func TestThreeHops(t *testing.T) {
	for _, rtt := range []int64{200 * us, 30 * ms} {
		c := setup{rttNs: rtt, valueSize: 64, adjust: addRemoteClient}
		linkCase(t, time.Duration(rtt).String(), c, func(b started) {
			remote := b.machines[3]
			b.app(remote).write(1, 0)
			for range 3 {
				b.pass(50*ms + 100*rtt)
				hops := int64(b.measure(20*rtt).latency(99)) / (rtt / 2)
				b.want(hops == 3, "%d hops, aim 3", hops)
				leader := b.machines[slices.IndexFunc(b.machines, (*machine).leads)]
				err := rolesOf[*paxos.Proposer](leader)[0].role.Handover(leader.clock.local(b.now),
					paxos.NodeID(b.learnerOf(remote).ids[0]))
				b.want(err == nil, "handover to the client's learner: %v", err)
			}
		})
	}
	lan := setup{rttNs: 200 * us, valueSize: kib, adjust: addRemoteClient}
	linkCase(t, "local", lan, func(b started) {
		c := rolesOf[*client.Client](b.leader)[0].role
		c.UseFirstLearner()
		b.app(b.leader).write(1, 1000)
		b.pass(100 * ms)
		b.want(b.learnerOf(b.leader) == b.leader, "learner %d answers", c.Learner())
	})
	linkCase(t, "follower-moves-away", lan, func(b started) {
		remote := b.machines[3]
		b.app(remote).write(1, 1000)
		b.pass(100 * ms)
		b.setLines(b.learnerOf(remote), simwire.Line{}, simwire.Line{DelayNs: 15 * ms})
		b.pass(s)
		got := b.measure(100 * ms).latency(99)
		b.want(int64(got) < 2*b.rttNs, "writes take %v, aim three hops", got)
	})
}
