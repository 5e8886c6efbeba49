//go:build system || long

package nic

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/vethtest"
)

const nameA, nameB = vethtest.A, vethtest.B

// newNet gives the test a veth pair with four queues (vethtest.New), directories of its own, and a
// function that returns the lines reported since its last call.
func newNet(t *testing.T) (o Options, reported func() string) {
	t.Helper()
	vethtest.New(t, 4)
	dir := t.TempDir()
	o = Options{Dirs: Dirs{Pins: filepath.Join(dir, "bpf"), Undo: filepath.Join(dir, "undo")}}
	t.Cleanup(func() { _ = unix.Unmount(o.Pins, unix.MNT_DETACH) }) // if the test failed
	var lines []string
	o.Logf = func(format string, args ...any) {
		lines = append(lines, fmt.Sprintf(format, args...))
	}
	return o, func() string { text := strings.Join(lines, "\n"); lines = nil; return text }
}

func list(t *testing.T, o Options, name string) Interface {
	t.Helper()
	all, err := List(o.Dirs, name)
	must(t, err)
	return all[0]
}

func sysfsFile(t *testing.T, name, file string) string {
	t.Helper()
	s, err := netdev.OpenSysfs(name, vethtest.Link(t, name).Attrs().Index)
	must(t, err)
	defer s.Close()
	text, err := s.Read(file)
	must(t, err)
	return text
}

// deferAnyway defers interrupts, although a veth may not allow busy polling.
func deferAnyway(t *Tuning) {
	t.BusyPolling()
	t.forPolling = false
}

// On veth, Tune changes what the driver has and skips the rest, and Restore puts it back.
func TestTuneVeth(t *testing.T) {
	o, reported := newNet(t)
	tuning := Tuning{Queues: new(uint32(2)), RxRing: new(uint32(512)),
		CoalesceUsecs: new(uint32(0)), KeepTags: true, LoopCores: []int{0}}
	deferAnyway(&tuning)
	must(t, Tune(o, nameA, tuning))
	text := reported()
	for _, line := range []string{"queues: rx 4 tx 4 combined 0 -> rx 2 tx 2 combined 0",
		"ring/rx is skipped", "rx-vlan-offload: on -> off"} {
		if !strings.Contains(text, nameA+": "+line) {
			t.Errorf("%q is missing in:\n%s", line, text)
		}
	}
	i := list(t, o, nameA)
	if i.Queues.Usable() != 2 || i.Queues.MaxRx != 4 || i.Changed != 4 {
		t.Errorf("%+v", i)
	}
	if a, b := sysfsFile(t, nameA, "napi_defer_hard_irqs"),
		sysfsFile(t, nameA, "gro_flush_timeout"); a != "2" || b != "200000" {
		t.Errorf("napi_defer_hard_irqs %s, gro_flush_timeout %s", a, b)
	}
	must(t, Restore(o, nameA))
	i = list(t, o, nameA)
	if i.Queues.Usable() != 4 || i.Changed != 0 {
		t.Errorf("%+v", i)
	}
	if a, b := sysfsFile(t, nameA, "napi_defer_hard_irqs"),
		sysfsFile(t, nameA, "gro_flush_timeout"); a != "0" || b != "0" {
		t.Errorf("napi_defer_hard_irqs %s, gro_flush_timeout %s", a, b)
	}
	expect(t, Steer(o, nameA, Rule{EtherType: 0x88B5, Queue: 1}, SteerAuto), nameA, "cannot steer",
		"no ntuple filters")
}

// The kernel refuses to remove a queue that has an AF_XDP socket. Tune makes the other changes, and
// this one once the socket is closed.
func TestTuneBesideASocket(t *testing.T) {
	o, reported := newNet(t)
	port, err := afxdp.Open(afxdp.Config{Interface: nameA, Queue: 3, Mode: afxdp.ModeCopy})
	if errors.Is(err, afxdp.ErrNoAFXDP) {
		t.Skipf("needs AF_XDP: %v", err)
	}
	must(t, err)
	defer port.Close()
	tuning := Tuning{Queues: new(uint32(2))}
	deferAnyway(&tuning)
	expect(t, Tune(o, nameA, tuning), "not everything could be done (1 refused")
	if text := reported(); !strings.Contains(text, "queues stays rx 4 tx 4") ||
		!strings.Contains(text, "a queue to be removed has an AF_XDP socket") {
		t.Error(text)
	}
	if i := list(t, o, nameA); i.Queues.Usable() != 4 || i.Changed != 2 {
		t.Errorf("%+v", i)
	}
	must(t, port.Close())
	stalltest.Await(t, "the kernel has freed the queue", func() bool {
		err = Tune(o, nameA, tuning)
		return err == nil
	}, func() string { return err.Error() })
	if i := list(t, o, nameA); i.Queues.Usable() != 2 || i.Changed != 3 {
		t.Errorf("%+v", i)
	}
	must(t, Restore(o, nameA))
	if i := list(t, o, nameA); i.Queues.Usable() != 4 || i.Changed != 0 {
		t.Errorf("%+v", i)
	}
}

