package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/internal/portcap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	// burst is the maximum number of frames that a port receives in a cycle, or transmits before a
	// flush. It is small, so that sender and receiver work in parallel.
	burst = 32
	// gsoBurst replaces it on UDP sockets with frames below link.JumboMTU: it fills a GSO batch.
	gsoBurst = 64
	// sleeperFrames is how many frames below link.JumboMTU a loop that sleeps may receive in a
	// cycle, in several bursts. Its receivers may have to wait for its core anyway, so a long cycle
	// delays nobody, and it saves votes, replies, group commits and context switches.
	sleeperFrames = 256
)

// port is a dataplane.Port with its RX and TX bursts and its drop counters. After a flush it holds
// no frame of the device but those in empty, so none leaks.
type port struct {
	device  dataplane.Port   // or a tap around it
	mtu     int              // of the frames that it sends
	udp     udpPort          // nil: the port is of another kind
	roamer  dataplane.Roamer // nil: its peers keep their addresses
	unknown dataplane.Peer   // the peer for unknown source addresses; NoPeer: the port drops them
	aimed   bool             // frames to unknown may wait for a flush: see aimAt
	slow    slowPort         // nil: the port has no slow path
	// forwarders has a bit for each peer that forwards frames from a NIC of this process.
	forwarders uint64
	rx         []dataplane.Frame // rx[:received] came in this cycle and is freed at its end
	received   int
	burst      int
	empty      []dataplane.Frame  // allocated in advance
	tx         []dataplane.Frame  // closed, for the port to transmit
	direct     [1]dataplane.Frame // scratch burst for a bootstrap frame or a call

	gatherer dataplane.Gatherer // nil: the port has no scatter-gather
	minTail  int
	tapped   bool // a capture is running, so frames must be contiguous

	dropped  [paxos.MaxNodes][wire.NumDrops]uint64 // since the last TakeDrops, by dataplane.Peer
	reported dataplane.Counters                    // the port's, at the last TakeDrops
}

func newPort(p dataplane.Port, mtu int, sleeps bool) *port {
	udp, _ := p.(udpPort) // now: a capture wraps the port later
	roamer, _ := p.(dataplane.Roamer)
	slow, _ := p.(slowPort)
	unknown := dataplane.NoPeer
	if roamer != nil {
		unknown = roamer.AcceptUnknown()
	}
	mtu, frames := min(mtu, p.MTU()), burst
	if udp != nil && mtu < link.JumboMTU {
		frames = gsoBurst
	}
	perCycle := frames
	if sleeps && mtu < link.JumboMTU {
		perCycle = sleeperFrames
	}
	return &port{
		unknown: unknown,
		roamer:  roamer,
		slow:    slow,
		device:  p,
		udp:     udp,
		mtu:     mtu,
		burst:   frames,
		rx:      make([]dataplane.Frame, perCycle),
		empty:   make([]dataplane.Frame, 0, frames),
		tx:      make([]dataplane.Frame, 0, frames),
	}
}

type (
	slowPort = portcap.Slow
	udpPort  = portcap.UDP[dataplane.Peer]
)

// allocFrame returns an empty frame, which is valid until the next call, or nil. If the port has
// none, it first transmits what is closed.
func (t *Transport) allocFrame(pt *port) *dataplane.Frame {
	if len(pt.empty) == 0 {
		got := pt.device.Alloc(pt.empty[:cap(pt.empty)])
		if got == 0 {
			t.flushPort(pt)
			got = pt.device.Alloc(pt.empty[:cap(pt.empty)])
		}
		pt.empty = pt.empty[:got]
		if got == 0 {
			return nil
		}
	}
	last := len(pt.empty) - 1
	f := &pt.empty[last]
	pt.empty = pt.empty[:last]
	return f
}

// addToBurst adds a closed frame to the TX burst. A full burst is sent at once, so that the
// receiver works on it during the rest of this cycle.
func (t *Transport) addToBurst(pt *port, f *dataplane.Frame) {
	if len(pt.tx) == cap(pt.tx) {
		t.flushPort(pt)
	}
	pt.tx = pt.tx[:len(pt.tx)+1]
	last := &pt.tx[len(pt.tx)-1] // field by field: wider loads would wait for the stores to f
	last.Data = f.Data
	last.Peer = f.Peer
	last.Cell = f.Cell
}

func (t *Transport) flushPort(pt *port) {
	t.transmit(pt)
	pt.device.Flush()
}

// transmit passes the burst to the device. Frames that the device refuses even after a flush are
// dropped: the roles retransmit.
func (t *Transport) transmit(pt *port) {
	if len(pt.tx) == 0 {
		return
	}
	if t.mayRepeatNonces() {
		pt.device.Free(pt.tx)
		pt.tx = pt.tx[:0]
		return
	}
	took := pt.device.TxBurst(pt.tx)
	if took < len(pt.tx) {
		pt.device.Flush()
		took += pt.device.TxBurst(pt.tx[took:])
		if took < len(pt.tx) {
			t.counters.TxDropped += uint64(len(pt.tx) - took)
			pt.device.Free(pt.tx[took:])
		}
	}
	pt.tx = pt.tx[:0]
}

// Tap passes all frames through taps, which wrap the ports of Config.Ports in their order. With nil
// the transport uses the ports themselves again. Call it between two cycles.
func (t *Transport) Tap(taps []dataplane.Port) {
	for i, pt := range t.ports {
		pt.device, pt.tapped = t.config.Ports[i], taps != nil
		if pt.tapped {
			pt.device = taps[i]
		}
	}
}
