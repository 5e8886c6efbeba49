package node

import (
	"math"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/paths"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// Config is what a node is made of. A node opens nothing itself: links, time, randomness and disks
// come in here. A simulator runs the same code on its own.
type Config struct {
	File  *cluster.File
	Nodes []uint16         // ids of the local nodes; all of one endpoint
	Ports []dataplane.Port // the loop uses them from now on; the caller closes them after its end
	Ways  map[string]Way   // to other endpoints, by Endpoint.Key; one without a way is unreachable
	// Multicast is by index of the port: the peer that reaches all endpoints whose Way says
	// Multicast.
	Multicast map[int]dataplane.Peer
	MTU       int // payload of a frame, at most that of any port
	// OneProgram says that the program runs all nodes of the cluster. Its acceptors need no
	// identity from the file: it gives each the same state directory whenever it starts it.
	OneProgram bool

	Now  paxos.Time    // on the clock of the loop that will run the node
	Draw func() uint64 // draws random bits, never 0
	// Keys seal the frames to other hosts; nil: frames have no seal.
	Keys seal.Keys
	// Started is the time in seconds since 1970, by a clock that may be wrong: see addGuard.
	Started uint64
	// State opens what earlier starts of a node left. It is called at most once for each.
	State func(id uint16) (*cluster.State, error)
	// WriteState has w.Do called soon, on any goroutine, and does not wait for it. The loop should
	// have a cycle afterwards.
	WriteState func(w *wal.Work)
	Sizes      Sizes

	// With storage "wal" LogStore opens the files of an acceptor's or learner's log. LogWaits is
	// told on the loop, at most once a cycle, of a log that has something to write.
	LogStore func(s *cluster.State, role cluster.Roles) (wal.Store, error)
	LogWaits func(l *wal.Log)
	// Scratch makes a file for the state that a learner gets or gives; nil: among the temporary
	// files. It is called on the goroutines of WriteState.
	Scratch func() (transfer.Scratch, error)

	// VoteDelay is how long votes for proposers may wait for more votes to share their frame; 0:
	// not at all. Only loops that spin should delay votes: others would have to wake for them.
	VoteDelay paxos.Time
	// Patience is how long what nobody waits for may do so too, on loops that sleep; 0: not at all.
	Patience paxos.Time

	Client *ClientSpec // of the client nodes among Nodes; nil: they submit nothing

	// These run on the loop and must not block. All but Notice may be nil.
	Deliver func(id paxos.NodeID, d *paxos.Delivery) // gets the values that learners deliver
	Takes   func(n int) bool                         // as in Spec
	Notice  func(n Notice)
	Observe func(s Stepped) // gets every step of every role
	// Left gets the promises and votes that leave after their step: see Stepped.Held.
	Left func(id paxos.NodeID, list []paxos.Message)
	// BlockFreed gets each block of the buffer pool that is freed, and may overwrite it.
	BlockFreed func(block []byte)

	States    func(id paxos.NodeID) State  // as in Spec
	Readers   func(id paxos.NodeID) Reader // as in Spec
	AllowGaps bool                         // as in Spec

	Level        paxos.Level // the highest that learners and their application can apply
	HoldLevel    bool        // as in Spec
	MissingAfter paxos.Time  // as in paxos.ProposerConfig

	onHostDisk bool // the state directories are those of this machine, not simulated ones
}

// Way is how an endpoint is reached.
type Way struct {
	Port      int // index into Config.Ports
	Peer      dataplane.Peer
	Multicast bool // the port's peer in Config.Multicast reaches it too
	Forward   bool // it is on this host: frames for it that arrive here are forwarded
	Ring      bool // it leads through memory of this host, where frames have no seal
}

// Stepped is a step of a role. In and Out are valid until the observer returns.
type Stepped struct {
	Now  paxos.Time // 0 when the role leaves
	Node paxos.NodeID
	Role cluster.Roles
	In   []paxos.Message
	Out  *paxos.Outbox
	Held bool // Out.After waits for the acceptor's log
}

// Sizes bound what a node keeps beside the window and the values, which the cluster file bounds.
// What does not fit is dropped and counted, or refused with Busy.
type Sizes struct {
	Inbox         int    // messages to a role in one pass
	Outbox        int    // messages from a role in one step
	Arena         int    // bytes of the lists in those
	Queue         int    // bytes of values that wait at a proposer; twice as many may for a link
	ProposerBytes int    // bytes of values in flight at a proposer, a power of two
	InFlight      int    // most instances in flight; 0: by the kind of batching
	Rounds        uint64 // reserved at once; each phase 1 uses one
	LogMemory     int    // bytes of records that may wait for an acceptor's disk, a power of two
	LogSegment    int    // bytes of a file of its log
	Pool          int    // bytes of the buffer pool in which roles and ports share values; 0: none
}

// UsualSizes returns the sizes for a process.
func UsualSizes() Sizes {
	return Sizes{Inbox: 1 << 13, Outbox: paxos.OutboxSize, Arena: paxos.ArenaSize, Queue: 1 << 22,
		ProposerBytes: 1 << 23, Rounds: 1 << 12, LogMemory: 1 << 21, LogSegment: 1 << 24,
		Pool: 1 << 23}
}

// New builds a node for a loop to run. On an error the caller still owns the ports.
func New(c Config) (*Node, error) {
	n := &Node{
		cluster:       paxos.Cluster(c.File.Cluster),
		group:         paxos.Group(c.File.Group),
		settings:      paxos.Settings(c.File.Settings()),
		incarnation:   paxos.Incarnation(c.Draw()),
		mtu:           c.MTU,
		paths:         paths.NewTable(c.MTU, paxos.Time(c.File.Timing.Retry)),
		pieces:        paths.NewPieces(c.MTU),
		oneMessage:    c.File.Batch == cluster.BatchOff,
		voteDelay:     c.VoteDelay,
		now:           c.Now,
		leaderTimeout: paxos.Time(c.File.Timing.LeaderTimeout),
		linksDue:      math.MaxInt64,
		probe:         make([]byte, c.MTU),
		draw:          c.Draw,
		startWrite:    c.WriteState,
		notice:        c.Notice,
		observe:       c.Observe,
		logWaits:      c.LogWaits,
		onLeft:        c.Left,
		charter:       c.File.Charter,
	}
	if c.Scratch == nil {
		c.Scratch = func() (transfer.Scratch, error) { return transfer.OpenScratch("") }
	}
	for _, port := range c.Ports {
		n.ports = append(n.ports, newLane(port, c.MTU))
	}
	for _, id := range c.Nodes {
		n.local, n.seats = append(n.local, paxos.NodeID(id)), append(n.seats, 0)
		n.here |= paxos.SetOf(paxos.NodeID(id))
	}
	states, err := openStates(&c)
	if err != nil {
		return nil, err
	}
	if c.Keys != nil {
		if err := n.addGuard(&c, states); err != nil {
			return nil, err
		}
	}
	n.addPool(&c)
	n.patience = newPatience(&c, n.here, &n.links)
	n.fillRoutes(&c) // the incarnation is final now
	n.makeBuilders(c.File)
	n.initRoaming(c.File.LinkLayer() == cluster.LinkEthernet)
	for index, id := range c.Nodes {
		if err := n.addRoles(&c, index, id, states[index]); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// fillRoutes fills the tables of routes and roles.
func (n *Node) fillRoutes(c *Config) {
	for _, e := range c.File.Endpoints() {
		r := route{process: paxos.NodeID(e.Nodes[0].ID)}
		if e.Has(c.Nodes[0]) {
			n.process = r.process
		}
		if way, ok := c.Ways[e.Key]; ok {
			r.lane, r.peer = n.ports[way.Port], way.Peer
			r.forward, r.ring = way.Forward, way.Ring
			r.multicast = dataplane.NoPeer
			if peer, ok := c.Multicast[way.Port]; ok && way.Multicast {
				r.multicast = peer
			}
			if way.Forward {
				r.lane.forwarders |= 1 << way.Peer
			}
		}
		var nodes paxos.NodeSet
		var roles cluster.Roles
		for _, node := range e.Nodes {
			nodes, roles = nodes|paxos.SetOf(paxos.NodeID(node.ID)), roles|node.Roles
		}
		if r.lane != nil && !r.ring {
			n.paths.Watch(nodes)
			r.link = n.addPeer(c, &r, nodes, roles)
		}
		for _, node := range e.Nodes {
			n.roles[node.ID], n.routes[node.ID] = node.Roles, r
		}
	}
}

// makeBuilders makes a builder for each destination, and where nodes share frames the fanouts.
func (n *Node) makeBuilders(f *cluster.File) {
	for i := range n.streams {
		n.streams[i].id = uint32(i)
	}
	n.builders = make([][paxos.MaxNodes]builder, len(n.local))
	for sender := range n.builders {
		for id := range n.builders[sender] {
			r := &n.routes[id]
			n.builders[sender][id] = builder{lane: r.lane, peer: r.peer,
				stream: &n.streams[r.process], nodes: paxos.SetOf(paxos.NodeID(id)),
				roles: n.roles[id], sender: sender, ring: r.ring, link: r.link}
		}
	}
	for _, p := range n.peers {
		p.builder = &n.builders[0][p.nodes.Least()]
	}
	if f.Multicast || f.Batch != cluster.BatchOff && f.Casting != cluster.CastingApart {
		n.fanouts, n.reach = newFanouts(len(n.local)), newReach(f)
	}
	n.openFrames = make([]*builder, 0, len(n.local)*paxos.MaxNodes*(1+fanoutsKept))
}

// openStates opens the states of the local nodes that need one; nil: the node needs none.
func openStates(c *Config) ([]*cluster.State, error) {
	states := make([]*cluster.State, len(c.Nodes))
	for i, id := range c.Nodes {
		node, err := c.File.Node(id)
		if err != nil {
			return nil, err
		}
		if c.Keys != nil || node.Roles&(cluster.Acceptor|cluster.Proposer) != 0 ||
			node.Roles.Has(cluster.Learner) && c.File.Storage == cluster.StorageWAL {
			if states[i], err = c.State(id); err != nil {
				return nil, err
			}
		}
	}
	return states, nil
}

// addRoles makes the roles of a local node, in the order in which a value meets them.
func (n *Node) addRoles(c *Config, index int, id uint16, state *cluster.State) error {
	node, err := c.File.Node(id)
	if err != nil {
		return err
	}
	for _, kind := range rolesInOrder {
		if !node.Roles.Has(kind) {
			continue
		}
		r, err := n.newRole(c, kind, id, state)
		if err != nil {
			return err
		}
		if r != nil {
			s := newLocalRole(paxos.NodeID(id), index, kind, r, &c.Sizes)
			s.state = state
			if a, ok := r.(*acceptorRole); ok {
				n.seats[index] = a.Seat()
			}
			s.prepareStateWrite(c.File, c.Sizes.Rounds)
			if n.localRoles = append(n.localRoles, s); s.logged != nil {
				n.loggers = append(n.loggers, s)
			}
			if l, ok := r.(*learnerRole); ok {
				n.transfers = append(n.transfers, transferOf{s, l.transfer})
			}
		}
	}
	return nil
}

// Incarnation returns the number that New drew for the node.
func (n *Node) Incarnation() paxos.Incarnation { return n.incarnation }

// Roles calls visit with each role of the local nodes: a *paxos.Acceptor, *paxos.Proposer,
// *paxos.Learner or *client.Client. They belong to the loop.
func (n *Node) Roles(visit func(id paxos.NodeID, role any)) {
	for _, s := range n.localRoles {
		switch r := s.role.(type) {
		case *acceptorRole:
			visit(s.node, r.Acceptor)
		case *proposerRole:
			visit(s.node, r.Proposer)
		case *learnerRole:
			visit(s.node, r.Learner)
		case *clientRole:
			visit(s.node, r.Client)
		default:
			visit(s.node, r)
		}
	}
}
