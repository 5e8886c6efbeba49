package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// busyPolling checks that the loop can busy-poll, and that interrupts are deferred if and only if
// it does (Documentation/networking/napi.rst, "IRQ mitigation"). It reports whether the loop polls.
func (e *exam) busyPolling(n *NIC, i *seen) bool {
	what := n.Interface + " busy polling"
	queue := max(n.Queue, 0) // a role's default
	wait := i.wait(queue)
	undo := netdev.EndDeferralCommand(n.Interface, queue)
	if !n.BusyPoll {
		switch {
		case wait == 0:
		case n.Name == "":
			e.green(what, fmt.Sprintf("interrupts of queue %d are deferred by %v, which suits only a "+
				"role with --busy-poll prefer", queue, wait))
		default:
			e.yellow(what, fmt.Sprintf("off, but interrupts are deferred for it: packets for %s "+
				"wait up to %v", n.Name, wait), undo)
		}
		return false
	}
	if why, fix := e.whyNoPolling(n, i, queue); why != "" {
		if wait > 0 {
			why += fmt.Sprintf(", and packets wait up to %v without it", wait)
			fix += ", and " + undo
		}
		e.yellow(what, why, fix)
		return false
	}
	polls, flushNs := i.deferral(queue)
	switch {
	case polls < 0 || flushNs < 0:
		e.yellow(what, "it is unknown whether interrupts are deferred",
			"boot 5.11 or later, or "+pollingOff)
	case wait == 0:
		e.yellow(what, fmt.Sprintf("interrupts are not deferred while a socket polls "+
			"(napi_defer_hard_irqs %d, gro_flush_timeout %d)", polls, flushNs),
			fmt.Sprintf("wirepaxos nic tune %s --busy-poll --queue %d", n.Interface, queue))
	default:
		e.doubtDriver(i)
		e.green(what, fmt.Sprintf("interrupts are deferred: %d polls, %d ns", polls, flushNs))
	}
	return true
}

const pollingOff = `busy_poll = "off" in the cluster file, or --busy-poll off`

// whyNoPolling returns why the loop cannot busy-poll and what to do, or "" if it can.
func (e *exam) whyNoPolling(n *NIC, i *seen, queue int) (why, fix string) {
	if e.from.LacksBusyPoll {
		return "it needs SO_PREFER_BUSY_POLL, of Linux 5.11", pollingOff
	}
	release, _ := e.read("/proc/sys/kernel/osrelease")
	p := netdev.Polling{Kernel: release, Driver: i.Driver}
	if i.polling != nil {
		p = i.polling(queue)
	}
	mayHaveZeroCopy := !i.XDP.Known || e.hasZeroCopy(n, i)
	p.ZeroCopy = mayHaveZeroCopy && i.XDP.AllowsZeroCopy(n.Mode)
	p.Sleeps = n.Sleeps
	if o := p.Obstacle(); o != nil {
		fix = pollingOff
		if o.Remedy != "" {
			fix = o.Remedy + "; or " + fix
		}
		return "it has no effect: " + o.Cause, fix
	}
	have, known := e.capabilities()
	if known && !e.allows(have, unix.CAP_NET_ADMIN, Yellow) { // SO_PREFER_BUSY_POLL
		return "it needs CAP_NET_ADMIN", "run as root, or in a systemd unit with " +
			"AmbientCapabilities=CAP_NET_ADMIN; or " + pollingOff
	}
	return "", ""
}

var errNoDeferral = errors.New("sysfs does not say whether they are deferred")

// udpDeferral checks that an interface defers interrupts if and only if its UDP socket busy-polls.
// Such a socket receives from all queues.
func (e *exam) udpDeferral(name string) {
	i := e.look(name)
	if i.err != nil {
		return // it has just gone
	}
	longest := time.Duration(0)
	for queue := range max(i.Queues.Usable(), 1) {
		longest = max(longest, i.wait(queue))
		if polls, flushNs := i.deferral(queue); min(polls, flushNs) < 0 {
			e.doubtIf(cmp.Or(i.unread.sysfs, errNoDeferral), fileAdvice)
		}
	}
	what := name + " interrupts"
	switch {
	case e.need.UDPPolls && longest == 0:
		e.yellow(what, "not deferred while a socket busy-polls", netdev.UDPDeferralCommand(name))
	case e.need.UDPPolls:
		e.green(what, fmt.Sprintf("deferred by %v, for a socket that busy-polls", longest))
	case longest == 0:
		e.green(what, "not deferred, so datagrams do not wait for a timer")
	default:
		e.yellow(what, netdev.DeferredDatagrams(longest), fmt.Sprintf(
			"unless a loop busy-polls %s: %s", name,
			netdev.EndDeferralCommand(name, netdev.AnyQueue)))
	}
}

// wait returns the longest delay of a packet on a queue that nobody polls.
func (s *Settings) wait(queue int) time.Duration {
	polls, flushNs := s.deferral(queue)
	if polls <= 0 || flushNs <= 0 {
		return 0
	}
	return time.Duration(flushNs)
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
