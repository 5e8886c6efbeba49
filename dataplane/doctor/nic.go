package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/dataplane/quirk"
)

// nic checks one queue of an interface.
func (e *exam) nic(n NIC) {
	if n.Interface == "" {
		e.red(n.Name, "no interface is chosen",
			"interface = \"eth1\" in the cluster file, or --interface")
		return
	}
	i := e.look(n.Interface)
	switch {
	case errors.Is(i.err, nic.ErrNoInterface):
		e.red(n.Interface, "no such interface", "choose one that `wirepaxos nic list` shows, with "+
			"interface = in the cluster file, or --interface")
		return
	case i.err != nil:
		e.red(n.Interface, i.err.Error(), netlinkAdvice)
		return
	case !i.Up:
		e.red(n.Interface+" link", "it is down", "ip link set dev "+n.Interface+" up")
		return
	case !i.Running:
		e.red(n.Interface+" link", "it is up, but has no carrier",
			"plug the cable in, or set the other end up")
	default:
		e.green(n.Interface+" link", "up")
	}
	e.queue(&n, i)
	e.mode(&n, i)
	e.program(&n, i)
	if receives := e.sharing(&n, i); receives {
		e.steering(&n, i)
	}
	e.mtu(&n, i)
	e.offloads(&n, i)
	polls := e.busyPolling(&n, i)
	e.coalescing(&n, i, polls)
	e.linkDelays(n.Interface)
	e.address(&n, i)
	e.routes(&n)
}

// coalescing adds a finding if the NIC's interrupt coalescing may delay the loop's packets.
func (e *exam) coalescing(n *NIC, i *seen, polls bool) {
	what := n.Interface + " interrupts"
	switch {
	case polls && !netdev.CoalescesWhilePolled(i.Driver):
	case i.unread.coalescing != nil:
		e.unknown(what, "unknown: "+i.unread.coalescing.Error(), ethtoolAdvice("-c", n.Interface))
	case i.Coalescing != "":
		e.yellow(what, i.Coalescing, "wirepaxos nic tune "+n.Interface+" --coalesce-usecs 0")
	}
}

// doubtDriver casts doubt on the next line if the driver's name or its queues are unknown.
func (e *exam) doubtDriver(i *seen) {
	e.doubtIfNoted(i.Unread.Driver, ethtoolAdvice("-i", i.Name))
	e.doubtIfNoted(i.Unread.Queues, ethtoolAdvice("-l", i.Name))
}

func (e *exam) queue(n *NIC, i *seen) {
	what, queues := n.Interface+" queue", i.Queues.Usable()
	e.doubtIfNoted(i.Unread.Queues, ethtoolAdvice("-l", i.Name))
	h := e.holder(n, i)
	if h != nil && i.Program != nil && i.Program.Ours { // which serves only the sockets of nodes
		e.green(what, fmt.Sprintf("%d is taken by a running node, %s; no second one can start on it",
			n.Queue, who(h)))
		return
	}
	if h != nil {
		e.red(what, fmt.Sprintf("%d is taken by %s", n.Queue, who(h)),
			"end that process, or choose another queue = in the cluster file")
		return
	}
	var taken []string
	for _, h := range i.Holders {
		taken = append(taken, fmt.Sprintf("%d by %s", h.Queue, who(&h)))
	}
	switch {
	case n.Queue >= queues:
		e.red(what, fmt.Sprintf("%s needs queue %d, which does not exist (it has 0 to %d)", n.Name,
			n.Queue, queues-1), fmt.Sprintf("wirepaxos nic tune %s --queues %d, or another queue = in "+
			"the cluster file", n.Interface, n.Queue+1))
	case i.HoldersUnknown:
		e.unknown(what, fmt.Sprintf("0 to %d; not checked which are taken: this kernel does not say",
			queues-1), "no action is needed, since a node says so if its queue is taken; to check "+
			"it here, load the module xsk_diag if the kernel has one, or boot Linux 6.15")
	case n.Queue != NoQueue:
		e.green(what, fmt.Sprintf("%d is free (it has 0 to %d)", n.Queue, queues-1))
	default:
		e.green(what, fmt.Sprintf("0 to %d; taken: %s", queues-1,
			cmp.Or(strings.Join(taken, ", "), "none")))
	}
}

// holder returns who holds the queue, or nil. It waits a moment for the queue to become free.
func (e *exam) holder(n *NIC, i *seen) *nic.Holder {
	const pause = 50 * time.Millisecond
	for start := time.Now(); ; time.Sleep(pause) {
		at := slices.IndexFunc(i.Holders, func(h nic.Holder) bool { return h.Queue == n.Queue })
		if at < 0 {
			return nil
		}
		if time.Since(start) > e.from.QueuePatience {
			return &i.Holders[at]
		}
		if all, err := e.from.Interfaces(n.Interface); err == nil {
			i.Interface = &all[0]
		}
	}
}

