package transport

import (
	"math"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/thrifty"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paths"
	"wirepaxos/paxos/internal/shell/vmclock"
	"wirepaxos/paxos/seal"
)

// Config holds the dependencies of a Transport. It opens nothing itself.
type Config struct {
	File        *cluster.File
	Nodes       []uint16 // ids of the local nodes. A sender is an index into this list
	Incarnation paxos.Incarnation

	Ports []dataplane.Port // the caller closes them after the last cycle
	// Ways are the routes by Endpoint.Key; an endpoint without one is unreachable. Other keys name
	// peers of the first port that have no address: replicas that are added later get those.
	Ways map[string]Way
	// Multicast maps a port's index to the peer that reaches all endpoints with Way.Multicast.
	Multicast map[int]dataplane.Peer
	MTU       int // payload of a frame, at most that of any port
	LongBatch int // longest batch that the local roles can hold, at most longframe.MaxBatch

	Keys     seal.Keys     // nil: frames have no authentication tag
	Confined paxos.NodeSet // clients that authenticate with a per-client key

	// Generation is that of the virtual machine in which Incarnation was drawn; nil: unknown. No
	// frame with a nonce leaves once it has ended.
	Generation *vmclock.Generation

	Now  paxos.Time
	Draw func() uint64 // returns random bits

	VoteDelay, CoalesceDelay paxos.Time // as in thrifty.Config

	QueueBytes int                // capacity of the queue of a link to a server
	Memory     func(n int) []byte // allocates the queues of the first links; nil: the heap
	// NewPool creates the loop's buffer pool, which the caller owns and recycles. New calls it
	// once. portMemory is nil unless a port can only send from its own memory. If NewPool is nil or
	// returns nil, each frame has its own copy of a value.
	NewPool func(portMemory []byte) *pool.Pool

	// The transport writes these, and the caller may read them on the loop.
	Links    *link.Table
	Counters *control.Counters

	Logs Logs

	// These run on the loop and must not block.
	Notice     func(e paxos.Event) // gets events for operators
	Resume     func()              // a link that was blocked can send again
	Superseded func()              // a peer has heard a later incarnation of this process
	Standing   func() Standing     // of this process, for its responses to challenges
	Duplicate  func(d Duplicate)   // a node runs twice; called again and again while that lasts
	// Resumed gets a peer's proof that this process has resumed from a snapshot of its memory,
	// which was taken at since or later. The caller must then end each cycle with Discard.
	Resumed func(by paxos.NodeID, since paxos.Time)
}

// Way is the route to an endpoint.
type Way struct {
	Port      int // index into Config.Ports
	Peer      dataplane.Peer
	Multicast bool // the port's peer in Config.Multicast reaches it too
	Forward   bool // it is on this host: frames for it that arrive here are forwarded
	Ring      bool // the port is a memory ring, whose frames are not authenticated
}

// Transport packs messages into frames, validates and forwards received frames, and runs the links
// to other hosts. It is not safe for concurrent use.
//
// It keeps two invariants:
//
//   - A stream never numbers two frames alike, whatever happens to keys, addresses and the roster.
//     The number is the nonce of the frame's authentication tag and encryption.
//   - A message leaves in the join epoch in which it was sent, or not at all (PROTOCOL.md, M4).
//     Otherwise a vote that an acceptor has lost could count for the member that replaces it.
type Transport struct {
	id            identity
	now           paxos.Time // of this cycle
	limits        limits
	leaderTimeout paxos.Time // of the cluster file
	policy        thrifty.Policy

	local      []paxos.NodeID
	joinEpochs []paxos.Epoch // of the local nodes' acceptors
	here       paxos.NodeSet // the local nodes
	ports      []*port

	// By node.
	roles  [paxos.MaxNodes]cluster.Roles
	epochs [paxos.MaxNodes]paxos.Epoch // the join epoch that its frames name
	routes [paxos.MaxNodes]route

	descents [paxos.MaxNodes]descent

	// By process; multicastStream is the stream to the multicast address.
	streams [paxos.MaxNodes]stream
	senders [paxos.MaxNodes]sender
	links   linkSet

	rx     cursor
	tx     sending
	long   reassembly
	direct directKinds
	pieces paths.Pieces
	pool   *pool.Pool  // may be nil
	guard  *seal.Guard // nil: frames are not authenticated

	counters *control.Counters
	config   Config
}

// limits bound what a frame holds.
type limits struct {
	mtu        int
	longest    int  // a frame with the longest message of a role
	oneMessage bool // a frame has one message
}

