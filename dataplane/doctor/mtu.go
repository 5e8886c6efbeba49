package doctor

import (
	"errors"
	"fmt"
	"slices"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/netdev"
)

// baseMTU is the minimum path MTU: a node never fragments to smaller frames.
const baseMTU = 1200

// mtu compares the interface's MTU with the frames of a loop, and both with what driver and kernel
// carry.
func (e *exam) mtu(n *NIC, i *seen) {
	what, cell := n.Interface+" MTU", e.cell(n)
	limit := afxdp.LargestMTUBy(cell, i.RxStep)
	tooLong := fmt.Sprintf("%d: no zero-copy, for packets do not fit UMEM chunks of %d bytes",
		i.MTU, cell)
	fix := fmt.Sprintf("ip link set dev %s mtu 1500", n.Interface)
	several := slices.Contains(i.XDP.Features, netdev.RxSG.Names()[0])
	nativeMTU := netdev.NativeMTU(i.Driver)
	generic := i.MTU > nativeMTU && !several
	if !generic && i.MTU <= afxdp.LargestMTUBy(afxdp.LargeCell, i.RxStep) {
		fix += fmt.Sprintf(", or chunk = %d in the cluster file", afxdp.LargeCell)
	}
	if n.MTU > afxdp.Room(afxdp.LargeCell) {
		limit = afxdp.LongMTUBy(i.RxStep, i.XDP.MaxSegments)
		tooLong = fmt.Sprintf("%d: no zero-copy, for %s takes at most %d buffers for a packet then",
			i.MTU, i.Driver, max(i.XDP.MaxSegments, 1))
		fix = fmt.Sprintf("mode = \"copy\", or a smaller mtu = in the cluster file and ip link set dev "+
			"%s mtu 1500", n.Interface)
	}
	bad := e.yellow
	if n.Mode == afxdp.ModeZeroCopy {
		bad = e.red
	}
	e.doubtIfNoted(i.Unread.Driver, ethtoolAdvice("-i", i.Name))
	e.doubtIf(i.unread.sysfs, fileAdvice) // for RxStep
	if !i.XDP.Known && i.MTU > limit && i.XDP.AllowsZeroCopy(n.Mode) {
		e.doubtIf(errors.New(tooLong+"; this kernel does not say whether the driver has it"), fix)
	}
	switch {
	case e.mtuInTheWay(what, n, i):
	case generic:
		bad(what, fmt.Sprintf("%d: %s takes no packets in several buffers, and such a driver "+
			"refuses a native program beyond %d", i.MTU, i.Driver, nativeMTU),
			fmt.Sprintf("ip link set dev %s mtu 1500", n.Interface))
	case i.MTU > limit && (n.Mode == afxdp.ModeZeroCopy ||
		i.XDP.AllowsZeroCopy(n.Mode) && e.hasZeroCopy(n, i)):
		bad(what, tooLong, fix)
	case cell > e.need.cellFor(n) && i.needsPageChunks():
		e.green(what, fmt.Sprintf("%d, with UMEM chunks of %d bytes, which %s needs for zero-copy",
			i.MTU, cell, i.Driver))
	case cell > e.need.cellFor(n):
		small := e.need.cell()
		e.green(what, fmt.Sprintf("%d, with UMEM chunks of %d bytes: with %d this NIC would drop "+
			"packets beyond an MTU of %d", i.MTU, cell, small, afxdp.LargestMTUBy(small, i.RxStep)))
	case i.MTU > nativeMTU:
		e.green(what, fmt.Sprintf("%d: %s takes packets in several buffers", i.MTU, i.Driver))
	default:
		e.green(what, fmt.Sprint(i.MTU))
	}
}

// mtuInTheWay adds a finding and returns true if the interface cannot carry the loop's frames.
func (e *exam) mtuInTheWay(what string, n *NIC, i *seen) bool {
	headers := 0
	if n.UDP {
		headers = header.IPv4Len + header.UDPLen
	}
	limit, why := afxdp.LongRoom(), "AF_XDP"
	if e.from.LacksLong {
		limit, why = afxdp.Room(afxdp.LargeCell), "AF_XDP before Linux "+afxdp.LongSince
	}
	grade := e.yellow // longer messages are fragmented
	if i.MTU-headers < baseMTU {
		grade = e.red
	}
	switch needed := n.MTU + headers; {
	case needed > i.MTU:
		grade(what, fmt.Sprintf("%d, and frames of %s have up to %d bytes with their headers",
			i.MTU, n.Name, needed), fmt.Sprintf("ip link set dev %s mtu %d, or a smaller mtu = in "+
			"the cluster file", n.Interface, needed))
	case n.MTU > limit:
		grade(what, fmt.Sprintf("%d, and frames of %s have up to %d bytes: %s takes %d", i.MTU,
			n.Name, n.MTU, why, limit), fmt.Sprintf("mtu = %d in the cluster file", limit))
	default:
		return false
	}
	return true
}
