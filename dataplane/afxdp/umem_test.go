//go:build system || long

package afxdp

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// reserveHugepages reserves more hugepages than the test needs: other tests may take some.
func reserveHugepages(t testing.TB) {
	t.Helper()
	needAFXDP(t)
	const enough = 64
	path := filepath.Join(hugepagesDir, "nr_hugepages")
	lock, err := os.Open(path)
	if err != nil {
		t.Skipf("needs hugepages: %v", err)
	}
	t.Cleanup(func() { must(t, lock.Close()) })
	// Tests of other packages that change the file take the same lock, and restore it.
	eventually(t, "nobody else to change it",
		func() bool { return unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil })
	total, free, err := reservedHugepages(hugepagesDir)
	must(t, err)
	if free >= enough {
		return
	}
	// The total includes pages that ports still hold after another test has released them.
	text, err := os.ReadFile(filepath.Join(hugepagesDir, "surplus_hugepages"))
	must(t, err)
	var surplus int
	_, err = fmt.Sscan(string(text), &surplus)
	must(t, err)
	restore := fmt.Append(nil, max(0, total-surplus))
	t.Cleanup(func() { must(t, os.WriteFile(path, restore, 0)) })
	must(t, os.WriteFile(path, fmt.Append(nil, total+enough), 0))
	_, free, err = reservedHugepages(hugepagesDir)
	if err != nil || free < enough/2 {
		t.Skipf("needs memory for %d hugepages: %d are free, %v", enough, free, err)
	}
}

// The longest packet for each size of cells arrives complete.
func TestCellSizes(t *testing.T) {
	newNet(t, 1)
	for _, name := range []string{nameA, nameB} {
		if err := netlink.LinkSetMTU(byName(t, name), 3400); err != nil {
			t.Skipf("needs an MTU of 3400: %v", err)
		}
	}
	for _, c := range []struct{ size, mtu int }{{SmallCell, SmallCell - payloadAt},
		{LargeCell, 3400}} {
		for _, pages := range []string{HugepagesOff, HugepagesAuto} {
			ca, cb := ends(LinkEthernet)
			ca.CellSize, cb.CellSize, ca.Hugepages, cb.Hugepages = c.size, c.size, pages, pages
			a, b := openPort(t, ca), openPort(t, cb)
			if a.MTU() != c.mtu || a.Info().Cell != c.size {
				t.Fatalf("cells of %d: MTU %d, want %d; %+v", c.size, a.MTU(), c.mtu, a.Info())
			}
			var frames [8]dataplane.Frame
			if n := a.Alloc(frames[:]); n != len(frames) {
				t.Fatal("no cells")
			}
			for i := range frames {
				frames[i].Data, frames[i].Peer = frames[i].Data[:c.mtu-i], 0
				for k := range frames[i].Data {
					frames[i].Data[k] = byte(k*7 + i)
				}
			}
			a.TxBurst(frames[:])
			var got [8]dataplane.Frame
			i := 0
			eventually(t, "the packets", func() bool {
				a.Flush()
				n := b.RxBurst(got[:])
				for _, f := range got[:n] {
					if len(f.Data) != c.mtu-i || f.Data[1] != byte(7+i) ||
						f.Data[len(f.Data)-1] != byte((len(f.Data)-1)*7+i) {
						t.Fatalf("cells of %d, packet %d: %d bytes", c.size, i, len(f.Data))
					}
					i++
				}
				b.Free(got[:n])
				return i == len(frames)
			})
			must(t, a.Close())
			must(t, b.Close())
		}
	}
}

// "on" and "auto" use reserved hugepages and return them at Close.
func TestHugepages(t *testing.T) {
	newNet(t, 1)
	reserveHugepages(t)
	_, before, err := reservedHugepages(hugepagesDir)
	must(t, err)
	for _, size := range []int{SmallCell, LargeCell} {
		ca, cb := ends(LinkEthernet)
		ca.CellSize, ca.Hugepages, cb.Hugepages = size, HugepagesOn, HugepagesOff
		a, b := openPort(t, ca), openPort(t, cb)
		if a.Info().Pages != "huge" || b.Info().Pages != "ordinary" {
			t.Fatalf("%+v, %+v", a.Info(), b.Info())
		}
		if n := hugeMappings(t); n != 1 {
			t.Fatalf("%d mappings of hugepages, want one", n)
		}
		exchange(t, a, b)
		must(t, a.Close())
		if n := hugeMappings(t); n != 0 {
			t.Fatalf("%d mappings of hugepages after Close", n)
		}
		ca.Hugepages = HugepagesAuto
		a = openPort(t, ca)
		if a.Info().Pages != "huge" {
			t.Fatalf("%+v", a.Info())
		}
		exchange(t, a, b)
		must(t, a.Close())
		must(t, b.Close())
	}
	eventually(t, "the hugepages to be free again", func() bool {
		_, after, err := reservedHugepages(hugepagesDir)
		must(t, err)
		return after >= before
	})
}

