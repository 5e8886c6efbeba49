//go:build linux

package netdev

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/sys"
)

// Polling has the facts that decide whether a loop can busy-poll a queue. `nic tune`, `doctor` and
// a port all decide that with Obstacle.
//
// A system call on a busy-polling socket runs one NAPI instance: that of its RX queue. In zero-copy
// mode the call wakes no other instance, so that one has to send too (__xsk_sendmsg in
// net/xdp/xsk.c).
type Polling struct {
	Kernel  string // its release
	Driver  string
	Version string // of the driver; most of Linux's own report the kernel's release

	// Reported says that the kernel answered for the queue. It does from 6.8 on, while the
	// interface is up.
	Reported       bool
	RxNAPI, TxNAPI int // 0: the driver names none

	Queues, MaxQueues int // combined channels; 0: unknown

	features Features // of the driver; zero if they are unknown

	// hasNAPISettings says that the queue's instance has its own settings, as in Linux 6.13.
	hasNAPISettings bool

	// The caller sets these.
	ZeroCopy bool // the socket is, or will be, in zero-copy mode
	Sleeps   bool // its loop sleeps when it is idle
	Tries    bool // the socket exists, and its first packet shows what it can poll
}

// ReadPolling asks the kernel and the driver about a queue.
func ReadPolling(name string, index, queue int) Polling {
	p := Polling{Kernel: sys.KernelRelease()}
	rx, err := askQueue(index, queueTypeRx, queue)
	p.Reported = err == nil
	p.RxNAPI = int(number(rx[queueNAPI]))
	tx, _ := askQueue(index, queueTypeTx, queue) // empty after an error
	p.TxNAPI = int(number(tx[queueNAPI]))
	p.Driver, p.Version, _ = ethtool.DriverVersion(name)
	p.features, _, _ = XDP(index)
	_, err = NAPISetting(index, queue, "gro_flush_timeout")
	p.hasNAPISettings = err == nil
	channels, _ := ethtool.GetChannels(name)
	p.Queues = int(channels.CombinedCount)
	p.MaxQueues = int(channels.MaxCombined)
	return p
}

// Certain reports whether the kernel has named the instances of both directions, so that Obstacle
// needs no table of drivers. An instance that only sends may have no id (netif_napi_add_tx).
func (p Polling) Certain() bool { return p.idIsOfQueue() && p.RxNAPI != 0 && p.TxNAPI != 0 }

// idIsOfQueue reports whether a socket gets the NAPI id that the kernel reports for its queue
// (xsk_bind in net/xdp/xsk.c). Older kernels take the one that the driver has passed to
// xdp_rxq_info_reg, and do not report it.
func (p Polling) idIsOfQueue() bool { return !sys.OlderThan(p.Kernel, "6.13") }

// Obstacle is why a loop cannot busy-poll a queue.
type Obstacle struct {
	Cause  string
	Remedy string // "": there is none
}

func (o *Obstacle) String() string {
	if o.Remedy == "" {
		return o.Cause
	}
	return o.Cause + ": " + o.Remedy
}

// Obstacle returns why a loop cannot busy-poll the queue, or nil if no reason is known.
func (p Polling) Obstacle() *Obstacle {
	const split = "sends in another NAPI instance than the one that a socket polls"
	switch {
	case p.Sleeps:
		return &Obstacle{"the loop sleeps when it is idle",
			"give it a core with --core, and leave --idle at auto or spin"}
	case RunsBelow(p.Driver) != "": // the kernel may still name NAPI instances of the upper device
		return &Obstacle{Cause: fmt.Sprintf("%s receives through %s, which a socket does not poll",
			p.Driver, RunsBelow(p.Driver))}
	case p.hasNoNAPI():
		return &Obstacle{Cause: fmt.Sprintf("with this kernel the driver %s gives a socket no NAPI "+
			"instance to poll", p.Driver)}
	case p.isEarlyMLX5():
		return &Obstacle{"before Linux 6.4 the driver mlx5_core gives a socket no NAPI instance to " +
			"poll", "boot Linux 6.4 or later"}
	case p.QueuesToPair() > 0:
		return &Obstacle{
			fmt.Sprintf("with fewer than %d queues the driver %s %s", p.QueuesToPair(), p.Driver,
				split),
			"run `wirepaxos nic tune` with --busy-poll and without --queues"}
	case p.isSplit():
		return &Obstacle{Cause: fmt.Sprintf("in zero-copy mode the driver %s %s", p.Driver, split)}
	}
	return nil
}

