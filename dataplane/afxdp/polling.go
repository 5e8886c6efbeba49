package afxdp

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/internal/rtlink"
	"wirepaxos/dataplane/netdev"
)

// A port decides for each socket whether it busy-polls. It asks the kernel first (netdev.Polling).
// Kernels before 6.13 do not tell, so the port tries. It gives up if the socket has no NAPI id
// after its first packet, or if sending stalls (stall.go).
//
// A socket keeps its NAPI id for life, but some drivers get new ids when the interface comes up. So
// after a change of the link the watcher asks again, and replaces a socket whose id may be stale.
// After each decision it calls Config.Retune, and checks the deferral and the coalescing of
// interrupts.

// Values of Info.BusyPoll.
const (
	pollingOff      = "off"
	pollingOn       = "prefer"
	pollingStalled  = "stalled"
	pollingNoEffect = "without effect"
)

// polling is the decision about the port's present socket.
type polling struct {
	facts netdev.Polling
	state string // for Info.BusyPoll
	why   string // the reason why it does not poll, although it was asked to
}

// pollingWatch is the watcher's view of busy polling.
type pollingWatch struct {
	decided    atomic.Pointer[polling]
	deferral   atomic.Pointer[string] // netdev.DeferralWarning, as of the last change
	coalescing atomic.Pointer[string] // describeCoalescing, likewise

	checked *polling // the decision that deferral is about
	boundAt int64    // when the socket was bound
	bounced bool     // the link has been down since, not by the port's own doing
	rebinds int      // new sockets in a row, each soon after the one before

	carrierChanges    int // the kernel's count, at the last look since the bind or the last loss
	hasCarrierChanges bool
}

// maxRebinds ends an endless exchange: gve renews the NAPI instances of all queues for each bind
// (gve_xsk_pool_enable in gve_main.c), so two ports can outdate each other's sockets in turn.
const maxRebinds = 4

// Tests replace these to simulate another NIC.
var (
	pollingOf        = netdev.ReadPolling
	carrierChangesOf = func(index int) (int, error) {
		return rtlink.Number(index, unix.IFLA_CARRIER_CHANGES)
	}
)

// startPolling decides whether the new socket busy-polls, and sets its options.
func (p *Port) startPolling(n *nic, c *Config) polling {
	d := polling{state: pollingOff}
	b := c.BusyPoll
	if b == (BusyPoll{}) {
		return d
	}
	if b.Prefer {
		d.facts = pollingOf(n.name, n.index, n.queue)
		d.facts.ZeroCopy = p.zeroCopy
		d.facts.Sleeps = c.Sleeps
		d.facts.Tries = true
		obstacle := d.facts.Obstacle()
		if c.unstableNAPI {
			obstacle = &netdev.Obstacle{Cause: "the driver keeps replacing its NAPI instances",
				Remedy: "let only one loop busy-poll this NIC, and restart this one"}
		}
		if obstacle != nil {
			d.state = pollingNoEffect
			d.why = "no busy polling: " + obstacle.String()
			return d
		}
	}
	if err := p.setBusyPollOptions(b); err != nil {
		_ = p.setBusyPollOptions(BusyPoll{}) // undo any options that were set
		d.why = "no busy polling: " + explainBusyPoll(err)
		return d
	}
	if b.Prefer {
		p.busyPoll = true
		d.state = pollingOn
	}
	return d
}

// LacksBusyPoll reports whether the kernel has no SO_PREFER_BUSY_POLL. It needs no privilege.
func LacksBusyPoll() bool {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PREFER_BUSY_POLL, 0) == unix.ENOPROTOOPT
}

func explainBusyPoll(err error) string {
	switch {
	case errors.Is(err, unix.ENOPROTOOPT):
		return "it needs SO_PREFER_BUSY_POLL, of Linux 5.11"
	case errors.Is(err, unix.EPERM): // sk_setsockopt in the kernel's net/core/sock.c
		return "it needs CAP_NET_ADMIN"
	}
	return strings.ReplaceAll(err.Error(), "\n", ", ")
}

func (p *Port) setBusyPollOptions(b BusyPoll) error {
	prefer := 0
	if b.Prefer {
		prefer = 1
	}
	err := errors.Join(
		unix.SetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_PREFER_BUSY_POLL, prefer),
		unix.SetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL, b.Micros),
	)
	if b.Budget > 0 {
		err = errors.Join(err,
			unix.SetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL_BUDGET, b.Budget))
	}
	return err
}

// checkNAPI ends busy polling if the kernel does not know what to poll. It learns that from the
// first packet that the socket receives at the latest. Those of the slow path do not count.
func (p *Port) checkNAPI() {
	if p.rx.next == 0 {
		return
	}
	id, err := unix.GetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
	p.stall.hasNAPI = err != nil || id != 0
	if !p.stall.hasNAPI {
		p.endPolling(pollingNoEffect,
			"busy polling has no effect: the driver does not say what to poll")
	}
}

