package afxdp

import (
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// A zero-copy driver may never complete packets: the device is stuck, or the port busy-polls and
// the driver sends in another NAPI instance. The port counts kicks and failed allocations since the
// last completion, and reads the clock only when there are many.
//
// A driver that works may complete packets late. idpf does so when its TX ring is three quarters
// full, or a second after the last packet (idpf_xsk_xmit, libeth_xdpsq_queue_timer). So the time
// counts from the last packet that the driver took, and is short only if the port waits for it.

// stall detects packets that are never completed.
type stall struct {
	waits    uint32 // kicks and failed allocations since a packet was last completed
	since    int64  // of the first check that found seen (dataplane.Now); 0: none
	seen     txState
	reported bool // a stall without busy polling has been logged; later ones are only counted

	stuck atomic.Bool // such a stall lasts

	hasNAPI bool // the kernel knows which NAPI instance to poll
	certain bool // netdev.Polling.Certain

	linkUp       func() bool  // nil: always up
	stopBusyPoll func() error // of the socket
	tell         func(line string)
}

// txState is what a check finds while packets are not completed.
type txState struct {
	taken   uint32 // the TX ring's consumer index
	blocked bool   // packets wait in that ring, or no cell is left for more
}

const (
	waitsPerCheck = 64
	stallNs       = 50_000_000 // longer than an Ethernet flow-control pause

	// certainStallNs applies while the port busy-polls a queue for which the kernel has ruled out
	// the second cause. The NAPI instance may wait that long for ksoftirqd on a shared core.
	certainStallNs = 2_000_000_000

	// lateNs applies while the driver has taken all packets, and the port can send more.
	lateNs = 3_000_000_000

	stuckText = "the NIC completes nothing that is sent: if that lasts, set the interface down " +
		"and up, or use another queue or mode \"" + ModeCopy + "\""
)

// end records that the driver has completed a packet.
func (s *stall) end() {
	s.waits, s.since = 0, 0
	if s.stuck.Load() {
		s.stuck.Store(false)
	}
}

// countWait counts a kick or a failed allocation.
func (p *Port) countWait() {
	p.stall.waits++
	if p.stall.waits%waitsPerCheck == 0 {
		p.checkStall()
	}
}

// outstanding returns how many published packets are not completed.
func (p *Port) outstanding() uint32 { return p.tx.published - p.comp.next }

// checkStall decides whether completions are late or never come. In copy mode a packet is completed
// when its receiver is done with it, which may take any time.
func (p *Port) checkStall() {
	p.reap()
	s := &p.stall
	notKicked := p.lastKick == unix.ENETDOWN || p.lastKick == unix.ENXIO || p.lastKick == unix.EBUSY
	if !p.zeroCopy || s.waits == 0 || p.outstanding() == 0 || notKicked {
		s.since = 0
		return
	}
	now := dataplane.Now()
	blocked := !p.tx.drained() || p.cells.spare() == 0
	state := txState{taken: p.tx.taken, blocked: blocked}
	switch {
	case s.since == 0 || state != s.seen:
		s.since, s.seen = now, state
	case now-s.since < p.stallLimitNs():
	case s.linkUp != nil && !s.linkUp():
		s.since = 0
	case p.busyPoll:
		s.since = now
		p.giveUpBusyPoll()
	case !s.stuck.Swap(true):
		p.counters.TxStalls++
		if !s.reported {
			s.reported = true
			p.log(stuckText)
		}
	}
}

func (p *Port) stallLimitNs() int64 {
	switch {
	case !p.stall.seen.blocked:
		return lateNs
	case p.busyPoll && p.stall.certain:
		return certainStallNs
	}
	return stallNs
}

// giveUpBusyPoll turns busy polling off, so that kicks wake the driver again, and kicks it.
func (p *Port) giveUpBusyPoll() {
	p.counters.TxStalls++
	p.endPolling(pollingStalled, "busy polling was given up: the NIC completed nothing that was "+
		"sent, as if its queue had two NAPI instances")
	if p.tx.needWakeup() {
		p.kickSend()
	}
}

// log reports a line on a goroutine of its own: the loop must not block.
func (p *Port) log(text string) {
	if p.stall.tell != nil {
		go p.stall.tell(p.info.Interface + " queue " + strconv.Itoa(p.info.Queue) + ": " + text)
	}
}

// watchStalls prepares the detection for a new socket.
func (p *Port) watchStalls(c *Config) {
	p.stall = stall{
		certain:      p.polling.facts.Certain(),
		linkUp:       func() bool { return p.Health().State == LinkUp },
		stopBusyPoll: func() error { return p.setBusyPollOptions(BusyPoll{}) },
		tell:         c.Tell,
	}
}