// Attach keeps a program that no process uses. Detach removes it, the pins of interfaces that are
// gone, and the bpffs if it is empty.
func TestAttachDetach(t *testing.T) {
	o, reported := newNet(t)
	o.DryRun = true
	must(t, Attach(o, nameA))
	if i := list(t, o, nameA); i.Program != nil {
		t.Fatalf("a dry run attached %+v", i.Program)
	}
	o.DryRun = false
	must(t, Attach(o, nameA))
	must(t, Attach(o, nameA)) // once more changes nothing
	must(t, Attach(o, nameB))
	i := list(t, o, nameA)
	if i.Program == nil || !i.Program.Ours || !i.Pinned {
		t.Fatalf("%+v", i)
	}
	must(t, Detach(o, nameA))
	if i := list(t, o, nameA); i.Program != nil || i.Pinned {
		t.Fatalf("%+v", i)
	}
	if mounted, err := o.hasBPFFS(); err != nil || !mounted {
		t.Fatalf("the pins of %s were removed with those of %s: %v", nameB, nameA, err)
	}
	reported()
	must(t, Detach(o, nameA))
	if text := reported(); !strings.Contains(text, "nothing is pinned") {
		t.Fatal(text)
	}
	// The other interface is deleted: the next Detach removes its pins.
	must(t, netlink.LinkDel(vethtest.Link(t, nameB)))
	other := netlink.NewLinkAttrs()
	other.Name = "wpnc"
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: other, PeerName: "wpnd"}))
	must(t, Detach(o, "wpnc"))
	if text := reported(); !strings.Contains(text, "whose interface is gone") {
		t.Fatal(text)
	}
	if _, err := os.Stat(o.Pins); !os.IsNotExist(err) {
		t.Fatalf("the bpffs is left: %v", err)
	}
}

// A program stays after Detach while a port is open. List names the process that holds the queue.
func TestListHolders(t *testing.T) {
	o, reported := newNet(t)
	port, err := afxdp.Open(afxdp.Config{Interface: nameA, Queue: 2, Mode: afxdp.ModeCopy})
	if errors.Is(err, afxdp.ErrNoAFXDP) {
		t.Skipf("needs AF_XDP: %v", err)
	}
	must(t, err)
	defer port.Close()
	must(t, Attach(o, nameA))
	must(t, Detach(o, nameA))
	if text := reported(); !strings.Contains(text, "stays attached while processes have ports there") {
		t.Fatal(text)
	}
	i := list(t, o, nameA)
	if i.Driver != "veth" || !i.Up || !i.Running || i.MTU != 1500 || !i.XDP.Native ||
		i.XDP.ZeroCopy || i.NUMANode != -1 || i.DefaultRoute {
		t.Errorf("%+v", i)
	}
	if i.Program == nil || !i.Program.Native || i.Pinned {
		t.Errorf("%+v", i)
	}
	mine := func(p Process) bool { return p.PID == os.Getpid() }
	if len(i.Holders) != 1 || i.Holders[0].Queue != 2 ||
		!slices.ContainsFunc(i.Holders[0].Processes, mine) {
		t.Errorf("holders %+v, notes %v", i.Holders, i.Notes)
	}
	for _, word := range []string{"veth", "native, copy only", "ours", "detached when the last role ends",
		"queue 2", fmt.Sprint("pid ", os.Getpid())} {
		if !strings.Contains(i.String(), word) {
			t.Errorf("%q is missing in\n%s", word, i.String())
		}
	}
	text, err := json.Marshal(&i)
	must(t, err)
	back := Interface{}
	must(t, json.Unmarshal(text, &back))
	if back.String() != i.String() {
		t.Errorf("the JSON differs:\n%s%s", i.String(), back.String())
	}
	must(t, port.Close())
	stalltest.Await(t, "the queue is free",
		func() bool { return len(list(t, o, nameA).Holders) == 0 })
}

