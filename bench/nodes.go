package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos/loopsurvey"
)

// Node describes one loop of a run, from the surveys before and after the measured time.
type Node struct {
	Group     uint16               `json:"group,omitempty"` // set if the run has several groups
	Name      string               `json:"name"`            // such as "proposer 4 + learner 5"
	Setup     *loopsurvey.Setup    `json:"setup"`           // nil: it answered neither survey
	Activity  *loopsurvey.Activity `json:"activity"`        // between the two; nil: unknown
	Values    uint64               `json:"values"`          // delivered to the client meanwhile
	Restarted bool                 `json:"restarted,omitempty"`
	// Of a server: the values that the cluster delivered for other clients meanwhile, at least.
	OtherValues uint64 `json:"other_values,omitempty"`
	// It answered an earlier survey of the client, but not the one after this run.
	Stopped bool `json:"stopped,omitempty"`
	// It leads, with another ballot than at its last survey before this run.
	Elected bool `json:"elected,omitempty"`
}

// NewNode joins two surveys. Each is nil if the node did not answer it.
func NewNode(name string, before, after *loopsurvey.Survey, values uint64) Node {
	n := Node{Name: name}
	if latest := cmp.Or(after, before); latest != nil {
		n.Setup = &latest.Setup
	}
	switch {
	case before == nil || after == nil:
	case before.Incarnation != after.Incarnation:
		n.Restarted = true
	default:
		n.Activity, n.Values = new(after.Activity.Since(before.Activity)), values
	}
	return n
}

// Since notes what has happened to the node between two surveys, which may lie further apart than
// those of NewNode. Each is nil if the node did not answer it.
func (n *Node) Since(earlier, latest *loopsurvey.Survey) {
	switch {
	case earlier == nil:
	case latest == nil:
		n.Stopped = true
	default:
		n.Restarted = n.Restarted || latest.Incarnation != earlier.Incarnation
		n.Elected = latest.Ballot != 0 && latest.Ballot != earlier.Ballot
	}
}

// CountOtherValues sets OtherValues, given by how many values the cluster's log has grown, and how
// many of them may be the measuring client's.
func (n *Node) CountOtherValues(all, own uint64) {
	if n.Activity != nil && !n.isClient() {
		n.OtherValues = all - min(all, own)
	}
}

// isClient reports whether the loop runs a client and nothing else.
func (n *Node) isClient() bool {
	return strings.HasPrefix(n.Name, "client") && !strings.Contains(n.Name, "+")
}

// stealShare returns the share of its machine's CPU time that a hypervisor gave to others.
func (n *Node) stealShare() float64 {
	if n.Activity == nil {
		return 0
	}
	return shareOf(n.Activity.StealTicks, n.Activity.Ticks)
}

func (n *Node) name() string { return groupOf(n.Group) + n.Name }

// nodeRows returns a table with a row for each node. cells returns nil for an unknown one.
func nodeRows(head []string, nodes []Node, cells func(*Node) []string) [][]string {
	rows := [][]string{head}
	for i := range nodes {
		row := make([]string, len(head))
		row[0], row[1] = nodes[i].name(), "unknown"
		copy(row[1:], cells(&nodes[i]))
		rows = append(rows, row)
	}
	return rows
}

func setupRows(title string, nodes []Node) [][]string {
	head := []string{title, "kernel", "driver", "mode", "busy polling", "core", "idle"}
	return nodeRows(head, nodes, func(n *Node) []string {
		s := n.Setup
		if s == nil {
			return nil
		}
		core := "any"
		if s.Core >= 0 {
			core = fmt.Sprint(s.Core)
		}
		return []string{s.Kernel, cmp.Or(s.Driver, "-"), cmp.Or(s.Mode, s.Transport, "-"),
			cmp.Or(s.BusyPoll, "-"), core, s.Idle}
	})
}

// activityRows says where the time went, and which way the frames took.
func activityRows(title string, nodes []Node) [][]string {
	head := []string{title, "busy", "µs/value", "max pause µs", "drops", "resent", "frames came by"}
	return nodeRows(head, nodes, func(n *Node) []string {
		a := n.Activity
		if a == nil {
			return nil
		}
		drops := grouped(float64(a.Drops))
		if n.nicDrops() > 0 {
			drops += ", NIC " + grouped(float64(n.nicDrops()))
		}
		return []string{percent(shareOf(a.BusyNs, a.Ns)),
			fine(shareOf(a.BusyNs, int64(n.Values+n.OtherValues)) / 1e3),
			decimals(float64(a.LongestPauseNs) / 1e3), drops,
			grouped(float64(a.Retransmissions)), n.pathsText()}
	})
}

func shareOf[T int64 | uint64](part, all T) float64 { return float64(part) / float64(max(all, 1)) }

// nodesText writes the tables of the nodes, and what spoiled the run.
func (r *Report) nodesText(b *strings.Builder) {
	if len(r.Nodes) == 0 {
		return
	}
	for _, rows := range [][][]string{setupRows("set-up", r.Nodes),
		activityRows("in the run", r.Nodes), r.counterRows()} {
		if len(rows) > 1 {
			writeTable(b, rows)
			b.WriteByte('\n')
		}
	}
	r.warningsText(b)
}

func (r *Report) warningsText(b *strings.Builder) {
	runs := []surveyed{{nodes: r.Nodes}}
	for _, w := range warningsOf(runs) {
		b.WriteString(wrapped("warning   ", w.text, 80))
	}
	for _, line := range sharedLoops(runs) {
		b.WriteString(wrapped("note      ", line, 80))
	}
}

func (r *Report) differencesText(b *strings.Builder) {
	for _, line := range nodeDifferences(r.Nodes) {
		b.WriteString(wrapped("warning   ", line, 80))
	}
}

// NodeTables returns for each series its set-up, and its activity under the first load and at the
// highest rate.
func (s *Scenario) NodeTables() (tables [][][]string) {
	rate := func(p *Point) float64 { return p.Sound().Over((*Run).Rate).Median }
	for _, points := range s.bySeries() {
		if len(points[0].Nodes) == 0 {
			continue
		}
		peak := slices.MaxFunc(points, func(a, b *Point) int {
			return cmp.Compare(rate(a), rate(b))
		})
		tables = append(tables, setupRows(peak.Series, peak.Nodes))
		for _, p := range slices.Compact([]*Point{points[0], peak}) {
			tables = append(tables, activityRows("with "+p.Config.LoadText(), p.Nodes))
		}
	}
	return tables
}
