package hosts

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/internal/netlist"
)

// probe says how an agent tries the paths to the other hosts.
type probe struct {
	Token     []byte // begins each packet, and tells it from other traffic
	Self      int    // index in Peers
	Peers     []peer
	EtherType uint16 // of raw frames; 0: none are sent
	Port      uint16 // of datagrams; 0: none are sent
}

type peer struct {
	MAC net.HardwareAddr
	IP  netip.Addr
}

// path is what a host knows about its exchange with one peer.
type path struct {
	Frame    bool   // a raw frame of the peer has reached the NIC
	Datagram bool   // so has a datagram; a firewall of this host acts only after that
	Socket   string // the interface through which a datagram has reached the socket; "": none has

	Route   string // the interface by which the kernel's UDP sends to the peer; "": no route
	Gateway bool   // a router lies between the NIC and the peer
	Refused bool   // a firewall of this host refuses datagrams to the peer
}

// A packet is the token, its kind, and the indexes of its sender and its receiver.
const (
	probeFrame    = 'f'
	probeDatagram = 'd'
)

// prober has the kernel's sockets of a probe. It needs no XDP program, so it changes nothing.
type prober struct {
	*probe
	link  *net.Interface
	paths []path // indexed like Peers

	// A descriptor is -1 unless it is open.
	tap    int // sends raw frames, and sees packets where an XDP program would
	socket int // receives on Port
	sender int // has another port, or a stateful firewall would take the datagrams for replies
}

// listen opens the sockets of a probe. portBusy says that another process has the UDP port.
func (a *agent) listen(p *probe) (portBusy bool, err error) {
	link, err := netlist.ByName(a.need.Interface)
	if err != nil {
		return false, err
	}
	r := &prober{probe: p, link: link, paths: make([]path, len(p.Peers)), tap: -1, socket: -1,
		sender: -1}
	a.prober.close()
	a.prober = r
	if err := r.openTap(); err != nil {
		return false, fmt.Errorf("open a packet socket on %s: %w", link.Name, err)
	}
	if p.Port == 0 {
		return false, nil
	}
	err = r.openUDP()
	if errors.Is(err, unix.EADDRINUSE) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("open a UDP socket on %s: %w", link.Name, err)
	}
	for i := range p.Peers {
		r.readRoute(i)
	}
	return false, nil
}

func openDatagram(family int) (int, error) {
	return unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
}

func networkOrder(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}

// openTap opens the packet socket. Its filter keeps a busy NIC's other traffic out of its buffer.
func (r *prober) openTap() (err error) {
	r.tap, err = openDatagram(unix.AF_PACKET)
	if err != nil {
		return err
	}
	const (
		etherTypeAt = 1<<32 - 0x1000 // SKF_AD_OFF + SKF_AD_PROTOCOL
		ifEqual     = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: etherTypeAt},
		{Code: ifEqual, K: uint32(r.EtherType), Jt: 4},
		{Code: ifEqual, K: unix.ETH_P_IP, Jf: 4},
		{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH},      // the length of the IP header
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_IND, K: 2}, // the destination port
		{Code: ifEqual, K: uint32(r.Port), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: maxProbeBytes},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	return errors.Join(
		unix.SetsockoptSockFprog(r.tap, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program),
		unix.Bind(r.tap, &unix.SockaddrLinklayer{Ifindex: r.link.Index,
			Protocol: networkOrder(unix.ETH_P_ALL)}))
}

// openUDP opens the UDP sockets. Datagrams leave by the NIC whatever the route, as with AF_XDP.
func (r *prober) openUDP() (err error) {
	r.socket, err = openDatagram(unix.AF_INET)
	if err != nil {
		return err
	}
	r.sender, err = openDatagram(unix.AF_INET)
	if err != nil {
		return err
	}
	own := r.Peers[r.Self].IP.As4()
	return errors.Join(
		unix.SetsockoptInt(r.socket, unix.IPPROTO_IP, unix.IP_PKTINFO, 1),
		unix.Bind(r.socket, &unix.SockaddrInet4{Addr: own, Port: int(r.Port)}),
		unix.BindToDevice(r.sender, r.link.Name),
		unix.Bind(r.sender, &unix.SockaddrInet4{Addr: own}))
}

