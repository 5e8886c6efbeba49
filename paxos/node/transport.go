package node

import (
	"maps"
	"math"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/pool"
	"wirepaxos/paxos/internal/thrifty"
	"wirepaxos/paxos/paths"
	"wirepaxos/paxos/seal"
)

// transport is the part of a Node below the roles. It packs messages into frames, validates and
// forwards received frames, and runs the links to other hosts. It has no access to a role.
type transport struct {
	id            identity
	now           paxos.Time // of this cycle
	mtu           int
	oneMessage    bool // a frame has one message
	voteDelay     paxos.Time
	leaderTimeout paxos.Time // of the cluster file
	retry         paxos.Time // likewise
	thrifty       thrifty.Policy

	local      []paxos.NodeID
	joinEpochs []paxos.Epoch // of the local nodes' acceptors
	here       paxos.NodeSet // the local nodes
	ports      []*lane

	// By node.
	roles  [paxos.MaxNodes]cluster.Roles
	routes [paxos.MaxNodes]route

	// By process; multicastStream is the stream to the group's address.
	streams [paxos.MaxNodes]stream
	senders [paxos.MaxNodes]sender
	links   linkSet

	builders   [][paxos.MaxNodes]builder // by index of the sender in local, and by destination
	fanouts    [][fanoutsKept]fanout     // by index of the sender; nil: nodes share no frames
	reach      reach
	paths      paths.Table
	pieces     paths.Pieces
	openFrames []*builder
	pool       *pool.Pool // nil: each role and each frame has its own copy of a value
	lastTail   tail
	guard      *seal.Guard // nil: frames are not authenticated

	random     func() uint64 // Config.Draw
	superseded func()        // see answerChallenge
	notice     func(Notice)
	counters   *control.Counters
}

// identity identifies this process in frame headers.
type identity struct {
	cluster     paxos.Cluster
	group       paxos.Group
	incarnation paxos.Incarnation
	settings    paxos.Settings
	process     paxos.NodeID // the lowest node id of its endpoint
}

// route says how a node is reached.
type route struct {
	lane      *lane // nil: the node is local or unreachable
	peer      dataplane.Peer
	multicast dataplane.Peer // reaches it and others at once; NoPeer: there is none
	forward   bool           // frames for it that arrive here are forwarded: it is on this host
	ring      bool           // as in Way
	process   paxos.NodeID   // the lowest node id of its process
	link      *peer          // nil: there is no port, or it is a memory ring
}

// init sets up the local side. resume is called when backpressure from a link ends.
func (t *transport) init(c *Config, counters *control.Counters, resume func()) {
	f := c.File
	*t = transport{
		id: identity{cluster: paxos.Cluster(f.Cluster), group: paxos.Group(f.Group),
			settings: paxos.Settings(f.Settings()), incarnation: paxos.Incarnation(c.Draw())},
		now: c.Now, mtu: c.MTU, oneMessage: f.Batch == cluster.BatchOff, voteDelay: c.VoteDelay,
		leaderTimeout: paxos.Time(f.Timing.LeaderTimeout), retry: paxos.Time(f.Timing.Retry),
		links:  linkSet{due: math.MaxInt64, probe: make([]byte, c.MTU), resume: resume},
		paths:  paths.NewTable(c.MTU, paxos.Time(f.Timing.Retry)),
		pieces: paths.NewPieces(c.MTU),
		random: c.Draw, notice: c.Notice, counters: counters,
	}
	for _, port := range c.Ports {
		t.ports = append(t.ports, newLane(port, c.MTU))
	}
	for _, id := range c.Nodes {
		t.local, t.joinEpochs = append(t.local, paxos.NodeID(id)), append(t.joinEpochs, 0)
		t.here |= paxos.SetOf(paxos.NodeID(id))
	}
}

// connect sets up the routes to all other nodes. t.guard and the incarnation must be final.
func (t *transport) connect(c *Config) {
	t.addPool(c)
	delay := c.Patience
	if t.oneMessage {
		delay = 0
	}
	t.thrifty = thrifty.New(nodeSet(c.File.Acceptors()), nodeSet(c.File.Learners()), t.here, delay,
		&t.links.table)
	t.links.spare = spareWays(c)
	t.fillRoutes(c)
	t.makeBuilders(c.File)
	t.initRoaming(c.File.LinkLayer() == cluster.LinkEthernet)
}

