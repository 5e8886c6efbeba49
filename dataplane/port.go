package dataplane

// Peer is an index into the table of peers that a port was opened with. A peer is one link address:
// a MAC, an IP address and UDP port, the other end of a ring.
type Peer uint16

// NoPeer is the Peer of a frame from Alloc, until the caller sets one.
const NoPeer Peer = 0xFFFF

// Frame is a view of one cell of a port's memory.
//
// Data is the payload, without link headers. In a received frame it may be longer than what was
// sent: Ethernet pads short packets. In a frame from Alloc it is empty and has the port's MTU as
// capacity. The caller extends it in place; its first byte must stay where it was.
type Frame struct {
	Data []byte
	Peer Peer   // the sender of a received frame, the receiver of one to send
	Cell uint64 // for the port alone
}

// Port is one queue of one NIC, or a stand-in for one. It is not safe for concurrent use: one loop
// owns it. Only Close may block.
type Port interface {
	// RxBurst fills frames with packets that have arrived and returns how many. The caller owns
	// frames[:n] until it frees them. Malformed packets and those of unknown senders (see Roamer)
	// are dropped and counted, so a burst of 0 does not mean that nothing is waiting.
	RxBurst(frames []Frame) int

	// Alloc fills frames with empty frames to send and returns how many: fewer than asked for while
	// the others are in flight. The caller owns them until TxBurst takes them or Free gets them.
	Alloc(frames []Frame) int

	// TxBurst queues frames from Alloc, in order, and returns how many it took. The port owns
	// frames[:n] from then on; the caller keeps the rest and must retry or free them.
	//
	// It also takes what cannot be sent, drops it and counts it in TxErrors: a frame without a
	// payload, with one that is too long or begins elsewhere, to an unknown peer, or not the
	// caller's to send.
	TxBurst(frames []Frame) int

	// Flush makes the driver send what is queued, with at most one system call. What the driver has
	// no room for stays queued: call Flush once a cycle, also after one that queued nothing.
	Flush()

	// Free gives frames back, received ones and unused ones from Alloc, in any order. It panics on
	// a frame that the caller does not own, such as one that was freed before.
	Free(frames []Frame)

	// MTU returns the largest payload of a frame, in bytes.
	MTU() int

	// Info describes the port as it is, not as it was asked for.
	Info() Info

	// Counters returns the port's counts since it was opened. They are the owning loop's to read;
	// other goroutines use Loop.Inspect.
	Counters() *Counters

	// FD returns the descriptor to sleep on in poll(2), or -1 if the port has none. It stays the
	// same while the port is open.
	FD() int

	// Arm prepares for a sleep on FD and reports whether the caller may sleep: not while one is
	// queued that only Flush can send, nor while a packet is waiting to be received, unless FD is
	// readable then. FD becomes readable when the next packet arrives.
	Arm() bool

	// Close releases the queue and the memory. The port and its frames must not be used afterwards,
	// except that a second Close does nothing.
	Close() error
}

// Info describes a port. A field that does not apply to its transport is zero.
type Info struct {
	Transport string // "afxdp", "udp", "mem" or "simwire"
	Mode      string // AF_XDP: "zerocopy", "copy", or "generic": XDP runs outside the driver
	Link      string // "ethernet", "udp4" or "udp6"
	Interface string // name of the interface or of the shared ring
	Queue     int    // of the interface
	Cell      int    // AF_XDP: bytes of a UMEM cell, which the kernel calls a chunk
	Pages     string // AF_XDP: what the UMEM lies in, "huge" (2 MiB) or "ordinary" pages
	Node      string // AF_XDP: NUMA node of the UMEM, "several", or "" if the kernel does not say
	BusyPoll  string // AF_XDP: "off", "prefer", or "stalled" or "without effect": given up
	Note      string // for people: why the port is not what was asked for
	Stranger  string // address of the last packet that RxStrangers counted; "": there was none
}

// Counters count what a port did. Only the owning loop writes them.
type Counters struct {
	RxFrames    uint64 // frames handed to the caller
	RxBytes     uint64 // their payload
	RxBursts    uint64 // RxBurst calls that returned frames
	RxStrangers uint64 // dropped: the sender is not in the table of peers
	RxMalformed uint64 // dropped: wrong link headers or length
	RxDropped   uint64 // lost before the port saw them (ring or buffer full), if the driver tells
	TxFrames    uint64 // frames queued
	TxBytes     uint64 // their payload
	TxFull      uint64 // frames that TxBurst did not take, for lack of room
	TxErrors    uint64 // frames taken and dropped: see TxBurst, or refused by the kernel
	TxStalls    uint64 // AF_XDP: times that no packet was completed for long (see Info.Note)
	AllocFailed uint64 // frames that Alloc did not have
	RxSyscalls  uint64 // system calls to receive, to refill or to prepare a sleep
	TxSyscalls  uint64 // system calls to send (kicks)
	Unsteered   uint64 // AF_XDP: packets for us on queues without a socket, of the whole interface
}

// Syscalls returns the number of system calls that the port made on the hot path.
func (c *Counters) Syscalls() uint64 { return c.RxSyscalls + c.TxSyscalls }