// Attach names a program that is not ours and leaves it alone.
func TestAttachKeepsOtherProgram(t *testing.T) {
	o, _ := newNet(t)
	defer vethtest.AttachProgram(t, nameA, 0).Close()
	expect(t, Attach(o, nameA), nameA, `"somebody_else"`, "--replace")
	i := list(t, o, nameA)
	if i.Program == nil || i.Program.Ours || i.Program.Name != "somebody_else" {
		t.Fatalf("%+v", i.Program)
	}
	if !strings.Contains(i.String(), "not ours") {
		t.Fatal(i.String())
	}
	if _, err := os.Stat(o.Pins); !os.IsNotExist(err) {
		t.Fatalf("the bpffs is left: %v", err)
	}
}

// Without Force, no command changes an interface that carries a default route, itself or as the
// parent of a VLAN.
func TestDefaultRouteIsGuarded(t *testing.T) {
	o, reported := newNet(t)
	over := []string{nameA}
	vlan := &netlink.Vlan{LinkAttrs: netlink.LinkAttrs{Name: "wpna.7",
		ParentIndex: vethtest.Link(t, nameA).Attrs().Index}, VlanId: 7}
	if err := netlink.LinkAdd(vlan); err == nil {
		over = append(over, vlan.Name)
	} else {
		t.Logf("without a VLAN interface: %v", err)
	}
	for _, name := range over {
		carrier := vethtest.Link(t, name)
		must(t, netlink.LinkSetUp(carrier))
		_, all, err := net.ParseCIDR("0.0.0.0/0")
		must(t, err)
		route := &netlink.Route{LinkIndex: carrier.Attrs().Index, Dst: all,
			Scope: netlink.SCOPE_LINK, Table: 77}
		must(t, netlink.RouteAdd(route))
		tuning := Tuning{}
		deferAnyway(&tuning)
		for what, err := range map[string]error{
			"attach": Attach(o, nameA), "detach": Detach(o, nameA), "tune": Tune(o, nameA, tuning),
			"restore": Restore(o, nameA),
			"steer":   Steer(o, nameA, Rule{EtherType: 0x88B5}, SteerAuto),
		} {
			if err == nil || !strings.Contains(err.Error(), "carries the default route") ||
				!strings.Contains(err.Error(), "--force") {
				t.Errorf("%s over %s: %v", what, name, err)
			}
		}
		if i := list(t, o, nameA); !i.DefaultRoute || i.Program != nil ||
			sysfsFile(t, nameA, "gro_flush_timeout") != "0" {
			t.Errorf("%+v", i)
		}
		if i := list(t, o, nameB); i.DefaultRoute {
			t.Errorf("%+v", i)
		}
		if text := reported(); text != "" {
			t.Errorf("reported %s", text)
		}
		forced := o
		forced.Force = true
		must(t, Tune(forced, nameA, tuning))
		must(t, Restore(forced, nameA))
		must(t, netlink.RouteDel(route))
		reported()
	}
}

// AWS gives a second interface a default route of a worse metric, and one in a table for its own
// address. That interface is spare, unless the login uses it.
func TestSpareInterfaceOfACloud(t *testing.T) {
	o, _ := newNet(t)
	_, all, err := net.ParseCIDR("0.0.0.0/0")
	must(t, err)
	own, err := netlink.ParseAddr("10.77.0.1/32")
	must(t, err)
	must(t, netlink.AddrAdd(vethtest.Link(t, nameB), own))
	route := func(name string, table, metric int) {
		must(t, netlink.RouteAdd(&netlink.Route{LinkIndex: vethtest.Link(t, name).Attrs().Index,
			Dst: all, Scope: netlink.SCOPE_LINK, Table: table, Priority: metric}))
	}
	route(nameA, unix.RT_TABLE_MAIN, 100)
	route(nameB, unix.RT_TABLE_MAIN, 200)
	route(nameB, 101, 0)
	rule := netlink.NewRule()
	rule.Src, rule.Table = own.IPNet, 101
	must(t, netlink.RuleAdd(rule))

	t.Setenv("SSH_CONNECTION", "10.78.0.2 50000 10.78.0.1 22")
	must(t, Restore(o, nameB))
	expect(t, Restore(o, nameA), "carries the default route")
	if list(t, o, nameB).DefaultRoute || !list(t, o, nameA).DefaultRoute {
		t.Errorf("want the default route only on %s", nameA)
	}
	t.Setenv("SSH_CONNECTION", "10.78.0.2 50000 10.77.0.1 22")
	expect(t, Restore(o, nameB), "carries this ssh connection", "--force")
}

