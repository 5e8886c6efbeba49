//go:build system || long

package afxdp

import (
	"testing"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/netdev"
)

// pretend makes ports believe that all interfaces have another driver.
func pretend(t *testing.T, driver string) {
	real := driverOf
	driverOf = func(string) (string, error) { return driver, nil }
	t.Cleanup(func() { driverOf = real })
}

// pretendFeatures makes ports believe that all drivers report these XDP features.
func pretendFeatures(t *testing.T, f netdev.Features) {
	real := featuresOf
	featuresOf = func(int) (netdev.Features, int, error) { return f, 1, nil }
	t.Cleanup(func() { featuresOf = real })
}

// ixgbevf takes a native program, and drops what it redirects.
func TestDriverWithoutRedirect(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	b := openPort(t, cb)
	pretendFeatures(t, netdev.Basic)
	a := openPort(t, ca)
	if i := a.Info(); i.Mode != "generic" || !contains(i.Note, "drops the packets") {
		t.Errorf("%+v", i)
	}
	exchange(t, a, b)
}

// The offloads go off before a program is attached, unless the driver pauses them by itself.
func TestBeforeAttach(t *testing.T) {
	for _, c := range []struct {
		driver   string
		features netdev.Features
		calls    int
	}{
		{"gve", netdev.Basic | netdev.Redirect, 1},
		{"virtio_net", netdev.Basic | netdev.Redirect, 0},
		{"virtio_net", netdev.Basic, 1}, // in generic mode
	} {
		t.Run(c.driver, func(t *testing.T) {
			newNet(t, 2)
			pretend(t, c.driver)
			pretendFeatures(t, c.features)
			calls := 0
			ca, _ := ends(LinkEthernet)
			ca.BeforeAttach = func(name string) {
				if !byName(t, name).Attrs().Xdp.Attached {
					calls++
				}
			}
			openPort(t, ca)
			if calls != c.calls {
				t.Errorf("%d calls, want %d", calls, c.calls)
			}
		})
	}
}

// A generic program makes the kernel warn of an offload that is fixed on. That must not be a panic.
func TestFixedOffload(t *testing.T) {
	newNet(t, 1)
	pretendFeatures(t, netdev.Basic)
	realOffloads, realPanics := offloadsOf, panicsOnWarn
	defer func() { offloadsOf, panicsOnWarn = realOffloads, realPanics }()
	offloadsOf = func(string) (map[string]ethtool.FeatureState, error) {
		return map[string]ethtool.FeatureState{"rx-gro-hw": {Active: true}}, nil
	}
	panicsOnWarn = func() bool { return true }
	ca, _ := ends(LinkEthernet)
	_, err := Open(ca)
	if kind(t, err) != ErrProgram || !contains(err.Error(), "panic_on_warn") {
		t.Error(err)
	}
	panicsOnWarn = func() bool { return false }
	if i := openPort(t, ca).Info(); i.Mode != "generic" || !contains(i.Note, "tainted") {
		t.Errorf("%+v", i)
	}
}

// Amazon's own ena has zero-copy only with large cells. Copy mode needs no more memory than before.
func TestCellsOfAmazonsENA(t *testing.T) {
	const zeroCopy = netdev.Basic | netdev.Redirect | netdev.XSKZeroCopy
	pretend(t, "ena")
	defer func(real func() bool) { mayLockAll = real }(mayLockAll)
	for name, c := range map[string]struct {
		features        netdev.Features
		mode, hugepages string
		unlimited       bool
		want            int
	}{
		"root":              {zeroCopy, ModeAuto, "", true, LargeCell},
		"limited memory":    {zeroCopy, ModeAuto, "", false, SmallCell},
		"counted hugepages": {zeroCopy, ModeAuto, HugepagesOn, true, SmallCell},
		"zero-copy":         {zeroCopy, ModeZeroCopy, HugepagesOn, false, LargeCell},
		"copy mode":         {zeroCopy, ModeCopy, "", true, SmallCell},
		"the ena of Linux":  {netdev.Basic | netdev.Redirect, ModeAuto, "", true, SmallCell},
	} {
		mayLockAll = func() bool { return c.unlimited }
		config := &Config{Mode: c.mode, Hugepages: c.hugepages, CellSize: SmallCell}
		got := config.cellOn(&nic{driver: "ena", features: c.features, mtu: 1500})
		if got != c.want {
			t.Errorf("%s: %d", name, got)
		}
	}
	newNet(t, 1)
	pretendFeatures(t, zeroCopy)
	ca, cb := ends(LinkEthernet)
	ca.Mode, cb.Mode = ModeAuto, ModeAuto
	mayLockAll = func() bool { return true }
	large := openPort(t, ca).Info()
	mayLockAll = func() bool { return false }
	small := openPort(t, cb).Info()
	if large.Cell != LargeCell || !contains(small.Note, "chunk = 4096") {
		t.Errorf("%+v\n%+v", large, small)
	}
}

