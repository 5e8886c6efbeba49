//go:build system || long

package doctor

import (
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/vethtest"
)

const veth = vethtest.A

// lookAt returns the lines about the veth pair's end A.
func lookAt(n NIC) *Page {
	n.Name, n.Interface = "node 1", veth
	e := &exam{need: &Need{AFXDP: true, NICs: []NIC{n}}, from: ThisMachine(),
		seen: map[string]*seen{}}
	e.nic(n)
	return &e.page
}

func expect(t *testing.T, page *Page, what string, grade Grade, words ...string) {
	t.Helper()
	l := page.line(t, what)
	if l.Grade != grade {
		t.Errorf("want %v: %v, %v", grade, l.Grade, l)
	}
	for _, w := range words {
		if !strings.Contains(l.String(), w) {
			t.Errorf("%q is missing in %v", w, l)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRoutes(t *testing.T) {
	vethtest.New(t, 1)
	a, b := vethtest.Link(t, veth), vethtest.Link(t, vethtest.B)
	own, err := netlink.ParseAddr("10.99.0.1/24")
	must(t, err)
	must(t, netlink.AddrAdd(a, own))
	far, err := netlink.ParseIPNet("10.77.0.0/16")
	must(t, err)
	n := NIC{UDP: true, MTU: 1400, IP: netip.MustParseAddr("10.99.0.1"),
		Routed: []netip.Addr{netip.MustParseAddr("10.99.0.2"), netip.MustParseAddr("10.77.0.1")}}
	const what = veth + " routes"
	expect(t, lookAt(n), what, Red, "no next hop for 10.77.0.1", "ip route add 10.77.0.1 via")

	route := &netlink.Route{Dst: far, LinkIndex: b.Attrs().Index}
	must(t, netlink.RouteAdd(route))
	expect(t, lookAt(n), what, Red, "routes it through "+vethtest.B)

	route.LinkIndex, route.Gw = a.Attrs().Index, []byte{10, 99, 0, 9}
	must(t, netlink.RouteReplace(route))
	expect(t, lookAt(n), what, Green, "10.99.0.2 on the link", "10.77.0.1 via 10.99.0.9")
}

// Faults of a real interface are found, and gone once they are put right.
func TestVeth(t *testing.T) {
	vethtest.New(t, 2)
	a := vethtest.Link(t, veth)
	sound := NIC{Mode: afxdp.ModeCopy, MTU: 1400, MAC: vethtest.MACA}

	page := lookAt(sound)
	if page.Count(Red) > 0 {
		t.Errorf("nothing is wrong: %v", page.First())
	}
	expect(t, page, veth+" queue", Green, "0 is free", "0 to 1")
	expect(t, page, veth+" mode", Green, "veth", "copy mode")
	expect(t, page, veth+" program", Green, "none")
	expect(t, page, veth+" steering", Yellow, "2 queues", "no rules", "--queues 1")

	if s := readSettings(&nic.Interface{Name: veth, Index: a.Attrs().Index}); s.maxMTU != 65535 {
		t.Errorf("the maximum MTU is %d", s.maxMTU)
	}

	bad := sound
	bad.Queue = 2
	expect(t, lookAt(bad), veth+" queue", Red, "queue 2", "0 to 1", "--queues 3")
	bad = sound
	bad.Mode = afxdp.ModeZeroCopy
	expect(t, lookAt(bad), veth+" mode", Red, "veth has no zero-copy")
	bad = sound
	bad.MAC = vethtest.MACB
	expect(t, lookAt(bad), veth+" MAC", Red, vethtest.MACA.String(), vethtest.MACB.String())

	must(t, netlink.LinkSetMTU(a, 1100))
	expect(t, lookAt(sound), veth+" MTU", Red, "1100", "ip link set dev "+veth+" mtu 1400")
	must(t, netlink.LinkSetMTU(a, 1500))
	expect(t, lookAt(sound), veth+" MTU", Green)

	must(t, netlink.LinkSetDown(a))
	expect(t, lookAt(sound), veth+" link", Red, "ip link set dev "+veth+" up")
	must(t, netlink.LinkSetUp(a))
	expect(t, lookAt(sound), veth+" link", Green)
}

// Another XDP program is red, ours is green.
func TestVethPrograms(t *testing.T) {
	vethtest.New(t, 2)
	sound := NIC{Mode: afxdp.ModeCopy, MTU: 1400}
	other := vethtest.AttachProgram(t, veth, link.XDPGenericMode)
	page := lookAt(sound)
	expect(t, page, veth+" program", Red, `"somebody_else"`, "ip link set dev "+veth+" xdpgeneric off")
	expect(t, page, veth+" mode", Yellow, "generic")
	must(t, other.Close())
	expect(t, lookAt(sound), veth+" program", Green, "none")

	port, err := afxdp.Open(afxdp.Config{Interface: veth})
	must(t, err)
	defer port.Close()
	expect(t, lookAt(sound), veth+" program", Green, "ours")
}

// doctor and `wirepaxos nic tune --busy-poll` agree on whether a veth can be polled. From Linux
// 6.13 on it cannot.
func TestVethBusyPolling(t *testing.T) {
	vethtest.New(t, 2)
	n := NIC{Mode: afxdp.ModeCopy, MTU: 1400, BusyPoll: true}
	const what = veth + " busy polling"
	tuning := nic.Tuning{Queue: new(uint32(0))} // veth falls back to all queues
	tuning.BusyPolling()
	dir := t.TempDir()
	o := nic.Options{Dirs: nic.Dirs{Pins: dir + "/bpf", Undo: dir}, Logf: t.Logf}
	if !sys.OlderThan(sys.KernelRelease(), "6.13") {
		must(t, nic.Tune(o, veth, tuning))
		expect(t, lookAt(n), what, Yellow, "no NAPI instance")
		if d := netdev.ReadDeferral(veth, netdev.AnyQueue); d != 0 {
			t.Errorf("interrupts are deferred by %v", d)
		}
		return
	}
	expect(t, lookAt(n), what, Yellow, "napi_defer_hard_irqs 0",
		"wirepaxos nic tune "+veth+" --busy-poll --queue 0")
	must(t, nic.Tune(o, veth, tuning))
	expect(t, lookAt(n), what, Green, "2 polls, 200000 ns")
	must(t, nic.Restore(o, veth))
	expect(t, lookAt(n), what, Yellow)
}

// The advice about missing hugepages reserves them.
func TestReserveHugepages(t *testing.T) {
	const reserved = "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"
	lock, err := os.Open(reserved)
	if err != nil {
		t.Skipf("needs hugepages: %v", err)
	}
	defer lock.Close()
	// Tests of other packages that change the file take the same lock.
	must(t, unix.Flock(int(lock.Fd()), unix.LOCK_EX))
	before, err := os.ReadFile(reserved)
	if err != nil || strings.TrimSpace(string(before)) != "0" || os.Getuid() != 0 {
		t.Skipf("needs root, and a machine without reserved hugepages: %q, %v", before, err)
	}
	need := &Need{Bare: true, HugePages: true}
	page := Examine(need, ThisMachine())
	expect(t, page, "hugepages", Red, "reserved: none", "echo 4 > "+reserved)
	defer func() { must(t, os.WriteFile(reserved, before, 0o644)) }()
	fix := exec.Command("sh", "-c", page.line(t, "hugepages").Mend)
	if out, err := fix.CombinedOutput(); err != nil {
		t.Fatalf("%v %s", err, out)
	}
	if now, err := os.ReadFile(reserved); err != nil || strings.TrimSpace(string(now)) != "4" {
		t.Skipf("needs memory for 4 hugepages: %s, %v", now, err)
	}
	page = Examine(need, ThisMachine())
	if strings.Contains(page.line(t, "hugepages").Text, "4 free") {
		expect(t, page, "hugepages", Green)
	} else { // a port of another test has taken them
		expect(t, page, "hugepages", Red, "reserved: 4 of 2 MiB")
	}
}

// Whatever this machine is, its page is complete and says what to do about each fault.
func TestThisMachine(t *testing.T) {
	need := &Need{Bare: true, FIFO: true, DMALatency: true, LockMemory: true}
	page := Examine(need, ThisMachine())
	for _, l := range page.Lines {
		if l.What == "" || l.Text == "" || strings.Contains(l.String(), "\n") ||
			(l.Grade > Green) == (l.Mend == "") {
			t.Errorf("%v: %+v", l.Grade, l)
		}
	}
	for _, what := range []string{"kernel", "capabilities", "AF_XDP socket", "XDP program",
		"clock source", "steal", "isolated cores", "locked memory", "hyper-threads", "NUMA nodes",
		"C-states", "frequency", "NICs"} {
		page.line(t, what)
	}
}

// The trial opens a whole port, and leaves the thread in its namespace.
func TestTriesAPort(t *testing.T) {
	vethtest.New(t, 1)
	expect(t, Examine(&Need{AFXDP: true}, ThisMachine()), "AF_XDP port", Green, "it works")
	vethtest.Link(t, veth)
	if err := tryPort("nosuch0"); !errors.Is(err, afxdp.ErrNoInterface) {
		t.Errorf("without a link: %v", err)
	}
}

// What could not be tried or read is not reported as a fact.
func TestSaysWhatItDoesNotKnow(t *testing.T) {
	from := ThisMachine()
	from.Try = func(bool) []Attempt { return []Attempt{{What: "AF_XDP port", Err: errNotTried}} }
	from.Settings = func(*nic.Interface) Settings { return Settings{} }
	from.Interfaces = func(...string) ([]nic.Interface, error) {
		return []nic.Interface{{Name: "nic1", Kind: "device", Bus: "0", Driver: "igb", Up: true,
			Queues: nic.Queues{Combined: 1}, HoldersUnknown: true}}, nil
	}
	page := Examine(&Need{Bare: true, NICs: []NIC{{Interface: "nic1"}}}, from)
	expect(t, page, "AF_XDP port", Yellow, "not tried")
	expect(t, page, "nic1 queue", Yellow, "not checked")
	expect(t, page, "NICs", Yellow, "igb, mode unknown")
}
