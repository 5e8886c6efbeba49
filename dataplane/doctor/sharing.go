package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/dataplane/netdev"
)

// sharing says who receives for whom if the NIC cannot tell the frames of several loops apart. It
// reports whether the loop's own queue is to receive.
func (e *exam) sharing(n *NIC, i *seen) (receives bool) {
	if len(n.Alike) == 0 {
		return true
	}
	what, receiver := n.Interface+" sharing", receiverOf(n, i)
	if receiver.Queue == n.Queue {
		var names []string
		for _, other := range n.Alike {
			names = append(names, other.Name)
		}
		e.green(what, fmt.Sprintf("%s also receives the frames of %s, and forwards them through "+
			"shared memory", n.Name, strings.Join(names, " and ")))
		return true
	}
	fix := "a port = for each node in the cluster file"
	if !n.UDP {
		fix = `link = "udp4", and an ip = and ` + fix
	}
	e.yellow(what, fmt.Sprintf("queue %d of %s only sends: the NIC cannot tell its frames from "+
		"those of %s, which receives them on queue %d and forwards them through shared memory",
		n.Queue, n.Name, receiver.Name, receiver.Queue),
		fmt.Sprintf("%s, then: wirepaxos nic steer %s --config FILE", fix, n.Interface))
	return false
}

// receiverOf returns the loop to whose queue a rule or the RSS table sends the frames. Otherwise
// it is the one with the lowest queue, which `nic steer --config` would choose.
func receiverOf(n *NIC, i *seen) Sharer {
	all := append([]Sharer{{Name: n.Name, Queue: n.Queue}}, n.Alike...)
	isHashed := n.UDP || netdev.HashesRaw(i.Driver)
	for _, r := range i.Rules {
		at := slices.IndexFunc(all, func(s Sharer) bool { return s.Queue == r.Queue })
		if at >= 0 && r.Rule.Covers(n.rule()) {
			return all[at]
		}
	}
	for _, s := range all {
		isOther := func(queue uint32) bool { return int(queue) != s.Queue }
		if isHashed && len(i.Indirection) > 0 && !slices.ContainsFunc(i.Indirection, isOther) {
			return s
		}
	}
	return slices.MinFunc(all, func(a, b Sharer) int { return cmp.Compare(a.Queue, b.Queue) })
}
