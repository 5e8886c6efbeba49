package afxdp

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// Busy polling can fail in two ways. The port detects both at run time and turns it off.
//
//   - With SO_PREFER_BUSY_POLL a kick of a zero-copy socket polls the NAPI instance of its receive
//     queue and wakes nobody. A driver whose transmit queue has another instance (virtio_net) never
//     hears that packets are waiting: they are never completed. The port counts kicks and failed
//     allocations since the last completion, and reads the clock only when there are many.
//   - A driver that does not tell the kernel its NAPI instance (veth since 6.13) is not polled.

// stall detects packets that are never completed.
type stall struct {
	waits    uint32 // kicks and failed allocations since a packet was last completed
	since    int64  // of the first check that found packets waiting (dataplane.Now); 0: none
	reported bool   // a stall without busy polling has been logged; later ones are only counted

	stuck atomic.Bool // such a stall lasts

	hasNAPI bool // the kernel knows which NAPI instance to poll

	linkUp       func() bool  // nil: always up
	stopBusyPoll func() error // of the socket
	tell         func(line string)
}

const (
	waitsPerCheck = 64
	stallNs       = 50_000_000 // longer than an Ethernet flow-control pause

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
	if !p.zeroCopy || s.waits == 0 || p.outstanding() == 0 || p.lastKick == unix.ENETDOWN ||
		p.lastKick == unix.ENXIO {
		s.since = 0
		return
	}
	now := dataplane.Now()
	switch {
	case s.since == 0:
		s.since = now
	case now-s.since < stallNs:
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

// giveUpBusyPoll turns busy polling off, so that kicks wake the driver again, and kicks it.
func (p *Port) giveUpBusyPoll() {
	p.counters.TxStalls++
	p.busyPoll = false
	p.info.BusyPoll = "stalled"
	text := joinNotes("busy polling was given up: the NIC completed nothing that was sent, as if its "+
		"queue had two NAPI instances; use busy_poll \"off\"", p.nic.unpolled())
	if err := p.stall.stopBusyPoll(); err != nil {
		text += " (it cannot be ended: " + err.Error() + ")"
	}
	p.announce(text)
	if p.tx.needWakeup() {
		p.kickSend()
	}
}

// announce adds a line to Info and logs it.
func (p *Port) announce(text string) {
	p.info.Note = joinNotes(p.info.Note, text)
	p.log(text)
}

// log reports a line on a goroutine of its own: the loop must not block.
func (p *Port) log(text string) {
	if p.stall.tell != nil {
		go p.stall.tell(p.info.Interface + " queue " + strconv.Itoa(p.info.Queue) + ": " + text)
	}
}

// checkNAPI ends busy polling if the kernel does not know what to poll. It learns that from the
// first packet that the socket receives. Those of the slow path do not count.
func (p *Port) checkNAPI() {
	if p.rx.next == 0 {
		return
	}
	id, err := unix.GetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
	p.stall.hasNAPI = err != nil || id != 0
	if p.stall.hasNAPI {
		return
	}
	p.busyPoll = false
	p.info.BusyPoll = "without effect"
	_ = p.stall.stopBusyPoll() // harmless if it fails
	p.announce(joinNotes("busy polling has no effect: the driver does not say what to poll",
		p.nic.unpolled()))
}

// setBusyPoll sets the socket options for b. If the kernel refuses them the port works without.
// note says what is missing.
func (p *Port) setBusyPoll(n *nic, b *BusyPoll) (note string) {
	if *b == (BusyPoll{}) {
		if n.irqDelay == unknownDelay {
			return ""
		}
		return n.unpolled()
	}
	prefer := 0
	if b.Prefer {
		prefer = 1
	}
	if err := p.setBusyPollOptions(prefer, b.Micros, b.Budget); err != nil {
		_ = p.setBusyPollOptions(0, 0, 0) // undo any options that were set
		why := strings.ReplaceAll(err.Error(), "\n", ", ")
		if errors.Is(err, unix.EPERM) { // sk_setsockopt in the kernel's net/core/sock.c
			why = "it needs CAP_NET_ADMIN"
		}
		if errors.Is(err, unix.ENOPROTOOPT) {
			why = "it needs SO_PREFER_BUSY_POLL, of Linux 5.11"
		}
		return joinNotes("no busy polling: "+why, n.unpolled())
	}
	p.busyPoll = b.Prefer
	if !b.Prefer || n.irqDelay != 0 {
		return ""
	}
	return fmt.Sprintf("busy polling does not stop interrupts: `wirepaxos nic tune %s --busy-poll "+
		"--queue %d` defers them", n.name, n.queue)
}

// unpolled returns a warning for a port that does not busy-poll while interrupts are deferred
// (Documentation/networking/napi.rst, "IRQ mitigation"), or "" if they are not deferred.
func (n *nic) unpolled() string {
	waits := "interrupts are deferred, and packets wait up to " + n.irqDelay.String()
	switch n.irqDelay {
	case 0:
		return ""
	case unknownDelay:
		waits = "if interrupts are deferred, packets wait"
	}
	return waits + ": run `wirepaxos nic tune " + n.name +
		" --defer-hard-irqs 0 --gro-flush-timeout 0 --queue " + strconv.Itoa(n.queue) + "`"
}

func (p *Port) setBusyPollOptions(prefer, micros, budget int) error {
	err := errors.Join(
		unix.SetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_PREFER_BUSY_POLL, prefer),
		unix.SetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL, micros),
	)
	if budget > 0 {
		err = errors.Join(err,
			unix.SetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL_BUDGET, budget))
	}
	return err
}

// watchStalls prepares the detection for a new socket.
func (p *Port) watchStalls(c *Config) {
	p.stall = stall{
		linkUp:       func() bool { return p.Health().State == LinkUp },
		stopBusyPoll: func() error { return p.setBusyPollOptions(0, 0, 0) },
		tell:         c.Tell,
	}
}
