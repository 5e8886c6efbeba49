package udp

import (
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// neverFragmented is the longest payload that Linux never fragments, whatever the path MTU
// (net.ipv4.route.min_pmtu is 552). Such frames leave in either mode of the socket.
const neverFragmented = 552 - headerBytes

// fragments says to which peers the kernel may fragment datagrams. IPv4 has that as a mode of the
// socket (IP_MTU_DISCOVER in ip(7)), so the port changes the mode when a frame needs the other one.
type fragments struct {
	forbidden   []bool // by Peer
	probing     bool   // the socket is in IP_PMTUDISC_PROBE
	defaultMode int    // the mode of a new socket
	linkMTU     int    // the largest payload that the interface takes
}

func newFragments(fd, peers, linkMTU int) fragments {
	mode, err := unix.GetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER)
	if err != nil {
		mode = unix.IP_PMTUDISC_WANT
	}
	return fragments{forbidden: make([]bool, peers), defaultMode: mode, linkMTU: linkMTU}
}

// SetFragmenting says whether the kernel may fragment datagrams to a peer, as it does by default.
// If not, they have the DF bit and ignore the path MTU that the kernel has cached: the caller does
// its own path MTU discovery (RFC 8899). Frames longer than UnfragmentedMTU then count as TxErrors.
func (p *Port) SetFragmenting(peer dataplane.Peer, on bool) { p.fragments.forbidden[peer] = !on }

// UnfragmentedMTU returns the largest payload that fitted one packet of the interface when the port
// was opened. It is at most MTU.
func (p *Port) UnfragmentedMTU() int { return min(p.mtu, p.fragments.linkMTU) }

// fits reports whether f can leave in the socket's present mode.
func (s *fragments) fits(f queued) bool {
	return f.length <= neverFragmented || s.forbidden[f.peer] == s.probing
}

// switchMode puts the socket into the other mode. If the kernel refuses, frames leave as before.
func (p *Port) switchMode() {
	s := &p.fragments
	s.probing = !s.probing
	mode := s.defaultMode
	if s.probing {
		mode = unix.IP_PMTUDISC_PROBE
	}
	p.counters.TxSyscalls++
	_ = setOption(p.fd, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, mode)
	if p.local.Addr().Is6() { // the modes have the same numbers
		p.counters.TxSyscalls++
		_ = setOption(p.fd, unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, mode)
	}
}