// resetsOnAttach is a driver that resets its coalescing when it gets an XDP program, as i40e does.
type resetsOnAttach struct {
	*fake
	attached func() bool
}

func (r resetsOnAttach) GetCoalesce(name string) (ethtool.Coalesce, error) {
	if r.attached() && len(r.did) == 0 {
		*r.coalesce = ethtool.Coalesce{RxCoalesceUsecs: 50, UseAdaptiveRxCoalesce: 1}
	}
	return r.fake.GetCoalesce(name)
}

func TestAttachKeepsCoalescing(t *testing.T) {
	o, _ := newNet(t)
	tuned, former := ethtool.Coalesce{TxCoalesceUsecs: 2}, openDriver
	d := resetsOnAttach{&fake{coalesce: new(tuned)},
		func() bool { return list(t, o, nameA).Program != nil }}
	openDriver = func(*netlink.LinkAttrs) (driver, func(), error) { return d, func() {}, nil }
	defer func() { openDriver = former }()
	must(t, Attach(o, nameA))
	if now, _ := d.GetCoalesce(nameA); now != tuned {
		t.Errorf("the coalescing is %+v, want %+v", now, tuned)
	}
	must(t, Detach(o, nameA))
}

// resetsTableOnAttach is a driver that resets its RSS table for an XDP program, as ixgbe does.
type resetsTableOnAttach struct {
	*fake
	attached func() bool
}

func (resetsTableOnAttach) name() string { return nameA }

func (r resetsTableOnAttach) request(b []byte) error {
	if r.attached() && len(r.did) == 0 {
		r.resetTable()
	}
	return r.fake.request(b)
}

func TestAttachKeepsTable(t *testing.T) {
	o, _ := newNet(t)
	d := resetsTableOnAttach{modelTrial(t, "ixgbe").fake,
		func() bool { return list(t, o, nameA).Program != nil }}
	former := openDriver
	openDriver = func(*netlink.LinkAttrs) (driver, func(), error) { return d, func() {}, nil }
	defer func() { openDriver = former }()
	link, err := find(nameA)
	must(t, err)
	j := &job{Options: o, link: link, driver: d}
	must(t, o.locked(func() error { return j.tuneLoopQueue(0) }))
	d.did = nil
	must(t, Attach(o, nameA))
	if table, err := readIndirection(d); err != nil || slices.Contains(table[1:], 0) {
		t.Errorf("the RSS table is %v: %v", table, err)
	}
	must(t, Detach(o, nameA))
}

// A node's own socket is no reason to keep a deferral. A second one is, also in the same process.
func TestOtherSockets(t *testing.T) {
	o, _ := newNet(t)
	for queue, want := range []bool{false, true} {
		p, err := afxdp.Open(afxdp.Config{Interface: nameA, Queue: queue, Pins: o.Pins})
		must(t, err)
		defer p.Close()
		if got := hasOtherSockets(); got != want {
			t.Errorf("with %d sockets: %v", queue+1, got)
		}
	}
}

// What cannot be read is noted. What a driver does not have is not.
func TestUnreadPartsAreNoted(t *testing.T) {
	o, _ := newNet(t)
	if i := list(t, o, "lo"); i.Unread != (Unread{}) {
		t.Errorf("of the loopback: %+v", i.Unread)
	}
	gone := &netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Name: "wpnone", Index: 1 << 30}}
	i := describe(gone, o.Dirs)
	for _, note := range []string{i.Unread.Driver, i.Unread.Queues, i.Unread.Program,
		i.Unread.Rules} {
		if !slices.Contains(i.Notes, note) {
			t.Errorf("of an interface that is gone: %+v, %q", i.Unread, i.Notes)
		}
	}
}
