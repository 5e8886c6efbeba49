// Package quirk has facts about drivers that ports and the doctor share, and that the kernel does
// not report. Each cites its place in the driver's source.
package quirk

import (
	"fmt"

	"wirepaxos/internal/dataplane/netdev"
)

// WhyGeneric returns why a native XDP program must stay out of a driver that would accept it, or
// "". features are zero if they are unknown.
func WhyGeneric(driver string, features netdev.Features) string {
	if below := netdev.RunsBelow(driver); below != "" {
		return fmt.Sprintf("%s runs native programs on %s, from where no packet reaches a socket",
			driver, below)
	}
	if features&netdev.Basic != 0 && features&netdev.Redirect == 0 {
		return driver + " of this kernel drops the packets that a native program redirects to a socket"
	}
	return ""
}

// QueuesForXDP is netdev.QueuesForXDP for a driver that reports native XDP, or does not. ena
// withdraws that feature while it has too few free queues (ena_set_channels in ena_ethtool.c), and
// Amazon's own needs none from 2.17 on.
func QueuesForXDP(driver string, all int, native bool) int {
	if driver == "ena" && native {
		return all
	}
	return netdev.QueuesForXDP(driver, all)
}

// NeedsPageChunks reports whether the driver has zero-copy only with UMEM chunks of 4,096 bytes.
// Amazon's own ena does (ena_is_xsk_pool_params_allowed in its ena_xdp.c); that of Linux has none.
func NeedsPageChunks(driver string, zeroCopy bool) bool { return driver == "ena" && zeroCopy }

// PausesOffloads reports whether the driver turns LRO and hardware GRO off for a native program,
// and on again afterwards (bnxt_fix_features in bnxt.c, virtnet_xdp_set in virtio_net.c). Other
// drivers refuse the program, or leave them off.
func PausesOffloads(driver string) bool { return driver == "bnxt_en" || driver == "virtio_net" }