func who(h *nic.Holder) string { return cmp.Or(h.Who(), "a process that is not visible from here") }

const noZeroCopyAdvice = "use a NIC whose driver has it, such as ice, i40e, ixgbe or mlx5, or say that copy mode is meant: mode = " +
	"\"copy\" in the cluster file, or --mode copy"

// gveAdvice follows gve_set_netdev_xdp_features in gve_main.c.
const gveAdvice = "boot a recent kernel on a machine type whose queue format is GQI QPL or " +
	"DQO RDA: dmesg | grep 'queue format'"

// hasZeroCopy reports whether the driver binds the queue in zero-copy mode. gve compares a cell
// with the device's maximum MTU, whatever MTU is set (gve_xsk_pool_enable in gve_main.c).
func (e *exam) hasZeroCopy(n *NIC, i *seen) bool {
	switch {
	case !i.XDP.ZeroCopy, i.fixedOffload() != "":
		return false
	case i.needsPageChunks():
		return e.cell(n) == afxdp.LargeCell
	}
	return i.Driver != "gve" || holdsMaxMTU(e.cell(n), i)
}

// needsPageChunks reports whether only the driver keeps small cells from having zero-copy.
func (i *seen) needsPageChunks() bool {
	fitsSmall := i.MTU <= afxdp.LargestMTU(afxdp.SmallCell)
	return fitsSmall && quirk.NeedsPageChunks(i.Driver, i.XDP.ZeroCopy)
}

func (i *seen) channels() quirk.Queues {
	q := &i.Queues
	return quirk.Queues{Used: q.Usable(), All: q.All(), UsedTx: q.Combined + q.Tx, AllTx: q.MaxTx}
}

// whyGeneric is quirk.WhyGeneric.
func (i *seen) whyGeneric() string {
	var features netdev.Features
	if !i.XDP.Native && slices.Contains(i.XDP.Features, netdev.Basic.Names()[0]) {
		features = netdev.Basic
	}
	return quirk.WhyGeneric(i.Driver, features)
}

// holdsMaxMTU reports whether a cell holds the device's longest packet, without a VLAN tag.
func holdsMaxMTU(cell int, i *seen) bool {
	return i.maxMTU+header.EthernetLen <= afxdp.RxRoom(cell)
}

// noZeroCopy returns why the driver has no zero-copy, and what to do.
func (e *exam) noZeroCopy(i *seen) (why, fix string) {
	release, _ := e.read("/proc/sys/kernel/osrelease")
	since := netdev.ZeroCopySince(i.Driver)
	switch {
	case len(i.XDP.Lacks) > 0:
		return "the virtual machine's NIC lacks what zero-copy needs",
			fmt.Sprintf("start it with -device virtio-net-pci,…,%s (QEMU), or mode = \"copy\"",
				strings.Join(i.XDP.Lacks, ","))
	case i.needsPageChunks():
		return i.Driver + " has zero-copy only with UMEM chunks of a page",
			fmt.Sprintf("chunk = %d in the cluster file", afxdp.LargeCell)
	case i.XDP.ZeroCopy: // see hasZeroCopy
		fix = "mode = \"copy\" in the cluster file, or --mode copy"
		if holdsMaxMTU(afxdp.LargeCell, i) {
			fix = fmt.Sprintf("chunk = %d or %s", afxdp.LargeCell, fix)
		}
		return fmt.Sprintf("%s has zero-copy only if a chunk holds the device's maximum MTU of %d",
			i.Driver, i.maxMTU), fix
	case i.Driver == "gve":
		return "gve has no zero-copy in this device's queue format", gveAdvice
	case since != "" && afxdp.OlderThan(release, since):
		return fmt.Sprintf("%s has no zero-copy before kernel %s", i.Driver, since),
			fmt.Sprintf("boot %s or later, or mode = \"copy\"", since)
	}
	return i.Driver + " has no zero-copy", noZeroCopyAdvice
}

