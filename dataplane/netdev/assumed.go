package netdev

import (
	"strings"

	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/netlist"
	"wirepaxos/internal/sys"
)

// Kernels before 6.3 report no XDP features. A port then tries what the driver accepts, which
// misleads for the drivers of this file.

// driverFacts are what an old kernel reports about a driver.
type driverFacts struct {
	kernel        string
	name, version string
	channels      ethtool.Channels
}

// readDriverFacts leaves out what it cannot read.
func readDriverFacts(index int) driverFacts {
	d := driverFacts{kernel: sys.KernelRelease()}
	link, err := netlist.ByIndex(index)
	if err != nil {
		return d
	}
	d.name, d.version, _ = ethtool.DriverVersion(link.Name)
	d.channels, _ = ethtool.GetChannels(link.Name)
	return d
}

// features returns what a newer kernel would report for the driver. ok is false if that is unknown.
func (d *driverFacts) features() (f Features, ok bool) {
	switch {
	case d.name == "ixgbevf": // ixgbevf_run_xdp in ixgbevf_main.c has no case XDP_REDIRECT
		return Basic, true
	case d.name == "mlx4_en" && sys.OlderThan(d.kernel, "5.16"): // commit a8551c9b755e adds it
		return Basic, true
	case !d.isAmazonENA("2.13"):
		return 0, false
	}
	// The releases are from RELEASENOTES.md of Amazon's driver.
	hasFreeQueues := 2*d.channels.CombinedCount <= d.channels.MaxCombined
	if !hasFreeQueues && !d.isAmazonENA("2.17") {
		return 0, true
	}
	f = Basic | Redirect | XSKZeroCopy
	if d.isAmazonENA("2.14") && !sys.OlderThan(d.kernel, "5.18") {
		f |= RxSG
	}
	return f, true
}

// isAmazonENA reports whether the driver is Amazon's own ena, of that release or a later one. It
// has a version like "2.17.1g". The ena of Linux has that of the kernel.
func (d *driverFacts) isAmazonENA(release string) bool {
	isAmazons := d.name == "ena" && strings.HasPrefix(d.version, "2.")
	return isAmazons && !sys.OlderThan(d.version, release)
}
