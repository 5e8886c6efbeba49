package afxdp

import (
	"errors"
	"fmt"
	"time"

	"wirepaxos/dataplane"
)

// Health is the state of a port's interface.
type Health struct {
	State    string  `json:"state"`    // one of the states below
	ForS     float64 `json:"for_s"`    // seconds since it went up, or ceased to be up
	Losses   uint64  `json:"losses"`   // times that it ceased to be up
	AwayS    float64 `json:"away_s"`   // total downtime in seconds
	Reopened uint64  `json:"reopened"` // times that the port was opened again
	MTU      int     `json:"mtu"`      // of the interface
}

// States of an interface.
const (
	LinkUp        = "up"
	LinkDown      = "down"       // administratively
	LinkNoCarrier = "no carrier" // the other end of the wire is down
	LinkGone      = "gone"       // removed; the socket is unbound
	LinkNoProgram = "no program" // our XDP program was detached

	linkRebinding = "rebinding" // the port replaces its socket, for busy polling
)

// bound reports whether the socket is bound to the interface and receives from it.
func (h *Health) bound() bool {
	return h.State != LinkGone && h.State != LinkNoProgram && h.State != linkRebinding
}

// Health returns the state of the interface. It is safe for concurrent use.
func (p *Port) Health() Health {
	w := p.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.health
	h.ForS = time.Duration(dataplane.Now() - w.since).Seconds()
	if h.State != LinkUp {
		h.AwayS += h.ForS
	}
	return h
}

// Trouble returns the interface's health warnings, one per line. It is safe for concurrent use.
func (p *Port) Trouble() (lines []string) {
	w := p.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if text := w.explainState(w.health.State); text != "" {
		downtime := time.Duration(dataplane.Now() - w.since)
		lines = append(lines, w.line("%s (for %v)", text, downtime.Round(time.Millisecond)))
	}
	if w.obstacle.text != "" {
		lines = append(lines, w.line("%s", w.obstacle.text))
	}
	if d := w.polling.decided.Load(); d != nil && d.why != "" {
		lines = append(lines, w.line("%s", d.why))
	}
	if p.stall.stuck.Load() {
		lines = append(lines, w.line("%s", stuckText))
	}
	if h := &w.health; h.bound() && h.MTU < w.needs {
		lines = append(lines, w.line("%s", w.explainMTU(h.MTU)))
	}
	return lines
}

// explainState returns what a state means and what to do, or "" for LinkUp.
func (w *watch) explainState(state string) string {
	switch state {
	case LinkDown:
		return fmt.Sprintf("the interface was set down: run `ip link set dev %s up`",
			w.config.Interface)
	case LinkNoCarrier:
		return "the link is down: look at the cable and at the other end"
	case LinkGone:
		return "the interface is gone: waiting for one of that name"
	case LinkNoProgram:
		return "our XDP program was taken off the interface: nothing is received without it"
	case linkRebinding:
		return "the driver may have new NAPI instances, so busy polling needs a new socket: no " +
			"action is needed"
	}
	return ""
}

// explainMTU returns what happens with an MTU that is too small. The kernel sends longer packets in
// copy mode; the receiver drops them.
func (w *watch) explainMTU(mtu int) string {
	fits := mtu - (w.needs - w.port.mtu)
	return fmt.Sprintf("the interface's MTU is %d: frames with more than %d bytes of payload may be "+
		"lost, and up to %d are sent: run `ip link set dev %s mtu %d`, or restart every process of "+
		"the cluster with a smaller mtu in its file", mtu, max(fits, 0), w.port.mtu,
		w.config.Interface, w.needs)
}

// explainUnsteered returns what to do about n packets on queues without a socket.
func (w *watch) explainUnsteered(n uint64) string {
	info := dataplane.Info{Steer: w.config.steerCommand(), ReceivedBy: w.config.ReceivedBy,
		CannotSteer: w.isVeth}
	if w.port.SlowFD() < 0 {
		return fmt.Sprintf("%d frames arrived on queues that no process reads: if they are for "+
			"this one, %s", n, info.SteerAdvice())
	}
	return "frames arrive on other queues. This process receives its own through the kernel, " +
		"which is slower: to avoid that, " + info.SteerAdvice()
}