// endPolling turns busy polling off for the present socket. Only the loop calls it.
func (p *Port) endPolling(state, why string) {
	if err := p.stall.stopBusyPoll(); err != nil {
		why += " (it cannot be ended: " + err.Error() + ")"
	}
	p.busyPoll = false
	p.polling.state = state
	p.polling.why = why
	p.log(why)
	if w := p.watch; w != nil {
		w.polling.decided.Store(new(p.polling))
		go w.wake() // the loop must not block
	}
}

// follow begins to watch the polling of a new socket.
func (w *pollingWatch) follow(d polling) {
	w.decided.Store(&d)
	w.boundAt = dataplane.Now()
	w.bounced = false
	w.hasCarrierChanges = false
}

// noteLinkLoss records that the link is in a state other than LinkUp. Binding a queue can reset the
// link, which must not lead to the next bind.
func (w *pollingWatch) noteLinkLoss(state string) {
	if state == LinkDown || w.isSettled() {
		w.bounced = true
	}
	w.hasCarrierChanges = false // the end of this loss is no new one
}

// countCarrierChanges notices a loss of the carrier that no event has shown. mlx5 turns the carrier
// off and on under the RTNL lock when it replaces its channels, and with them its NAPI instances
// (mlx5e_switch_priv_channels in en_main.c).
func (w *pollingWatch) countCarrierChanges(index int) {
	count, err := carrierChangesOf(index)
	if err != nil {
		return // the interface is going
	}
	if w.hasCarrierChanges && count != w.carrierChanges {
		w.noteLinkLoss(LinkNoCarrier)
	}
	w.carrierChanges = count
	w.hasCarrierChanges = true
}

func (w *pollingWatch) isSettled() bool {
	return dataplane.Now()-w.boundAt > int64(defaultLinkWait)
}

// needsNewSocket reports whether the decision about busy polling may be outdated. The link is up.
func (w *watch) needsNewSocket() bool {
	if !w.config.BusyPoll.Prefer || w.config.Sleeps || w.config.unstableNAPI {
		return false
	}
	w.polling.countCarrierChanges(w.index)
	d := w.polling.decided.Load()
	then := d.facts
	now := pollingOf(w.port.nic.name, w.index, w.config.Queue)
	switch {
	case d.state == pollingOff: // the kernel has refused it
		return false
	case now.Reported && (now.RxNAPI != then.RxNAPI || now.TxNAPI != then.TxNAPI):
		return true
	case d.state == pollingStalled: // the lost link may have been the cause
		return w.polling.bounced
	}
	idIsHidden := d.state == pollingOn && then.RxNAPI == 0
	return idIsHidden && w.polling.bounced
}

// rebind replaces the port's socket. It waits for the kernel to free the queue: a bind that fails
// would detach the XDP program.
func (w *watch) rebind() {
	if w.polling.bounced || w.polling.isSettled() {
		w.polling.rebinds = 0
	}
	w.polling.rebinds++
	w.config.unstableNAPI = w.polling.rebinds >= maxRebinds
	w.park(linkRebinding)
	if w.parked {
		w.reopen(defaultBusyRetry)
	}
}

// retune lets the NIC's tuning follow the port's polling. It returns a warning if the two have
// begun to disagree.
func (w *watch) retune() (warning string) {
	name, queue := w.port.nic.name, w.config.Queue
	d := w.polling.decided.Load()
	polls := d.state == pollingOn
	switch {
	case w.config.Retune != nil:
		w.config.Retune(name, polls)
	case d == w.polling.checked: // the port has changed nothing, and reading the deferral allocates
		return ""
	}
	w.polling.checked = d
	w.polling.coalescing.Store(new(describeCoalescing(name, w.port.nic.driver, polls)))
	text := netdev.DeferralWarning(name, queue, netdev.ReadDeferral(name, queue), polls)
	before := w.polling.deferral.Swap(&text)
	if before != nil && *before == text {
		return ""
	}
	return text
}

// describeCoalescing returns a note if the NIC's coalescing delays the port's packets, or "".
func describeCoalescing(name, driver string, polls bool) string {
	c, _ := coalesceOf(name) // zero if the driver has none
	delay := netdev.CoalescingOf(driver, c)
	isDelayed := !polls || netdev.CoalescesWhilePolled(driver)
	if delay == "" || !isDelayed {
		return ""
	}
	return fmt.Sprintf("%s: run `wirepaxos nic tune %s --coalesce-usecs 0`", delay, name)
}

// coalescingNote returns what the last retune has found about the coalescing, or "".
func (w *watch) coalescingNote() string {
	if text := w.polling.coalescing.Load(); text != nil {
		return *text
	}
	return ""
}

// deferralWarning returns the warning of the last retune, or "".
func (w *watch) deferralWarning() string {
	if text := w.polling.deferral.Load(); text != nil {
		return *text
	}
	return ""
}
