//go:build system || long

package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/dataplane/nic"
)

// The page says who receives for whom, and advises no rule that takes frames from another loop.
func TestLoopsThatLookAlike(t *testing.T) {
	on := func(queue, other int) func(*machine, *Need) {
		return func(m *machine, n *Need) {
			m.nic.Queues.Combined = 4
			n.NICs[0].Queue, n.NICs[0].Shared = queue, true
			n.NICs[0].Alike = []Sharer{{Name: "node 9", Queue: other}}
		}
	}
	for _, c := range []finding{
		{"the lowest queue", func(m *machine, n *Need) {
			on(0, 1)(m, n)
			m.settings.Indirection = []uint32{0, 1, 2, 3}
		}, "eth1 sharing", Green, "also receives the frames of node 9", ""},
		{"another queue", on(1, 0), "eth1 sharing", Yellow, "node 9, which receives them on queue 0",
			`link = "udp4", and an ip = and a port = for each node`},
		{"the queue of a rule", func(m *machine, n *Need) {
			on(0, 1)(m, n)
			r := nic.Rule{EtherType: n.NICs[0].EtherType, Queue: 1}
			m.nic.Rules = []nic.PlacedRule{{Queue: 1, Rule: r}}
		}, "eth1 sharing", Yellow, "receives them on queue 1", "nic steer eth1 --config FILE"},
		{"the queue of the RSS table", func(m *machine, n *Need) {
			on(1, 0)(m, n)
			n.NICs[0].UDP = true
			m.settings.Indirection = []uint32{1, 1}
		}, "eth1 sharing", Green, "also receives", ""},
		{"another address", func(m *machine, n *Need) {
			m.nic.Queues.Combined = 4
			q := &n.NICs[0]
			q.UDP, q.MatchIP = true, true
			q.Queue, q.Port = 2, 7471
			q.IP = netip.MustParseAddr("10.0.0.9")
		}, "eth1 steering", Yellow, "miss queue 2", "--udp-port 7471 --ip 10.0.0.9 --queue 2"},
	} {
		t.Run(c.name, c.check)
	}
	m, n := soundMachine(), cluster()
	on(0, 1)(m, n)
	if l := Examine(n, m.source(t)).line(t, "eth1 steering"); strings.Contains(l.Mend, "--queues") {
		t.Errorf("the others would lose their queues: %v", l)
	}
	on(1, 0)(m, n)
	for _, l := range Examine(n, m.source(t)).Lines {
		if l.What == "eth1 steering" {
			t.Errorf("a queue that only sends has the line %v", l)
		}
	}
}
