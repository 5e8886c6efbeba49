// Package udp opens ports over the kernel's UDP sockets: the baseline for AF_XDP, and the fallback
// where that is missing.
//
// The life of a port:
//
//  1. Open binds a socket and allocates everything: buffers to receive into, frame buffers (cells)
//     for both directions, and the vectors for recvmmsg(2) and sendmmsg(2).
//  2. RxBurst is one recvmmsg. Each frame that goes to the caller takes a cell. While the caller
//     owns all cells, datagrams wait in the socket's buffer. When that is full the kernel drops
//     them (RxDropped).
//  3. Alloc hands out empty cells, TxBurst queues them, and Flush is one sendmmsg. The kernel
//     copies the payload, so the cells are free again when the call returns. What the kernel has no
//     buffers for stays queued, in order. A tail (dataplane.Gatherer) is a second iovec.
//
// A datagram is one frame. The kernel's per-packet cost exceeds its per-byte cost, so the port
// batches with GSO and GRO. Flush passes equally long frames to one peer as one message
// (UDP_SEGMENT), which the kernel or the NIC splits into datagrams. The receiving kernel coalesces
// them again (UDP_GRO). SetPadding makes frames of similar lengths equally long.
//
// A received frame stays in the buffer that the kernel wrote its datagram or batch to. Only while
// the caller holds frames in 32 buffers does RxBurst copy further ones to their cells.
//
// Without GSO or GRO, frames leave or arrive one by one, and Info.Note says so.
//
// Peers are told apart by source address and port. A socket on :: serves IPv4 and IPv6.
package udp

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/forksafe"
	"wirepaxos/internal/offheap"
)

const (
	defaultMTU         = 1472    // what an Ethernet of 1,500 bytes leaves for a payload
	maxMTU             = 65507   // the largest payload of a UDP datagram over IPv4
	defaultFrames      = 1024    // cells in each direction
	defaultSocketBytes = 4 << 20 // of each of the socket's two buffers

	maxFrames   = 1 << 20
	headerBytes = 28   // IPv4 without options, and UDP
	ipv6Extra   = 20   // extra bytes of an IPv6 header
	maxVector   = 1024 // UIO_MAXIOV: max datagrams in one system call
	rxVector    = 32   // max datagrams or GRO batches in one RxBurst
)

// Config says what to open.
type Config struct {
	Listen netip.AddrPort   // may be 0.0.0.0 or ::; with port 0 the kernel chooses one
	Peers  []netip.AddrPort // Peers[n] is Peer n; a zero one has no address until SetPeerAddr
	MTU    int              // largest payload in bytes, at most 65,507; 1,472 by default
	Frames int              // cells in each direction, a power of two; 1,024 by default

	// SocketBytes is the size of each socket buffer; 4 MiB by default. Info.Note says
	// if the kernel gave less.
	SocketBytes int

	// NoSegments makes each frame leave in a message of its own, without UDP_SEGMENT.
	NoSegments bool

	// BusyPoll makes RxBurst run the NIC's driver, where the kernel allows that and unless Sleeps
	// says that the loop sleeps when it is idle. Info.BusyPoll has the outcome.
	BusyPoll, Sleeps bool
}

// setOption sets a socket option. Tests replace it to simulate another kernel.
var setOption = unix.SetsockoptInt

// Port is one bound socket. It implements dataplane.Port.
type Port struct {
	fd          int
	mtu         int
	stride      int    // distance of two cells
	frames      uint64 // cells per direction; the RX cells come first, then the TX cells
	cells       []byte
	memory      *offheap.Arena // of cells and buffers
	owned       []bool         // the caller has the cell
	rxFree      stack
	txFree      stack
	tails       [][]byte // scatter-gather buffers, by TX cell
	tailDone    func(tail []byte)
	buffers     buffers
	rx          rxVectors
	arrived     arrived
	queue       queue
	tx          txVectors
	gso         gso
	polling     polling
	fragments   fragments
	peers       peerTable
	counters    dataplane.Counters
	info        dataplane.Info
	local       netip.AddrPort
	dropsSeen   uint32              // the socket's drop counter, as last reported
	lastUnknown netip.AddrPort      // the last unknown sender
	sources     []netip.AddrPort    // by cell, of frames from unknown addresses
	headers     [header.MaxLen]byte // of the frame that Headers was asked for last

	neighbours []neighbour // by Peer
	share      int         // each peer's share of the send buffer, in bytes
	arp        arpRequest
	rxCapacity int
	matching   *matching // nil: the kernel chooses the source address
}

// Open binds a socket to c.Listen. If it fails it leaves nothing open.
func Open(c Config) (*Port, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	peers, err := newPeerTable(c.Listen.Addr(), c.Peers)
	if err != nil {
		return nil, err
	}
	family := unix.AF_INET
	if c.Listen.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("udp: open a socket for %v: %w", c.Listen, err)
	}
	p, err := newPort(fd, c, peers)
	if err != nil {
		unix.Close(fd)
		return nil, err
	}
	return p, nil
}

