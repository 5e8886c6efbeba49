// Package vethtest gives a test a veth pair in a network namespace of its own. It serves only this
// project's tests.
package vethtest

import (
	"net"
	"os"
	"runtime"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// A and B are the names of the pair's ends.
const A, B = "wpa", "wpb"

// MACA and MACB are the addresses of the ends.
var (
	MACA = net.HardwareAddr{2, 0, 0, 0, 0, 0xA}
	MACB = net.HardwareAddr{2, 0, 0, 0, 0, 0xB}
)

// New moves the calling goroutine into a new network namespace that has a veth pair with so many
// queues, both ends up. Only that goroutine sees the pair. The namespace ends with the test. New
// skips the test where namespaces or veth are missing.
func New(t testing.TB, queues int) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: network namespaces")
	}
	runtime.LockOSThread()
	home, err := netns.Get()
	must(t, err)
	inner, err := netns.New()
	if err != nil {
		home.Close()
		t.Skipf("needs network namespaces: %v", err)
	}
	t.Cleanup(func() {
		if l, err := netlink.LinkByName(A); err == nil {
			_ = netlink.LinkDel(l) // namespace clean-up is asynchronous
		}
		inner.Close()
		if err := netns.Set(home); err != nil {
			// The thread stays locked and ends with the goroutine.
			t.Errorf("return to the test's namespace: %v", err)
			return
		}
		home.Close()
		runtime.UnlockOSThread()
	})
	// The kernel's IPv6 discovery would wake ports that sleep.
	_ = os.WriteFile("/proc/sys/net/ipv6/conf/all/disable_ipv6", []byte("1"), 0o644)
	if err := Add(queues, MACA); err != nil {
		t.Skipf("needs veth: %v", err)
	}
	SetUp(t)
}

// Add creates the pair, with mac as the address of end A. Both ends are down. New has done so; a
// test that deletes the pair calls it again.
func Add(queues int, mac net.HardwareAddr) error {
	a := netlink.NewLinkAttrs()
	a.Name, a.HardwareAddr, a.NumRxQueues, a.NumTxQueues = A, mac, queues, queues
	return netlink.LinkAdd(&netlink.Veth{LinkAttrs: a, PeerName: B, PeerHardwareAddr: MACB,
		PeerNumRxQueues: uint32(queues), PeerNumTxQueues: uint32(queues)})
}

// SetUp sets both ends up.
func SetUp(t testing.TB) {
	t.Helper()
	for _, name := range []string{B, A} {
		must(t, netlink.LinkSetUp(Link(t, name)))
	}
}

// Link returns the interface with that name.
func Link(t testing.TB, name string) netlink.Link {
	t.Helper()
	l, err := netlink.LinkByName(name)
	must(t, err)
	return l
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Program loads an XDP program that passes everything and is not ours, by the name "somebody_else".
// The caller closes it.
func Program(t testing.TB) *ebpf.Program {
	t.Helper()
	const pass = 2 // XDP_PASS
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "somebody_else", Type: ebpf.XDP,
		License: "GPL", Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, pass), asm.Return()}})
	must(t, err)
	return p
}

// AttachProgram attaches such a program to an interface until the caller closes the link.
func AttachProgram(t testing.TB, name string, flags link.XDPAttachFlags) link.Link {
	t.Helper()
	p := Program(t)
	defer p.Close()
	l, err := link.AttachXDP(link.XDPOptions{Program: p, Interface: Link(t, name).Attrs().Index,
		Flags: flags})
	must(t, err)
	return l
}
