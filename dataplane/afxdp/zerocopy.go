package afxdp

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/quirk"
	"wirepaxos/internal/sys"
)

// The kernel refuses zero-copy in many places with few error numbers. This file finds out what is
// missing, as far as driver, device and kernel report it.

// LargestMTU returns the largest MTU of an interface for zero-copy with cells (UMEM chunks) of that
// size. In zero-copy mode all packets of the queue lie in cells, also those for the kernel, and the
// NIC drops what does not fit.
func LargestMTU(cellSize int) int { return LargestMTUBy(cellSize, 1) }

// LargestMTUBy is LargestMTU for a NIC that rounds its RX buffer size down to a multiple of step
// (netdev.Sysfs.RxStep).
func LargestMTUBy(cellSize, step int) int {
	space := RxRoom(cellSize)
	forNIC := space - space%max(step, 1) - header.EthernetLen - header.TagLen
	return min(space-mtuPadding, forNIC)
}

// mtuPadding is what the kernel adds to the MTU before it allows zero-copy: the Ethernet header,
// two VLAN tags and the checksum (xp_assign_dev in net/xdp/xsk_buff_pool.c). mlx5 adds less.
const mtuPadding = header.EthernetLen + 2*header.TagLen + 4

// RxRoom returns the length of the longest packet that a cell of that size can receive.
func RxRoom(cellSize int) int { return cellSize - rxHeadroom }

// CellFor returns the cell size that Open uses for a requested size and mode. It returns LargeCell
// if only the NIC's rounding to step keeps packets from fitting small cells.
func CellFor(mode string, size, mtu, step int) int {
	if mode != ModeCopy && mtu <= LargestMTU(size) && mtu > LargestMTUBy(size, step) &&
		mtu <= LargestMTUBy(LargeCell, step) {
		return LargeCell
	}
	return size
}

// cellOn is CellFor for a NIC. If its driver has zero-copy only with large cells, "auto" takes them
// unless they could exceed the limit on locked memory or the reserved hugepages: copy mode works.
func (c *Config) cellOn(n *nic) int {
	canAfford := c.Mode == ModeAuto && c.Hugepages != HugepagesOn && mayLockAll()
	isWanted := c.Mode == ModeZeroCopy || canAfford
	if isWanted && n.needsPageChunks() && n.mtu <= LargestMTU(c.CellSize) {
		return LargeCell
	}
	return CellFor(c.Mode, c.CellSize, n.mtu, n.rxStep)
}

func (n *nic) needsPageChunks() bool {
	return quirk.NeedsPageChunks(n.driver, n.features.ZeroCopy())
}

func (n *nic) largestMTU(cellSize int) int {
	if n.long {
		return LongMTUBy(n.rxStep, n.segments)
	}
	return LargestMTUBy(cellSize, n.rxStep)
}

// bindFlags returns the flags of bind(2) for a mode ("XDP_COPY and XDP_ZEROCOPY bind flags").
// Without flags the kernel uses zero-copy if the driver has it. note says why "auto" asks for less
// than the driver has, or warns of the bug of a zero-copy that is forced.
//
// A generic program sees copies of packets and cannot redirect them to a zero-copy socket.
func bindFlags(c *Config, s *steering, n *nic) (flags uint16, note string, refused *Error) {
	short := n.channels.ForZeroCopy(n.driver, n.queue)
	switch {
	case c.Mode == ModeZeroCopy && !s.native:
		return 0, "", fault(ErrNoZeroCopy, errors.New(s.whyGeneric),
			"zero-copy needs native XDP: use mode %q or %q", ModeAuto, ModeCopy)
	case c.Mode == ModeZeroCopy && short != nil:
		return 0, "", fault(ErrNoZeroCopy, nil, "%s, or use mode %q or %q",
			n.explainShortage(short), ModeAuto, ModeCopy)
	case c.Mode == ModeZeroCopy:
		if n.zeroCopyBug != "" {
			note = fmt.Sprintf("%s: use mode %q", n.zeroCopyBug, ModeAuto)
		}
		return unix.XDP_ZEROCOPY, note, n.checkZeroCopy(c.CellSize)
	case c.Mode == ModeCopy || !s.native:
		return unix.XDP_COPY, "", nil
	case n.zeroCopyBug != "":
		if n.features.ZeroCopy() {
			note = "no zero-copy: " + n.zeroCopyBug
		}
		return unix.XDP_COPY, note, nil
	case short != nil:
		return unix.XDP_COPY, "no zero-copy: " + n.explainShortage(short), nil
	case n.mtu > n.largestMTU(c.CellSize):
		if n.features&netdev.XSKZeroCopy != 0 {
			note = fmt.Sprintf("no zero-copy: packets of MTU %d do not fit UMEM chunks of %d bytes",
				n.mtu, c.CellSize)
		}
		return unix.XDP_COPY, note, nil
	}
	return 0, "", nil
}

func (n *nic) explainShortage(short *quirk.Shortage) string {
	return fmt.Sprintf("%s %s: run `%s`, and take a queue below %d", n.driverName(), short.Why,
		short.Command(n.name), short.Queues)
}

