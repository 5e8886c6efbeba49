package doctor

import (
	"net"
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/nic"
)

// Need describes the workload that the machine must support.
type Need struct {
	AFXDP bool   // it opens AF_XDP sockets
	Bare  bool   // no loops and no NICs: examine the machine in general
	Loops []Loop // pinned or not
	NICs  []NIC

	UDPInterfaces []string // on which its UDP sockets receive
	UDPPolls      bool     // those sockets busy-poll

	LockMemory bool // it locks its memory
	HugePages  bool // the UMEM of each queue must lie in reserved hugepages
	Cell       int  // size of a UMEM cell in bytes; 0: afxdp.SmallCell
	DMALatency bool // it holds /dev/cpu_dma_latency
	FIFO       bool // loops run under SCHED_FIFO
	Nice       int  // priority of the processes

	LogDir string // directory of the logs of acceptors and learners; "": they have none
}

// Loop is a poll loop.
type Loop struct {
	Name      string // "node 1,2"
	Core      int    // or dataplane.NoCore
	Interface string // of its port; "": none
	Spins     bool   // it never sleeps
}

// NIC is a queue that a loop binds.
type NIC struct {
	Name      string // of the loop; "" if only the interface is known
	Interface string
	Queue     int    // or NoQueue
	Mode      string // afxdp.ModeAuto, …; "": auto
	UDP       bool   // packets have IPv4 and UDP headers
	EtherType uint16 // of packets without them
	Port      uint16 // UDP destination port of packets with them
	IP        netip.Addr
	MAC       net.HardwareAddr // that peers send to; nil: unknown
	Routed    []netip.Addr     // peers whose MAC the kernel must resolve
	MTU       int              // largest payload, in bytes
	VLAN      int              // tag of every packet; 0: none
	BusyPoll  bool             // the socket prefers busy polling
	Sleeps    bool             // the loop sleeps when it is idle

	Shared  bool     // other processes bind queues of the NIC
	MatchIP bool     // a rule needs IP to tell its packets from those of other loops
	Alike   []Sharer // loops on other queues whose packets no rule can tell from its own
}

// Sharer is another process's loop on the same NIC. It forwards the frames that are not its own.
type Sharer struct {
	Name  string
	Queue int
}

// NoQueue is the Queue of a NIC if no queue is chosen.
const NoQueue = -1

// cores returns the cores of all loops, ascending.
func (n *Need) cores() (cores []int) {
	for _, l := range n.Loops {
		if l.Core != dataplane.NoCore {
			cores = append(cores, l.Core)
		}
	}
	slices.Sort(cores)
	return slices.Compact(cores)
}

// spinsOnCore reports whether any loop is pinned to a core and never sleeps.
func (n *Need) spinsOnCore() bool {
	return slices.ContainsFunc(n.Loops,
		func(l Loop) bool { return l.Core != dataplane.NoCore && l.Spins })
}

// sharesNIC reports whether two loops use queues of the same interface.
func (n *Need) sharesNIC() bool {
	loops := map[string]int{}
	for _, q := range n.NICs {
		if q.Name != "" {
			loops[q.Interface]++
		}
	}
	for _, count := range loops {
		if count > 1 {
			return true
		}
	}
	return false
}

// usesAFXDP reports whether AF_XDP has to work.
func (n *Need) usesAFXDP() bool { return n.AFXDP || n.Bare }

func (n *Need) cell() int {
	if n.Cell == 0 {
		return afxdp.SmallCell
	}
	return n.Cell
}

// cellFor returns the UMEM chunk size for q's MTU. The driver may need a larger size.
func (n *Need) cellFor(q *NIC) int {
	if q.MTU > afxdp.Room(n.cell()) {
		return afxdp.LargeCell
	}
	return n.cell()
}

// rule returns the ntuple rule that steers the NIC's packets to its queue.
func (n *NIC) rule() *nic.Rule {
	r := &nic.Rule{VLAN: uint16(n.VLAN), Queue: n.Queue}
	if n.UDP {
		r.UDPPort, r.IP = n.Port, n.IP
	} else {
		r.EtherType = n.EtherType
	}
	return r
}
