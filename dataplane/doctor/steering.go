package doctor

import (
	"fmt"
	"slices"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
)

const slowPath = "the slow path through the kernel"

// steerCommand returns the command that steers the NIC's packets to its queue.
func steerCommand(n *NIC) string {
	packets := fmt.Sprintf("--ethertype 0x%04X", n.EtherType)
	if n.UDP {
		packets = fmt.Sprintf("--udp-port %d", n.Port)
	}
	if n.MatchIP {
		packets += fmt.Sprintf(" --ip %v", n.IP)
	}
	if n.VLAN != 0 {
		packets += fmt.Sprintf(" --vlan %d", n.VLAN)
	}
	return fmt.Sprintf("wirepaxos nic steer %s %s --queue %d", n.Interface, packets, n.Queue)
}

// steering checks on which queue our packets arrive: where an ntuple rule sends them, or else where
// the NIC spreads them. Those on other queues than the port's take its slow path.
func (e *exam) steering(n *NIC, i *seen) {
	what, queues := n.Interface+" steering", i.Queues.Usable()
	e.doubtDriver(i)
	if queues > 1 {
		e.doubtIfNoted(i.Unread.Rules, ethtoolAdvice("-n", n.Interface))
	}
	if n.Queue != NoQueue && e.rules(what, n, i.Rules) {
		return
	}
	if queues <= 1 {
		e.green(what, "one queue, where everything arrives")
		return
	}
	if n.Queue == NoQueue {
		isOfNode := func(o NIC) bool { return o.Interface == n.Interface && o.Queue != NoQueue }
		if !slices.ContainsFunc(e.need.NICs, isOfNode) { // otherwise each node has a line
			e.green(what, fmt.Sprintf("%d queues; to check that a node's frames reach its queue, "+
				"name the node with --config and --id", queues))
		}
		return
	}
	if below := netdev.RunsBelow(i.Driver); below != "" {
		e.yellow(what, fmt.Sprintf("%d queues: packets arrive on %s, and those on other queues "+
			"than %d take %s", queues, below, n.Queue, slowPath), steerBelow(*n, below))
		return
	}
	if i.Driver == "veth" {
		e.yellow(what, fmt.Sprintf("%d queues: a veth has no rules, and may deliver frames on any; "+
			"those on other queues than %d take %s", queues, n.Queue, slowPath), vethAdvice(n))
		return
	}
	if i.unread.table != nil { // the lines below would be guesses
		e.unknown(what, fmt.Sprintf("%d queues, and it is unknown which get the frames: %v", queues,
			i.unread.table), steerCommand(n)+", or "+ethtoolAdvice("-x", n.Interface))
		return
	}
	here := 0
	for _, queue := range i.Indirection {
		if int(queue) == n.Queue {
			here++
		}
	}
	hashesRaw := netdev.HashesRaw(i.Driver)
	fix, spread := e.steeringAdvice(n, i), "raw Ethernet frames"
	if n.UDP {
		spread = "UDP packets"
	}
	switch cells := len(i.Indirection); {
	case cells > 0 && here == cells:
		e.green(what, fmt.Sprintf("everything arrives on queue %d", n.Queue))
	case (n.UDP || hashesRaw) && cells > 0:
		e.yellow(what, fmt.Sprintf("the NIC spreads %s over %d queues by addresses: about %d %% "+
			"miss queue %d and take %s", spread, queues, 100-100*here/cells, n.Queue, slowPath),
			fix)
	case n.UDP || hashesRaw:
		e.yellow(what, fmt.Sprintf("the NIC spreads %s over %d queues by addresses: most miss "+
			"queue %d and take %s", spread, queues, n.Queue, slowPath), fix)
	case n.Queue == 0 && cells > 1 && !slices.Contains(i.Indirection[1:], 0):
		e.green(what, "raw Ethernet frames arrive on queue 0, and IP traffic on the other queues")
	case n.Queue == 0:
		e.yellow(what, fmt.Sprintf("%d queues: most NICs deliver raw Ethernet frames on queue 0; "+
			"on others they take %s", queues, slowPath), fix)
	default:
		e.yellow(what, fmt.Sprintf("%d queues: frames arrive on queue %d only if they are steered "+
			"there; until then all take %s", queues, n.Queue, slowPath), fix)
	}
}

// vethAdvice returns the only way to have all frames of a veth on one queue.
func vethAdvice(n *NIC) string {
	tune := "wirepaxos nic tune " + n.Interface + " --queues 1"
	if n.Queue == 0 {
		return tune + ", if no other loop uses this veth"
	}
	return "give each loop queue 0 of a veth of its own, then: " + tune
}

// steerBelow returns the steering command for packets that arrive on the interface's lower devices.
func steerBelow(n NIC, below string) string {
	if below == netdev.VirtualFunction {
		return "wirepaxos nic tune " + n.Interface + " --queues 1"
	}
	n.Interface = "PORT"
	return "for each port: " + steerCommand(&n)
}

func (e *exam) steeringAdvice(n *NIC, i *seen) string {
	shared := n.Shared // other loops use the NIC
	alike := false     // it cannot tell their frames from ours
	for _, other := range e.need.NICs {
		if other.Interface == n.Interface && other.Queue != n.Queue {
			shared = true
			alike = alike || !n.UDP && other.EtherType == n.EtherType
		}
	}
	switch {
	case shared && netdev.HashesRaw(i.Driver) && !n.UDP:
		return "link = \"udp4\" and a port = for each node, in the cluster file: the NIC has no rules " +
			"for raw Ethernet frames"
	case alike:
		return "link = \"udp4\" and a port = for each node, or ethertypes = [...] for groups, in the " +
			"cluster file: the NIC cannot tell these frames apart"
	case shared || n.Queue != 0:
	case len(i.Indirection) == 0:
		return fmt.Sprintf("%s, or leave it one queue: wirepaxos nic tune %s --queues 1",
			steerCommand(n), n.Interface)
	case !n.UDP:
		return fmt.Sprintf("wirepaxos nic tune %s --loop-queue 0", n.Interface)
	}
	return steerCommand(n)
}

// rules adds a finding and returns true if ntuple rules of the NIC steer our packets.
func (e *exam) rules(what string, n *NIC, rules []nic.PlacedRule) bool {
	var right, wrong *nic.PlacedRule
	for i := range slices.Backward(rules) {
		r := &rules[i]
		switch {
		case !r.Rule.Covers(n.rule()):
		case r.Queue == n.Queue:
			right = r
		default:
			wrong = r
		}
	}
	describe := func(r *nic.PlacedRule) string { return fmt.Sprintf("rule %d: %v", r.Place, r) }
	switch {
	case right == nil && wrong == nil:
		return false
	case wrong == nil:
		e.green(what, describe(right))
	case right == nil:
		add, effect := e.yellow, "all its frames take "+slowPath
		if wrong.Queue < 0 { // dropped, or sent to another function of the NIC
			add, effect = e.red, "receives nothing"
		}
		add(what, fmt.Sprintf("%s; %s has queue %d and %s", describe(wrong), n.Name, n.Queue,
			effect), fmt.Sprintf("ethtool -N %s delete %d && %s", n.Interface, wrong.Place,
			steerCommand(n)))
	default:
		e.yellow(what, describe(right)+"; "+describe(wrong)+"; it depends on the NIC which counts",
			fmt.Sprintf("ethtool -N %s delete %d", n.Interface, wrong.Place))
	}
	return true
}
