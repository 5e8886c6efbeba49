package udp

import (
	"fmt"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

const (
	maxGroup = 64 // frames per GSO batch: UDP_MAX_SEGMENTS before Linux 6.9, later 128

	// singles is the number of frames that the port sends after a rejected GSO batch before it
	// retries GSO to that peer. The cause, such as a route or a firewall rule, may be temporary.
	singles = 1 << 14
)

// groups tracks which peers get GSO batches.
type groups struct {
	after   []uint64 // by Peer: GSO is off until Counters.TxFrames exceeds this
	refusal unix.Errno
	missing string // the missing kernel feature, for Info.Note

	disabled  bool // by Config.NoSegments, or for lack of UDP_SEGMENT
	suspended bool // by SetSegmenting
}

// enable turns on GSO and GRO. Linux has UDP_SEGMENT since 4.18 and UDP_GRO since 5.0. An older one
// would ignore the segment size, and send a batch as one datagram. set is unix.SetsockoptInt.
func (g *groups) enable(fd int, set func(fd, level, option, value int) error) {
	if err := set(fd, unix.SOL_UDP, unix.UDP_GRO, 1); err != nil {
		g.missing = fmt.Sprintf("frames arrive one by one: no UDP_GRO: %v", err)
	}
	if err := set(fd, unix.SOL_UDP, unix.UDP_SEGMENT, 0); err != nil {
		g.missing = fmt.Sprintf("frames leave one by one: no UDP_SEGMENT: %v", err)
		g.disabled = true
	}
}

// fillMessages builds the sendmmsg vector from the queue. Frames of one length to one peer form a
// GSO batch, which may end with a shorter one. It stops at a frame that needs another mode of the
// socket than the first.
func (p *Port) fillMessages() {
	p.queue.sort()
	p.tx.clear()
	if !p.fragments.fits(p.queue.frames[0]) {
		p.switchMode()
	}
	var first queued // of the last message
	slots, bytes := 0, 0
	for _, f := range p.queue.frames {
		at, length := int(f.cell)*p.stride, int(f.length)
		tail := p.tailOf(uint64(f.cell))
		data := p.cells[at : at+length-len(tail)]
		if slots > 0 && f.peer == first.peer && f.length <= first.length && length <= bytes {
			p.tx.join(data, tail, int(first.length))
			slots--
			bytes -= length
			if f.length < first.length {
				slots = 0
			}
			continue
		}
		if !p.fragments.fits(f) {
			return
		}
		p.tx.begin(&p.peers.names[f.peer], data, tail)
		first, slots, bytes = f, maxGroup-1, MaxMTU-ipv6Extra-length
		if !p.Segmenting() || p.counters.TxFrames <= p.groups.after[f.peer] {
			slots = 0
		}
	}
}

// refused handles an error, which sendmmsg(2) reports only for the first message. It returns how
// many frames to drop. A GSO batch may be refused where single frames are not: by a device without
// checksum offload, a tunnel, a path with a small MTU. Its frames stay, to be sent one by one. A
// refused frame is dropped with all others to that peer, which would be refused too, so that no
// other peer's frames have to wait for them. A frame that is too long is dropped alone.
func (p *Port) refused(errno unix.Errno) int {
	peer := p.queue.frames[0].peer
	if p.tx.framesIn(1) > 1 {
		p.groups.after[peer] = p.counters.TxFrames + singles
		p.groups.refusal = errno
		return 0
	}
	if errno == unix.ENOBUFS || errno == unix.ENOMEM {
		return 0 // out of buffers: retry later
	}
	n := 1
	for errno != unix.EMSGSIZE && n < len(p.queue.frames) && p.queue.frames[n].peer == peer {
		n++
	}
	p.counters.TxErrors += uint64(n)
	return n
}

// groupNote explains why GSO or GRO is not in use, or returns "".
func (p *Port) groupNote() string {
	if p.groups.missing != "" {
		return p.groups.missing
	}
	if p.groups.suspended && !p.groups.disabled {
		return "frames leave one by one: groups of them (UDP_SEGMENT) were lost on the way"
	}
	for peer, after := range p.groups.after {
		if after > p.counters.TxFrames {
			return fmt.Sprintf("frames to %v leave one by one: the kernel refused a group: %v",
				p.PeerAddr(dataplane.Peer(peer)), p.groups.refusal)
		}
	}
	return ""
}

// SetSegmenting turns GSO (UDP_SEGMENT) off or on again, from the next Flush on. Some kernels and
// NICs drop GSO batches without an error, which only the caller can notice. It cannot turn on what
// Config.NoSegments or the kernel rules out.
func (p *Port) SetSegmenting(on bool) { p.groups.suspended = !on }

// Segmenting reports whether Flush uses GSO.
func (p *Port) Segmenting() bool { return !p.groups.disabled && !p.groups.suspended }
