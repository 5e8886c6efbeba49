package bench

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"wirepaxos/paxos"
)

// Each group of a run has its own client and report. A further report sums them up.

// GroupEnd has the results of one group.
type GroupEnd struct {
	Group   uint16
	Report  *Report
	Results []ClientResult
	Tallies map[paxos.NodeID]TallyReport
}

// JoinGroups returns the report of several groups together: values and rates are sums, latencies
// are of all values, and problems are those of every group. It also checks that no group delivered
// values of another.
func JoinGroups(ends []GroupEnd) (*Report, error) {
	mixed := mixedUp(ends)
	var results []ClientResult
	for i := range ends {
		e := &ends[i]
		results = append(results, e.Results...)
		e.Report.Group = e.Group
		e.Report.Problems = append(e.Report.Problems, mixed[e.Group]...)
	}
	merged, err := Merge(results)
	if err != nil {
		return nil, err
	}
	joined := *ends[0].Report
	joined.TakeClients(&merged)
	joined.Group, joined.Wire, joined.Costs, joined.Stages = 0, nil, nil, nil
	joined.Breakdown = nil
	joined.Learners, joined.Problems, joined.Notes = nil, nil, nil
	joined.Cores, joined.Sockets, joined.Nodes = nil, nil, nil
	joined.ValuesPerS, joined.MbitPerS, joined.Instances, joined.FramesPerValue = 0, 0, 0, 0
	joined.Drops, joined.Syscalls, joined.LostFrames = 0, 0, 0
	joined.Lost, joined.Duplicated, joined.Reordered, joined.Equal = 0, 0, 0, true
	for i := range ends {
		joined.add(ends[i].Report)
	}
	if joined.Values > 0 {
		joined.FramesPerValue /= float64(joined.Values)
	}
	return &joined, nil
}

// add adds one group's report. Until all are added, FramesPerValue is the number of frames.
func (r *Report) add(one *Report) {
	r.Groups = append(r.Groups, one)
	r.ValuesPerS += one.ValuesPerS
	r.MbitPerS += one.MbitPerS
	r.Instances += one.Instances
	r.FramesPerValue += one.FramesPerValue * float64(one.Values)
	r.Drops += one.Drops
	r.LostFrames += one.LostFrames
	r.Syscalls += one.Syscalls
	r.Lost += one.Lost
	r.Duplicated += one.Duplicated
	r.Reordered += one.Reordered
	r.Equal = r.Equal && one.Equal
	r.Voting = min(r.Voting, one.Voting)
	if one.OutageMs.Max > r.OutageMs.Max {
		r.OutageMs = one.OutageMs
	}
	if one.Timeline != nil {
		one.Timeline.Group = one.Group
	}
	for _, l := range one.Learners {
		l.Group = one.Group
		r.Learners = append(r.Learners, l)
	}
	for _, p := range one.Problems {
		r.Problems = append(r.Problems, fmt.Sprintf("%s%s", groupOf(one.Group), p))
	}
	for _, n := range one.Notes {
		if text := groupOf(one.Group) + n; !slices.Contains(r.Notes, text) {
			r.Notes = append(r.Notes, text)
		}
	}
	for _, c := range one.Cores {
		c.Group = one.Group
		r.Cores = append(r.Cores, c)
	}
	for _, n := range one.Nodes {
		n.Group = one.Group
		r.Nodes = append(r.Nodes, n)
	}
	for _, s := range one.Sockets {
		s.Group = one.Group
		r.Sockets = append(r.Sockets, s)
	}
}

// mixedUp returns a problem for each learner that delivered values of another group's client, by
// group.
func mixedUp(ends []GroupEnd) map[uint16][]string {
	owner := map[uint64]uint16{}
	for i := range ends {
		for _, r := range ends[i].Results {
			for _, a := range r.Acknowledged {
				owner[a.Client] = ends[i].Group
			}
		}
	}
	wrong := map[uint16][]string{}
	for i := range ends {
		for _, id := range slices.Sorted(maps.Keys(ends[i].Tallies)) {
			for _, c := range ends[i].Tallies[id].Clients {
				if of, known := owner[c.Client]; known && of != ends[i].Group {
					wrong[ends[i].Group] = append(wrong[ends[i].Group],
						fmt.Sprintf(
							"learner %d delivered values of client %016x, which submitted them to group %d",
							id, c.Client, of))
				}
			}
		}
	}
	return wrong
}

// groupOf returns the beginning of a line about one of several groups.
func groupOf(group uint16) string {
	if group == 0 {
		return ""
	}
	return fmt.Sprintf("group %d: ", group)
}

// learners returns the number of learners in a group. Older results list only those queried.
func (r *Report) learners() int {
	return cmp.Or(r.LearnerNodes, len(r.Learners)/max(len(r.Groups), 1))
}

// groupsText returns the number of groups in words; "" for one.
func (r *Report) groupsText() string {
	if len(r.Groups) == 0 {
		return ""
	}
	return fmt.Sprintf("in each of %d groups", len(r.Groups))
}

// groupLines writes the throughput and latency of each of several groups.
func (r *Report) groupLines(b *strings.Builder) {
	if len(r.Groups) == 0 {
		return
	}
	for _, g := range r.Groups {
		fmt.Fprintf(b, "group %-5d %13s   values/s, p50 %s, p99 %s µs\n", g.Group,
			grouped(g.ValuesPerS), decimals(g.LatencyUs.P50), decimals(g.LatencyUs.P99))
	}
	b.WriteByte('\n')
}
