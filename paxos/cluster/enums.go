package cluster

import "wirepaxos/internal/sys"

// The enumerated values of a cluster.toml.

// Transport carries the frames.
type Transport string

// The transports.
const (
	TransportAFXDP Transport = "afxdp" // busy-polled AF_XDP rings
	TransportUDP   Transport = "udp"   // the kernel's UDP sockets
	TransportMem   Transport = "mem"   // rings in memory, of one process or one host
)

// Link is the link layer under AF_XDP.
type Link string

// The link layers.
const (
	LinkEthernet Link = "ethernet" // raw Ethernet frames of EtherType
	LinkUDP4     Link = "udp4"     // UDP over IPv4
)

// Mode is the AF_XDP mode to ask for. The port reports which one it got.
type Mode string

// The modes.
const (
	ModeAuto     Mode = "auto"
	ModeZeroCopy Mode = "zerocopy"
	ModeCopy     Mode = "copy"
)

// Hugepages says whether the UMEM lies in hugepages. The port reports what it got.
type Hugepages string

// HugepagesAuto uses hugepages if enough are reserved. HugepagesOn refuses to start without.
const (
	HugepagesAuto Hugepages = "auto"
	HugepagesOn   Hugepages = "on"
	HugepagesOff  Hugepages = "off"
)

// UDPSegment says whether TransportUDP passes frames to the kernel in GSO batches (UDP_SEGMENT).
type UDPSegment string

// Values of UDPSegment. The empty string means UDPSegmentAuto.
const (
	UDPSegmentAuto UDPSegment = "auto" // as long as they arrive
	UDPSegmentOff  UDPSegment = "off"
)

// BusyPoll says what runs the NIC's driver.
type BusyPoll string

// The kinds of busy-polling.
const (
	BusyPollOff    BusyPoll = "off"    // interrupts
	BusyPollPrefer BusyPoll = "prefer" // the loop, in its system calls
)

// The sizes of a UMEM cell in bytes.
const (
	smallChunk = 2048
	largeChunk = 4096
)

// Casting refines Multicast. Without it, nodes of one process share a frame, and with Multicast
// those of several processes do.
type Casting string

// The castings.
const (
	CastingAuto  Casting = "auto"  // multicast, only to processes that it was seen to reach
	CastingApart Casting = "apart" // each node gets frames of its own: for measurements
)

// Batch says what shares an instance and what shares a frame.
type Batch string

// The kinds of batching.
const (
	BatchInstance Batch = "instance" // values of one burst share an instance
	BatchFrame    Batch = "frame"    // one value an instance, several messages a frame
	BatchOff      Batch = "off"      // one value an instance, one message a frame
)

// Storage is where acceptors keep their promises and votes.
type Storage string

// The storages.
const (
	StorageMemory Storage = "memory" // an acceptor that restarts has to be readmitted
	StorageWAL    Storage = "wal"    // a write-ahead log: it keeps its vote
)

// SlowLearner is what a leader does about learners that hold the cluster back.
type SlowLearner string

// The ways to treat a slow learner.
const (
	SlowHold SlowLearner = "hold" // report it and wait
	SlowAuto SlowLearner = "auto" // as SlowDrop if it can install a snapshot, else as SlowHold
	SlowDrop SlowLearner = "drop" // evict it; it catches up by snapshot transfer
)

// Idle is what a loop does in a cycle without work.
type Idle string

// The idle strategies. IdleAuto spins if the loop has a core of its own, and blocks otherwise.
const (
	IdleAuto    Idle = "auto"
	IdleSpin    Idle = "spin"
	IdleYield   Idle = "yield"
	IdleBackoff Idle = "backoff"
	IdleBlock   Idle = "block"
)

// Resolve replaces IdleAuto by the strategy of a loop that is pinned to a core, or is not.
func (i Idle) Resolve(pinned bool) Idle {
	switch {
	case i != IdleAuto:
		return i
	case pinned:
		return IdleSpin
	}
	return IdleBlock
}

// Sleeps reports whether an idle loop with this resolved strategy stops polling its ports.
func (i Idle) Sleeps() bool { return i == IdleBackoff || i == IdleBlock }

// In describes the storage of an acceptor with a state directory: "memory", "wal", or "wal on
// tmpfs", which is not durable.
func (s Storage) In(dir string) string {
	if s == StorageWAL && sys.Volatile(dir) {
		return string(s) + " on tmpfs"
	}
	return string(s)
}
