package dataplane

import (
	"golang.org/x/sys/unix"

	"wirepaxos/internal/portcap"
)

// Peer is an index into the table of peers that a port was opened with. A peer is one link address:
// a MAC, an IP address and UDP port, the other end of a ring.
type Peer uint16

// NoPeer is the Peer of a frame from Alloc, until the caller sets one.
const NoPeer Peer = 0xFFFF

// Frame is a view of one packet buffer (a cell) in a port's memory.
//
// Data is the payload, without link headers. In a received frame it may be longer than what was
// sent: Ethernet pads short packets. In a frame from Alloc it is empty and has the port's MTU as
// capacity. The caller extends it in place; its first byte must stay where it was.
type Frame struct {
	Data []byte
	Peer Peer   // the sender of a received frame, the receiver of one to send
	Cell uint64 // buffer handle, private to the port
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
	// frames[:n] from then on; the caller keeps the rest and must retry or free them
	// (backpressure).
	//
	// It also consumes invalid frames, drops them and counts them in TxErrors. A frame is invalid
	// if its payload is empty, too long or moved, if its peer is unknown, or if the caller does not
	// hold it from Alloc.
	TxBurst(frames []Frame) int

	// Flush makes the driver send what is queued, with at most one system call. Frames that the
	// driver cannot take yet stay queued: call Flush once a cycle, also after one that queued
	// nothing.
	Flush()

	// Free gives frames back, received ones and unused ones from Alloc, in any order. It panics on
	// a frame that the caller does not own, such as one that was freed before.
	Free(frames []Frame)

	// MTU returns the largest payload of a frame, in bytes.
	MTU() int

	// Info returns the port's effective settings, which may differ from the requested ones.
	Info() Info

	// Counters returns the port's counts since it was opened. Only the owning loop may read them;
	// other goroutines use Loop.Inspect.
	Counters() *Counters

	// FD returns the descriptor to sleep on in poll(2), or -1 if the port has none. It stays the
	// same while the port is open. An AF_XDP port has a second one: see PollFDs.
	FD() int

	// Arm prepares for a sleep on FD and reports whether the caller may sleep. It returns false if
	// a queued packet still needs a Flush, or if a received packet is waiting and no descriptor is
	// readable. One of them becomes readable when the next packet arrives.
	Arm() bool

	// Close releases the queue and the memory. The port and its frames must not be used afterwards,
	// except that a second Close does nothing.
	Close() error
}

// PollFDs returns all descriptors to sleep on for a port: FD, and that of its slow path if it has
// one, as an AF_XDP port may. It is empty if the port has no descriptor.
func PollFDs(p Port) (fds []unix.PollFd) {
	all := []int{p.FD()}
	if slow, ok := p.(portcap.SlowPolled); ok {
		all = append(all, slow.SlowFD())
	}
	for _, fd := range all {
		if fd >= 0 {
			fds = append(fds, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
		}
	}
	return fds
}

// Info describes a port. A field that does not apply to its transport is zero.
type Info struct {
	Transport string // "afxdp", "udp", "mem" or "simwire"
	Mode      string // AF_XDP: "zerocopy", "copy", or "generic": XDP runs outside the driver
	Link      string // "ethernet", "udp4" or "udp6"
	Interface string // name of the interface or of the shared ring
	Queue     int    // of the interface
	Cell      int    // AF_XDP: bytes of a UMEM cell, which the kernel calls a chunk
	Pages     string // AF_XDP: the UMEM's backing, "huge" (2 MiB) or "ordinary" pages
	Node      string // AF_XDP: NUMA node of the UMEM, "several", or "" if the kernel does not say
	BusyPoll  string // "prefer", or "off" (UDP: ""); after a fallback, "stalled", "without effect"
	Note      string // human-readable reason why the settings differ from the request
	Stranger  string // address of the last unknown sender (see RxStrangers), or ""
	Steer     string // AF_XDP, once RxSlow is not 0: the command that avoids the slow path

	// ReceivedBy names the process that Steer makes receive for this one, and that forwards its
	// frames. It is empty if the NIC can tell the two apart.
	ReceivedBy string `json:",omitempty"`

	// CannotSteer is set if Steer would fail, since the interface is a veth.
	CannotSteer bool `json:",omitempty"`
}

// SteerAdvice says how to avoid the slow path.
func (i *Info) SteerAdvice() string {
	if i.CannotSteer {
		return "give each process a veth of its own with one queue, since a veth cannot steer frames"
	}
	if i.ReceivedBy == "" {
		return "run `" + i.Steer + "`"
	}
	return "keep " + i.ReceivedBy + " running, which receives for this process too, and run `" +
		i.Steer + "`"
}

// Counters count what a port did. Only the owning loop writes them.
type Counters struct {
	RxFrames    uint64 // frames handed to the caller
	RxBytes     uint64 // their payload
	RxBursts    uint64 // RxBurst calls that returned frames
	RxStrangers uint64 // dropped: unknown sender
	RxMalformed uint64 // dropped: wrong link headers or length, or a buffer delivered twice
	RxDropped   uint64 // lost before the port saw them (ring or buffer full), if reported
	TxFrames    uint64 // frames queued
	TxBytes     uint64 // their payload
	TxFull      uint64 // frames that TxBurst refused because the queue was full
	TxErrors    uint64 // frames taken and dropped: see TxBurst, or refused by the kernel
	TxStalls    uint64 // AF_XDP: TX completion timeouts (see Info.Note)
	AllocFailed uint64 // frames that Alloc could not supply
	RxSyscalls  uint64 // system calls to receive, to refill or to prepare a sleep
	TxSyscalls  uint64 // system calls to send (kicks)
	Unsteered   uint64 // AF_XDP: packets for us on queues without a socket, of the whole interface
	RxSlow      uint64 // AF_XDP: those of RxFrames that came through the kernel (slow path)
}

// Syscalls returns the number of system calls that the port made on the hot path.
func (c *Counters) Syscalls() uint64 { return c.RxSyscalls + c.TxSyscalls }
