package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/paxos/loopsurvey"
)

// A warning names what spoiled a run: the cause, the nodes that it hit, and the fix.

const (
	// minTimeShare is the share of a run from which stalls can decide a 99th percentile.
	minTimeShare = 0.01
	// minFrameShare is the share of a node's frames from which delayed ones show in the tail.
	minFrameShare = 0.001
	// minValueShare is the share of the delivered values from which other clients disturb a run.
	minValueShare = 0.01
)

// cause is one thing that spoils a run.
type cause struct {
	what, fix string // the names of the nodes follow what
	// hostsFix replaces fix for `bench hosts`, which has fewer flags and installs no program. It is
	// "" if fix applies there too.
	hostsFix string
	find     finder
}

// finder returns how badly a cause hit a node, or 0, and the evidence.
type finder func(n *Node, all []Node) (weight float64, evidence string)

// causes are in the order in which to fix them, since earlier ones lead to later ones.
var causes = []cause{
	{"The cluster was measured without a node that had stopped answering:",
		"read its log, and measure again",
		"check the link of its host, and measure again",
		func(n *Node, _ []Node) (float64, string) { return weightOf(n.Stopped), "" }},
	{"The leader changed to", "unless a node failed, raise --leader-timeout, and measure again", "",
		func(n *Node, _ []Node) (float64, string) { return weightOf(n.Elected), "" }},
	{"Another client loaded", "stop that client, and measure again", "", otherLoad},
	{"Shared memory, and not the NIC, brought frames to",
		"to measure the network, give each process a machine or a NIC of its own", "",
		sharedMemory},
	{"XDP ran in generic mode, outside the driver, on",
		"run `wirepaxos doctor` there to see what keeps the program out of the driver",
		"the findings about its host say what keeps the program out of the driver",
		ofSetup(func(s *loopsurvey.Setup, _ []Node) (bool, string) {
			return s.Mode == "generic", s.Note
		})},
	{"AF_XDP ran in copy mode on",
		"start it with --mode zerocopy, which says what is missing",
		"the findings about its host may say what zero-copy lacks",
		ofSetup(func(s *loopsurvey.Setup, all []Node) (bool, string) {
			expected := s.HasZeroCopy || slices.ContainsFunc(all, isZeroCopy)
			return s.Mode == "copy" && expected, s.Note
		})},
	{"Interrupts were deferred without busy polling on",
		"run `wirepaxos nic tune NIC --defer-hard-irqs 0 --gro-flush-timeout 0` there",
		"end what sets napi_defer_hard_irqs on its host",
		ofSetup(func(s *loopsurvey.Setup, _ []Node) (bool, string) {
			return s.BusyPoll != "prefer" && s.DeferralNs > 0,
				fmt.Sprint("packets wait up to ", time.Duration(s.DeferralNs))
		})},
	{"Busy polling was requested but did not work on",
		"the figures are those of interrupts, unless you remove that cause", "",
		ofSetup(func(s *loopsurvey.Setup, _ []Node) (bool, string) {
			return s.BusyPoll == "without effect" || s.BusyPoll == "stalled", s.Note
		})},
	{"Busy polling did not replace the interrupts of",
		"run `wirepaxos nic tune NIC --busy-poll` there, and start it with --core and " +
			"--busy-poll prefer",
		"the findings about its host may say what the driver refused",
		ofSetup(func(s *loopsurvey.Setup, _ []Node) (bool, string) {
			return s.BusyPoll == "prefer" && s.DeferralNs == 0 ||
				s.BusyPoll == "off" && s.Mode == "zerocopy", ""
		})},
	{"A pinned loop did not have its core to itself on", "remove that cause, and measure again", "",
		ofSetup(func(s *loopsurvey.Setup, _ []Node) (bool, string) {
			return s.NotQuiet != "", s.NotQuiet
		})},
	{"Other threads took the core of",
		"give each loop a core that nothing else uses (--core, and isolcpus at boot)", "",
		ofTime(func(a *loopsurvey.Activity) int64 { return a.OthersNs })},
	{"The hypervisor took the core of", "use dedicated CPUs", "",
		ofTime(stolenNs)},
	{"A signal, page faults or Go's runtime stopped", "start it with --lock-memory and --gc off",
		"free memory on its host, turn swapping off, and measure again",
		ofTime(func(a *loopsurvey.Activity) int64 { return a.RuntimeNs })},
	{"A long pause stopped",
		"unless it was suspended, run `wirepaxos doctor --core N` there; then measure again",
		"see the findings about its host, and measure again", longPause},
	{"Wake-ups or the scheduler delayed",
		"pin each loop to a free core, with --core and --idle spin", "",
		ofSetup(func(s *loopsurvey.Setup, _ []Node) (bool, string) {
			if s.Core < 0 {
				return true, "not pinned"
			}
			return s.Idle != "spin", "idle " + s.Idle
		})},
	{"Frames took the slow path through the kernel to",
		"`wirepaxos admin status` there says how to avoid that, usually by `wirepaxos nic steer`",
		"its NIC does not steer them to one queue, so add --queues 1",
		ofFrames(func(a *loopsurvey.Activity) uint64 { return a.Slow })},
	{"The NIC or the kernel lost packets of",
		"lower the load, or enlarge the NIC's rings with `wirepaxos nic tune NIC --rx-ring N " +
			"--tx-ring N`; for CRC or symbol errors, check the cable",
		"lower the load, or enlarge the NIC's rings with `ethtool -G`; for CRC or symbol errors, " +
			"check the cable", nicLoss},
	{"Pause frames stopped the link of",
		"lower the load, or turn them off with `ethtool -A` and on the switch", "", nicPauses},
	{"Frames were dropped by", "lower the load, or read the reasons in `wirepaxos status` there",
		"lower the load with --steps or --outstanding",
		ofFrames(func(a *loopsurvey.Activity) uint64 { return a.Drops })},
	{"Messages had to be sent again for",
		"unless a node paused or dropped frames, check the links and the switch for loss", "",
		unlessNICLost(ofFrames(func(a *loopsurvey.Activity) uint64 { return a.Retransmissions }))},
	{"The votes of a restarted acceptor were ignored by",
		"read `wirepaxos admin status` there, or with --experiment restart all nodes together",
		"measure again",
		ofFrames(func(a *loopsurvey.Activity) uint64 { return a.IgnoredVotes })},
	{"A restart interrupted", "read its log, and measure again",
		"measure again",
		func(n *Node, _ []Node) (float64, string) { return weightOf(n.Restarted), "" }},
	{"The figures are unknown for",
		"start it before the client, with release 0.7 or later, and let the run end by itself",
		"check the link of its host, and measure again",
		func(n *Node, _ []Node) (float64, string) {
			return weightOf(n.Activity == nil && !n.Restarted && !n.Stopped), ""
		}},
}

