package doctor

import (
	"fmt"
	"strings"

	"wirepaxos/dataplane/internal/nexthop"
)

// routes checks that the kernel has a next hop on the interface for each peer of a udp4 link. It
// sends nothing, so it does not know whether the next hops answer.
func (e *exam) routes(n *NIC) {
	if len(n.Routed) == 0 {
		return
	}
	what := n.Interface + " routes"
	table, err := nexthop.Read(n.Interface, n.IP)
	if table == nil {
		e.red(what, err.Error(), netlinkAdvice)
		return
	}
	var found []string
	for _, peer := range n.Routed {
		hop, err := table.NextHop(peer)
		switch {
		case err != nil:
			e.red(what, fmt.Sprintf("%s has no next hop for %v: %v", n.Interface, peer, err),
				fmt.Sprintf("ip route add %v via GATEWAY dev %s, or give that node's mac = in the "+
					"cluster file", peer, n.Interface))
			return
		case hop == peer:
			found = append(found, fmt.Sprintf("%v on the link", peer))
		default:
			found = append(found, fmt.Sprintf("%v via %v", peer, hop))
		}
	}
	e.green(what, strings.Join(found, ", "))
}