// mode predicts the mode of a socket from what the driver reports.
func (e *exam) mode(n *NIC, i *seen) {
	what, driver := n.Interface+" mode", i.Driver
	whyGeneric := i.whyGeneric()
	forNative := i.channels().ForNativeXDP(driver, i.XDP.Native)
	forZeroCopy := i.channels().ForZeroCopy(driver, n.Queue)
	wantsZeroCopy, wantsCopy := n.Mode == afxdp.ModeZeroCopy, n.Mode == afxdp.ModeCopy
	bad := e.yellow // it runs, but not as well as it could
	if wantsZeroCopy {
		bad = e.red
	}
	e.doubtDriver(i)
	if i.Program == nil { // else its mode is known
		e.doubtIfNoted(i.Unread.Program, netlinkAdvice)
	}
	e.doubtIf(i.unread.sysfs, fileAdvice) // it has the options of a virtual NIC
	if driver == "gve" {
		e.doubtIf(i.unread.maxMTU, netlinkAdvice)
	}
	switch {
	case whyGeneric != "" && i.Program != nil && i.Program.Native:
		e.red(what, "the program on it was attached in the driver, but "+whyGeneric,
			fmt.Sprintf("end all roles on %s, then: wirepaxos nic detach %[1]s", n.Interface))
	case whyGeneric != "":
		bad(what, whyGeneric+": it works in generic mode, where every packet becomes a socket buffer "+
			"first", noZeroCopyAdvice)
	case i.fixedOffload() != "":
		bad(what, fmt.Sprintf("%s refuses native XDP, since %s is fixed on: every packet becomes a "+
			"socket buffer first (generic mode)", driver, i.fixedOffload()), fixedOffloadAdvice)
	case i.Program != nil && !i.Program.Native:
		bad(what, "the program on it runs in generic mode: every packet becomes a socket buffer first",
			takeOff(i.Interface))
	case driver == "gve" && !i.XDP.Known && i.Program == nil: // Google's own module may have it
		e.yellow(what, "the gve of this kernel has no native XDP: expect generic mode", gveAdvice)
	case driver == "gve" && i.XDP.Known && !i.XDP.Native: // fewer queues would not help
		bad(what, "gve has no native XDP in this device's queue format (generic mode)", gveAdvice)
	case forNative != nil:
		bad(what, fmt.Sprintf("%s %s: every packet becomes a socket buffer first (generic mode)",
			driver, forNative.Why), forNative.Command(n.Interface))
	case forZeroCopy != nil && !wantsCopy:
		bad(what, fmt.Sprintf("%s %s: the kernel copies every packet", driver, forZeroCopy.Why),
			fmt.Sprintf("%s, and a queue below %d", forZeroCopy.Command(n.Interface),
				forZeroCopy.Queues))
	case !i.XDP.Known:
		e.yellow(what, driver+": this kernel does not report what drivers support (6.3 does), "+
			"and a trial could reset the link",
			"start a role and read the mode in its first lines")
	case !i.XDP.Native:
		bad(what, driver+" has no native XDP: every packet becomes a socket buffer first (generic mode)",
			noZeroCopyAdvice)
	case !e.hasZeroCopy(n, i) && wantsCopy:
		e.green(what, driver+": copy mode, as asked for")
	case i.XDP.Bug != "" && !wantsZeroCopy:
		e.green(what, "copy mode, since "+i.XDP.Bug)
	case !e.hasZeroCopy(n, i):
		why, fix := e.noZeroCopy(i)
		bad(what, why+": the kernel copies every packet", fix)
	case i.XDP.Bug != "":
		e.yellow(what, "zero-copy is forced, but "+i.XDP.Bug, "mode = \"auto\" in the cluster "+
			"file, or --mode auto; or build the driver into the kernel")
	case wantsCopy:
		e.yellow(what, driver+" has zero-copy, and mode is copy",
			"mode = \"auto\" or \"zerocopy\" in the cluster file")
	default:
		e.green(what, driver+": native XDP and zero-copy")
	}
}

// takeOff returns how to detach the program. `ip link` needs the mode: by default it looks only in
// the driver.
func takeOff(i *nic.Interface) string {
	mode := "xdpgeneric"
	if i.Program.Native {
		mode = "xdpdrv"
	}
	return fmt.Sprintf("end what attached it; if nothing that did runs any more: ip link set dev %s "+
		"%s off, or wirepaxos nic attach %s --replace", i.Name, mode, i.Name)
}

func (e *exam) program(n *NIC, i *seen) {
	what := n.Interface + " program"
	e.doubtIfNoted(i.Unread.Program, netlinkAdvice)
	switch p := i.Program; {
	case p == nil:
		e.green(what, "none attached")
	case p.Ours:
		e.green(what, fmt.Sprintf("ours (id %d): processes share it", p.ID))
	case p.Name == "":
		e.red(what, fmt.Sprintf("one is attached (id %d), and this process may not read its name",
			p.ID), "run as root, or "+e.attachFor(n.Interface))
	default:
		e.red(what, fmt.Sprintf("%q (id %d) is not ours, and an interface can have only one",
			p.Name, p.ID), takeOff(i.Interface))
	}
}

// address compares the interface's MAC with the one that peers send to.
func (e *exam) address(n *NIC, i *seen) {
	what := n.Interface + " MAC"
	if n.MAC == nil || n.MAC.String() == i.MAC {
		e.green(what, i.MAC)
		return
	}
	e.red(what, fmt.Sprintf("%s, and the cluster file says %v: the NIC drops what peers send",
		i.MAC, n.MAC), fmt.Sprintf("mac = %q in the cluster file, or: ip link set dev %s address %v",
		i.MAC, n.Interface, n.MAC))
}