func isZeroCopy(n Node) bool { return n.Setup != nil && n.Setup.Mode == "zerocopy" }

func weightOf(hit bool) float64 {
	if hit {
		return 1
	}
	return 0
}

func ofSetup(find func(*loopsurvey.Setup, []Node) (bool, string)) finder {
	return func(n *Node, all []Node) (float64, string) {
		if n.Setup == nil {
			return 0, ""
		}
		hit, evidence := find(n.Setup, all)
		return weightOf(hit), evidence
	}
}

func ofTime(lostNs func(*loopsurvey.Activity) int64) finder {
	return func(n *Node, _ []Node) (float64, string) {
		if n.Activity == nil {
			return 0, ""
		}
		share := shareOf(lostNs(n.Activity), n.Activity.Ns)
		return share * weightOf(share >= minTimeShare), "up to " + percent(share) + " of the time"
	}
}

func ofFrames(counter func(*loopsurvey.Activity) uint64) finder {
	return func(n *Node, _ []Node) (float64, string) {
		if n.Activity == nil {
			return 0, ""
		}
		times := counter(n.Activity)
		share := shareOf(times, n.Activity.Frames)
		return share * weightOf(share >= minFrameShare), grouped(float64(times)) + " times"
	}
}

// stolenNs estimates for how long a hypervisor had a loop's core: from the loop's stalls, or from
// the steal time of its machine.
func stolenNs(a *loopsurvey.Activity) int64 {
	return max(a.HostNs, int64(shareOf(a.StealTicks, a.Ticks)*float64(a.Ns)))
}

// otherLoad finds values that the cluster delivered for other clients.
func otherLoad(n *Node, _ []Node) (float64, string) {
	share := shareOf(n.OtherValues, n.Values+n.OtherValues)
	return share * weightOf(share >= minValueShare), percent(share) + " of the values"
}

// longPause finds a pause that no other warning explains.
func longPause(n *Node, _ []Node) (float64, string) {
	a := n.Activity
	if a == nil {
		return 0, ""
	}
	takenNs := max(a.OthersNs, stolenNs(a), a.RuntimeNs)
	if shareOf(takenNs, a.Ns) >= minTimeShare && takenNs >= a.LongestPauseNs/2 {
		return 0, ""
	}
	ms := float64(a.LongestPauseNs) / 1e6
	return ms * weightOf(shareOf(a.LongestPauseNs, a.Ns) >= minTimeShare), decimals(ms) + " ms"
}

// surveyed is a single run, or a step of a sweep in one round.
type surveyed struct {
	series, load string
	nodes        []Node
	onHosts      bool // by `bench hosts`
}

// surveyed returns the runs of all series.
func (s *Scenario) surveyed() (runs []surveyed) {
	for i := range s.Points {
		p := &s.Points[i]
		isSetup := p.setup != "" && len(s.Sizes) == 0 // else its size may have named it
		onHosts := isSetup || len(s.Hosts) > 0
		for _, nodes := range p.nodesOfRuns() {
			if onHosts && p.setup != "" {
				nodes = asMeant(nodes, len(s.Failovers) > 0)
			}
			runs = append(runs, surveyed{p.Series, p.Config.LoadText(), nodes, onHosts})
		}
	}
	return runs
}

