package screen

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// Cluster summarizes the status of all processes of one group.
type Cluster struct {
	Cluster string `json:"cluster"`
	Group   uint16 `json:"group"`

	Verdict  control.Verdict `json:"verdict"`            // as in `admin status`
	Headline string          `json:"headline,omitempty"` // the sentence that follows it there
	Trouble  []Trouble       `json:"trouble"`            // health warnings

	Leader  paxos.NodeID `json:"leader"` // 0: none of these processes leads
	Ballot  string       `json:"ballot,omitempty"`
	SinceS  float64      `json:"since_s"` // since leadership changed last
	Voting  int          `json:"voting"`  // acceptors, as the leader sees them
	Members int          `json:"members"` // acceptors that should vote
	Values  float64      `json:"values_per_s"`

	// Commit is nil if the leader has committed nothing since the earlier answers.
	Commit *Commit `json:"commit,omitempty"`

	Nodes []Node `json:"nodes"`
	Loops []Loop `json:"loops,omitempty"`
	Links []Link `json:"links,omitempty"`
}

// Commit is the commit latency at the leader: from the proposal of an instance until it is chosen.
type Commit struct {
	MeanS float64 `json:"mean_s"`
	// P99BelowS is an upper bound on the 99th percentile, and at most twice that.
	P99BelowS float64 `json:"p99_below_s"`
}

// Link is the link from a process to one that it has sent frames to.
type Link struct {
	Source string `json:"source"`
	control.PeerStatus
}

// Trouble is a health warning from one or more processes.
type Trouble struct {
	Sources []string `json:"sources"`
	Text    string   `json:"text"`
}

// Node is a role of a node, and the process that it runs in.
type Node struct {
	ID     paxos.NodeID   `json:"id"`
	Role   string         `json:"role"`
	State  string         `json:"state"`
	At     paxos.Instance `json:"at"`     // the instance that it has reached
	Behind paxos.Instance `json:"behind"` // instances above that it knows of
	Rate   float64        `json:"per_s"`  // instances chosen or accepted, values delivered

	Source string `json:"source"`
	// Busy estimates the share of a core that the loop's work took.
	Busy float64 `json:"busy"`
	// BusyTime is the share of the time in cycles that found work, as in the result of a run. It
	// includes the time for which the loop waited for its core in those cycles.
	BusyTime float64 `json:"busy_time"`
	Cores    float64 `json:"cores"` // that the process used
	Drops    float64 `json:"drops_per_s"`
}

// Clusters aggregates answers, one Cluster for each group. Rates are those since earlier answers of
// the same processes. Processes that do not answer become warnings of an unnamed Cluster.
func Clusters(earlier, now []control.ProcessAnswer) []*Cluster {
	var all []*Cluster
	answers := map[*Cluster][]control.ProcessAnswer{}
	for _, a := range now {
		name, group := "", uint16(0)
		if a.Status != nil {
			name, group = a.Status.Cluster, a.Status.Group
		}
		i := slices.IndexFunc(all,
			func(c *Cluster) bool { return c.Cluster == name && c.Group == group })
		if i < 0 {
			i, all = len(all), append(all, &Cluster{Cluster: name, Group: group})
		}
		if a.Status == nil {
			all[i].addWarning(a.Socket, a.Error)
			continue
		}
		all[i].add(&a, since(earlier, &a))
		answers[all[i]] = append(answers[all[i]], a)
	}
	for _, c := range all {
		c.Verdict, c.Headline = control.Judge(answers[c])
		slices.SortStableFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
		slices.SortStableFunc(c.Loops,
			func(a, b Loop) int { return slices.Compare(a.Nodes, b.Nodes) })
	}
	slices.SortFunc(all, func(a, b *Cluster) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Group, b.Group))
	})
	return all
}

// since returns the earlier status of a process, or the present one if there is none.
func since(earlier []control.ProcessAnswer, a *control.ProcessAnswer) *control.Status {
	for _, e := range earlier {
		if s := e.Status; s != nil && e.Socket == a.Socket && s.Group == a.Status.Group &&
			s.Incarnation == a.Status.Incarnation {
			return s
		}
	}
	return a.Status
}

// addWarning adds a health warning, and merges duplicates.
func (c *Cluster) addWarning(source, text string) {
	for i := range c.Trouble {
		if t := &c.Trouble[i]; t.Text == text {
			t.Sources = append(t.Sources, source)
			return
		}
	}
	c.Trouble = append(c.Trouble, Trouble{[]string{source}, text})
}

