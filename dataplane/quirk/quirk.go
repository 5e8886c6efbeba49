// Package quirk has facts about drivers that ports and the doctor share, and that the kernel does
// not report. It serves only this module. Each fact cites its place in the driver's source.
package quirk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"wirepaxos/dataplane/netdev"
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

// MissesPackets reports whether the driver can miss a packet that is published while it runs, and
// wait for a kick all the same. idpf sets need_wakeup without another look at the TX ring
// (libeth_xsk_xmit_do_bulk in include/net/libeth/xsk.h).
func MissesPackets(driver string) bool { return driver == "idpf" }

// NeedsPageChunks reports whether the driver has zero-copy only with UMEM chunks of 4,096 bytes.
// Amazon's own ena does (ena_is_xsk_pool_params_allowed in its ena_xdp.c); that of Linux has none.
func NeedsPageChunks(driver string, zeroCopy bool) bool { return driver == "ena" && zeroCopy }

// PausesOffloads reports whether the driver turns LRO and hardware GRO off for a native program,
// and on again afterwards (bnxt_fix_features in bnxt.c, virtnet_xdp_set in virtio_net.c). Other
// drivers refuse the program, or leave them off.
func PausesOffloads(driver string) bool { return driver == "bnxt_en" || driver == "virtio_net" }

// ZeroCopyBug returns why the driver's zero-copy is unsafe on this machine, or "". A port then uses
// zero-copy only if its mode demands it.
//
// virtio_net sends a header that is a variable of the driver (xsk_hdr in virtio_net.c), and maps it
// for the device as if it lay in the kernel's image. If the driver is a module, the device reads
// other memory, or none. That holds from Linux 6.13 to at least 7.3.
func ZeroCopyBug(driver string) string { return zeroCopyBug(os.DirFS("/sys/module"), driver) }

func zeroCopyBug(modules fs.FS, driver string) string {
	if driver != "virtio_net" || isBuiltIn(modules, driver) {
		return ""
	}
	return "virtio_net as a module has a bug in zero-copy that can lose frames or break the device"
}

// isBuiltIn reports whether sysfs shows that a driver with parameters is part of the kernel's
// image. Such a driver has a folder, but only a module has the file initstate in it.
func isBuiltIn(modules fs.FS, driver string) bool {
	_, folderErr := fs.Stat(modules, driver)
	_, stateErr := fs.Stat(modules, driver+"/initstate")
	return folderErr == nil && errors.Is(stateErr, fs.ErrNotExist)
}
