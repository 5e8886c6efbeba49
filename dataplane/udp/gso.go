package udp

import (
	"fmt"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

const (
	maxGSOBatch = 64 // frames per GSO batch: UDP_MAX_SEGMENTS before Linux 6.9, later 128

	// singles is the number of frames that the port sends after a rejected GSO batch before it
	// retries GSO to that peer. The cause, such as a route or a firewall rule, may be temporary.
	singles = 1 << 14
)

// gso tracks which peers get GSO batches.
type gso struct {
	after   []uint64 // by Peer: GSO is off until Counters.TxFrames exceeds this
	padded  []bool   // by Peer: see SetPadding
	refusal unix.Errno
	missing string // the missing kernel feature, for Info.Note

	disabled  bool // by Config.NoSegments, or for lack of UDP_SEGMENT
	suspended bool // by SetSegmenting
}

// enable turns on GSO and GRO. Linux has UDP_SEGMENT since 4.18 and UDP_GRO since 5.0. An older one
// would ignore the segment size, and send a batch as one datagram. set is unix.SetsockoptInt.
func (g *gso) enable(fd int, set func(fd, level, option, value int) error) {
	if err := set(fd, unix.SOL_UDP, unix.UDP_GRO, 1); err != nil {
		g.missing = fmt.Sprintf("frames arrive one by one: no UDP_GRO: %v", err)
	}
	if err := set(fd, unix.SOL_UDP, unix.UDP_SEGMENT, 0); err != nil {
		g.missing = fmt.Sprintf("frames leave one by one: no UDP_SEGMENT: %v", err)
		g.disabled = true
	}
}

// fillMessages builds the sendmmsg vector from the queue. It stops at a frame that needs another
// mode of the socket than the first.
func (p *Port) fillMessages() {
	p.queue.sort()
	p.tx.clear()
	rest := p.queue.frames
	if !p.fragments.fits(rest[0]) {
		p.switchMode()
	}
	for len(rest) > 0 && p.fragments.fits(rest[0]) {
		n, size := p.nextGSOBatch(rest)
		p.tx.begin(&p.peers.names[rest[0].peer], n, size)
		for k, f := range rest[:n] {
			at, tail := int(f.cell)*p.stride, p.tailOf(uint64(f.cell))
			p.tx.add(p.cells[at : at+int(f.length)-len(tail)])
			p.tx.add(tail)
			if k < n-1 {
				p.tx.add(zeros[:size-int(f.length)])
			}
		}
		rest = rest[n:]
	}
}

// zeros pad a frame, to twice its length at most.
var zeros [maxMTU / 2]byte

// nextGSOBatch returns how many of the first frames form a GSO batch, and its segment size. All but
// the last have that size, or are padded to it.
func (p *Port) nextGSOBatch(frames []queued) (n, size int) {
	peer, size := frames[0].peer, int(frames[0].length)
	if !p.Segmenting() || p.counters.TxFrames <= p.gso.after[peer] {
		return 1, size
	}
	bytes, shortest := size, size
	for n = 1; n < min(len(frames), maxGSOBatch) && frames[n].peer == peer; n++ {
		length := int(frames[n].length)
		grown := max(size, length)
		padding := n*grown - bytes
		if padding > 0 && (!p.gso.padded[peer] || padding > bytes/8 || grown > 2*shortest) ||
			n*grown+length > maxMTU-ipv6Extra || !p.fragments.fits(frames[n]) {
			break
		}
		size, bytes, shortest = grown, bytes+length, min(shortest, length)
	}
	return n, size
}

// SetPadding says whether frames to a peer may arrive with zeros at their end. Frames of similar
// lengths then share a GSO batch, which grows by an eighth at most. It is off by default.
func (p *Port) SetPadding(peer dataplane.Peer, on bool) { p.gso.padded[peer] = on }

// refused handles an error, which sendmmsg(2) reports only for the first message. It returns how
// many frames to drop. A GSO batch may be refused where single frames are not: by a device without
// checksum offload, a tunnel, a path with a small MTU. Its frames stay, to be sent one by one. A
// refused frame is dropped with all others to that peer, which would be refused too, so that no
// other peer's frames have to wait for them. A frame that is too long is dropped alone.
func (p *Port) refused(errno unix.Errno) int {
	if sent := p.sendWithoutSource(errno); sent > 0 {
		return sent
	}
	peer := p.queue.frames[0].peer
	if p.tx.framesIn(1) > 1 {
		p.gso.after[peer] = p.counters.TxFrames + singles
		p.gso.refusal = errno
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

// gsoNote explains why GSO or GRO is not in use, or returns "".
func (p *Port) gsoNote() string {
	if p.gso.missing != "" {
		return p.gso.missing
	}
	if p.gso.suspended && !p.gso.disabled {
		return "frames leave one by one: the network drops UDP_SEGMENT groups; no action is " +
			"needed"
	}
	for peer, after := range p.gso.after {
		if after > p.counters.TxFrames {
			return fmt.Sprintf("frames to %v leave one by one: the kernel refused a group: %v",
				p.PeerAddr(dataplane.Peer(peer)), p.gso.refusal)
		}
	}
	return ""
}

// SetSegmenting turns GSO (UDP_SEGMENT) off or on again, from the next Flush on. Some kernels and
// NICs drop GSO batches without an error, which only the caller can notice. It cannot turn on what
// Config.NoSegments or the kernel rules out.
func (p *Port) SetSegmenting(on bool) { p.gso.suspended = !on }

// Segmenting reports whether Flush uses GSO.
func (p *Port) Segmenting() bool { return !p.gso.disabled && !p.gso.suspended }
