//go:build system || long

package netdev

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newVeth moves the calling goroutine into a new network namespace with a veth pair, and returns
// one end, which is up and has two queues.
func newVeth(t *testing.T) *netlink.LinkAttrs {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: network namespaces")
	}
	runtime.LockOSThread() // never unlocked: the thread ends with the test
	inner, err := netns.New()
	if err != nil {
		t.Skipf("needs network namespaces: %v", err)
	}
	t.Cleanup(func() { inner.Close() })
	a := netlink.NewLinkAttrs()
	a.Name, a.NumRxQueues, a.NumTxQueues = "wpnd", 2, 2
	if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: a, PeerName: "wpne"}); err != nil {
		t.Skipf("needs veth: %v", err)
	}
	l, err := netlink.LinkByName(a.Name)
	must(t, err)
	must(t, netlink.LinkSetUp(l))
	return l.Attrs()
}

// The tests of afxdp and nic have queues that are held.
func TestVeth(t *testing.T) {
	a := newVeth(t)
	f, segments, err := XDP(a.Index)
	if err == ErrNone {
		t.Skip("needs the netdev family: kernel 6.3")
	}
	must(t, err)
	if !f.Native() || f.ZeroCopy() || segments != 0 || !slices.Contains(f.Names(), "redirect") ||
		slices.Contains(f.Names(), "xsk-zerocopy") {
		t.Errorf("%v, %d segments", f.Names(), segments)
	}
	held, err := HeldQueues(a.Index, 2)
	if err != nil || len(held) > 0 {
		t.Errorf("held: %v, %v", held, err)
	}
	if irqs := Interrupts(a.Index, 2); len(irqs) > 0 {
		t.Errorf("interrupts: %v", irqs)
	}
	if _, _, err := XDP(1 << 20); err == nil {
		t.Error("no error for an interface that does not exist")
	}
}

// anyNAPI gives a veth its NAPI instances, and returns the id of one.
func anyNAPI(t *testing.T, a *netlink.LinkAttrs) int {
	t.Helper()
	e, err := ethtool.NewEthtool()
	must(t, err)
	defer e.Close()
	must(t, e.Change(a.Name, map[string]bool{"rx-gro": true}))
	family, err := netlink.GenlFamilyGet(familyName)
	if err != nil {
		t.Skip("needs the netdev family: kernel 6.3")
	}
	if id, err := familyID(); id != int(family.ID) {
		t.Fatalf("the family has the id %d, not %d (%v)", family.ID, id, err)
	}
	const napiIfindex = 1
	r := nl.NewNetlinkRequest(int(family.ID), unix.NLM_F_DUMP)
	r.AddData(genericHeader{napiGet, 1})
	r.AddData(nl.NewRtAttr(napiIfindex, nl.Uint32Attr(uint32(a.Index))))
	answers, err := r.Execute(unix.NETLINK_GENERIC, 0)
	if err != nil || len(answers) == 0 {
		t.Skipf("needs a kernel that lists NAPI instances (6.8): %v", err)
	}
	attributes, err := nl.ParseRouteAttrAsMap(answers[0][nl.SizeofGenlmsg:])
	must(t, err)
	return int(number(attributes[napiID].Value))
}

// The settings of a NAPI instance change without the interface's, which overwrite them.
func TestNAPISettings(t *testing.T) {
	a := newVeth(t)
	id := anyNAPI(t, a)
	if _, err := NAPISetting(a.Index, 2, "gro_flush_timeout"); err == nil ||
		!strings.Contains(err.Error(), "queue-get") {
		t.Errorf("a queue that does not exist: %v", err)
	}
	if _, err := napiOf(a.Index, 0); err != nil && !strings.Contains(err.Error(), "queue-get") {
		t.Errorf("the step is not named: %v", err)
	}
	defer func(own func(int, int) (int, error)) { napiOf = own }(napiOf)
	napiOf = func(int, int) (int, error) { return id, nil }
	if dataplane.OlderThan(sys.KernelRelease(), "6.13") {
		t.Skip("needs settings for one NAPI instance: kernel 6.13")
	}
	s, err := OpenSysfs(a.Name, a.Index)
	must(t, err)
	defer s.Close()
	for name, value := range map[string]int{"napi_defer_hard_irqs": 2, "gro_flush_timeout": 5e9} {
		expect := func(queue, all int) {
			t.Helper()
			got, err := NAPISetting(a.Index, 0, name)
			if file, _ := s.Number(name); err != nil || got != queue || file != all {
				t.Errorf("%s is %d of the queue and %d in sysfs, %v", name, got, file, err)
			}
		}
		err := SetNAPISetting(a.Index, 0, name, value)
		if errors.Is(err, unix.EPERM) {
			t.Skip("needs CAP_NET_ADMIN in the initial user namespace")
		}
		must(t, err)
		expect(value, 0)
		must(t, s.Write(name, "7"))
		expect(7, 7)
	}
}

