//go:build system || long

package afxdp

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
	"wirepaxos/internal/vethtest"
)

// newPinFolder mounts a bpffs for the test and returns a path in it.
func newPinFolder(t *testing.T) string {
	t.Helper()
	mount := t.TempDir()
	must(t, os.Chmod(filepath.Dir(mount), 0o755)) // for other users
	if err := unix.Mount("wirepaxos-test", mount, "bpf", 0, "mode=0755"); err != nil {
		t.Skipf("needs a bpffs: %v", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(mount, unix.MNT_DETACH)) })
	return filepath.Join(mount, "pins")
}

// Pin attaches a program as a port does: in generic mode where a native one is of no use.
func TestPinAttachesLikeAPort(t *testing.T) {
	newNet(t, 1)
	folder := newPinFolder(t)
	pretend(t, "hv_netvsc")
	must(t, Pin(nameA, folder, KeepOwner))
	on, err := ProgramOn(byName(t, nameA).Attrs().Index, folder)
	must(t, err)
	if on == nil || on.Native {
		t.Errorf("%+v", on)
	}
	must(t, Unpin(folder))
}

// A pinned program stays when all processes are killed, and new ones share it. Without its pins it
// is detached when the last process ends.
func TestPinnedProgramStays(t *testing.T) {
	newNet(t, 2)
	folder := newPinFolder(t)
	ca, cb := ends(LinkEthernet)
	b := [2]*Port{openPort(t, onQueue(cb, 0)), openPort(t, onQueue(cb, 1))}
	must(t, Pin(nameA, folder, KeepOwner))
	id := attached(t, nameA)
	if id == 0 {
		t.Fatal("nothing is attached")
	}
	if index, stale := PinnedIn(folder); index != byName(t, nameA).Attrs().Index || stale {
		t.Fatalf("pinned for interface %d, stale %v", index, stale)
	}
	for _, order := range [][2]int{{0, 1}, {1, 0}} {
		var all [2]*running
		for q := range all {
			all[q] = start(t, child{Config: onQueue(ca, q)})
			if got := all[q].says(t); got != "open copy" {
				t.Fatal(got)
			}
			expectEcho(t, b[q])
		}
		all[order[0]].Kill()
		expectEcho(t, b[order[1]])
		all[order[1]].Kill()
		time.Sleep(50 * time.Millisecond) // what the kernel takes away when a process has ended
		if got := attached(t, nameA); got != id {
			t.Fatalf("program %d is attached, was %d", got, id)
		}
	}
	must(t, Pin(nameA, folder, KeepOwner)) // once more changes nothing
	last := start(t, child{Config: ca})
	if got := last.says(t); got != "open copy" {
		t.Fatal(got)
	}
	must(t, Unpin(folder))
	if _, err := os.Stat(folder); !os.IsNotExist(err) {
		t.Fatalf("the folder is left: %v", err)
	}
	expectEcho(t, b[0])
	if got := attached(t, nameA); got != id {
		t.Fatalf("program %d is attached, was %d", got, id)
	}
	last.Kill()
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
}

// A program without process and pins is detached.
func TestUnpinDetaches(t *testing.T) {
	newNet(t, 1)
	folder := newPinFolder(t)
	must(t, Pin(nameA, folder, KeepOwner))
	must(t, Unpin(folder))
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
}

// A process of the user who has the pins needs CAP_NET_RAW only. Those of others are refused, also
// when the pins go to another user.
func TestPinsOfAUser(t *testing.T) {
	const user, other = 12345, 12346
	newNet(t, 1)
	folder := newPinFolder(t)
	ca, cb := ends(LinkEthernet)
	ca.Pins = filepath.Dir(folder)
	b := openPort(t, cb)
	says := func(user uint32) string {
		t.Helper()
		c := start(t, child{Config: ca, User: user})
		defer c.Kill()
		answer := c.says(t)
		if answer == "open copy" {
			expectEcho(t, b)
		}
		return answer
	}
	const refusal = "wirepaxos nic attach INTERFACE --user NAME"
	if got := says(user); !contains(got, refusal) {
		t.Fatalf("without a program: %s", got)
	}
	folder = PinFolder(ca.Pins, byName(t, nameA).Attrs().Index)
	for _, owner := range []int{user, KeepOwner, other, 0} {
		must(t, Pin(nameA, folder, owner))
		for _, u := range []uint32{user, other} {
			may := int(u) == owner || owner == KeepOwner && u == user
			if got := says(u); may && got != "open copy" || !may && !contains(got, refusal) {
				t.Errorf("pins of %d, process of %d: %s", owner, u, got)
			}
		}
	}
	if got := says(0); got != "open copy" {
		t.Errorf("root: %s", got)
	}
	must(t, Unpin(folder))
}

