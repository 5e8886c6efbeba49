//go:build linux

package netdev

import (
	"fmt"
	"slices"
	"strconv"

	"wirepaxos/internal/ethtool"
)

// Driver quirks that cannot be queried. Each cites its place in the kernel's source.

// devices82599 are the PCI devices with that chip: board_82599 in ixgbe_main.c. The X520 is one.
var devices82599 = []uint16{0x10F7, 0x10F8, 0x10F9, 0x10FB, 0x10FC, 0x1507, 0x1514, 0x1517, 0x151C,
	0x1529, 0x152A, 0x154A, 0x154D, 0x154F, 0x1557, 0x1558}

// RxStep returns the granularity, in bytes, of the NIC's zero-copy RX buffer size. Packets longer
// than the rounded-down size are dropped or truncated, including those for the kernel.
//
// It is 1,024 for NICs that count buffers in KiB and are not told a shorter length, and 1 for all
// others. reported says that the kernel reports zero-copy for the driver. Old kernels report
// nothing, and their igb has none.
func (s *Sysfs) RxStep(reported bool) int {
	switch s.Driver() {
	case "igb": // igb_setup_srrctl in igb_main.c
		if reported {
			return 1024
		}
	case "igc": // igc_configure_rx_ring in igc_main.c
		return 1024
	case "ixgbe": // ixgbe_configure_srrctl in ixgbe_main.c
		text, _ := s.Read("device/device")
		id, err := strconv.ParseUint(text, 0, 16)
		if err != nil || slices.Contains(devices82599, uint16(id)) {
			return 1024
		}
	}
	return 1
}

// ZeroCopySince returns the first kernel release in which the driver has zero-copy for both RX and
// TX on regular queue IDs. It returns "" if that release predates all supported kernels.
func ZeroCopySince(driver string) string {
	return map[string]string{"mlx5_core": "6.1", "virtio_net": "6.13", "igb": "6.14"}[driver]
}

// QueuesForXDP returns the maximum number of active queues with which the driver accepts a native
// XDP program. Some drivers need an equal number of XDP TX queues.
func QueuesForXDP(driver string, all int) int {
	switch driver {
	case "ena", // ena_xdp_legal_queue_count in ena_xdp.h
		"gve": // verify_xdp_configuration in gve_main.c
		return all / 2
	}
	return all
}

// NativeMTU returns the largest MTU at which the driver accepts a native XDP program without
// multi-buffer support.
func NativeMTU(driver string) int {
	switch driver {
	case "igb", // igb_xdp_setup in igb_main.c
		"ice",  // ice_max_xdp_frame_size in ice_main.c
		"i40e": // i40e_max_xdp_frame_size in i40e_main.c
		return 3046 // a buffer of 3,072 bytes, less header, checksum and two VLAN tags
	case "ixgbe": // ixgbe_max_xdp_frame_size in ixgbe_main.c
		return 3050 // the same with one tag
	case "igc": // igc_xdp_set_prog in igc_xdp.c
		return 1500
	case "gve": // gve_verify_xdp_configuration in gve_main.c
		return 2032 // 2,048 bytes, less header and padding; 2034 in the queue format DQO
	}
	return 3498 // most others: a page, less headroom and the kernel's own data
}

// CoalescingOf is Coalescing for both directions. Transmit interrupts matter too: a zero-copy
// driver may ask for no kick while a send is not completed, and the next frame then waits for the
// interrupt.
func CoalescingOf(driver string, c ethtool.Coalesce) string {
	if rx := Coalescing(driver, c.RxCoalesceUsecs, c.UseAdaptiveRxCoalesce != 0); rx != "" {
		return rx
	}
	if tx := Coalescing(driver, c.TxCoalesceUsecs, c.UseAdaptiveTxCoalesce != 0); tx != "" {
		return "on transmit, " + tx
	}
	return ""
}

// Coalescing describes how the NIC delays the interrupts of one direction, from its ethtool
// settings. It returns "" if the delay is at most 10 µs.
func Coalescing(driver string, usecs uint32, adaptive bool) string {
	// Up to this value usecs selects an adaptive mode: igb_get_coalesce, and its like.
	modes := map[string]uint32{"igb": 3, "igc": 3, "ixgbe": 1}[driver]
	switch {
	case adaptive || usecs > 0 && usecs <= modes:
		return "adaptive interrupt coalescing delays packets under load"
	case usecs > 10:
		return fmt.Sprintf("interrupt coalescing delays packets by up to %d µs", usecs)
	}
	return ""
}

// HashesRaw reports whether the NIC spreads raw Ethernet frames over its queues like IP packets, by
// a hash and the indirection table. Others deliver them on queue 0.
func HashesRaw(driver string) bool {
	return driver == "i40e" || // L2_PAYLOAD in I40E_DEFAULT_RSS_HENA, i40e_txrx.h
		driver == "iavf" // the same in IAVF_DEFAULT_RSS_HASHCFG, iavf_txrx.h
}

// What RunsBelow returns.
const (
	VirtualFunction = "its virtual function" // of accelerated networking; it comes and goes
	Ports           = "its ports"
)

// RunsBelow returns the lower devices on which the driver runs an interface's native XDP program,
// or "" if it runs on the interface itself. Packets redirected from a lower device never reach the
// interface's AF_XDP socket (xsk_rcv_check in net/xdp/xsk.c). The lower devices also choose the RX
// queue.
func RunsBelow(driver string) string {
	switch driver {
	case "hv_netvsc": // netvsc_vf_setxdp in netvsc_bpf.c
		return VirtualFunction
	case "bonding": // bond_xdp_set in bond_main.c
		return Ports
	}
	return ""
}
