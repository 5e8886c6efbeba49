package hosts

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/bench/rig"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// Each host runs one process with one loop, so it needs one queue, and no NIC needs a steering
// rule. Nodes share a loop only if there are too few hosts:
//
//   - Replica 1 has the first host to itself, and leads. So all its frames cross the wire.
//   - The client is on the last host, and from three hosts on has that to itself.
//   - The followers divide the hosts between those two, or with two hosts join the client.
//   - A host that is left over runs a learner.

// Counts of hosts and replicas.
const (
	minHosts      = 2
	minReplicas   = 3
	hostsForRoles = 6 // three acceptors, a proposer, a learner and the client, as in Kernel Paxos
)

// leaderID is the replica that shall lead.
const leaderID = 1

// separatesRoles reports whether each role has a host of its own, in place of replicas.
func (c *Config) separatesRoles() bool { return c.Replicas == 0 && len(c.Hosts) == hostsForRoles }

// replicas returns the number of replicas: by default the largest odd one that leaves the client a
// host.
func (c *Config) replicas() int {
	if c.Replicas != 0 {
		return c.Replicas
	}
	return min(max((len(c.Hosts)-2)|1, minReplicas), paxos.MaxAcceptors)
}

func (c *Config) checkLayout() error {
	switch maxHosts := rig.MaxLearners + 1; {
	case len(c.Hosts) < minHosts:
		return fmt.Errorf("one host has no network to measure: name %d or more, or run `wirepaxos "+
			"bench demo` on it", minHosts)
	case len(c.Hosts) > maxHosts:
		return fmt.Errorf("%d hosts: want at most %d, since each but the client's has a learner",
			len(c.Hosts), maxHosts)
	case c.replicas() < minReplicas || c.replicas() > paxos.MaxAcceptors:
		return fmt.Errorf("--replicas %d: want %d to %d", c.Replicas, minReplicas,
			paxos.MaxAcceptors)
	case c.Kills > 0 && c.separatesRoles():
		return fmt.Errorf("--kills: %d hosts run a single proposer, and nobody could take over: add "+
			"--replicas 5", hostsForRoles)
	}
	return nil
}

// layOut sets the layout and the numbers of roles.
func (c *Config) layOut(config *rig.Config) {
	if c.separatesRoles() {
		config.Layout = rig.LayoutProcessPerRole
		return
	}
	config.Layout, config.Acceptors = rig.LayoutReplicas, c.replicas()
	config.Learners = max(c.replicas(), len(c.Hosts)-1)
}

// hostsOfNodes returns the index of the host for each of so many nodes, of which the last is the
// client. The indexes ascend.
func hostsOfNodes(nodes, hosts int) []int {
	hostOf := make([]int, nodes)
	between := max(hosts-2, 1)
	for i := 1; i < nodes-1; i++ {
		hostOf[i] = 1 + (i-1)*between/(nodes-2)
	}
	hostOf[nodes-1] = hosts - 1
	return hostOf
}

// assignNodes gives each host its nodes of a plan.
func (m *measurement) assignNodes(p *rig.Plan) {
	for i, at := range hostsOfNodes(len(p.File.Nodes), len(m.hosts)) {
		m.hosts[at].nodes = append(m.hosts[at].nodes, p.File.Nodes[i])
	}
}

// hostOf returns the host of a node of the plan.
func (m *measurement) hostOf(id paxos.NodeID) *host {
	isNode := func(n cluster.Node) bool { return paxos.NodeID(n.ID) == id }
	runsIt := func(h *host) bool { return slices.ContainsFunc(h.nodes, isNode) }
	return m.hosts[slices.IndexFunc(m.hosts, runsIt)]
}

// role names the nodes of a host as a result does: "replica 2 + replica 3 + client 4".
func (h *host) role() string {
	var names []string
	for _, n := range h.nodes {
		names = append(names, fmt.Sprint(n.Roles, " ", n.ID))
	}
	return strings.Join(names, " + ")
}

// runs reports whether any node of the host has a role.
func (h *host) runs(role cluster.Roles) bool {
	for _, n := range h.nodes {
		if n.Roles.Has(role) {
			return true
		}
	}
	return false
}

// ids returns the nodes of the host for --id. The client comes first, as its command needs it.
func (h *host) ids() string {
	var ids []string
	for _, n := range h.nodes {
		if n.Roles.Has(cluster.Client) {
			ids = append([]string{fmt.Sprint(n.ID)}, ids...)
		} else {
			ids = append(ids, fmt.Sprint(n.ID))
		}
	}
	return strings.Join(ids, ",")
}

// floorLegend explains the floor beside the layout.
func (c *Config) floorLegend() string {
	if c.separatesRoles() {
		return "The floor sends the same bytes with no protocol. It takes three hops, and the " +
			"separate roles take four."
	}
	return "The floor sends the same bytes over the same hops with no protocol."
}

// noteLayout says what a layout with shared loops measures.
func (m *measurement) noteLayout() {
	first, last := m.hosts[0], m.hosts[len(m.hosts)-1]
	if len(last.nodes) > 1 {
		m.note("Only the leader runs on host %s, so all its frames cross the wire. A follower on "+
			"host %s answers the client, so a value crosses the wire twice, and not three times as "+
			"with more hosts.", first.name, last.name)
	}
}
