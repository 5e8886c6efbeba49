//go:build system || long

package afxdp

import (
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// virtio returns a NIC of a virtual machine that has all that zero-copy needs, but for the change.
func virtio(change func(n *nic)) *nic {
	n := &nic{name: "eth1", driver: "virtio_net", hasFeatures: true, mtu: 1500, queues: 1,
		features: netdev.Basic | netdev.Redirect | netdev.XSKZeroCopy}
	change(n)
	return n
}

// onKernel makes the test see another release of the kernel.
func onKernel(t *testing.T, release string) {
	real := kernelRelease
	kernelRelease = func() string { return release }
	t.Cleanup(func() { kernelRelease = real })
}

// A generic program cannot redirect to a zero-copy socket, although the kernel may bind one. In
// zero-copy mode a packet must fit a cell.
func TestBindFlags(t *testing.T) {
	const fits, tooLong = 1766, 1767
	for _, c := range []struct {
		mode   string
		native bool
		mtu    int
		flags  uint16
		fails  bool
		note   string
	}{
		{ModeAuto, true, fits, 0, false, ""},
		{ModeAuto, true, tooLong, unix.XDP_COPY, false, "MTU 1767"},
		{ModeAuto, false, fits, unix.XDP_COPY, false, ""},
		{ModeCopy, true, fits, unix.XDP_COPY, false, ""},
		{ModeCopy, true, tooLong, unix.XDP_COPY, false, ""},
		{ModeCopy, false, fits, unix.XDP_COPY, false, ""},
		{ModeZeroCopy, true, fits, unix.XDP_ZEROCOPY, false, ""},
		{ModeZeroCopy, true, tooLong, unix.XDP_ZEROCOPY, true, ""},
		{ModeZeroCopy, false, fits, 0, true, ""},
	} {
		n := virtio(func(n *nic) { n.mtu = c.mtu })
		flags, note, err := bindFlags(&Config{Mode: c.mode, CellSize: SmallCell},
			&steering{native: c.native, whyGeneric: "a reason"}, n)
		if flags != c.flags || (err != nil) != c.fails || err != nil && err.Kind != ErrNoZeroCopy ||
			!contains(note, c.note) || (note == "") != (c.note == "") {
			t.Errorf("%s, native %v, MTU %d: flags %#x, note %q, %v", c.mode, c.native, c.mtu,
				flags, note, err)
		}
	}
}

// Only mode "zerocopy" gets a zero-copy that has a bug. The note names the bug, not a lesser cause.
func TestBindFlagsWithABug(t *testing.T) {
	const copies = "no zero-copy: a bug"
	for name, c := range map[string]struct {
		mode   string
		change func(n *nic)
		flags  uint16
		note   string
	}{
		"auto":   {ModeAuto, func(*nic) {}, unix.XDP_COPY, copies},
		"copy":   {ModeCopy, func(*nic) {}, unix.XDP_COPY, ""},
		"forced": {ModeZeroCopy, func(*nic) {}, unix.XDP_ZEROCOPY, `a bug: use mode "auto"`},
		"jumbo":  {ModeAuto, func(n *nic) { n.mtu = jumbo }, unix.XDP_COPY, copies},
		"a kernel before zero-copy": {ModeAuto, func(n *nic) { n.features &^= netdev.XSKZeroCopy },
			unix.XDP_COPY, ""},
		"unknown features": {ModeAuto, func(n *nic) { n.features, n.hasFeatures = 0, false },
			unix.XDP_COPY, ""},
	} {
		n := virtio(c.change)
		n.zeroCopyBug = "a bug"
		flags, note, err := bindFlags(&Config{Mode: c.mode, CellSize: SmallCell},
			&steering{native: true}, n)
		if flags != c.flags || note != c.note || err != nil {
			t.Errorf("%s: flags %#x, note %q, %v", name, flags, note, err)
		}
	}
}

// In zero-copy mode a long packet has as many cells as the driver takes.
func TestBindFlagsOfLongPackets(t *testing.T) {
	for _, c := range []struct {
		segments int // of ice: 8
		flags    uint16
		note     string
	}{{8, 0, ""}, {3, 0, ""}, {2, unix.XDP_COPY, "MTU 9000"}, {1, unix.XDP_COPY, "MTU 9000"}} {
		n := virtio(func(n *nic) { n.mtu, n.long, n.segments = jumbo, true, c.segments })
		flags, note, err := bindFlags(&Config{Mode: ModeAuto, CellSize: LargeCell, long: true},
			&steering{native: true}, n)
		if flags != c.flags || !contains(note, c.note) || (note == "") != (c.note == "") ||
			err != nil {
			t.Errorf("%d buffers: flags %#x, note %q, %v", c.segments, flags, note, err)
		}
	}
}

// The 82599 has 1,024 of the 1,792 bytes of a small cell for a packet. Zero-copy takes large cells
// there, which have 3,072.
func TestCellsOf82599(t *testing.T) {
	for _, c := range []struct {
		mode      string
		size, mtu int
		step      int
		want      int
	}{
		{ModeAuto, SmallCell, 1500, 1024, LargeCell},
		{ModeZeroCopy, SmallCell, 1500, 1024, LargeCell},
		{ModeZeroCopy, SmallCell, 1766, 1024, LargeCell},
		{ModeZeroCopy, SmallCell, 1767, 1024, SmallCell}, // too much for them on any NIC
		{ModeZeroCopy, SmallCell, 1006, 1024, SmallCell},
		{ModeZeroCopy, LargeCell, 1006, 1024, LargeCell},
		{ModeCopy, SmallCell, 1500, 1024, SmallCell},
		{ModeAuto, SmallCell, 1500, 1, SmallCell},
		{ModeAuto, SmallCell, 2000, 1, SmallCell},
	} {
		if got := CellFor(c.mode, c.size, c.mtu, c.step); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
	// The memory of a port whose interface was replaced by such a NIC stays as it is.
	n := virtio(func(n *nic) { n.driver, n.rxStep = "ixgbe", 1024 })
	flags, note, err := bindFlags(&Config{Mode: ModeAuto, CellSize: SmallCell},
		&steering{native: true}, n)
	if flags != unix.XDP_COPY || !contains(note, "MTU 1500 do not fit") || err != nil {
		t.Errorf("flags %#x, note %q, %v", flags, note, err)
	}
	expectRefusal(t, "small cells", n.checkZeroCopy(SmallCell),
		[]string{"MTU 1500", "take 1006", "chunk = 4096"})
	if e := n.checkZeroCopy(LargeCell); e != nil {
		t.Error(e)
	}
}

// A port takes the larger cells, and keeps them when its interface comes back.
func TestPortOn82599(t *testing.T) {
	real := rxStepOf
	rxStepOf = func(*netdev.Sysfs, bool) int { return 1024 }
	t.Cleanup(func() { rxStepOf = real })
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.Mode = ModeAuto
	a, b := openPort(t, ca), openPort(t, cb)
	if a.Info().Cell != LargeCell || b.Info().Cell != SmallCell {
		t.Fatalf("%+v, %+v", a.Info(), b.Info())
	}
	exchange(t, a, b)
	unplug(t)
	eventually(t, "parked rings", func() bool { breathe(a); return a.steering == nil })
	plug(t, 1, macA[:])
	reopened(t, a, 1)
	reopened(t, b, 1)
	if a.Info().Cell != LargeCell {
		t.Fatalf("%+v", a.Info())
	}
	exchange(t, a, b)
}

// XDP_OPTIONS may report zero-copy under a generic program: the port is not zero-copy then.
func TestModeOf(t *testing.T) {
	for _, c := range []struct {
		native, zeroCopy bool
		want             string
	}{{true, true, ModeZeroCopy}, {true, false, ModeCopy}, {false, true, "generic"},
		{false, false, "generic"}} {
		for _, asked := range []string{ModeAuto, ModeCopy, ModeZeroCopy} {
			got, err := modeOf(asked, c.native, c.zeroCopy)
			refused := asked == ModeZeroCopy && c.want != ModeZeroCopy
			if (err != nil) != refused || !refused && got != c.want {
				t.Errorf("%s, native %t, zero-copy %t: %q, %v", asked, c.native, c.zeroCopy, got,
					err)
			}
		}
	}
}

func TestCheckZeroCopy(t *testing.T) {
	onKernel(t, "6.12.38+deb13-amd64")
	if e := virtio(func(*nic) {}).checkZeroCopy(SmallCell); e != nil {
		t.Errorf("nothing is missing: %v", e)
	}
	for name, c := range map[string]struct {
		change func(n *nic)
		cell   int
		texts  []string
	}{
		"a driver without it": {func(n *nic) { n.driver, n.features = "veth", netdev.Basic },
			SmallCell, []string{"veth has no zero-copy", `"copy"`}},
		"an old virtio_net": {func(n *nic) { n.features = netdev.Basic }, SmallCell,
			[]string{"from kernel 6.13 on", "6.12.38"}},
		"an unknown driver": {func(n *nic) { n.driver, n.features = "", 0 }, SmallCell,
			[]string{"the driver has no zero-copy"}},
		"MTU 2000": {func(n *nic) { n.mtu = 2000 }, SmallCell,
			[]string{"MTU 2000", "1766", "4096", "ip link set dev eth1 mtu 1766"}},
		"MTU 9000": {func(n *nic) { n.mtu = 9000 }, SmallCell, []string{"MTU 9000", "mtu 1766"}},
		"MTU 9000, large cells": {func(n *nic) { n.mtu = 9000 }, LargeCell,
			[]string{"UMEM chunks of 4096", "mtu 3814"}},
	} {
		expectRefusal(t, name, virtio(c.change).checkZeroCopy(c.cell), c.texts)
	}
}

// Each way in which the kernel refuses zero-copy gets its reason.
func TestExplainZeroCopy(t *testing.T) {
	lacks := func(what ...string) func(n *nic) {
		return func(n *nic) { n.virtioMissing = what }
	}
	for name, c := range map[string]struct {
		change  func(n *nic)
		errno   unix.Errno
		cell    int
		release string
		texts   []string
	}{
		"no iommu_platform": {lacks("iommu_platform=on"), unix.EINVAL, SmallCell, "7.3",
			[]string{"lacks iommu_platform=on:", "QEMU"}},
		"neither option": {lacks("iommu_platform=on", "queue_reset=on"), unix.EINVAL, SmallCell,
			"7.3", []string{"iommu_platform=on and queue_reset=on"}},
		"an old virtio_net": {func(n *nic) { n.features = netdev.Basic | netdev.Redirect },
			unix.EOPNOTSUPP, SmallCell, "6.12.38", []string{"6.13", "6.12.38"}},
		"an old mlx5": {func(n *nic) { *n = nic{name: "eth1", driver: "mlx5_core"} }, unix.EINVAL,
			SmallCell, "6.0.9", []string{"mlx5_core has zero-copy from kernel 6.1 on"}},
		"nothing is missing": {func(*nic) {}, unix.EINVAL, SmallCell, "7.3",
			[]string{"virtio_net refuses the queue", "UMEM chunks of 2048 bytes", "dmesg"}},
		"another driver": {func(n *nic) { n.driver, n.hasFeatures = "e1000", false },
			unix.EOPNOTSUPP, SmallCell, "7.3", []string{"e1000 has no zero-copy"}},
		"a driver that has it": {func(n *nic) { n.driver = "mlx5_core" }, unix.EOPNOTSUPP,
			SmallCell, "7.3", []string{"mlx5_core refuses it on this queue"}},
		"mlx5 with a backport": {func(n *nic) { n.driver = "mlx5_core" }, unix.EINVAL, SmallCell,
			"5.14.0-503.11.1.el9_5.x86_64", []string{"mlx5_core refuses the queue"}},
		"MTU 3000": {func(n *nic) { n.driver, n.mtu = "ice", 3000 }, unix.EINVAL, SmallCell, "7.3",
			[]string{"MTU 3000"}},
		"large cells": {func(n *nic) { n.driver = "ice" }, unix.EINVAL, LargeCell, "7.3",
			[]string{"UMEM chunks of 4096", "chunk = 2048"}},
	} {
		onKernel(t, c.release)
		e := explainBind(c.errno, virtio(c.change), &Config{Mode: ModeZeroCopy, CellSize: c.cell})
		expectRefusal(t, name, e, c.texts)
	}
	busy := explainBind(unix.EBUSY, virtio(func(*nic) {}), &Config{Mode: ModeZeroCopy})
	if busy.Kind != ErrQueueTaken {
		t.Errorf("a busy queue: %v", busy)
	}
}

func expectRefusal(t *testing.T, name string, e *Error, texts []string) {
	t.Helper()
	if e == nil {
		t.Errorf("%s: not refused", name)
		return
	}
	t.Logf("%s: %v", name, e)
	for _, text := range texts {
		if e.Kind != ErrNoZeroCopy || !contains(e.Error(), text) || contains(e.Error(), "\n") {
			t.Errorf("%s: %v; want %q in one line", name, e, text)
		}
	}
}

// "auto" says why it copies only if the driver has zero-copy.
func TestWhyCopy(t *testing.T) {
	for _, c := range []struct {
		change func(n *nic)
		want   string
	}{
		{func(n *nic) { n.virtioMissing = []string{"queue_reset=on"} }, "queue_reset=on"},
		{func(n *nic) { n.driver = "ice" }, "the driver ice refused it"},
		{func(n *nic) { n.features = netdev.Basic }, ""},
	} {
		got := virtio(c.change).whyCopy(SmallCell)
		if !contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

func TestOlderThan(t *testing.T) {
	for release, want := range map[string]bool{"6.12.9": true, "5.15.0-91-generic": true,
		"6.13.0": false, "6.13": false, "7.3.4+deb13": false, "": false, "x": false} {
		if OlderThan(release, "6.13") != want {
			t.Errorf("%q: %t", release, !want)
		}
	}
}

// veth has a native program but no zero-copy, no device, and does not defer interrupts.
func TestReadDriver(t *testing.T) {
	newNet(t, 1)
	n, err := lookNIC(nameA, 0)
	if err != nil {
		t.Fatal(err)
	}
	n.readDriver()
	if !n.hasFeatures {
		t.Skip("needs a kernel that reports XDP features (6.3)")
	}
	if !n.features.Native() || n.features.ZeroCopy() || n.driver != "veth" ||
		len(n.virtioMissing) > 0 || n.numaNode != anyNode {
		t.Errorf("%+v", n)
	}
}
