package rig

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

// Plan is a cluster on one machine: its nodes, and which of them share a process, a host and a
// core.
type Plan struct {
	Config Config
	File   *cluster.File // without addresses until the cluster is started
	Client uint16        // the client's node
	Layout string        // never LayoutAuto
	procs  []proc
	hosts  []netlab.HostSpec
}

// proc is the nodes of one endpoint.
type proc struct {
	nodes []uint16
	host  int // index into Plan.hosts
	queue int
	core  int
	cores []int // of the loops of several groups; nil: core
}

// Plan lays the cluster out, or rejects an invalid Config. An error begins with the name of the
// flag that wirepaxos has for the field. Acceptors are nodes 1, 2, …; then come proposers,
// learners, the client and the spare acceptors.
func (c Config) Plan() (*Plan, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	if err := c.Load.Check(); err != nil {
		return nil, err
	}
	c.Layout = c.layout()
	if c.Layout == LayoutReplicas {
		c.Proposers, c.Learners = max(c.Proposers, c.Acceptors), max(c.Learners, c.Acceptors)
	}
	if err := c.Strikes.check(&c); err != nil {
		return nil, err
	}
	f := cluster.New()
	f.Name, f.MTU, f.Encrypt = "demo", c.frameBytes(), c.Encrypted
	f.Transport, f.Batch, f.Idle, f.Storage = c.Transport, c.Batch, c.Idle, c.Storage
	f.Timing.LeaderTimeout, f.Timing.Heartbeat = c.LeaderTimeout, c.Heartbeat
	if err := f.SetMulticast(c.Multicast); err != nil {
		return nil, err
	}
	if c.Transport == cluster.TransportAFXDP {
		f.Link = c.Link
	}
	p := &Plan{Config: c, File: f, Layout: c.Layout}
	acceptors, others, spares := p.addNodes()
	if c.PathNode < 0 || c.PathNode > len(f.Nodes) {
		return nil, fmt.Errorf("link-node %d: want a node from 1 to %d", c.PathNode, len(f.Nodes))
	}
	if c.Groups > 1 {
		p.setGroups(c.Groups)
	}
	if err := p.arrange(acceptors, others, spares); err != nil {
		return nil, err
	}
	pin(p)
	c.Load.raiseMaxValue(f)
	return p, nil
}

// layout returns c.Layout, with LayoutAuto resolved to a concrete layout.
func (c *Config) layout() string {
	switch {
	case c.Layout != LayoutAuto:
		return c.Layout
	case c.Strikes.Any():
		return LayoutReplicas
	case c.coresFor(max(c.Groups, 1)*(c.Acceptors+c.Spares+c.Proposers+c.Learners+1)) != nil:
		return LayoutProcessPerRole
	case c.Transport == cluster.TransportMem: // no replica has a process of its own
		return LayoutPacked
	}
	return LayoutReplicas
}

// addNodes adds the nodes to the file. In layouts that merge roles, acceptors also lists the
// learners that share the acceptors' loop. Each spare has a process of its own.
func (p *Plan) addNodes() (acceptors, others, spares []uint16) {
	c, f := &p.Config, p.File
	add := func(r cluster.Roles, list *[]uint16) {
		id := uint16(len(f.Nodes) + 1)
		f.Nodes = append(f.Nodes, cluster.NewNode(id, r))
		*list = append(*list, id)
	}
	voter, proposers, learners := cluster.Acceptor, c.Proposers, c.Learners
	if p.Layout == LayoutReplicas {
		voter, proposers, learners = cluster.Replica, proposers-c.Acceptors, learners-c.Acceptors
	}
	for range c.Acceptors {
		add(voter, &acceptors)
	}
	merged := p.Layout == LayoutPacked || p.Layout == LayoutProposersApart
	if merged {
		// An acceptor and a learner that share a loop are one node: an Accept for both crosses the
		// wire once.
		for i := range c.Learners {
			if i < len(acceptors) {
				f.Nodes[acceptors[i]-1].Roles |= cluster.Learner
			} else {
				add(cluster.Learner, &acceptors)
			}
		}
	}
	for range proposers {
		add(cluster.Proposer, &others)
	}
	if !merged {
		for range learners {
			add(cluster.Learner, &others)
		}
	}
	add(cluster.Client, &others)
	p.Client = others[len(others)-1]
	for range c.Spares {
		add(cluster.Acceptor, &spares)
		f.Nodes[len(f.Nodes)-1].Spare = true
	}
	return acceptors, others, spares
}