func (p Polling) hasNoNAPI() bool {
	if p.idIsOfQueue() {
		return p.Reported && p.RxNAPI == 0
	}
	if !p.needsTable() {
		return false
	}
	if p.mayBeAmazonsENA() {
		return false // it passes the id (ena_xdp_register_rxq_info)
	}
	// These pass 0 to xdp_rxq_info_reg in Linux 6.12.
	return slices.Contains([]string{"bnxt_en", "ena", "igb", "ixgbevf"}, p.Driver)
}

// mayBeAmazonsENA reports whether the driver can be Amazon's own ena. Only that has zero-copy, and
// a version of its own.
func (p Polling) mayBeAmazonsENA() bool {
	isOfLinux := p.Version != "" && strings.HasPrefix(p.Kernel, p.Version) // ethtool may cut it
	return p.Driver == "ena" && !isOfLinux && (p.ZeroCopy || p.features.ZeroCopy())
}

// needsTable reports whether a table of drivers must predict the socket's NAPI id. The table does
// not describe a kernel with backports from Linux 6.13.
func (p Polling) needsTable() bool { return !p.Tries && !p.hasNAPISettings }

// isEarlyMLX5 reports whether mlx5 passes the NAPI id 0 to xdp_rxq_info_reg. Linux 6.1 to 6.3 do
// that for a zero-copy queue (mlx5e_init_xsk_rq in en/xsk/setup.c), and 5.15 for all. A kernel that
// reports its queues is newer than its release says, as RHEL 9's "5.14" is.
func (p Polling) isEarlyMLX5() bool {
	if p.Driver != "mlx5_core" || !p.needsTable() || p.Reported || !sys.OlderThan(p.Kernel, "6.4") {
		return false
	}
	return p.ZeroCopy || sys.OlderThan(p.Kernel, "6.1")
}

// isSplit reports whether the socket's packets are sent by an instance that it does not poll.
func (p Polling) isSplit() bool {
	switch {
	case !p.ZeroCopy: // the system call itself sends
		return false
	case p.Driver == "gve": // its RX instance sends for the socket: gve_napi_poll in gve_main.c
		return false
	case p.Certain():
		return p.TxNAPI != p.RxNAPI
	}
	return p.Driver == "virtio_net" || p.Queues < p.pairsFrom()
}

// QueuesToPair returns the number of queues from which the driver serves both directions in one
// NAPI instance, if too few queues are the obstacle. Otherwise it returns 0.
func (p Polling) QueuesToPair() int {
	if p.isSplit() && p.Queues < p.pairsFrom() {
		return p.pairsFrom()
	}
	return 0
}

// PairsQueues reports whether the driver serves an RX and a TX queue with one interrupt and NAPI
// instance only if it uses more than half of its queues (igb_set_flag_queue_pairs,
// igc_set_flag_queue_pairs).
func PairsQueues(driver string) bool { return driver == "igb" || driver == "igc" }

// pairsFrom returns the number of queues from which the driver pairs them, or 0.
func (p Polling) pairsFrom() int {
	if PairsQueues(p.Driver) {
		return p.MaxQueues/2 + 1
	}
	return 0
}

// CoalescesWhilePolled reports whether interrupt coalescing also delays the packets of a queue that
// is busy-polled. Intel's 700 and 800 series write descriptors back at its pace while their
// interrupt is masked (ice_set_wb_on_itr in ice_txrx.c, and its like).
func CoalescesWhilePolled(driver string) bool {
	return slices.Contains([]string{"ice", "idpf", "i40e", "iavf"}, driver)
}