// The files are those of the thread's own namespace, although /sys shows another one.
func TestSysfsOfAnotherNamespace(t *testing.T) {
	a := newVeth(t)
	s, err := OpenSysfs(a.Name, a.Index)
	must(t, err)
	defer s.Close()
	if s.mount < 0 {
		t.Error("/sys shows a namespace that is newer than its mount")
	}
	if mac, err := s.Read("address"); err != nil || mac != a.HardwareAddr.String() {
		t.Errorf("address %q, %v", mac, err)
	}
	must(t, s.Write("gro_flush_timeout", "5000"))
	if n, err := s.Number("gro_flush_timeout"); err != nil || n != 5000 {
		t.Errorf("gro_flush_timeout %d, %v", n, err)
	}
	if s.Driver() != "" || s.NUMANode() != -1 || len(s.Interrupts()) != 0 ||
		len(s.VirtioLacks()) != 0 {
		t.Errorf("veth has no device: driver %q, node %d, interrupts %v, %v", s.Driver(),
			s.NUMANode(), s.Interrupts(), s.VirtioLacks())
	}
	if _, err := OpenSysfs(a.Name, a.Index+99); err == nil {
		t.Error("no error for a wrong index")
	}
	if _, err := OpenSysfs("wpnone", 1); err == nil || !strings.Contains(err.Error(), "went away") {
		t.Errorf("no such interface: %v", err)
	}
}

// device creates the folder of an interface with a virtio device on a PCI device, as sysfs has it.
func device(t *testing.T, driver, features string) *Sysfs {
	t.Helper()
	root := t.TempDir()
	pci := filepath.Join(root, "pci")
	for _, folder := range []string{"pci/virtio2", "pci/msi_irqs", "drivers/" + driver,
		"class/eth9"} {
		must(t, os.MkdirAll(filepath.Join(root, folder), 0o755))
	}
	for path, text := range map[string]string{"virtio2/features": features + "\n",
		"numa_node": "1\n", "msi_irqs/41": "msix\n", "msi_irqs/40": "msix\n"} {
		must(t, os.WriteFile(filepath.Join(pci, path), []byte(text), 0o644))
	}
	must(t, os.Symlink(filepath.Join(root, "drivers", driver),
		filepath.Join(pci, "virtio2/driver")))
	must(t, os.Symlink(filepath.Join(pci, "virtio2"), filepath.Join(root, "class/eth9/device")))
	return &Sysfs{folder: filepath.Join(root, "class/eth9"), mount: -1}
}

// bits returns a virtio device's features in the format of their file.
func bits(set ...int) string {
	b := []byte(strings.Repeat("0", 64))
	for _, i := range set {
		b[i] = '1'
	}
	return string(b)
}

// A virtio device has the node and interrupts of its parent. Its features say what it lacks.
func TestVirtioDevice(t *testing.T) {
	s := device(t, "virtio_net", bits(0, 33, 40))
	if s.Driver() != "virtio_net" || s.NUMANode() != 1 ||
		!slices.Equal(s.Interrupts(), []int{40, 41}) || len(s.VirtioLacks()) != 0 {
		t.Errorf("driver %q, node %d, interrupts %v, lacks %v", s.Driver(), s.NUMANode(),
			s.Interrupts(), s.VirtioLacks())
	}
	for features, want := range map[string][]string{
		bits(0, 33): {"queue_reset=on"}, bits(40): {"iommu_platform=on"},
		bits(32): {"iommu_platform=on", "queue_reset=on"},
		"10":     {"iommu_platform=on", "queue_reset=on"},
	} {
		if got := device(t, "virtio_net", features).VirtioLacks(); !slices.Equal(got, want) {
			t.Errorf("%s: lacks %v, want %v", features, got, want)
		}
	}
	if got := device(t, "ice", bits()).VirtioLacks(); got != nil {
		t.Errorf("no virtio device: %v", got)
	}
}

func TestFeatures(t *testing.T) {
	for f, want := range map[Features]string{
		0: "", Basic: "basic", Basic | Redirect: "basic redirect native",
		XSKZeroCopy:                    "xsk-zerocopy",
		Basic | Redirect | XSKZeroCopy: "basic redirect xsk-zerocopy native zero-copy",
		1 << 60:                        "",
	} {
		words := f.Names()
		if f.Native() {
			words = append(words, "native")
		}
		if f.ZeroCopy() {
			words = append(words, "zero-copy")
		}
		if got := strings.Join(words, " "); got != want {
			t.Errorf("%#x: %q, want %q", uint64(f), got, want)
		}
	}
}
