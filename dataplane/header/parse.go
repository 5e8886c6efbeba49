package header

// Fault says why a packet is not one of ours.
type Fault uint8

const (
	OK          Fault = iota
	Short             // it ends within its headers, or has no payload
	BadAddress        // to another MAC or IPv4 address, or from a multicast address
	BadType           // another EtherType, IP protocol or UDP port
	BadVLAN           // another VLAN than the link's
	BadIP             // not version 4, with options, or a fragment
	BadChecksum       // of the IPv4 header
	BadLength         // the lengths contradict each other or the packet
)

func (f Fault) String() string {
	return [...]string{"ok", "short", "bad address", "bad type", "bad VLAN", "bad IP header",
		"bad checksum", "bad length"}[f]
}

// Parse checks the headers of a packet. If the fault is OK, the payload is packet[begin:end], which
// is not empty, and key identifies the sender (Link.Key). A Raw payload may include the padding
// that Ethernet adds to short packets.
//
// Parse ignores the UDP checksum. Between interfaces of one host the kernel offloads it, so it is
// never computed. A payload that needs a checksum must carry its own.
func (l *Link) Parse(packet []byte) (begin, end int, key uint64, fault Fault) {
	if len(packet) < EthernetLen {
		return 0, 0, 0, Short
	}
	ether := Ethernet(packet)
	dst, src := keyAt(ether), keyAt(ether[len(MAC{}):])
	isForeign := dst != keyAt(l.MAC[:]) && dst&groupBit == 0
	if isForeign || src&groupBit != 0 {
		return 0, 0, 0, BadAddress
	}
	begin = EthernetLen
	kind := ether.EtherType()
	vlan := uint16(0)
	if kind == TypeTag {
		if len(packet) < EthernetLen+TagLen {
			return 0, 0, 0, Short
		}
		tag := Tag(packet[EthernetLen:])
		vlan, kind = tag.VLAN(), tag.EtherType()
		begin += TagLen
	}
	if vlan != l.VLAN {
		return 0, 0, 0, BadVLAN
	}
	if l.Kind == UDP4 {
		return l.parseUDP4(packet, begin, kind)
	}
	if kind != l.EtherType {
		return 0, 0, 0, BadType
	}
	if len(packet) == begin {
		return 0, 0, 0, Short
	}
	return begin, len(packet), src, OK
}

// parseUDP4 checks the IPv4 and UDP headers, which begin at at.
func (l *Link) parseUDP4(packet []byte, at int, kind uint16) (begin, end int, key uint64,
	fault Fault) {
	if kind != TypeIPv4 {
		return 0, 0, 0, BadType
	}
	if len(packet) < at+IPv4Len+UDPLen {
		return 0, 0, 0, Short
	}
	ip := IPv4(packet[at:])
	if ip.Version() != 4 || ip.HeaderLen() != IPv4Len || ip.IsFragment() {
		return 0, 0, 0, BadIP
	}
	if ip.Sum() != 0xFFFF {
		return 0, 0, 0, BadChecksum
	}
	if ip.Protocol() != protocolUDP {
		return 0, 0, 0, BadType
	}
	if ip.Dst() != l.IP.As4() {
		return 0, 0, 0, BadAddress
	}
	total := int(ip.TotalLen())
	udp := UDP(ip[IPv4Len:])
	if total > len(ip) || int(udp.Len()) != total-IPv4Len {
		return 0, 0, 0, BadLength
	}
	if total <= IPv4Len+UDPLen {
		return 0, 0, 0, Short
	}
	if udp.DstPort() != l.Port {
		return 0, 0, 0, BadType
	}
	return at + IPv4Len + UDPLen, at + total, udpKey(ip.Src(), udp.SrcPort()), OK
}
