//go:build linux

package netdev

import (
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
)

// AnyQueue stands for all RX queues of an interface: a UDP socket receives from any of them.
const AnyQueue = -1

// UnknownDeferral is a deferral that cannot be read.
const UnknownDeferral time.Duration = -1

// Deferral returns for how long interrupts are deferred, and whether that is known. setting reads
// a setting of a queue or of its interface.
func Deferral(setting func(name string) (int, error)) (delay time.Duration, known bool) {
	polls, err1 := setting("napi_defer_hard_irqs")
	timeout, err2 := setting("gro_flush_timeout")
	if polls > 0 {
		delay = time.Duration(timeout)
	}
	return delay, err1 == nil && err2 == nil
}

// ReadDeferral returns for how long the interrupts of a queue are deferred, or UnknownDeferral. For
// AnyQueue it returns the longest time of all queues.
func ReadDeferral(name string, queue int) time.Duration {
	link, err := netlink.LinkByName(name)
	if err != nil || link.Attrs().Flags&net.FlagUp == 0 { // the kernel then reports no queue
		return UnknownDeferral
	}
	a := link.Attrs()
	delay := queueDeferral(a.Index, max(queue, 0))
	if delay == UnknownDeferral {
		return interfaceDeferral(a)
	}
	for next := 1; queue == AnyQueue && next < a.NumRxQueues; next++ {
		delay = max(delay, queueDeferral(a.Index, next))
	}
	return delay
}

// queueDeferral returns the deferral of a queue's NAPI instance, which overrides the interface's.
func queueDeferral(index, queue int) time.Duration {
	napi, _ := askNAPI(index, queue) // empty after an error
	return orUnknown(Deferral(func(name string) (int, error) { return settingIn(napi, name) }))
}

func interfaceDeferral(a *netlink.LinkAttrs) time.Duration {
	files, err := OpenSysfs(a.Name, a.Index)
	if err != nil {
		return UnknownDeferral
	}
	defer files.Close()
	return orUnknown(Deferral(files.Number))
}

func orUnknown(delay time.Duration, known bool) time.Duration {
	if !known {
		return UnknownDeferral
	}
	return delay
}

// DeferralWarning returns a warning, with its remedy, if a queue's interrupts are deferred while no
// loop polls it, or are not deferred while one does (Documentation/networking/napi.rst, "IRQ
// mitigation"). Otherwise it returns "".
func DeferralWarning(name string, queue int, delay time.Duration, polls bool) string {
	switch {
	case polls && delay == 0 && queue == AnyQueue:
		return fmt.Sprintf("busy polling does not stop interrupts: steer the UDP port to queue 0, "+
			"and run `%s`", UDPDeferralCommand(name))
	case polls && delay == 0:
		return fmt.Sprintf("busy polling does not stop interrupts: `wirepaxos nic tune %s "+
			"--busy-poll --queue %d` defers them", name, queue)
	case polls || delay <= 0:
		return ""
	case queue == AnyQueue:
		return fmt.Sprintf("%s: unless a loop busy-polls %s, run `%s`", DeferredDatagrams(delay),
			name, EndDeferralCommand(name, queue))
	}
	return fmt.Sprintf("interrupts are deferred, and packets wait up to %v: run `%s`", delay,
		EndDeferralCommand(name, queue))
}

// DeferredDatagrams describes the effect of a deferral on a UDP socket. GRO keeps the packets of
// the present jiffy while the deferral counts down (napi_complete_done in net/core/dev.c).
func DeferredDatagrams(delay time.Duration) string {
	return fmt.Sprintf("interrupts are deferred by %v, and a datagram may wait several times as "+
		"long", delay)
}

// UDPDeferralCommand returns the command that defers the interrupts of queue 0 for a UDP socket.
// With --busy-poll the command would judge whether an AF_XDP socket can poll.
func UDPDeferralCommand(name string) string {
	return "wirepaxos nic tune " + name + " --defer-hard-irqs 2 --gro-flush-timeout 200us --queue 0"
}

// EndDeferralCommand returns the command that ends the deferral of a queue, or of AnyQueue.
func EndDeferralCommand(name string, queue int) string {
	command := "wirepaxos nic tune " + name + " --defer-hard-irqs 0 --gro-flush-timeout 0"
	if queue == AnyQueue {
		return command
	}
	return command + " --queue " + strconv.Itoa(queue)
}
