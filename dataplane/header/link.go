package header

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
)

// Kind says what carries the payload.
type Kind uint8

const (
	Raw  Kind = iota // Ethernet with an EtherType of our own
	UDP4             // UDP over IPv4
)

func (k Kind) String() string {
	if k == UDP4 {
		return "udp4"
	}
	return "ethernet"
}

// Link describes the packets of a link and this end's own address. It must not change once a port
// uses it.
type Link struct {
	Kind      Kind
	EtherType uint16     // Raw: of our packets
	VLAN      uint16     // 1 to 4094: every packet has this tag; 0: none has a tag
	MAC       MAC        // our own
	IP        netip.Addr // UDP4: our own
	Port      uint16     // UDP4: our own, to send from and to receive on
}

// Addr is the address of a peer. A multicast or broadcast MAC reaches many.
type Addr struct {
	MAC  MAC
	IP   netip.Addr // UDP4
	Port uint16     // UDP4
}

// Check validates the configuration.
func (l *Link) Check() error {
	switch {
	case l.Kind > UDP4:
		return fmt.Errorf("link kind %d does not exist", l.Kind)
	case l.VLAN > 4094:
		return fmt.Errorf("VLAN %d is out of range: give 1 to 4094, or 0 for none", l.VLAN)
	case l.MAC == MAC{} || l.MAC.IsGroup():
		return fmt.Errorf("link address %v cannot send: give the interface's own", l.MAC)
	case l.Kind == Raw && l.EtherType < 0x0600:
		return fmt.Errorf("EtherType 0x%04x is a length in IEEE 802.3: give 0x0600 or more",
			l.EtherType)
	case l.Kind == Raw && (l.EtherType == TypeIPv4 || l.EtherType == TypeTag ||
		l.EtherType == 0x0806 || l.EtherType == 0x86DD):
		return fmt.Errorf("EtherType 0x%04x belongs to IP, ARP or VLAN: "+
			"using it would cut the host off", l.EtherType)
	case l.Kind == UDP4 && !l.IP.Is4():
		return errors.New("udp4 needs an IPv4 address of its own")
	case l.Kind == UDP4 && l.Port == 0:
		return errors.New("udp4 needs a UDP port other than 0")
	}
	return nil
}

// LinkLen returns the length of the Ethernet header and tag, in bytes.
func (l *Link) LinkLen() int {
	if l.VLAN != 0 {
		return EthernetLen + TagLen
	}
	return EthernetLen
}

// Len returns the length of all headers, in bytes.
func (l *Link) Len() int {
	if l.Kind == UDP4 {
		return l.LinkLen() + IPv4Len + UDPLen
	}
	return l.LinkLen()
}

// Key returns the key that Parse returns for packets from a: the MAC for Raw, the IPv4 address and
// port for UDP4. It is not 0 for an address that can send.
func (l *Link) Key(a Addr) uint64 {
	if l.Kind == UDP4 {
		return udpKey(a.IP.As4(), a.Port)
	}
	return a.MAC.Key()
}

// Sender returns the address that a key of Parse stands for: "02:00:00:00:00:01" for Raw,
// "10.0.0.1:7471" for UDP4.
func (l *Link) Sender(key uint64) string {
	b := binary.BigEndian.AppendUint64(nil, key)
	if l.Kind == UDP4 {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[2:])), uint16(key)).String()
	}
	return MAC(b[2:]).String()
}

func udpKey(ip [4]byte, port uint16) uint64 {
	return uint64(ip[0])<<40 | uint64(ip[1])<<32 | uint64(ip[2])<<24 |
		uint64(ip[3])<<16 | uint64(port)
}
