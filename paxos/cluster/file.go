package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
)

// Limits of a cluster file.
const (
	MaxProposers = 8       // candidates for the leader
	MaxFileBytes = 1 << 20 // a longer file is refused before it is parsed
)

// File is the configuration of one cluster, the same on all its machines. A field's key in a
// cluster.toml is its tag, or else its name in lower case; document (toml.go) has the exceptions.
type File struct {
	Name    string `toml:"-"` // path of the file, for error messages
	Cluster uint64 // frames of other clusters are dropped; 0: see FromPeers
	Group   uint16 // several groups may share a NIC; never 0
	// Groups are all groups of the file, Group the first of them; nil if there is one (groups.go).
	Groups []uint16

	// First is the instance at which the cluster begins. Learners have the values below from an
	// earlier cluster. Firsts[i] is that instance for Groups[i], and Firsts[0] equals First. Firsts
	// is nil if all groups begin at First.
	First  int64
	Firsts []int64

	Transport Transport
	Link      Link // of AF_XDP; LinkLayer returns what the transport uses
	Mode      Mode
	EtherType uint16
	// EtherTypes[i] is the EtherType of Groups[i], and EtherTypes[0] equals EtherType. The slice is
	// nil if all groups use the same EtherType.
	EtherTypes []uint16
	VLAN       uint16 // 0: untagged
	UDPPort    uint16 `toml:"udp_port"` // of nodes without a Port
	MTU        int    // largest payload of a frame in bytes; 0: the interface's
	Chunk      int    // bytes of a UMEM cell, 2048 or 4096
	Hugepages  Hugepages
	BusyPoll   BusyPoll   `toml:"busy_poll"`
	UDPSegment UDPSegment `toml:"udp_segment"`
	Multicast  bool       // one frame to the group's address replaces one for each process
	Casting    Casting    `toml:"-"`
	RingFrames int        `toml:"-"` // size of a shared-memory ring, same at both ends; 0: 2,048
	Encrypt    bool       // nodes with a key encrypt their frames
	Batch      Batch
	Storage    Storage
	Idle       Idle
	Window     int64 // instances in flight, a power of two
	// Distance is the number of instances between a membership change and its taking effect; 0:
	// Window. A cluster that has run must keep it.
	Distance   int64
	ValueBytes int64 `toml:"value_bytes"` // ring of values, a power of two
	MaxValue   int64 `toml:"max_value"`   // largest value in bytes; 0: what fits a frame

	SlowLearner SlowLearner `toml:"slow_learner"`
	Sessions    int         // client sessions that learners keep
	// SessionIdle is the number of instances after which an unused session may be evicted.
	SessionIdle int64 `toml:"session_idle"`
	Verbosity   string
	Timing      Timing
	Nodes       []Node `toml:"-"` // in the order of the file

	// Charter is the bootstrap configuration, which a running node sends to nodes that ask for it.
	// Only node.Found sets it.
	Charter []byte `toml:"-"`
	// Seeds are the replicas of the list of peers, where a node looks for members that are not at
	// their recorded address. Only node.Found sets them.
	Seeds []Node `toml:"-"`
	// Retired has the id and identity of each founder that was removed from Nodes. They remain the
	// first membership.
	Retired []Node `toml:"-"`

	lines map[string]int      // by key: "window", "timing.lease", "node[2]", "node[2].mac"
	names map[confName]uint16 // of a paxos.conf; nil for a cluster.toml

	bootstraps bool // Cluster may be 0: the replicas bootstrap the cluster (peers.go)
	laterGroup bool // it is the view of a group other than the first

	namesStorage bool // Set has chosen the storage
}

// Timing holds the periods and time limits of the protocol.
type Timing struct {
	Heartbeat time.Duration // leader to everyone; acceptors answer
	Retry     time.Duration // proposer: resend of a Prepare or an Accept without an answer
	Lease     time.Duration // of a learner's registration, unless it is renewed
	// LeaderTimeout is the silence after which another proposer takes over and the leader steps
	// down. It is at least minHeartbeats heartbeats.
	LeaderTimeout time.Duration
	ClientRetry   time.Duration // client: resend of a value without a reply
	SlowAfter     time.Duration // leader: until SlowLearner acts on learners that hold it back
}

