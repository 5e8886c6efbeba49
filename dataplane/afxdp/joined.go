package afxdp

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
)

// Generic receive offload (GRO) runs after XDP and before packet sockets. With rx-gro-list or
// rx-udp-gro-forwarding it joins the datagrams of a flow: one set of headers, then payloads of one
// length, the last perhaps shorter. The slow path splits them again.
//
// The kernel tells that length in a struct virtio_net_hdr before each packet. It also queues a
// packet that is longer than a slot on the socket (tpacket_rcv in net/packet/af_packet.c).
const (
	vnetLen, vnetSegment = 10, 4 // size of the struct, and offset of gso_size

	udpHeaders = header.EthernetLen + header.IPv4Len + header.UDPLen
	maxJoined  = vnetLen + header.EthernetLen + 1<<16
)

// askForJoined sets up a packet socket without a ring for joined packets, and returns a buffer for
// the longest. It returns nil before Linux 6.4. The older option PACKET_VNET_HDR is of no use: some
// kernels that have it cannot describe joined datagrams, and their ring then stops for good.
func askForJoined(fd int) []byte {
	if unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR_SZ, vnetLen) != nil {
		return nil
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_COPY_THRESH, 1) // it takes any value
	enlargeBuffer(fd)
	return make([]byte, maxJoined)
}

// enlargeBuffer gives a socket a receive buffer of 4 MiB, or as much as net.core.rmem_max allows.
func enlargeBuffer(fd int) {
	const size = 4 << 20
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, size) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, size)
	}
}

// arrival is a packet of the slow path that is being taken, one datagram at a time.
type arrival struct {
	headers []byte // of a packet that is not joined: only the Ethernet header
	rest    []byte // what follows them, and is not yet taken
	segment int    // payload of each joined datagram; 0: the packet is not joined
}

// read returns the packet of the waiting slot. ok is false if the kernel has kept only a part.
func (s *slowPath) read() (a arrival, ok bool) {
	slot := s.ring[s.at:][:s.slot]
	mac := int(binary.NativeEndian.Uint16(slot[slotMAC:]))
	packet := slot[mac:][:binary.NativeEndian.Uint32(slot[slotSnapLen:])]
	if s.status.Load()&unix.TP_STATUS_COPY != 0 {
		n, err := unix.Read(s.fd, s.joined)
		if err == unix.ENETDOWN { // a pending error comes before the packet
			n, _ = unix.Read(s.fd, s.joined)
		}
		packet = s.joined[vnetLen:max(n, vnetLen)]
	}
	if len(packet) != int(binary.NativeEndian.Uint32(slot[slotLen:])) {
		return arrival{}, false
	}
	if s.joined != nil && len(packet) > udpHeaders {
		if segment := binary.NativeEndian.Uint16(slot[mac-vnetLen+vnetSegment:]); segment != 0 {
			return arrival{packet[:udpHeaders], packet[udpHeaders:], int(segment)}, true
		}
	}
	return arrival{headers: packet[:header.EthernetLen], rest: packet[header.EthernetLen:]}, true
}

// next copies the next packet as it was on the wire. That includes the VLAN tag, which the kernel
// has removed. It returns the copy, which is empty if the packet is too long.
func (a *arrival) next(to []byte, vlan uint16) []byte {
	const addresses = 12 // bytes before the EtherType
	payload := a.rest
	if a.segment != 0 {
		payload = payload[:min(a.segment, len(payload))]
	}
	a.rest = a.rest[len(payload):]
	if len(a.headers)+header.TagLen+len(payload) > len(to) {
		return nil
	}
	to = append(to[:0], a.headers[:addresses]...)
	if vlan != 0 {
		to = binary.BigEndian.AppendUint32(to, header.TypeTag<<16|uint32(vlan))
	}
	to = append(to, a.headers[addresses:]...)
	if a.segment != 0 {
		ip := header.IPv4(to[len(to)-header.IPv4Len-header.UDPLen:])
		header.UDP(ip[header.IPv4Len:]).SetLen(uint16(header.UDPLen + len(payload)))
		ip.SetTotalLen(uint16(len(ip) + len(payload)))
		ip.SetChecksum(0)
		ip.SetChecksum(^ip.Sum())
	}
	return append(to, payload...)
}