// add adds the status of a process.
func (c *Cluster) add(a *control.ProcessAnswer, before *control.Status) {
	s := a.Status
	for _, text := range s.Trouble {
		c.addWarning(a.Socket, text)
	}
	for _, p := range s.Peers {
		if p.Sent > 0 {
			c.Links = append(c.Links, Link{a.Socket, p})
		}
	}
	seconds := s.UptimeS - before.UptimeS
	rate := func(now, before uint64) float64 {
		if seconds <= 0 || now < before {
			return 0
		}
		return float64(now-before) / seconds
	}
	one := Node{Source: a.Socket, Drops: rate(s.Usage.Drops, before.Usage.Drops),
		Cores: rate(uint64(s.Usage.CPUNs), uint64(before.Usage.CPUNs)) / 1e9}
	if cycles := s.Loop.Cycles - before.Loop.Cycles; cycles > 0 {
		// A loop that sleeps wakes up for work: nearly each of its few cycles finds some.
		one.Busy = float64(s.Loop.BusyCycles-before.Loop.BusyCycles) / float64(cycles) *
			min(1, one.Cores)
	}
	one.BusyTime = min(1, rate(uint64(s.Loop.BusyNs), uint64(before.Loop.BusyNs))/1e9)
	put := func(id paxos.NodeID, role, state string, at, high paxos.Instance, rate float64) {
		one.ID, one.Role, one.State, one.Rate = id, role, state, rate
		one.At, one.Behind = at, max(at, high)-at
		c.Nodes = append(c.Nodes, one)
	}
	for i, r := range s.Acceptors {
		put(r.ID, "acceptor", choose(r.Votes, "votes", "does not vote"), r.High, r.High,
			rate(r.Counters.Accepts, before.Acceptors[i].Counters.Accepts))
	}
	for i, r := range s.Proposers {
		c.lead(&r, &before.Proposers[i])
		state := fmt.Sprintf("follows %d", r.Leader)
		if r.Leads || r.Leader == 0 {
			state = choose(r.Leads, "leads", "finds no leader")
		}
		put(r.ID, "proposer", state, r.Chosen, r.Next,
			rate(r.Counters.Chosen, before.Proposers[i].Counters.Chosen))
	}
	for i, r := range s.Learners {
		values := rate(r.Counters.Delivered, before.Learners[i].Counters.Delivered)
		c.Values = max(c.Values, values)
		state := choose(r.Stuck, "is stuck", choose(r.Behind, "takes state", "delivers"))
		put(r.ID, "learner", state, r.Watermark, r.High, values)
	}
	for i, r := range s.Clients {
		put(r.ID, "client", choose(r.Stopped, "has stopped", "submits"), 0, 0,
			rate(r.Counters.Delivered, before.Clients[i].Counters.Delivered))
	}
	c.addLoops(a, before, rate)
}

func choose(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// lead notes who leads. Of two proposers that say so, the one that began last is right.
func (c *Cluster) lead(p, before *control.ProposerStatus) {
	if c.Leader != 0 && (!p.Leads || p.SinceS > c.SinceS) {
		return
	}
	c.SinceS = p.SinceS
	if !p.Leads {
		return
	}
	c.Leader, c.Ballot = p.ID, p.Ballot
	c.Voting, c.Members = 0, 0
	c.Commit = commitSince(before, p)
	for _, m := range p.Members.Acceptors {
		if m.Votes {
			c.Voting++
		}
		if m.Seat != 0 {
			c.Members++
		}
	}
}

// commitSince returns the latency of the instances that a proposer has committed between two
// answers, or nil if there are none.
func commitSince(before, now *control.ProposerStatus) *Commit {
	var count uint64
	for below, n := range now.Took {
		count += n - before.Took[below]
	}
	if count == 0 {
		return nil
	}
	c := &Commit{MeanS: float64(now.TookSum-before.TookSum) / float64(count) / 1e9}
	var faster uint64
	for _, below := range slices.Sorted(maps.Keys(now.Took)) {
		faster += now.Took[below] - before.Took[below]
		if 100*faster >= 99*count {
			c.P99BelowS = float64(below) / 1e9
			break
		}
	}
	return c
}
