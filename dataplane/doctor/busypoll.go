package doctor

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// busyPolling checks that the socket may busy-poll, and that interrupts are deferred if and only if
// it does (Documentation/networking/napi.rst, "IRQ mitigation").
func (e *exam) busyPolling(n *NIC, i *seen) {
	what, wait := n.Interface+" busy polling", time.Duration(0) // packet delay without polling
	queue := max(n.Queue, 0)                                    // a role's default
	polls, flushNs := i.deferral(queue)
	if polls > 0 && flushNs > 0 {
		wait = time.Duration(flushNs)
	}
	tune := func(flags string) string {
		return fmt.Sprintf("wirepaxos nic tune %s %s --queue %d", n.Interface, flags, queue)
	}
	undo := tune("--defer-hard-irqs 0 --gro-flush-timeout 0")
	have, known := e.capabilities()
	release, ok := e.read("/proc/sys/kernel/osrelease")
	switch {
	case !n.BusyPoll && (wait == 0 || n.Name == ""):
	case !n.BusyPoll:
		e.yellow(what, fmt.Sprintf("off, but interrupts are deferred for it: packets for %s wait up "+
			"to %v", n.Name, wait), undo)
	case ok && sys.OlderThan(release, "5.11"):
		e.yellow(what, "it needs SO_PREFER_BUSY_POLL, of Linux 5.11",
			"busy_poll = \"off\" in the cluster file, and "+undo)
	case known && !e.allows(have, unix.CAP_NET_ADMIN, Yellow): // SO_PREFER_BUSY_POLL
		text, off := "it needs CAP_NET_ADMIN", ""
		if wait > 0 {
			text += fmt.Sprintf(", and packets wait up to %v without it", wait)
			off = ", and " + undo
		}
		e.yellow(what, text, "run as root, or in a systemd unit with AmbientCapabilities=CAP_NET_ADMIN"+
			"; or busy_poll = \"off\" in the cluster file"+off)
	case polls < 0 || flushNs < 0:
		e.yellow(what, "it is unknown whether interrupts are deferred",
			"boot 5.11 or later, or busy_poll = \"off\" in the cluster file")
	case wait == 0:
		e.yellow(what, fmt.Sprintf("interrupts are not deferred while a socket polls "+
			"(napi_defer_hard_irqs %d, gro_flush_timeout %d)", polls, flushNs), tune("--busy-poll"))
	default:
		e.green(what, fmt.Sprintf("interrupts are deferred: %d polls, %d ns", polls, flushNs))
	}
}

// deferral returns the queue's own settings if the kernel reports them, or else the interface's.
func (s *Settings) deferral(queue int) (polls, flushNs int) {
	if s.napi != nil {
		polls, err1 := s.napi(queue, "napi_defer_hard_irqs")
		flushNs, err2 := s.napi(queue, "gro_flush_timeout")
		if err1 == nil && err2 == nil {
			return polls, flushNs
		}
	}
	return s.DeferHardIRQs, s.GroFlushNs
}