// Node is one member of the cluster.
type Node struct {
	ID        uint16 // 1 to paxos.MaxNodes-1
	Roles     Roles  // at least one
	Interface string // AF_XDP: on the node's own machine; the other machines do not need it
	Queue     int    // AF_XDP: of the interface
	MAC       MAC    // AF_XDP: with LinkUDP4 the kernel's neighbour table can tell it instead
	IP        netip.Addr
	Address   string `toml:"-"` // a host name, or an IP address as text; IP takes precedence
	Bind      string // UDP: where the socket listens, as IP, IP:PORT or :PORT; "": at its address
	Port      uint16 // 0: the file's UDPPort
	Core      int    // the loop is pinned to it, or dataplane.NoCore
	Host      string // name of the machine; "": inferred from addresses (SameHost)
	Idle      Idle   // "": the file's
	Endpoint  string // TransportMem: nodes of one name share a loop; "": the decimal id
	Identity  uint64 // an acceptor's right to vote (identity.go); 0: none
	Spare     bool   // an acceptor that has no vote until `wirepaxos admin members` adds it

	// One number for each group of a file with several. Queue, Port and Core are then the first.
	// nil: each group has the next number (groups.go).
	Queues []int
	Ports  []uint16
	Cores  []int

	at string // key of the node in File.lines; "" if it is not from the file
}

// NewNode returns a node without addresses that is not pinned.
func NewNode(id uint16, roles Roles) Node {
	return Node{ID: id, Roles: roles, Core: dataplane.NoCore}
}

// New returns a configuration with a random cluster id, defaults, and no nodes.
func New() *File {
	f := defaults()
	f.Cluster, f.SlowLearner = sys.Random(), SlowAuto
	return f
}

// defaults returns the default configuration. The cluster id has no default.
func defaults() *File {
	return &File{
		Name:        "cluster.toml",
		Group:       1,
		Transport:   TransportAFXDP,
		Link:        LinkEthernet,
		Mode:        ModeAuto,
		EtherType:   0x88B5,
		UDPPort:     7471,
		Chunk:       smallChunk,
		Hugepages:   HugepagesAuto,
		BusyPoll:    BusyPollOff,
		UDPSegment:  UDPSegmentAuto,
		Encrypt:     true,
		Batch:       BatchInstance,
		Storage:     StorageMemory,
		Idle:        IdleAuto,
		Window:      1 << 16,
		ValueBytes:  1 << 26,
		SlowLearner: SlowHold,
		Sessions:    1 << 14,
		SessionIdle: 1 << 20,
		Verbosity:   "info",
		Timing: Timing{
			Heartbeat:     time.Millisecond,
			Retry:         10 * time.Millisecond,
			Lease:         2 * time.Second,
			LeaderTimeout: 50 * time.Millisecond,
			ClientRetry:   10 * time.Millisecond,
			SlowAfter:     time.Second,
		},
	}
}

// SetMulticast sets Multicast and Casting from "true", "false" or a Casting.
func (f *File) SetMulticast(value string) error {
	switch c := Casting(value); c {
	case "true", "false":
		f.Multicast, f.Casting = value == "true", ""
	case CastingAuto, CastingApart:
		f.Multicast, f.Casting = c == CastingAuto, c
	default:
		return fmt.Errorf("multicast %q does not exist: write true, false, \"auto\" or \"apart\"",
			value)
	}
	return nil
}

// MulticastText describes the multicast setting for results: "on", a Casting, or "" for none.
func (f *File) MulticastText() string {
	if f.Multicast && f.Casting == "" {
		return "on"
	}
	return string(f.Casting)
}

// LinkLayer returns the link layer that the transport uses: LinkUDP4 for UDP sockets, "" for
// memory.
func (f *File) LinkLayer() Link {
	switch f.Transport {
	case TransportUDP:
		return LinkUDP4
	case TransportMem:
		return ""
	}
	return f.Link
}

// Acceptors returns the nodes that are acceptors, by id.
func (f *File) Acceptors() []Node { return f.having(Acceptor) }

// FirstAcceptors returns the acceptors that vote from the beginning, by id.
func (f *File) FirstAcceptors() []Node {
	first := slices.DeleteFunc(f.Acceptors(), func(n Node) bool { return n.Spare })
	return slices.SortedFunc(slices.Values(append(first, f.Retired...)), byID)
}

// Proposers returns the nodes that are proposers, by id.
func (f *File) Proposers() []Node { return f.having(Proposer) }

// Learners returns the nodes that are learners, by id.
func (f *File) Learners() []Node { return f.having(Learner) }

// Clients returns the nodes that are clients, by id.
func (f *File) Clients() []Node { return f.having(Client) }

// having returns the nodes that have all of roles, by id.
func (f *File) having(roles Roles) []Node {
	var nodes []Node
	for _, n := range f.Nodes {
		if n.Roles.Has(roles) {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, byID)
	return nodes
}

func byID(a, b Node) int { return int(a.ID) - int(b.ID) }
