package screen

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/internal/portcap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// Loop is a port of a loop: its queue of a NIC, its UDP socket, or a ring to another process.
type Loop struct {
	Source    string         `json:"source"`
	Nodes     []paxos.NodeID `json:"nodes"`
	Core      int            `json:"core"` // -1: not pinned
	Transport string         `json:"transport"`
	Interface string         `json:"interface"`
	Queue     int            `json:"queue"` // of AF_XDP
	RxPerS    float64        `json:"rx_per_s"`
	TxPerS    float64        `json:"tx_per_s"`
	Rings     portcap.Levels `json:"rings"` // at the moment of the answer
}

// addLoops adds the ports of a process, whose nodes c has. rate turns two counts into a rate.
func (c *Cluster) addLoops(a *control.ProcessAnswer, before *control.Status,
	rate func(now, before uint64) float64) {
	for i, p := range a.Status.Ports {
		l := Loop{Source: a.Socket, Nodes: c.nodesOf(a.Socket), Core: a.Status.Core,
			Transport: p.Transport, Interface: p.Interface, Queue: p.Queue, Rings: p.Rings}
		if i < len(before.Ports) {
			l.RxPerS = rate(p.RxFrames, before.Ports[i].RxFrames)
			l.TxPerS = rate(p.TxFrames, before.Ports[i].TxFrames)
		}
		c.Loops = append(c.Loops, l)
	}
}

// port names the port for the table.
func (l *Loop) port() string {
	switch l.Transport {
	case "afxdp":
		return fmt.Sprint(l.Interface, " queue ", l.Queue)
	case "mem":
		return "shared memory" + l.ringPeer()
	}
	return l.Interface + " " + strings.ToUpper(l.Transport)
}

// ringPeer names the other end of a ring. A ring's name ends with the first node of each end.
func (l *Loop) ringPeer() string {
	var cluster, group uint64
	var low, high paxos.NodeID
	_, err := fmt.Sscanf(l.Interface, "wirepaxos-%x-%d-%d-%d", &cluster, &group, &low, &high)
	switch {
	case err != nil:
		return ""
	case slices.Contains(l.Nodes, low):
		return fmt.Sprint(" to node ", high)
	}
	return fmt.Sprint(" to node ", low)
}

// fullness writes how full a ring is. One that is not empty shows at least 1%.
func fullness(l portcap.Level) string {
	if l.Size == 0 {
		return "-"
	}
	return fmt.Sprintf("%d%%", min(100, (100*l.Used+l.Size-1)/l.Size))
}

func (c *Cluster) writeLoops(b *strings.Builder) {
	w := newTable(b)
	fmt.Fprintln(w, "node\tport\tcore\trx/s\ttx/s\trx ring\ttx ring\tfill\tcompl\t process")
	for _, l := range c.Loops {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t %s\n", joinIDs(l.Nodes, ","), l.port(),
			choose(l.Core < 0, "any", fmt.Sprint(l.Core)), brief(l.RxPerS), brief(l.TxPerS),
			fullness(l.Rings.Rx), fullness(l.Rings.Tx), fullness(l.Rings.Fill),
			fullness(l.Rings.Completion), short(l.Source))
	}
	w.Flush()
	b.WriteByte('\n')
}