// readRoute asks the kernel for the way to a peer. A node binds its address, which rules may match.
func (r *prober) readRoute(i int) {
	to := r.Peers[i].IP.AsSlice()
	request := &netlink.RouteGetOptions{SrcAddr: r.Peers[r.Self].IP.AsSlice()}
	if routes, _ := netlink.RouteGetWithOptions(to, request); len(routes) > 0 {
		r.paths[i].Route = interfaceName(routes[0].LinkIndex)
	}
	request.OifIndex = r.link.Index
	if routes, _ := netlink.RouteGetWithOptions(to, request); len(routes) > 0 {
		r.paths[i].Gateway = routes[0].Gw != nil || routes[0].Via != nil
	}
}

func interfaceName(index int) string {
	link, err := netlist.ByIndex(index)
	if err != nil {
		return fmt.Sprint("interface ", index)
	}
	return link.Name
}

// exchange reads what has arrived, sends each peer one more packet of each kind, and returns all
// that is known. A packet that cannot be sent counts as lost.
func (r *prober) exchange() []path {
	r.receive(r.tap, func(from *path, kind byte, _ []byte) {
		from.Frame = from.Frame || kind == probeFrame
		from.Datagram = from.Datagram || kind == probeDatagram
	})
	r.receive(r.socket, func(from *path, _ byte, control []byte) {
		if len(control) >= unix.CmsgLen(unix.SizeofInet4Pktinfo) { // it begins with the index
			from.Socket = interfaceName(int(binary.NativeEndian.Uint32(control[unix.CmsgLen(0):])))
		}
	})
	for i, to := range r.Peers {
		if i != r.Self && r.EtherType != 0 {
			address := &unix.SockaddrLinklayer{Ifindex: r.link.Index,
				Protocol: networkOrder(r.EtherType), Halen: uint8(len(to.MAC))}
			copy(address.Addr[:], to.MAC)
			_ = unix.Sendto(r.tap, r.packet(probeFrame, i), 0, address)
		}
		if i != r.Self && r.Port != 0 {
			address := &unix.SockaddrInet4{Addr: to.IP.As4(), Port: int(r.Port)}
			err := unix.Sendto(r.sender, r.packet(probeDatagram, i), 0, address)
			r.paths[i].Refused = errors.Is(err, unix.EPERM)
		}
	}
	return r.paths
}

func (r *prober) packet(kind byte, to int) []byte {
	return append(bytes.Clone(r.Token), kind, byte(r.Self), byte(to))
}

// Limits of a packet with its headers, and of the packets that one call reads.
const maxProbeBytes, maxProbeReads = 256, 1024

// receive calls handle for each packet of a peer that waits in a socket.
func (r *prober) receive(fd int, handle func(from *path, kind byte, control []byte)) {
	data := make([]byte, maxProbeBytes)
	control := make([]byte, unix.CmsgSpace(unix.SizeofInet4Pktinfo))
	for range maxProbeReads {
		n, controlLen, _, _, err := unix.Recvmsg(fd, data, control, 0)
		if err != nil { // it is empty, or not open
			return
		}
		_, rest, _ := bytes.Cut(data[:n], r.Token)
		if len(rest) >= 3 && int(rest[1]) < len(r.paths) && int(rest[2]) == r.Self {
			handle(&r.paths[rest[1]], rest[0], control[:controlLen])
		}
	}
}

// close accepts nil.
func (r *prober) close() {
	if r == nil {
		return
	}
	for _, fd := range []*int{&r.tap, &r.socket, &r.sender} {
		if *fd >= 0 {
			unix.Close(*fd)
		}
		*fd = -1
	}
}
