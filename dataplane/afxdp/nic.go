//go:build linux

package afxdp

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/netlist"
)

// nic holds the properties of an interface, from netlink and ethtool in the calling thread's
// network namespace.
type nic struct {
	name      string
	index     int
	queue     int // of the port
	mtu       int
	mac       net.HardwareAddr
	queues    int          // queues that both receive and send
	channels  quirk.Queues // zero: unknown
	maxQueues int          // receive queues that the interface can ever have
	carrier   bool         // the other end of the wire is up
	pins      string       // directory of the program's pins
	long      bool         // multi-buffer is enabled, even if the MTU does not need it yet

	lastTry      bool              // openSteering gives up if this attach fails
	beforeAttach func(name string) // Config.BeforeAttach

	// Set by readDriver. Unreported values are zero.
	driver        string
	features      netdev.Features
	hasFeatures   bool // the features are known
	segments      int  // buffers that the driver takes for a zero-copy packet
	rxStep        int  // netdev.Sysfs.RxStep; 0: 1
	rings         nicRings
	virtioMissing []string // QEMU options that virtio is missing for zero-copy
	zeroCopyBug   string   // quirk.ZeroCopyBug
	numaNode      int      // of the device, or anyNode
}

// lookNIC finds an interface that is up and has the queue. Not every driver checks the queue:
// virtio_net accepts a bind past the last one, and the kernel fails later.
func lookNIC(name string, queue int) (*nic, *Error) {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, fault(ErrNoInterface, nil, "name one of those that `ip link` shows")
	}
	if err != nil {
		return nil, fault(ErrNoInterface, err, "check that netlink works for this process")
	}
	a := link.Attrs()
	name = a.Name // sysfs knows no alternative names, and ethtool no long ones
	if a.Flags&net.FlagUp == 0 {
		return nil, fault(ErrInterfaceDown, nil, "run `ip link set dev %s up`", name)
	}
	n := &nic{name: name, index: a.Index, queue: queue, mtu: a.MTU, mac: a.HardwareAddr,
		carrier: hasCarrier(link)}
	n.channels = readChannels(name)
	n.queues = cmp.Or(n.channels.Used, min(a.NumRxQueues, a.NumTxQueues), 1)
	n.maxQueues = max(a.NumRxQueues, n.queues)
	if queue >= n.queues {
		return nil, fault(ErrNoQueue, nil,
			"%s has queues 0 to %d; `ethtool -L %s combined N` may give it more", name,
			n.queues-1, name)
	}
	return n, nil
}

// hasCarrier reports what the driver says. The kernel updates IFF_RUNNING later.
func hasCarrier(l netlink.Link) bool { return l.Attrs().RawFlags&unix.IFF_LOWER_UP != 0 }

// readChannels returns zero if the driver does not report its channels.
func readChannels(name string) quirk.Queues {
	c, err := ethtool.GetChannels(name)
	if err != nil {
		return quirk.Queues{}
	}
	return quirk.Queues{Used: max(int(c.CombinedCount+min(c.RxCount, c.TxCount)), 1),
		All:    int(c.MaxCombined + min(c.MaxRx, c.MaxTx)),
		UsedTx: int(c.CombinedCount + c.TxCount), AllTx: int(c.MaxTx)}
}

// Tests replace these to simulate another NIC.
var (
	driverOf   = ethtool.DriverName
	featuresOf = netdev.XDP
	rxStepOf   = (*netdev.Sysfs).RxStep
	ringsOf    = readRings
	coalesceOf = ethtool.GetCoalesce
)

func readRings(n *nic) nicRings {
	ring, err := ethtool.GetRing(n.name)
	lacksZeroCopy := n.hasFeatures && !n.features.ZeroCopy()
	if err != nil || lacksZeroCopy {
		return nicRings{}
	}
	return nicRings{rx: int(ring.RxPending), tx: int(ring.TxPending)}
}

// readDriver reads what driver and device report about zero-copy and NUMA.
func (n *nic) readDriver() {
	features, segments, err := featuresOf(n.index)
	n.features, n.hasFeatures, n.segments = features, err == nil, segments
	n.driver, _ = driverOf(n.name)
	n.zeroCopyBug = quirk.ZeroCopyBug(n.driver)
	n.rings = ringsOf(n)
	n.numaNode = anyNode
	files, err := netdev.OpenSysfs(n.name, n.index)
	if err != nil {
		return
	}
	defer files.Close()
	n.numaNode, n.virtioMissing = max(files.NUMANode(), anyNode), files.VirtioLacks()
	n.rxStep = rxStepOf(files, n.features.ZeroCopy())
}

// attachedProgram returns the id of the XDP program on the interface, or 0, and whether it runs in
// the driver.
func (n *nic) attachedProgram() (id uint32, native bool, err error) {
	link, err := netlink.LinkByIndex(n.index)
	if err != nil {
		return 0, false, fmt.Errorf("read the interface's XDP state: %w", err)
	}
	x := link.Attrs().Xdp
	if x == nil || !x.Attached {
		return 0, false, nil
	}
	const attachedGeneric = 2 // XDP_ATTACHED_SKB in linux/if_link.h
	return x.ProgId, x.AttachMode != attachedGeneric, nil
}

// firstIPv4 returns the interface's first IPv4 address.
func (n *nic) firstIPv4() (netip.Addr, *Error) {
	link := &netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Index: n.index, Name: n.name}}
	addrs, err := netlist.Addrs(link, unix.AF_INET)
	if err != nil || len(addrs) == 0 {
		return netip.Addr{}, fault(ErrConfig, err,
			"give the port its IPv4 address, or the interface one: `ip addr add ADDRESS/24 dev %s`",
			n.name)
	}
	ip, _ := netip.AddrFromSlice(addrs[0].IP.To4())
	return ip, nil
}