// If too few hugepages are reserved, "on" says how to reserve them and "auto" uses ordinary pages.
func TestTooFewHugepages(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.Cells, ca.CellSize, ca.Hugepages = maxCells/2, LargeCell, HugepagesOn // 512 MiB
	_, free, err := reservedHugepages(hugepagesDir)
	if err != nil || free >= hugepagesOf(ca.Cells*ca.CellSize) {
		t.Skipf("needs a machine where fewer than 256 hugepages are free: %d, %v", free, err)
	}
	before := leftovers(t)
	_, err = Open(ca)
	if kind(t, err) != ErrNoHugepages || !contains(err.Error(), "nr_hugepages`") ||
		contains(err.Error(), "\n") {
		t.Fatal(err)
	}
	t.Log(err)
	expectNothingLeft(t, before)
	ca.Cells, ca.Hugepages = 64, HugepagesAuto // less than one hugepage: not worth one
	a, b := openPort(t, ca), openPort(t, cb)
	if a.Info().Pages != "ordinary" {
		t.Fatalf("%+v", a.Info())
	}
	exchange(t, a, b)
}

func TestHugepageAdvice(t *testing.T) {
	home := hugepagesDir
	defer func() { hugepagesDir = home }()
	c := &Config{Cells: 4096, CellSize: SmallCell}
	for _, f := range []struct{ total, free, promised, want string }{
		{"0", "0", "0", "echo 4 > "},
		{"8", "3", "2", "echo 11 > "},
		{"8", "8", "0", "hugetlb.2MB.max"},
		{"", "", "", "CONFIG_HUGETLBFS"},
	} {
		hugepagesDir = t.TempDir()
		for name, text := range map[string]string{"nr_hugepages": f.total, "free_hugepages": f.free,
			"resv_hugepages": f.promised} {
			if text != "" {
				must(t, os.WriteFile(filepath.Join(hugepagesDir, name), []byte(text+"\n"), 0o600))
			}
		}
		if got := explainHugepages(unix.ENOMEM, c).Error(); !contains(got, f.want) ||
			contains(got, "\n") {
			t.Errorf("%+v: %s", f, got)
		}
	}
}

// "on" waits for pages that are reserved and not yet given back, and for no others.
func TestWaitsForHugepages(t *testing.T) {
	home := hugepagesDir
	defer func() { hugepagesDir = home }()
	for _, f := range []struct {
		pages, total string
		retry        time.Duration
		tries        int
	}{
		{HugepagesOn, "4", waitTimeout, 3}, {HugepagesOn, "3", waitTimeout, 1},
		{HugepagesOn, "4", -1, 1}, {HugepagesAuto, "4", waitTimeout, 1},
	} {
		hugepagesDir = t.TempDir()
		must(t, os.WriteFile(filepath.Join(hugepagesDir, "nr_hugepages"), []byte(f.total), 0o600))
		c := &Config{Cells: 4096, CellSize: SmallCell, Hugepages: f.pages, BusyRetry: f.retry}
		tries := 0
		_, err := awaitHugepages(c, func(int) ([]byte, error) {
			tries++
			if tries < 3 {
				return nil, unix.ENOMEM
			}
			return nil, nil
		})
		if tries != f.tries || (err == nil) != (tries == 3) {
			t.Errorf("%+v: %d tries, %v", f, tries, err)
		}
	}
}

// hugeMappings returns how many mappings of hugepages this process has.
func hugeMappings(t testing.TB) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/maps")
	must(t, err)
	return strings.Count(string(text), "/anon_hugepage")
}