// slowPathCure returns the command that avoids the slow path.
func (w *watch) slowPathCure() string {
	if w.stripped.Load() {
		return "wirepaxos nic tune " + w.config.Interface + " --keep-vlan-tags"
	}
	return w.config.steerCommand()
}

// steerCommand returns the command that steers the port's packets to its queue.
func (c *Config) steerCommand() string {
	if c.Steer != "" {
		return c.Steer
	}
	packets := fmt.Sprintf("--ethertype 0x%04X", c.EtherType)
	if c.Link == LinkUDP4 {
		packets = fmt.Sprintf("--udp-port %d", c.UDPPort)
	}
	if c.VLAN != 0 {
		packets += fmt.Sprintf(" --vlan %d", c.VLAN)
	}
	return fmt.Sprintf("wirepaxos nic steer %s %s --queue %d", c.Interface, packets, c.Queue)
}

// update sets the state of the interface and reports what has changed. It ignores mtu unless the
// socket is bound to the interface.
func (w *watch) update(state string, mtu int) {
	w.mu.Lock()
	h := &w.health
	was, wasMTU, now := h.State, h.MTU, dataplane.Now()
	h.State = state
	w.noCarrier.Store(state == LinkNoCarrier)
	bound := h.bound()
	if bound {
		h.MTU = mtu
	}
	downtime := time.Duration(now - w.since)
	switch {
	case was == LinkUp && state != LinkUp:
		h.Losses++
		w.since = now
	case was != LinkUp && state == LinkUp:
		h.AwayS += downtime.Seconds()
		w.since = now
	}
	w.mu.Unlock()

	switch {
	case !bound && was != state, was == LinkUp && state != LinkUp:
		w.tell("%s", w.explainState(state))
	case was != LinkUp && state == LinkUp:
		w.tell("the link is back after %v", downtime.Round(time.Millisecond))
	}
	switch {
	case !bound:
	case mtu < w.needs && wasMTU != mtu:
		w.tell("%s", w.explainMTU(mtu))
	case mtu >= w.needs && wasMTU < w.needs:
		w.tell("the interface's MTU is %d again: all frames fit", mtu)
	}
}

// reopened records and logs that the port is open again.
func (w *watch) reopened(mode string, mtu int) {
	what := "the interface is back"
	w.mu.Lock()
	switch w.health.State {
	case LinkNoProgram:
		what = "our XDP program is on the interface again"
	case linkRebinding:
		what = "the new socket is ready"
	}
	downtime := time.Duration(dataplane.Now() - w.since)
	// Assume a healthy link; the next refresh corrects that.
	w.health.State, w.health.MTU, w.obstacle.text = LinkUp, max(mtu, w.needs), ""
	w.health.AwayS += downtime.Seconds()
	w.health.Reopened++
	w.since = dataplane.Now()
	w.mu.Unlock()
	w.tell("%s after %v: the queue is bound again, in mode %s", what,
		downtime.Round(time.Millisecond), mode)
}

// cannotReopen records why reopening failed, and logs it once if the failure persists. A missing
// interface has already been logged.
func (w *watch) cannotReopen(err *Error) {
	text := ""
	switch {
	case errors.Is(err, ErrNoInterface):
		w.update(LinkGone, 0) // also if only the program was missing before
	case errors.Is(err, ErrInterfaceDown):
		text = fmt.Sprintf("the interface is back, and down: run `ip link set dev %s up`",
			w.config.Interface)
	default:
		text = fmt.Sprintf("the interface is there, but %s", err.reason())
	}
	now := dataplane.Now()
	w.mu.Lock()
	o := &w.obstacle
	if text != o.text {
		o.text, o.since, o.reported = text, now, false
	}
	report := text != "" && !o.reported && now-o.since >= obstacleNs
	o.reported = o.reported || report
	w.mu.Unlock()
	if report {
		w.tell("%s", text)
	}
}

// line returns a line of text about the port.
func (w *watch) line(format string, args ...any) string {
	return fmt.Sprintf("%s queue %d: ", w.config.Interface, w.config.Queue) +
		fmt.Sprintf(format, args...)
}

// tell logs a line through Config.Tell, unless the port is closed.
func (w *watch) tell(format string, args ...any) {
	if w.config.Tell != nil && !w.stop.Load() {
		w.config.Tell(w.line(format, args...))
	}
}