// nodesOfRuns returns the nodes of each run, or those of the point if its runs have none.
func (p *Point) nodesOfRuns() (all [][]Node) {
	for i := range p.Runs {
		if nodes := p.Runs[i].Nodes; nodes != nil {
			all = append(all, nodes)
		}
	}
	if all == nil {
		return [][]Node{p.Nodes}
	}
	return all
}

// asMeant hides from the warnings what `bench hosts` has done on purpose: that a set-up does not
// poll, and the effects of the kills of a leader.
func asMeant(nodes []Node, withKills bool) (meant []Node) {
	for _, n := range nodes {
		if n.Setup != nil && n.Setup.BusyPoll == "off" {
			n.Setup = new(*n.Setup)
			n.Setup.BusyPoll = ""
		}
		if withKills && n.Restarted {
			continue
		}
		if withKills && n.Activity != nil {
			n.Activity, n.Elected = new(*n.Activity), false
			n.Activity.Retransmissions, n.Activity.IgnoredVotes = 0, 0
		}
		meant = append(meant, n)
	}
	return meant
}

// hit is a cause at one node.
type hit struct {
	name, evidence string
	weight         float64
}

// warning is the sentence about one cause.
type warning struct {
	text   string
	series []string // that it hit
}

// warningsOf returns a warning for each cause that hit any of the runs.
func warningsOf(runs []surveyed) (all []warning) {
	for _, c := range causes {
		var hits []hit
		var spoiled []surveyed
		var series []string
		for _, r := range runs {
			before := len(hits)
			for i := range r.nodes {
				if weight, evidence := c.find(&r.nodes[i], r.nodes); weight > 0 {
					hits = append(hits, hit{r.nodes[i].name(), evidence, weight})
				}
			}
			if len(hits) > before {
				spoiled, series = append(spoiled, r), addNew(series, r.series)
			}
		}
		if len(hits) > 0 {
			fix := withInterface(c.fix, spoiled)
			if !slices.ContainsFunc(spoiled, func(r surveyed) bool { return !r.onHosts }) {
				fix = cmp.Or(c.hostsFix, fix)
			}
			text := fmt.Sprintf("%s %s%s: %s.", c.what, listHits(hits), when(spoiled, runs), fix)
			all = append(all, warning{text, series})
		}
	}
	return all
}

// withInterface puts the interface's name into the commands of a fix, if all nodes have the same.
func withInterface(fix string, runs []surveyed) string {
	var names []string
	for _, r := range runs {
		for _, n := range r.nodes {
			if n.Setup != nil {
				names = addNew(names, n.Setup.Interface)
			}
		}
	}
	if len(names) != 1 || names[0] == "" {
		return fix
	}
	return strings.ReplaceAll(fix, "tune NIC", "tune "+names[0])
}

// maxLoads is the number of loads that a warning lists.
const maxLoads = 3

// when says which runs were spoiled, or returns "" if all runs of their series were.
func when(spoiled, runs []surveyed) string {
	var loads []string
	for _, r := range spoiled {
		loads = addNew(loads, r.load)
	}
	all := 0
	for _, r := range runs {
		if slices.ContainsFunc(spoiled, func(s surveyed) bool { return s.series == r.series }) {
			all++
		}
	}
	switch {
	case len(spoiled) == all:
		return ""
	case len(loads) > maxLoads:
		return fmt.Sprintf(", in %d of %d runs", len(spoiled), all)
	}
	return ", with " + strings.Join(loads, ", ")
}

// listHits names each node once, with its worst evidence. The worst node is the first.
func listHits(hits []hit) string {
	slices.SortStableFunc(hits, func(a, b hit) int { return cmp.Compare(b.weight, a.weight) })
	seen := map[string]bool{}
	hits = slices.DeleteFunc(hits, func(h hit) (again bool) {
		again, seen[h.name] = seen[h.name], true
		return again
	})
	names := make([]string, len(hits))
	for i, h := range hits {
		names[i] = h.name
		switch {
		case h.evidence == "" || i+1 < len(hits) && hits[i+1].evidence == h.evidence:
		case i > 0 && hits[i-1].evidence == h.evidence:
			names[i] += " (each: " + h.evidence + ")"
		default:
			names[i] += " (" + h.evidence + ")"
		}
	}
	return strings.Join(names, ", ")
}

// Warnings says what spoiled the runs of a client's files, in one sentence for each cause.
func (s *Scenario) Warnings() (lines []string) {
	for _, w := range warningsOf(s.surveyed()) {
		lines = append(lines, s.prefixFor(w.series)+w.text)
	}
	return append(lines, s.clientWarnings()...)
}

// prefixFor names the series that a sentence is about, unless it is about all.
func (s *Scenario) prefixFor(series []string) string {
	if len(series) == len(s.bySeries()) {
		return ""
	}
	return strings.Join(series, ", ") + ": "
}