// identity identifies this process in frame headers.
type identity struct {
	cluster     paxos.Cluster
	group       paxos.Group
	incarnation paxos.Incarnation
	settings    paxos.Settings
	process     paxos.NodeID // the lowest node id of its endpoint
}

// New returns a transport with routes to all nodes of the file.
func New(c Config) *Transport {
	f, longest := c.File, c.MTU
	if c.LongBatch > 0 {
		longest = max(longest, c.LongBatch+longframe.BatchOverhead)
	}
	t := &Transport{
		id: identity{cluster: paxos.Cluster(f.Cluster), group: paxos.Group(f.Group),
			settings: paxos.Settings(f.Settings()), incarnation: c.Incarnation},
		now: c.Now, leaderTimeout: paxos.Time(f.Timing.LeaderTimeout),
		limits: limits{mtu: c.MTU, longest: longest, oneMessage: f.Batch == cluster.BatchOff},
		links: linkSet{table: c.Links, spare: spareWays(&c), due: math.MaxInt64,
			probe: make([]byte, c.MTU), resume: c.Resume},
		pieces:   paths.NewPieces(longest),
		counters: c.Counters, config: c,
	}
	for _, device := range c.Ports {
		t.ports = append(t.ports, newPort(device, c.MTU, c.CoalesceDelay > 0))
	}
	for _, id := range c.Nodes {
		t.local = append(t.local, paxos.NodeID(id))
		t.joinEpochs = append(t.joinEpochs, 0)
		t.here |= paxos.SetOf(paxos.NodeID(id))
		c.Links[id] = &link.State{Batch: t.sentBatch(), Takes: c.LongBatch}
	}
	if c.Keys != nil {
		t.guard = seal.New(seal.Config{Cluster: t.id.cluster, Group: t.id.group,
			Incarnation: c.Incarnation, Clients: c.Confined, Keys: c.Keys, Encrypt: f.Encrypt})
	}
	t.addPool()
	t.addSharing()
	delay := c.CoalesceDelay
	if t.limits.oneMessage {
		delay = 0
	}
	t.policy = thrifty.New(thrifty.Config{Acceptors: nodeSet(f.Acceptors()),
		Learners: nodeSet(f.Learners()), Local: t.here, Durable: f.Storage == cluster.StorageWAL,
		Links: c.Links, CoalesceDelay: delay, VoteDelay: c.VoteDelay})
	t.addJoiner()
	t.fillRoutes()
	t.makeBuilders()
	t.initRoaming(f.LinkLayer() == cluster.LinkEthernet)
	t.config.Keys = nil   // SetKeys may retire them
	t.config.Memory = nil // mapping memory takes a lock, which the loop must not wait for
	return t
}

func nodeSet(nodes []cluster.Node) (set paxos.NodeSet) {
	for _, node := range nodes {
		set |= paxos.SetOf(paxos.NodeID(node.ID))
	}
	return set
}

// SetClock makes the transport read the time at which an acknowledgement arrives. Without a clock
// it takes the time of the cycle.
func (t *Transport) SetClock(clock func() int64) { t.links.clock = clock }

// SetNow begins a cycle.
func (t *Transport) SetNow(now paxos.Time) { t.now = now }

// Deadline returns when the next timer expires or a delayed frame is due. Flush serves both.
func (t *Transport) Deadline() paxos.Time {
	due := t.links.due
	for _, b := range t.tx.open {
		due = min(due, b.due)
	}
	return due
}

// Observe shows the transport a message that a local node takes, from any sender. Votes and
// submissions decide which messages may be delayed, and echoes of heartbeats who gets multicast.
func (t *Transport) Observe(m *paxos.Message) {
	if m.Kind == wire.KindHeard || t.policy.CoalesceDelay() > 0 {
		t.observe(m)
	}
}

func (t *Transport) observe(m *paxos.Message) {
	if m.Kind == wire.KindHeard && m.Sent&multicastBeat != 0 && t.tx.reach.auto {
		t.noteReached(m.From)
	}
	t.policy.Observe(t.now, m)
}

// The following methods answer for the transport's thrifty.Policy, whose methods describe them.

func (t *Transport) CoalesceDelay() paxos.Time     { return t.policy.CoalesceDelay() }
func (t *Transport) ClientReplicas() paxos.NodeSet { return t.policy.ClientReplicas() }
func (t *Transport) BehindReply() paxos.NodeSet    { return t.policy.BehindReply(t.now) }

func (t *Transport) BehindFollower(submit *paxos.Message) paxos.NodeSet {
	return t.policy.BehindFollower(submit, t.tx.reach.nodes)
}