// setGroups configures n groups. On raw Ethernet each gets its own EtherType: first the two IEEE
// 802 local experimental ones, then others that are unused in a lab.
func (p *Plan) setGroups(n int) {
	const further = 0x9A00
	var groups, etherTypes []uint16
	for i := range n {
		groups, etherTypes = append(groups, uint16(i+1)), append(etherTypes, further+uint16(i))
	}
	copy(etherTypes, []uint16{0x88B5, 0x88B6})
	p.File.SetGroups(groups...)
	if p.File.Transport == cluster.TransportAFXDP && p.File.Link == cluster.LinkEthernet {
		p.File.EtherTypes = etherTypes
	}
}

// arrange groups nodes into processes and processes into hosts.
func (p *Plan) arrange(acceptors, others, spares []uint16) error {
	single := func(ids []uint16) {
		for _, id := range ids {
			p.procs = append(p.procs, proc{nodes: []uint16{id}})
		}
	}
	perHost := 1
	switch p.Layout {
	case LayoutPacked:
		p.procs = []proc{{nodes: acceptors}, {nodes: others}}
		if last := len(others) - 1; p.Config.ClientApart {
			p.procs = []proc{{nodes: acceptors}, {nodes: others[:last]}, {nodes: others[last:]}}
		}
	case LayoutProposersApart:
		p.procs = []proc{{nodes: acceptors}}
		single(others)
	case LayoutProcessPerRole, LayoutReplicas:
		single(acceptors)
		single(others)
	case LayoutSharedNIC:
		if p.File.Transport != cluster.TransportAFXDP {
			return fmt.Errorf("layout %s is about queues of a NIC, which only AF_XDP binds: "+
				"use transport afxdp", LayoutSharedNIC)
		}
		perHost = 2
		single(acceptors)
		single(others)
	default:
		return fmt.Errorf("layout %s does not exist: %s", p.Layout, layouts)
	}
	single(spares)
	p.assignHosts(perHost)
	if p.Config.Stranger > 0 {
		p.hosts = append(p.hosts, netlab.HostSpec{Name: attackerHost, Hears: true})
	}
	return nil
}

// assignHosts gives each process a place on a host, with a queue for each group.
func (p *Plan) assignHosts(perHost int) {
	groups := len(p.File.AllGroups())
	for i := range p.procs {
		q := &p.procs[i]
		q.host, q.queue = i/perHost, i%perHost*groups
		if q.queue == 0 {
			p.hosts = append(p.hosts, netlab.HostSpec{Name: fmt.Sprintf("h%d", q.host+1)})
		}
		host := &p.hosts[q.host]
		if p.File.Transport != cluster.TransportAFXDP {
			host.Queues = 1
			continue
		}
		host.Queues += groups
		switch {
		case groups > 1 && q.queue == 0:
			p.steerGroups(host)
		case groups == 1 && q.queue > 0:
			host.Steer = append(host.Steer, steerTo(p.File.Link, q.nodes[0], q.queue))
		}
	}
}

// steerGroups steers each group to its queue, as `wirepaxos nic steer` tells a NIC to: by its UDP
// port, or by its EtherType. On a host with two processes, the first receives the frames and
// forwards those of the second.
func (p *Plan) steerGroups(host *netlab.HostSpec) {
	// Offsets of the EtherType and the UDP destination port in a frame.
	const etherType, udpPort = 12, 14 + 20 + 2
	for i := 1; i < len(p.File.Groups); i++ {
		rule := netlab.Rule{Offset: udpPort, Queue: i,
			Bytes: binary.BigEndian.AppendUint16(nil, p.File.UDPPort+uint16(i))}
		if p.File.Link == cluster.LinkEthernet {
			rule.Offset = etherType
			rule.Bytes = binary.BigEndian.AppendUint16(nil, p.File.EtherTypes[i])
		}
		host.Steer = append(host.Steer, rule)
	}
}

// steerTo is an ntuple rule of a NIC: frames whose header names the node go to the queue of its
// process. Only the lab's switch needs it: elsewhere a process forwards its sibling's frames.
func steerTo(link cluster.Link, node uint16, queue int) netlab.Rule {
	offset := 14 + paxos.DestinationOffset
	if link == cluster.LinkUDP4 {
		offset += 20 + 8
	}
	return netlab.Rule{Offset: offset, Bytes: []byte{byte(node)}, Queue: queue}
}