// spareWays returns the ways that lead to no endpoint of the file.
func spareWays(c *Config) (spare []Way) {
	rest := maps.Clone(c.Ways)
	for _, e := range c.File.Endpoints() {
		delete(rest, e.Key)
	}
	for _, key := range slices.Sorted(maps.Keys(rest)) {
		spare = append(spare, Way{Peer: rest[key].Peer, Multicast: true})
	}
	return spare
}

func nodeSet(nodes []cluster.Node) (set paxos.NodeSet) {
	for _, node := range nodes {
		set |= paxos.SetOf(paxos.NodeID(node.ID))
	}
	return set
}

// fillRoutes fills the tables of routes and roles.
func (t *transport) fillRoutes(c *Config) {
	for _, e := range c.File.Endpoints() {
		r := route{process: paxos.NodeID(e.Nodes[0].ID)}
		if e.Has(c.Nodes[0]) {
			t.id.process = r.process
		}
		if way, ok := c.Ways[e.Key]; ok {
			r = t.routeBy(c, way, r.process)
		}
		var nodes paxos.NodeSet
		var roles cluster.Roles
		for _, node := range e.Nodes {
			nodes, roles = nodes|paxos.SetOf(paxos.NodeID(node.ID)), roles|node.Roles
		}
		if r.lane != nil && !r.ring {
			t.paths.Watch(nodes)
			r.link = t.addPeer(c, &r, nodes, roles)
			r.link.key = e.Key
		}
		for _, node := range e.Nodes {
			t.roles[node.ID], t.routes[node.ID] = node.Roles, r
		}
	}
}

// routeBy returns the route to a process, without a link.
func (t *transport) routeBy(c *Config, way Way, process paxos.NodeID) route {
	r := route{lane: t.ports[way.Port], peer: way.Peer, multicast: dataplane.NoPeer,
		forward: way.Forward, ring: way.Ring, process: process}
	if peer, ok := c.Multicast[way.Port]; ok && way.Multicast {
		r.multicast = peer
	}
	if way.Forward {
		r.lane.forwarders |= 1 << way.Peer
	}
	return r
}

// makeBuilders creates a builder for each destination, and the fanouts if nodes may share frames.
func (t *transport) makeBuilders(f *cluster.File) {
	for i := range t.streams {
		t.streams[i].id = uint32(i)
	}
	t.builders = make([][paxos.MaxNodes]builder, len(t.local))
	for sender := range t.builders {
		for id := range t.builders[sender] {
			r := &t.routes[id]
			t.builders[sender][id] = builder{lane: r.lane, peer: r.peer,
				stream: &t.streams[r.process], nodes: paxos.SetOf(paxos.NodeID(id)),
				roles: t.roles[id], sender: sender, ring: r.ring, link: r.link}
		}
	}
	for _, p := range t.links.peers {
		p.builder = &t.builders[0][p.nodes.Least()]
	}
	if f.Multicast || f.Batch != cluster.BatchOff && f.Casting != cluster.CastingApart {
		t.fanouts, t.reach = newFanouts(len(t.local)), newReach(f)
	}
	t.openFrames = make([]*builder, 0, len(t.local)*paxos.MaxNodes*(1+fanoutsKept))
}

// setJoinEpoch sets the join epoch in a local node's frames. It first closes the open ones, which
// carry the old epoch.
func (t *transport) setJoinEpoch(sender int, epoch paxos.Epoch) {
	for _, b := range t.openFrames {
		if b.open && b.sender == sender {
			t.closeFrame(b)
		}
	}
	t.joinEpochs[sender] = epoch
}

// deadline returns when the next timer expires or a delayed frame is due.
func (t *transport) deadline() paxos.Time {
	due := min(t.paths.Deadline(), t.links.due)
	for _, b := range t.openFrames {
		due = min(due, b.due)
	}
	return due
}