func (c Config) withDefaults() (Config, error) {
	c.MTU = cmp.Or(c.MTU, defaultMTU)
	c.Frames = cmp.Or(c.Frames, defaultFrames)
	c.SocketBytes = cmp.Or(c.SocketBytes, defaultSocketBytes)
	c.Listen = netip.AddrPortFrom(c.Listen.Addr().Unmap(), c.Listen.Port())
	wrong := ""
	switch {
	case !c.Listen.IsValid():
		wrong = "not an IP address: give one as 10.0.0.1:7000"
	case c.MTU < 1 || c.MTU > maxMTU:
		wrong = fmt.Sprintf("MTU %d: give 1 to %d", c.MTU, maxMTU)
	case c.Frames < 2*rxVector || c.Frames > maxFrames || c.Frames&(c.Frames-1) != 0:
		wrong = fmt.Sprintf("%d frames: give a power of two from %d to %d", c.Frames, 2*rxVector,
			maxFrames)
	case c.SocketBytes < 0 || c.SocketBytes > 1<<30:
		wrong = fmt.Sprintf("socket buffers of %d bytes: give at most %d", c.SocketBytes, 1<<30)
	default:
		return c, nil
	}
	return c, fmt.Errorf("udp: listen on %v: %s", c.Listen, wrong)
}

// newPort binds fd and builds the port around it.
func newPort(fd int, c Config, peers peerTable) (*Port, error) {
	name, mtu, err := interfaceOf(c.Listen.Addr(), c.Peers)
	if err != nil {
		return nil, err
	}
	port, err := bind(fd, c.Listen)
	if err != nil {
		return nil, bindError(err, name, c.Listen)
	}
	link, payload := "udp4", mtu-headerBytes
	if c.Listen.Addr().Is6() && !c.Listen.Addr().IsUnspecified() {
		link, payload = "udp6", payload-ipv6Extra
	}
	note := sizeBuffers(fd, c.SocketBytes)
	if note == "" && mtu < c.MTU+headerBytes {
		note = fmt.Sprintf("frames over %d bytes do not fit a packet: the MTU of %s is %d",
			mtu-headerBytes, name, mtu)
	}
	if err := setOption(fd, unix.SOL_SOCKET, unix.SO_RXQ_OVFL, 1); err != nil {
		note = joinNotes(note, fmt.Sprintf("drops are not counted: no SO_RXQ_OVFL: %v", err))
	}
	memory := new(offheap.Arena)
	p := &Port{
		memory: memory, fd: fd, mtu: c.MTU, stride: (c.MTU + 63) &^ 63, frames: uint64(c.Frames),
		owned:   make([]bool, 2*c.Frames),
		rxFree:  newStack(0, c.Frames),
		txFree:  newStack(c.Frames, c.Frames),
		tails:   make([][]byte, c.Frames),
		buffers: newBuffers(c.Frames, memory.Bytes(rxBuffers*bufferStride)),
		peers:   peers,
		info:    dataplane.Info{Transport: "udp", Link: link, Interface: name, Note: note},
		local:   netip.AddrPortFrom(c.Listen.Addr(), port),
		sources: make([]netip.AddrPort, c.Frames),
	}
	p.cells = memory.Bytes(2 * c.Frames * p.stride)
	for i := c.Frames * p.stride; i < len(p.cells); i += unix.Getpagesize() {
		p.cells[i] = 0 // page faults now, not on the hot path; the first half is rarely used
	}
	p.polling = startPolling(fd, &c)
	p.rx.init()
	p.tx.init(min(c.Frames, maxVector))
	p.queue = newQueue(min(c.Frames, maxVector), len(peers.names))
	p.gso.after = make([]uint64, len(peers.names))
	p.gso.padded = make([]bool, len(peers.names))
	p.gso.disabled = c.NoSegments
	p.gso.enable(fd, setOption)
	p.fragments = newFragments(fd, len(peers.names), payload)
	p.rxCapacity = max(bufferSize(fd, unix.SO_RCVBUF)/bufferBytes(c.MTU), 1)
	p.share = bufferSize(fd, unix.SO_SNDBUF) / 2 / max(len(c.Peers), 1)
	p.neighbours = slices.Repeat([]neighbour{{credit: p.share}}, len(peers.names))
	copy(p.arp.device[:], name)
	p.prepare(rxVector)
	return p, nil
}

// bind binds fd and returns its port.
func bind(fd int, at netip.AddrPort) (uint16, error) {
	var name unix.Sockaddr = &unix.SockaddrInet6{Port: int(at.Port()), Addr: at.Addr().As16()}
	if at.Addr().Is4() {
		name = &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}
	} else {
		_ = setOption(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0) // which is the default
	}
	err := forksafe.Bind(func() error { return unix.Bind(fd, name) })
	if err == nil {
		name, err = unix.Getsockname(fd)
	}
	switch name := name.(type) {
	case *unix.SockaddrInet4:
		return uint16(name.Port), err
	case *unix.SockaddrInet6:
		return uint16(name.Port), err
	}
	return 0, err
}