// A failed bind leaves neither descriptor nor hugepages.
func TestHugepagesOfAFailedBind(t *testing.T) {
	newNet(t, 1)
	reserveHugepages(t)
	ca, cb := ends(LinkEthernet)
	ca.Hugepages, cb.Hugepages = HugepagesOn, HugepagesOn
	openPort(t, ca)
	before := leftovers(t)
	ca.BusyRetry = 30 * time.Millisecond
	if _, err := Open(ca); kind(t, err) != ErrQueueTaken {
		t.Fatal(err)
	}
	cb.Mode = ModeZeroCopy
	if _, err := Open(cb); kind(t, err) != ErrNoZeroCopy {
		t.Fatal(err)
	}
	expectNothingLeft(t, before)
}

// The UMEM belongs on the node of the loop's core, or else on that of the device.
func TestWantedNode(t *testing.T) {
	root := t.TempDir()
	for path, text := range map[string]string{
		"sys/devices/system/node/online":               "0-1\n",
		"sys/devices/system/cpu/cpu5/node1/cpulist":    "4-7\n",
		"sys/devices/system/cpu/cpu2/node0/cpulist":    "0-3\n",
		"one/sys/devices/system/node/online":           "0\n",
		"one/sys/devices/system/cpu/cpu0/node0/online": "1\n",
	} {
		path = filepath.Join(root, path)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte(text), 0o600))
	}
	for _, c := range []struct {
		root   string
		cores  []int
		device int
		want   int
	}{
		{"", []int{5}, 0, 1},
		{"", []int{2}, 1, 0},
		{"", []int{9}, 1, anyNode}, // a core that does not tell
		{"", nil, 1, 1},
		{"", nil, anyNode, anyNode},   // a device that does not tell
		{"one", []int{0}, 0, anyNode}, // one node: nothing to choose
		{"one", nil, 0, anyNode},
		{"none", []int{0}, 0, anyNode},
	} {
		if got := wantedNode(filepath.Join(root, c.root), c.cores, c.device); got != c.want {
			t.Errorf("cores %v, device on %d: node %d, want %d", c.cores, c.device, got, c.want)
		}
	}
}

// onNode allocates on the node and restores the thread's policy.
func TestOnNode(t *testing.T) {
	before, _, err := memoryPolicy()
	if err != nil {
		t.Skipf("needs a kernel with CONFIG_NUMA: %v", err)
	}
	const node = 0 // every machine has it
	onNode(node, func() {
		mode, mask, err := memoryPolicy()
		must(t, err)
		if mode != unix.MPOL_PREFERRED || mask.Count() != 1 || !mask.IsSet(node) {
			t.Fatalf("policy %d, %d nodes", mode, mask.Count())
		}
		memory, err := unix.Mmap(-1, 0, 1<<20, unix.PROT_READ|unix.PROT_WRITE,
			unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_POPULATE)
		must(t, err)
		defer func() { must(t, unix.Munmap(memory)) }()
		if got := nodeOfMemory(memory); got != node || nodeText(got) != "0" {
			t.Fatalf("node %d", got)
		}
	})
	if after, _, err := memoryPolicy(); after != before || err != nil {
		t.Fatalf("policy %d afterwards, %d before, %v", after, before, err)
	}
	onNode(anyNode, func() {
		if mode, _, _ := memoryPolicy(); mode != before {
			t.Fatalf("policy %d where no node is wanted", mode)
		}
	})
	newNet(t, 1)
	ca, _ := ends(LinkEthernet)
	ca.Cores = []int{0}
	if p := openPort(t, ca); p.Info().Node != "0" && p.node == 0 || p.Info().Note != "" {
		t.Fatalf("%+v", p.Info())
	}
}

// The same hugepages serve the new socket when the interface is back.
func TestHugepagesOutliveTheInterface(t *testing.T) {
	newNet(t, 1)
	reserveHugepages(t)
	ca, cb := ends(LinkEthernet)
	ca.Hugepages, ca.CellSize, cb.Hugepages = HugepagesOn, LargeCell, HugepagesOff
	a := openPort(t, ca)
	unplug(t)
	eventually(t, "parked rings", func() bool { breathe(a); return a.steering == nil })
	plug(t, 1, macA[:])
	reopened(t, a, 1)
	if i := a.Info(); i.Pages != "huge" || i.Cell != LargeCell || hugeMappings(t) != 1 {
		t.Fatalf("%+v, %d mappings", i, hugeMappings(t))
	}
	exchange(t, a, openPort(t, cb))
	must(t, a.Close())
	if n := hugeMappings(t); n != 0 {
		t.Fatalf("%d mappings of hugepages after Close", n)
	}
}
