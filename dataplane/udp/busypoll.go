package udp

import (
	"errors"

	"golang.org/x/sys/unix"
)

// A busy-polling socket runs the driver inside recvmmsg whenever it has no datagram
// (__skb_recv_udp in net/ipv4/udp.c). It polls one NAPI instance: the one that has delivered its
// first datagram, since it is not connected (sk_mark_napi_id_once). So the NIC should steer the
// socket's port to one queue.

// Values of Info.BusyPoll, as an AF_XDP port has them.
const (
	pollingOn       = "prefer"
	pollingNoEffect = "without effect"
)

// The options of a polling socket, as an AF_XDP port has them. A call that does not block polls
// once, so the time only has to exceed 0.
const pollMicros, pollBudget = 20, 64

// polling is the state of a port's busy polling.
type polling struct {
	state string // for Info.BusyPoll; "": it was not asked for
	why   string // it does not poll
}

// startPolling sets the socket's options for busy polling, if c asks for it and that can work.
func startPolling(fd int, c *Config) polling {
	switch {
	case !c.BusyPoll:
		return polling{}
	case c.Sleeps:
		return polling{pollingNoEffect, "no busy polling: the loop sleeps when it is idle: give it " +
			"a core with --core, and leave --idle at auto or spin"}
	}
	err := setOption(fd, unix.SOL_SOCKET, unix.SO_PREFER_BUSY_POLL, 1)
	if err == nil {
		err = setOption(fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL_BUDGET, pollBudget)
	}
	if err == nil { // last, since this one turns polling on
		err = setOption(fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL, pollMicros)
	}
	switch {
	case err == nil:
		return polling{state: pollingOn}
	case errors.Is(err, unix.ENOPROTOOPT):
		return polling{pollingNoEffect, "no busy polling: it needs SO_PREFER_BUSY_POLL, of Linux 5.11"}
	case errors.Is(err, unix.EPERM):
		return polling{pollingNoEffect, "no busy polling: it needs CAP_NET_ADMIN"}
	}
	return polling{pollingNoEffect, "no busy polling: " + err.Error()}
}

// pollingNow returns the state of busy polling. Once a datagram has arrived, it asks the kernel
// whether the socket has learned what to poll.
func (p *Port) pollingNow() polling {
	if p.polling.state != pollingOn || p.counters.RxFrames == 0 {
		return p.polling
	}
	id, err := unix.GetsockoptInt(p.fd, unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
	if err == nil && id == 0 {
		return polling{pollingNoEffect,
			"busy polling has no effect: the driver does not say what to poll"}
	}
	return p.polling
}