// coresFor returns a core for each loop, or nil if there are too few. One more must be left for the
// threads that write logs, and one for an attacker.
func (c *Config) coresFor(loops int) []int {
	cores, busy := c.Cores, loops
	if cores == nil { // a lab has only veths
		cores = topology.Choose(topology.Usable(dataplane.Cores()), topology.NoNode)
	}
	if c.Storage == cluster.StorageWAL {
		busy++
	}
	if c.Stranger > 0 {
		busy++
	}
	if len(cores) < busy {
		return nil
	}
	return cores[:loops]
}

// pin gives each loop of the plans a core of its own, if the first plan's Config has enough.
// Otherwise loops share the cores, and sleep when there is nothing to do.
func pin(plans ...*Plan) {
	var loops []*proc // a process appears once for each group
	for _, p := range plans {
		for range p.File.AllGroups() {
			for i := range p.procs {
				p.procs[i].core, p.procs[i].cores = dataplane.NoCore, nil
				loops = append(loops, &p.procs[i])
			}
		}
	}
	for i, core := range plans[0].Config.coresFor(len(loops)) {
		q := loops[i]
		q.cores = append(q.cores, core)
		q.core = q.cores[0]
	}
}

// SideBySide adjusts the plans of clusters that run concurrently. Each becomes a separate group,
// and either every process gets its own core or none does.
func SideBySide(plans []*Plan) error {
	if len(plans) < 2 {
		return nil
	}
	for g, p := range plans {
		p.File.Group = uint16(g + 1)
	}
	pin(plans...)
	return nil
}

// address assigns the nodes' addresses: lab hosts, memory endpoints, or UDP ports of 127.0.0.1. The
// ports count up from loopback, one per process and group.
func (p *Plan) address(hosts []netlab.Host, loopback uint16) error {
	groups := len(p.File.AllGroups())
	for i, q := range p.procs {
		for _, id := range q.nodes {
			n := &p.File.Nodes[id-1]
			n.Core = q.core
			if len(p.File.Groups) > 0 {
				n.Cores = q.cores
			}
			switch {
			case p.File.Transport == cluster.TransportMem:
				n.Endpoint = fmt.Sprintf("p%d", q.nodes[0])
			case hosts == nil:
				n.IP, n.Port = netip.AddrFrom4([4]byte{127, 0, 0, 1}), loopback+uint16(i*groups)
			default:
				h := hosts[q.host]
				n.IP, n.Host = h.IP, h.Name
				if p.File.Transport == cluster.TransportAFXDP {
					n.Interface, n.MAC, n.Queue = h.Interface, cluster.MAC(h.MAC), q.queue
				}
			}
		}
	}
	return p.File.Validate()
}

// Place puts the nodes of a plan with a process for each on machines, which have a core each.
// hostOf has the index of each node's machine. The nodes of one machine share a process, which the
// caller starts there.
func (p *Plan) Place(hosts []netlab.Host, cores, hostOf []int) error {
	for i := range p.procs {
		p.procs[i].host, p.procs[i].core = hostOf[i], cores[hostOf[i]]
	}
	return p.address(hosts, 0)
}

func (p *Plan) write(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := p.File.KeepIdentities(p.stateIn(dir)); err != nil {
		return err
	}
	if p.Config.keyed() {
		if err := p.WriteKeys(dir, seal.Keys{seal.NewKey()}); err != nil {
			return err
		}
	}
	return os.WriteFile(FileIn(dir), p.File.Encode(), 0o600)
}

// FileIn returns the cluster file of the cluster that was written into dir.
func FileIn(dir string) string { return filepath.Join(dir, "cluster.toml") }

// stateIn returns the state directory of all nodes.
func (p *Plan) stateIn(dir string) string {
	return cmp.Or(p.Config.StateDir, filepath.Join(dir, "state"))
}

// Hosts are the hosts of the lab that the cluster needs.
func (p *Plan) Hosts() []netlab.HostSpec { return p.hosts }

// String says which nodes share a process and a core, a line for each process.
func (p *Plan) String() string {
	var parts []string
	for _, q := range p.procs {
		var names []string
		for _, id := range q.nodes {
			name := fmt.Sprintf("%v %d", p.File.Nodes[id-1].Roles, id)
			if p.File.Nodes[id-1].Spare {
				name = "spare " + name
			}
			names = append(names, name)
		}
		part := strings.Join(names, " + ")
		switch {
		case q.core != dataplane.NoCore && len(p.File.Groups) > 0:
			part += fmt.Sprintf(" on cores %v", q.cores)
		case q.core != dataplane.NoCore:
			part += fmt.Sprintf(" on core %d", q.core)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "\n  ")
}