// hv_netvsc and bonds run native programs on other interfaces, from where no packet reaches a
// socket. The port works in generic mode there, and says so.
func TestDriversThatRunProgramsBelow(t *testing.T) {
	for driver, below := range map[string]string{"hv_netvsc": "on its virtual function",
		"bonding": "on its ports"} {
		t.Run(driver, func(t *testing.T) {
			newNet(t, 2)
			ca, cb := ends(LinkEthernet)
			ca.Mode = ModeAuto
			b := openPort(t, cb)
			pretend(t, driver)
			a := openPort(t, ca)
			if i := a.Info(); i.Mode != "generic" || !contains(i.Note, driver+" runs native") ||
				!contains(i.Note, below) {
				t.Errorf("%+v", i)
			}
			exchange(t, a, b)
			// An older build has attached its program in the driver.
			old := openPort(t, onQueue(cb, 1)).Info()
			if old.Mode != ModeCopy || !contains(old.Note, below) ||
				!contains(old.Note, "wirepaxos nic detach wpb") {
				t.Errorf("%+v", old)
			}
		})
	}
}

// ENA refuses native programs while more than half of its queues are in use. The port works in
// generic mode and says what to do.
func TestTooManyQueues(t *testing.T) {
	newNet(t, 4)
	pretend(t, "ena")
	pretendFeatures(t, 0)
	refuseNative(t)
	ca, cb := ends(LinkEthernet)
	a := openPort(t, ca)
	exchange(t, a, openPort(t, cb))
	i := a.Info()
	for _, words := range []string{"uses 3 of 4", "wirepaxos nic tune wpa --queues 2", "mtu 1500"} {
		if !contains(i.Note, words) {
			t.Errorf("%q lacks %q", i.Note, words)
		}
	}
}

// refuseNative makes end A of a pair with four queues refuse native programs: it gets fewer queues
// to receive than its peer has to send. Both ends get an MTU that may be the reason too.
func refuseNative(t *testing.T) {
	t.Helper()
	e, err := ethtool.NewEthtool()
	must(t, err)
	defer e.Close()
	if _, err := e.SetChannels(nameA, ethtool.Channels{RxCount: 3, TxCount: 4}); err != nil {
		t.Skipf("needs a veth whose queues can be changed: %v", err)
	}
	for _, name := range []string{nameA, nameB} {
		must(t, netlink.LinkSetMTU(byName(t, name), jumbo))
	}
}

// A generic program of an interface sees what others hand up to it, as virtual functions and the
// ports of a bond do.
func TestPacketsFromBelow(t *testing.T) {
	newNet(t, 1)
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.ParentIndex = "wpm", byName(t, nameA).Attrs().Index
	attrs.HardwareAddr = []byte{2, 0, 0, 0, 0, 0xC}
	if err := netlink.LinkAdd(&netlink.Macvlan{LinkAttrs: attrs,
		Mode: netlink.MACVLAN_MODE_BRIDGE}); err != nil {
		t.Skipf("needs macvlan: %v", err)
	}
	must(t, netlink.LinkSetUp(byName(t, "wpm")))
	ca, cb := ends(LinkEthernet)
	ca.Interface, ca.Mode = "wpm", ModeAuto
	cb.Peers[0].MAC = attrs.HardwareAddr
	a, b := openPort(t, ca), openPort(t, cb)
	if a.Info().Mode != "generic" {
		t.Errorf("%+v", a.Info())
	}
	exchange(t, a, b)

	// The kernel then allows no program on the interface below.
	ca.Interface = nameA
	_, err := Open(ca)
	if kind(t, err) != ErrForeign || !contains(err.Error(), "wpm, which stands on wpa") {
		t.Error(err)
	}
}
