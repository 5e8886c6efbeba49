//go:build system || long

package netdev

import (
	"os"
	"strings"
	"testing"

	"github.com/safchain/ethtool"
)

// ENA and gve keep half of the queues for what programs send.
func TestQueuesForXDP(t *testing.T) {
	for driver, want := range map[string]int{"ena": 4, "gve": 4, "ice": 8} {
		if got := QueuesForXDP(driver, 8); got != want {
			t.Errorf("%s: %d, want %d", driver, got, want)
		}
	}
}

func TestCoalescing(t *testing.T) {
	for _, c := range []struct {
		driver          string
		usecs           uint32
		adaptive, warns bool
	}{{"ice", 50, false, true}, {"mlx5_core", 8, true, true}, {"ice", 3, false, false},
		{"igb", 3, false, true}, {"igb", 4, false, false}, {"igb", 0, false, false}} {
		adaptive := map[bool]uint32{true: 1}[c.adaptive]
		rx := CoalescingOf(c.driver,
			ethtool.Coalesce{RxCoalesceUsecs: c.usecs, UseAdaptiveRxCoalesce: adaptive})
		tx := CoalescingOf(c.driver,
			ethtool.Coalesce{TxCoalesceUsecs: c.usecs, UseAdaptiveTxCoalesce: adaptive})
		if (rx != "") != c.warns || strings.Contains(tx, "on transmit") != c.warns {
			t.Errorf("%+v: %q, %q", c, rx, tx)
		}
	}
}

func TestNativeMTU(t *testing.T) {
	for driver, want := range map[string]int{"igb": 3046, "ixgbe": 3050, "igc": 1500, "gve": 2032,
		"ena": 3498} {
		if got := NativeMTU(driver); got != want {
			t.Errorf("%s: %d, want %d", driver, got, want)
		}
	}
}

// The X710 and its virtual functions hash all frames; its successor, the E810, only IP packets.
func TestHashesRaw(t *testing.T) {
	if !HashesRaw("i40e") || !HashesRaw("iavf") || HashesRaw("ice") {
		t.Error("want i40e and iavf only")
	}
}

// These get no packet by a native program.
func TestRunsBelow(t *testing.T) {
	for driver, want := range map[string]string{"hv_netvsc": VirtualFunction, "bonding": Ports,
		"mlx5_core": "", "": ""} {
		if got := RunsBelow(driver); got != want {
			t.Errorf("%s: %q", driver, got)
		}
	}
}

// These use whole KiB of a cell. The successors of the 82599 do not, and have the same driver.
func TestRxStep(t *testing.T) {
	for _, c := range []struct {
		driver, device string
		want           int
	}{
		{"ixgbe", "0x10fb\n", 1024}, // X520
		{"ixgbe", "0x1528\n", 1},    // X540
		{"ixgbe", "0x1563\n", 1},    // X550
		{"ixgbe", "", 1024},         // unknown: the safe answer
		{"ice", "0x10fb\n", 1},
		{"igb", "0x1533\n", 1024}, // I210
		{"igc", "0x15f3\n", 1024}, // I225
	} {
		s := device(t, c.driver, "")
		if c.device != "" {
			must(t, os.WriteFile(s.path("device/device"), []byte(c.device), 0o644))
		}
		if got := s.RxStep(true); got != c.want {
			t.Errorf("%s %q: %d, want %d", c.driver, c.device, got, c.want)
		}
	}
	if got := device(t, "igb", "").RxStep(false); got != 1 {
		t.Errorf("igb without zero-copy: %d", got)
	}
}

// Before Linux 6.3 only name and version tell what these drivers do.
func TestAssumedFeatures(t *testing.T) {
	const zeroCopy, unknown = Basic | Redirect | XSKZeroCopy, ^Features(0)
	for _, c := range []struct {
		kernel, name, version string
		queues                uint32 // of 8
		want                  Features
	}{
		{"6.1.0", "ixgbevf", "", 1, Basic},
		{"5.15.0", "mlx4_en", "4.0-0", 8, Basic},
		{"5.16.0", "mlx4_en", "4.0-0", 8, unknown},
		{"6.1.0", "ena", "6.1.0", 4, unknown},
		{"6.1.0", "ena", "2.12.3g", 4, unknown},
		{"6.1.0", "ena", "2.13.0g", 4, zeroCopy},
		{"6.1.0", "ena", "2.16.1g", 8, 0},
		{"6.1.0", "ena", "2.17.1g", 8, zeroCopy | RxSG},
		{"5.10.0", "ena", "2.17.1g", 8, zeroCopy},
		{"6.1.0", "i40e", "2.26.8", 4, unknown},
	} {
		d := driverFacts{c.kernel, c.name, c.version,
			ethtool.Channels{CombinedCount: c.queues, MaxCombined: 8}}
		got, ok := d.features()
		if !ok {
			got = unknown
		}
		if got != c.want {
			t.Errorf("%+v: %v", c, got.Names())
		}
	}
}
