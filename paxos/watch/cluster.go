package watch

import (
	"cmp"
	"fmt"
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

	Nodes []Node `json:"nodes"`
	Links []Link `json:"links,omitempty"`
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

	Source string  `json:"source"`
	Busy   float64 `json:"busy"`  // share of the time in which the loop worked
	Cores  float64 `json:"cores"` // that the process used
	Drops  float64 `json:"drops_per_s"`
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
		c.lead(&r)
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
}

func choose(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// lead notes who leads. Of two proposers that say so, the one that began last is right.
func (c *Cluster) lead(p *control.ProposerStatus) {
	if c.Leader != 0 && (!p.Leads || p.SinceS > c.SinceS) {
		return
	}
	c.SinceS = p.SinceS
	if !p.Leads {
		return
	}
	c.Leader, c.Ballot, c.Voting, c.Members = p.ID, p.Ballot, 0, 0
	for _, m := range p.Members.Acceptors {
		if m.Votes {
			c.Voting++
		}
		if m.Seat != 0 {
			c.Members++
		}
	}
}