// checkZeroCopy returns what is missing for zero-copy, as far as it is known before the bind.
func (n *nic) checkZeroCopy(cellSize int) *Error {
	switch {
	case n.hasFeatures && n.features&netdev.XSKZeroCopy == 0:
		return n.noZeroCopy(nil)
	case n.mtu > n.largestMTU(cellSize):
		return n.mtuTooLarge(cellSize, nil)
	}
	return nil
}

// explainZeroCopy returns why the bind of a zero-copy socket failed with errno.
func (n *nic) explainZeroCopy(errno unix.Errno, cellSize int) *Error {
	switch {
	case n.kernelTooOld():
		return n.noZeroCopy(errno)
	case len(n.virtioMissing) > 0:
		return fault(ErrNoZeroCopy, errno, "%s: add that to QEMU's -device virtio-net-pci, or use "+
			"mode %q or %q", n.missingOptions(), ModeAuto, ModeCopy)
	case errno == unix.EOPNOTSUPP && !n.hasFeatures:
		return n.noZeroCopy(errno)
	case errno == unix.EINVAL && n.mtu > n.largestMTU(cellSize):
		return n.mtuTooLarge(cellSize, errno)
	case errno == unix.EINVAL:
		return fault(ErrNoZeroCopy, errno, "%s refuses the queue, the ring sizes, or UMEM "+
			"chunks of %d bytes: use chunk = %d, or mode %q or %q; `dmesg` may say more",
			n.driverName(), cellSize, SmallCell+LargeCell-cellSize, ModeAuto, ModeCopy)
	}
	return fault(ErrNoZeroCopy, errno,
		"%s refuses it on this queue: use another queue, or mode %q or %q; `dmesg` may say more",
		n.driverName(), ModeAuto, ModeCopy)
}

// kernelTooOld reports whether the driver has zero-copy only in later kernels. It only explains a
// refusal. A kernel that reports zero-copy for the driver has a backport, whatever its release.
func (n *nic) kernelTooOld() bool {
	since := netdev.ZeroCopySince(n.driver)
	return since != "" && !n.features.ZeroCopy() && OlderThan(kernelRelease(), since)
}

func (n *nic) driverName() string {
	if n.driver == "" {
		return "the driver"
	}
	return "the driver " + n.driver
}

func (n *nic) missingOptions() string {
	return "the virtual machine's NIC lacks " + strings.Join(n.virtioMissing, " and ")
}

func (n *nic) noZeroCopy(cause error) *Error {
	if n.kernelTooOld() {
		return fault(ErrNoZeroCopy, cause, "%s has zero-copy from kernel %s on, and this is %s: "+
			"boot a newer one, or use mode %q or %q", n.driver, netdev.ZeroCopySince(n.driver),
			kernelRelease(), ModeAuto, ModeCopy)
	}
	return fault(ErrNoZeroCopy, cause, "%s has no zero-copy: use mode %q or %q, or a NIC whose "+
		"driver has it, such as ice, i40e, ixgbe or mlx5", n.driverName(), ModeAuto, ModeCopy)
}

func (n *nic) mtuTooLarge(cellSize int, cause error) *Error {
	limit := n.largestMTU(cellSize)
	var cures []string
	if cellSize < LargeCell && n.mtu <= n.largestMTU(LargeCell) {
		cures = append(cures, fmt.Sprintf("use chunk = %d", LargeCell))
	}
	// At the next start CellFor takes large cells if only the NIC's rounding is in the way.
	advised := min(n.largestMTU(LargeCell), LargestMTU(cellSize))
	if n.long {
		advised = limit
	}
	if advised < n.mtu {
		cures = append(cures, fmt.Sprintf("run `ip link set dev %s mtu %d`", n.name, advised))
	}
	return fault(ErrNoZeroCopy, cause, "packets of MTU %d do not fit UMEM chunks of %d bytes, "+
		"which take %d: %s, or use mode %q or %q", n.mtu, cellSize, limit,
		strings.Join(cures, ", or "), ModeAuto, ModeCopy)
}

// whyCopy returns why "auto" got copy mode from a driver that has zero-copy, or "" if the driver
// has none. The kernel falls back without a reason.
func (n *nic) whyCopy(cellSize int) string {
	switch {
	case n.features&netdev.XSKZeroCopy == 0:
		return ""
	case len(n.virtioMissing) > 0:
		return "no zero-copy: " + n.missingOptions()
	case n.needsPageChunks() && cellSize < LargeCell:
		return fmt.Sprintf("no zero-copy: %s needs UMEM chunks of a page: use chunk = %d",
			n.driverName(), LargeCell)
	}
	return "no zero-copy: " + n.driverName() + " refused it; `dmesg` may say why"
}

// modeOf returns the mode of a bound port. It is zero-copy only if the kernel says so and the
// program runs in the driver.
func modeOf(asked string, native, zeroCopy bool) (mode string, refused *Error) {
	switch {
	case native && zeroCopy:
		return ModeZeroCopy, nil
	case asked == ModeZeroCopy:
		return "", fault(ErrNoZeroCopy, nil, "another process changed the interface while the port "+
			"opened (zero-copy %t, program in the driver %t): try again", zeroCopy, native)
	case native:
		return ModeCopy, nil
	}
	return "generic", nil
}

// kernelRelease returns the release of the running kernel. Tests replace it.
var kernelRelease = sys.KernelRelease

// OlderThan is dataplane.OlderThan.
func OlderThan(release, than string) bool { return dataplane.OlderThan(release, than) }