// A process of a user who may lock one UMEM opens its port when the user's other process has ended.
func TestLockedMemoryOfAnotherProcess(t *testing.T) {
	const user = 12345
	newNet(t, 2)
	folder := newPinFolder(t)
	ca, _ := ends(LinkEthernet)
	ca.Pins = filepath.Dir(folder)
	must(t, Pin(nameA, PinFolder(ca.Pins, byName(t, nameA).Attrs().Index), user))
	ca.Cells, ca.CellSize = DefaultCells, 2048
	size := uint64(ca.Cells*ca.CellSize) >> 10
	first := start(t, child{Config: ca, User: user, LockedKiB: size})
	if got := first.says(t); got != "open copy" {
		t.Fatal(got)
	}
	gone := time.AfterFunc(50*time.Millisecond, func() { _ = first.Cmd.Process.Kill() })
	defer gone.Stop()
	second := start(t, child{Config: onQueue(ca, 1), User: user, LockedKiB: size})
	if got := second.says(t); got != "open copy" {
		t.Error(got)
	}
}

// When a role is killed, its packets go to the kernel although program and maps stay.
func TestNoStaleRedirect(t *testing.T) {
	newNet(t, 1)
	giveAddress(t, nameA, ipA)
	folder := newPinFolder(t)
	must(t, Pin(nameA, folder, KeepOwner))
	ca, _ := ends(LinkUDP4)
	role := start(t, child{Config: ca})
	if got := role.says(t); got != "open copy" {
		t.Fatal(got)
	}
	role.Kill()
	kernelSocket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: ipA.AsSlice(),
		Port: int(ca.UDPPort)})
	must(t, err)
	defer kernelSocket.Close()
	l := header.Link{Kind: header.UDP4, MAC: macB, IP: ipB, Port: 7001}
	tmpl, err := l.Template(header.Addr{MAC: macA, IP: ipA, Port: ca.UDPPort})
	must(t, err)
	packet := make([]byte, header.MinPacket)
	copy(packet[tmpl.Len():], "stray")
	tmpl.Put(packet, len("stray"))
	inject := rawSocket(t, nameB)
	buf := make([]byte, 64)
	eventually(t, "the datagram at the kernel's socket", func() bool {
		must(t, inject(packet)) // the kernel frees the socket a moment after its process has gone
		must(t, kernelSocket.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
		n, _, err := kernelSocket.ReadFromUDPAddrPort(buf)
		return err == nil && string(buf[:n]) == "stray"
	})
	a := openPort(t, ca) // and a role that comes back counts from then on
	refresh(t, a)
	if n := a.Counters().Unsteered; n != 0 {
		t.Fatalf("%d unsteered frames before the port was there", n)
	}
}

// Pin replaces incomplete pins. PinnedIn reports them, and those of an interface that is gone, as
// stale.
func TestStalePins(t *testing.T) {
	newNet(t, 1)
	folder := newPinFolder(t)
	must(t, Pin(nameA, folder, KeepOwner))
	must(t, os.Remove(filepath.Join(folder, pinLink)))
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
	if index, stale := PinnedIn(folder); index != 0 || !stale {
		t.Fatalf("half a folder: interface %d, stale %v", index, stale)
	}
	must(t, Pin(nameA, folder, KeepOwner))
	must(t, netlink.LinkDel(byName(t, nameA)))
	if index, stale := PinnedIn(folder); index != 0 || !stale {
		t.Fatalf("interface %d is gone, stale %v", index, stale)
	}
	must(t, Unpin(folder))
}

// Pin leaves another program alone and leaves nothing behind when it fails.
func TestPinRefuses(t *testing.T) {
	newNet(t, 1)
	folder := newPinFolder(t)
	l := vethtest.AttachProgram(t, nameA, 0)
	defer l.Close()
	id := attached(t, nameA)
	if err := Pin(nameA, folder, KeepOwner); kind(t, err) != ErrForeign {
		t.Fatal(err)
	}
	if got := attached(t, nameA); got != id {
		t.Fatalf("program %d is attached, was %d", got, id)
	}
	on, err := ProgramOn(byName(t, nameA).Attrs().Index, folder)
	must(t, err)
	if on == nil || on.ID != id || on.Name != "somebody_else" || on.Ours {
		t.Fatalf("%+v", on)
	}
	// Pins need a bpffs.
	must(t, l.Close())
	plain := filepath.Join(t.TempDir(), "pins")
	if err := Pin(nameA, plain, KeepOwner); err == nil {
		t.Fatal("pinned outside a bpffs")
	}
	if _, err := os.Stat(plain); !os.IsNotExist(err) {
		t.Fatalf("left behind: %v", err)
	}
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
}

// When the map of keys is full, old keys are removed.
func TestOldKeysGiveWay(t *testing.T) {
	newNet(t, 1)
	folder := newPinFolder(t)
	must(t, Pin(nameA, folder, KeepOwner))
	keys, err := ebpf.LoadPinnedMap(filepath.Join(folder, mapKeys), nil)
	must(t, err)
	defer keys.Close()
	for i := range uint64(maxKeys) {
		must(t, keys.Put(keyUDP4<<keyKindShift|i+1, uint32(1)))
	}
	ca, cb := ends(LinkEthernet)
	a, b := openPort(t, ca), openPort(t, cb)
	exchange(t, a, b)
}