// bindError adds to a failed bind what to do about it.
func bindError(err error, name string, at netip.AddrPort) error {
	advice := "check the address"
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		advice = fmt.Sprintf("another socket has UDP port %d: stop its process (ss -ulpn shows it) "+
			"or choose another port", at.Port())
	case errors.Is(err, unix.EADDRNOTAVAIL):
		advice = "this host does not have the address: ip addr lists those that it has"
	case errors.Is(err, unix.EACCES):
		advice = "ports below 1024 need root: choose a higher one"
	}
	return fmt.Errorf("udp: %s: listen on %v: %w: %s", name, at, err, advice)
}

// sizeBuffers sets the size of the socket's two buffers, past the system's limit if the process may
// do so. It returns a note if one of them is smaller than wanted. The kernel reports twice the
// size, for its overhead (socket(7)).
func sizeBuffers(fd, want int) (note string) {
	for _, b := range []struct {
		force, plain int
		name, sysctl string
	}{
		{unix.SO_RCVBUFFORCE, unix.SO_RCVBUF, "receive", "net.core.rmem_max"},
		{unix.SO_SNDBUFFORCE, unix.SO_SNDBUF, "send", "net.core.wmem_max"},
	} {
		if setOption(fd, unix.SOL_SOCKET, b.force, want) != nil {
			// Without CAP_NET_ADMIN the kernel cuts the size to its limit, which is no error.
			_ = setOption(fd, unix.SOL_SOCKET, b.plain, want)
		}
		got := bufferSize(fd, b.plain)
		if got/2 < want && note == "" {
			note = fmt.Sprintf("%s buffer is %d bytes of %d: raise sysctl %s", b.name, got/2,
				want, b.sysctl)
		}
	}
	return note
}

// bufferSize returns the size of one of the socket's buffers, or Linux's default if the kernel does
// not tell.
func bufferSize(fd, option int) int {
	size, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, option)
	if err != nil {
		return 212992
	}
	return size
}

// LocalAddr returns the bound address, with the port that the kernel chose if Config.Listen had
// none.
func (p *Port) LocalAddr() netip.AddrPort { return p.local }

// MTU returns Config.MTU.
func (p *Port) MTU() int { return p.mtu }

// RxCapacity returns about how many frames of full length the socket's buffer holds. A driver that
// spends a page on each packet gets fewer into it, and GRO gets more.
func (p *Port) RxCapacity() int { return p.rxCapacity }

// Info describes the port. Note names a socket buffer that is smaller than wanted, an interface
// with a small MTU, a host that does not answer ARP, or why frames leave or arrive one by one.
func (p *Port) Info() dataplane.Info {
	info := p.info
	polling := p.pollingNow()
	info.BusyPoll = polling.state
	info.Note = joinNotes(p.info.Note, polling.why, p.gsoNote(), p.neighbourNote())
	if p.lastUnknown.IsValid() {
		info.Stranger = p.lastUnknown.String()
	}
	return info
}

// joinNotes joins the non-empty notes.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(n string) bool { return n == "" }), "; ")
}

// Counters returns the port's counts. RxDropped counts receive buffer overflows, which the kernel
// reports with the next datagram; a GRO batch counts as one. TxErrors includes frames that the
// kernel refused (no route, firewall), and those to a host that does not answer ARP.
func (p *Port) Counters() *dataplane.Counters { return &p.counters }

// FD returns the socket, or -1 once the port is closed.
func (p *Port) FD() int { return p.fd }

// Trim returns the memory of the port's buffers to the kernel, unless a frame is in one of them.
// Later frames fault it in again, in small pages. It is for a port that is mostly idle.
func (p *Port) Trim() {
	if !p.arrived.empty() || !p.queue.empty() || slices.Contains(p.owned, true) {
		return
	}
	advise := func(b []byte, advice int) { // after an error the memory only stays in use
		_ = unix.Madvise(b[:len(b)&^(unix.Getpagesize()-1)], advice)
	}
	advise(p.buffers.memory, unix.MADV_NOHUGEPAGE)
	advise(p.buffers.memory, unix.MADV_DONTNEED)
	advise(p.cells, unix.MADV_DONTNEED)
	runtime.KeepAlive(p.memory)
}

// Close closes the socket, and trims the port. Datagrams that are still queued are dropped.
func (p *Port) Close() error {
	if p.fd < 0 {
		return nil
	}
	err := unix.Close(p.fd)
	p.fd, p.arrived = -1, arrived{}
	p.queue.drop(len(p.queue.frames))
	p.Trim()
	if err != nil {
		return fmt.Errorf("udp: %s: close the socket on %v: %w", p.info.Interface, p.local, err)
	}
	return nil
}
