package bench

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"wirepaxos/dataplane/netdev"
)

// Each node reads the counters of its NIC before and after a run (netdev.ReadFaults). One lost
// packet may count in several of them, so they are never added up.

// worstCounter returns the counter of a kind that rose most on the node's NIC, or 0.
func (n *Node) worstCounter(kind netdev.CounterKind) (name string, rise uint64) {
	if n.Activity == nil {
		return "", 0
	}
	for _, counter := range countersOf(n.Activity.NIC) {
		if netdev.KindOfCounter(counter) == kind && n.Activity.NIC[counter] > rise {
			name, rise = counter, n.Activity.NIC[counter]
		}
	}
	return name, rise
}

// countersOf returns the names of counters. The driver's come first, since they say more.
func countersOf(all map[string]uint64) []string {
	return slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return cmp.Or(strings.Count(a, ".")-strings.Count(b, "."), strings.Compare(a, b))
	})
}

// nicDrops returns the rise of the node's worst counter of lost packets.
func (n *Node) nicDrops() uint64 {
	_, rise := n.worstCounter(netdev.CountsLoss)
	return rise
}

// nicLoss finds a NIC that lost enough packets to show in the tail.
func nicLoss(n *Node, _ []Node) (float64, string) {
	name, rise := n.worstCounter(netdev.CountsLoss)
	if rise == 0 {
		return 0, ""
	}
	share := shareOf(rise, n.Activity.Frames)
	return share * weightOf(share >= minFrameShare), name + " rose by " + grouped(float64(rise))
}

// nicPauses finds any pause frame, since a single one can stop a link for milliseconds.
func nicPauses(n *Node, _ []Node) (float64, string) {
	name, rise := n.worstCounter(netdev.CountsPauses)
	return float64(rise), name + " rose by " + grouped(float64(rise))
}

// unlessNICLost keeps a finder quiet about a run in which the loss of a NIC explains its finding.
func unlessNICLost(find finder) finder {
	return func(n *Node, all []Node) (float64, string) {
		for i := range all {
			if weight, _ := nicLoss(&all[i], all); weight > 0 {
				return 0, ""
			}
		}
		return find(n, all)
	}
}

// nicDrops returns the largest rise of a counter of lost packets in any run and on any node.
func (p *Point) nicDrops() (worst uint64) {
	for _, nodes := range p.nodesOfRuns() {
		for i := range nodes {
			worst = max(worst, nodes[i].nicDrops())
		}
	}
	return worst
}

// risenCounter is a counter of one node in the runs of one series.
type risenCounter struct {
	series, node, name string
	total, worst       uint64
	runs               int
	load               string // of the run in which it rose most
}

// risenCounters returns the counters that rose in any run, those of a series together.
func risenCounters(runs []surveyed) (all []*risenCounter) {
	known := map[[3]string]*risenCounter{}
	for _, r := range runs {
		for _, n := range r.nodes {
			if n.Activity == nil {
				continue
			}
			for _, name := range countersOf(n.Activity.NIC) {
				key := [3]string{r.series, n.name(), name}
				if known[key] == nil {
					known[key] = &risenCounter{series: r.series, node: n.name(), name: name}
					all = append(all, known[key])
				}
				known[key].add(n.Activity.NIC[name], r.load)
			}
		}
	}
	return all
}

func (c *risenCounter) add(rise uint64, load string) {
	c.total += rise
	c.runs++
	if rise > c.worst {
		c.worst, c.load = rise, load
	}
}

// counterRows returns the table of the counters that rose in the runs of a scenario.
func (s *Scenario) counterRows() [][]string {
	rows := [][]string{{"NIC counters that rose", "node", "counter", "rise", "runs", "most with"}}
	for _, c := range risenCounters(s.surveyed()) {
		rows = append(rows, []string{c.series, c.node, c.name, grouped(float64(c.total)),
			fmt.Sprint(c.runs), c.load})
	}
	return rows
}

// counterRows returns the table of the counters that rose in a single run.
func (r *Report) counterRows() [][]string {
	rows := [][]string{{"NIC counters that rose", "counter", "rise"}}
	for _, c := range risenCounters([]surveyed{{nodes: r.Nodes}}) {
		rows = append(rows, []string{c.node, c.name, grouped(float64(c.total))})
	}
	return rows
}

// quietNICsRemark says so if the counters of all nodes were read, and none rose.
func (s *Scenario) quietNICsRemark() []string {
	var nodes []Node
	for _, r := range s.surveyed() {
		nodes = append(nodes, r.nodes...)
	}
	isQuiet := func(n *Node) bool {
		return n.Activity != nil && n.Activity.NIC != nil && len(n.Activity.NIC) == 0
	}
	if nodes == nil || slices.ContainsFunc(nodes, func(n Node) bool { return !isQuiet(&n) }) {
		return nil
	}
	return []string{"No interface counted a lost packet, an error or a pause frame."}
}
