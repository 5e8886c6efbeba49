package afxdp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
)

// An AF_XDP socket receives only from its own queue, and the XDP program passes our packets on
// other queues to the kernel. The slow path takes them from there. It is a packet socket with an RX
// ring (Documentation/networking/packet_mmap.rst) and a filter for the port's packets. RxBurst
// copies them into cells, so the caller sees no difference.
//
// Packets whose VLAN tag the NIC has stripped come this way too: XDP does not recognize them.
//
// An AF_XDP socket on every queue would be faster. But each needs a fill ring of its own, all
// traffic of the host would depend on this process, and no other process could bind a queue.

// slowPath is the packet socket and its ring of slots. The kernel fills the slots in order, and
// sets TP_STATUS_USER in the first word of each. The port clears it to return the slot.
type slowPath struct {
	status *atomic.Uint32 // of the next slot; nil: the port has no slow path
	served bool           // the last burst came from here

	ring     []byte
	at, slot int // offset of the next slot, and the size of each
	fd       int

	arrival arrival // its slot stays ours until all is taken, so that poll(2) reports it
	joined  []byte  // buffer for a joined packet; nil: the port cannot split them

	releaseUDP func() // of holdUDPPort

	missing string // why the port has no slow path although it needs one
}

// Offsets in struct tpacket2_hdr, which begins a slot.
const slotLen, slotSnapLen, slotMAC = 4, 8, 12

// open opens the slow path of a link, for so many packets of up to size bytes with their headroom.
func (s *slowPath) open(index int, link *header.Link, packets, size int) error {
	// Without a protocol the socket receives nothing before it has its filter.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	var joined []byte
	if link.Kind == header.UDP4 {
		joined = askForJoined(fd)
	}
	// With sizes that are powers of two no block has unused bytes, so the slots are adjacent.
	slot := 1 << bits.Len(uint(size-1))
	block := max(slot, os.Getpagesize())
	blocks := (packets*slot + block - 1) / block
	err = errors.Join(setFilter(fd, linkFilter(link)),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VERSION, unix.TPACKET_V2),
		unix.SetsockoptTpacketReq(fd, unix.SOL_PACKET, unix.PACKET_RX_RING, &unix.TpacketReq{
			Block_size: uint32(block), Block_nr: uint32(blocks),
			Frame_size: uint32(slot), Frame_nr: uint32(blocks * block / slot)}))
	var ring []byte
	if err == nil {
		ring, err = unix.Mmap(fd, 0, blocks*block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err != nil {
		_ = unix.Close(fd) // keep the original error
		return err
	}
	*s = slowPath{status: wordAt(ring, 0), ring: ring, slot: slot, fd: fd, joined: joined,
		releaseUDP: holdUDPPort(link)}
	if err = s.bind(index); err != nil {
		s.close()
	}
	return err
}

// bind moves the socket to an interface. The watcher calls it too, so it uses only fd.
func (s *slowPath) bind(index int) error {
	// Only a socket for all protocols learns the VLAN of a packet.
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	return unix.Bind(s.fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: index})
}

// clearError reads the ENETDOWN that the socket gets whenever its interface goes down. Until then
// poll(2) would return at once.
func (s *slowPath) clearError() {
	if s.ring != nil {
		_, _ = unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_ERROR)
	}
}

// takeDrops returns how many packets found the ring full since the last call.
func (s *slowPath) takeDrops() uint64 {
	if s.ring == nil {
		return 0
	}
	stats, _ := getOption[unix.TpacketStats](s.fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	return uint64(stats.Drops)
}

func (s *slowPath) close() {
	if s.ring == nil {
		return
	}
	_, _ = unix.Munmap(s.ring), unix.Close(s.fd) // neither fails for what we have made
	s.releaseUDP()
	*s = slowPath{}
}

// openSlowPath opens the slow path, unless all packets must reach the AF_XDP socket. If the
// kernel refuses it, the port goes on without and says so.
func (p *Port) openSlowPath() {
	if p.nic.maxQueues == 1 && p.link.VLAN == 0 {
		return
	}
	err := p.slow.open(p.nic.index, &p.link, p.RxCapacity(), p.info.Cell*p.cells.parts)
	if err != nil {
		p.slow.missing = fmt.Sprintf("frames on other queues are lost: no packet socket (%v)", err)
	}
}

// waiting reports whether the ring has a packet.
func (s *slowPath) waiting() bool {
	return s.status != nil && s.status.Load()&unix.TP_STATUS_USER != 0
}

// receiveSlow is RxBurst for the slow path. A packet stays in the ring while no cell is free.
func (p *Port) receiveSlow(frames []dataplane.Frame) (n int) {
	s := &p.slow
	for tries := len(frames); tries > 0 && s.waiting(); tries-- {
		if s.arrival.headers == nil {
			var whole bool
			s.arrival, whole = s.read()
			if !whole {
				p.countDrops(1)
				s.release()
				continue
			}
		}
		cell, ok := p.cellToCopyInto()
		if !ok {
			break
		}
		at := uint64(cell)<<p.cells.shift + rxHeadroom
		room := p.cells.parts<<p.cells.shift - rxHeadroom
		packet := s.take(p.umem[at:at+uint64(room)], p.link.VLAN)
		begin, end, key, fault := p.link.Parse(packet)
		if fault != header.OK {
			p.counters.RxMalformed++
			p.cells.drop(cell)
			continue
		}
		peer := p.peers.Find(key)
		if peer == dataplane.NoPeer {
			peer = p.unknownSender(key, cell)
		}
		if peer != dataplane.NoPeer {
			frames[n] = dataplane.Frame{Data: packet[begin:end:end], Peer: peer, Cell: uint64(cell)}
			p.counters.RxBytes += uint64(end - begin)
			p.cells.state[cell] = received
			n++
		}
	}
	if n > 0 {
		if p.counters.RxSlow == 0 {
			p.watch.slowUsed.Store(true)
		}
		p.counters.RxFrames += uint64(n)
		p.counters.RxSlow += uint64(n)
		p.counters.RxBursts++
	}
	return n
}

// cellToCopyInto takes a cell, or a jumbo buffer if the port has those, for a received packet.
func (p *Port) cellToCopyInto() (cell uint32, ok bool) {
	c := &p.cells
	if len(*c.toSend()) == 0 {
		p.reap()
	}
	ok = len(c.pool) > 0 && c.incoming < c.maxIncoming
	if c.long != nil {
		ok = c.mayGather()
	}
	if !ok {
		return 0, false
	}
	c.incoming++
	return c.pop(c.toSend(), inKernel), true
}

// take returns arrival.next, and releases the slot after the last datagram.
func (s *slowPath) take(to []byte, vlan uint16) []byte {
	packet := s.arrival.next(to, vlan)
	if len(s.arrival.rest) == 0 {
		s.release()
	}
	return packet
}

// release returns the waiting slot to the kernel.
func (s *slowPath) release() {
	s.arrival = arrival{}
	s.status.Store(unix.TP_STATUS_KERNEL)
	s.at += s.slot
	if s.at == len(s.ring) {
		s.at = 0
	}
	s.status = wordAt(s.ring, s.at)
}

// SlowFD returns the descriptor of the slow path, or -1 if the port has none. A loop that sleeps
// must poll it beside FD: see dataplane.PollFDs.
func (p *Port) SlowFD() int {
	if p.slow.ring == nil {
		return -1
	}
	return p.slow.fd
}

// BurstWasSlow reports whether the frames of the last RxBurst came by the slow path. Every port on
// the interface with the same link and address has then received them too.
func (p *Port) BurstWasSlow() bool { return p.slow.served }
