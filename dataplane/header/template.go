package header

import (
	"errors"
	"strconv"
)

const (
	protocolUDP  = 17
	timeToLive   = 64
	dontFragment = 0x40 // high byte of flags and fragment offset
)

// Template holds the headers of packets to one peer.
type Template struct {
	bytes [MaxLen]byte
	n     int
	ip    int    // where the IPv4 header begins; 0 if there is none
	sum   uint32 // ones' complement sum of the IPv4 header, with a total length of 0
}

// Template returns the headers of packets to peer.
func (l *Link) Template(peer Addr) (Template, error) {
	var t Template
	if peer.MAC == (MAC{}) {
		return t, errors.New("peer has no link address")
	}
	t.n = l.Len()
	ether := Ethernet(t.bytes[:])
	ether.SetDst(peer.MAC)
	ether.SetSrc(l.MAC)
	inner := l.EtherType
	if l.Kind == UDP4 {
		inner = TypeIPv4
	}
	ether.SetEtherType(inner)
	if l.VLAN != 0 {
		ether.SetEtherType(TypeTag)
		tag := Tag(t.bytes[EthernetLen:])
		tag.SetVLAN(l.VLAN)
		tag.SetEtherType(inner)
	}
	if l.Kind == UDP4 {
		if !peer.IP.Is4() || peer.Port == 0 {
			return t, errors.New("peer " + peer.IP.String() + " port " +
				strconv.Itoa(int(peer.Port)) + ": udp4 needs an IPv4 address and a port")
		}
		t.putUDP4(l, peer)
	}
	return t, nil
}

// putUDP4 writes the IPv4 and UDP headers, except what depends on the length.
//
// The identification stays 0: a datagram that must not be fragmented needs none (RFC 6864, 4.1).
// The UDP checksum stays 0, which means none (RFC 768): computing it would read the whole payload.
func (t *Template) putUDP4(l *Link, peer Addr) {
	t.ip = l.LinkLen()
	ip := IPv4(t.bytes[t.ip:])
	ip[0] = 4<<4 | IPv4Len/4
	ip[6] = dontFragment
	ip[8] = timeToLive
	ip[9] = protocolUDP
	src, dst := l.IP.As4(), peer.IP.As4()
	copy(ip[12:16], src[:])
	copy(ip[16:20], dst[:])
	t.sum = uint32(ip.Sum())
	udp := UDP(t.bytes[t.ip+IPv4Len:])
	udp.SetSrcPort(l.Port)
	udp.SetDstPort(peer.Port)
}

// Len returns the length of the headers, in bytes.
func (t *Template) Len() int { return t.n }

// Put writes the headers for a payload of that many bytes into packet[:t.Len()].
//
// It updates the IPv4 checksum incrementally: only the total length differs from the template (RFC
// 1624).
func (t *Template) Put(packet []byte, payload int) {
	copy(packet[:t.n], t.bytes[:t.n])
	if t.ip == 0 {
		return
	}
	ip := IPv4(packet[t.ip:t.n])
	total := uint16(IPv4Len + UDPLen + payload)
	ip.SetTotalLen(total)
	ip.SetChecksum(^fold(t.sum + uint32(total)))
	UDP(ip[IPv4Len:]).SetLen(uint16(UDPLen + payload))
}
