//go:build linux

package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/sys"
)

// tryAFXDP opens a socket and loads a program, which any node may do. If both work it opens a whole
// port, which needs a link of its own and so more privileges.
func tryAFXDP(load bool) []Attempt {
	all := []Attempt{{What: "AF_XDP socket", Err: trySocket(), Mend: "run as root, or with " +
		"CAP_NET_RAW; otherwise boot a kernel with CONFIG_XDP_SOCKETS"}}
	if load {
		fix := cmp.Or(sys.RaiseBPFLimit(),
			"run as root, or with CAP_BPF and CAP_NET_ADMIN; a container may have to allow bpf(2)")
		all = append(all, Attempt{What: "XDP program", Err: tryProgram(), Mend: fix})
	}
	if all[0].Err != nil || all[len(all)-1].Err != nil {
		return all
	}
	port := Attempt{What: "AF_XDP port", Err: onOwnLink(tryPort),
		Mend: `transport = "udp" in the cluster file, or host names in --peers`}
	if refused, ok := errors.AsType[*afxdp.Error](port.Err); ok {
		port.Err, port.Mend = refused.Kind, cmp.Or(refused.Advice, port.Mend)
		if refused.Cause != nil {
			port.Err = fmt.Errorf("%w (%w)", refused.Kind, refused.Cause)
		}
	}
	return append(all, port)
}

func trySocket() error {
	fd, err := unix.Socket(unix.AF_XDP, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

func tryProgram() error {
	m, err := ebpf.NewMap(&ebpf.MapSpec{Name: "wirepaxos_try", Type: ebpf.XSKMap, KeySize: 4,
		ValueSize: 4, MaxEntries: 1})
	if err != nil {
		return sys.KernelError(err)
	}
	defer m.Close()
	const pass = 2 // XDP_PASS
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "wirepaxos_try", Type: ebpf.XDP, License: "Apache-2.0",
		Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, pass), asm.Return()},
	})
	if err != nil {
		return sys.KernelError(err)
	}
	return p.Close()
}

// onOwnLink calls try with the loopback of a new network namespace. That link needs no driver, and
// nothing else sees it.
func onOwnLink(try func(link string) error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	if err == nil {
		defer home.Close()
		err = netns.Set(home) // there must be a way back
	}
	if err == nil {
		err = unix.Unshare(unix.CLONE_NEWNET)
	}
	if err != nil {
		return fmt.Errorf("%w: that needs a network namespace, which root can create (%w)",
			errNotTried, err)
	}
	lo := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}
	err = cmp.Or(netlink.LinkSetMTU(lo, 1500), netlink.LinkSetUp(lo))
	if err == nil {
		err = try(lo.Name)
	} else {
		err = fmt.Errorf("%w: a link for it cannot be set up (%w)", errNotTried, err)
	}
	return cmp.Or(netns.Set(home), err)
}

// tryPort opens a port as a node does, and sends a frame to itself. It leaves the reserved
// hugepages to the nodes.
func tryPort(link string) error {
	mac := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	p, err := afxdp.Open(afxdp.Config{Interface: link, LocalMAC: mac,
		Peers: []afxdp.PeerAddr{{MAC: mac}}, Hugepages: afxdp.HugepagesOff})
	if err != nil {
		return err
	}
	defer p.Close()
	frame := make([]dataplane.Frame, 1)
	for range 500 {
		if p.Alloc(frame) == 1 {
			frame[0].Data, frame[0].Peer = append(frame[0].Data, "doctor"...), 0
			p.Free(frame[p.TxBurst(frame):])
		}
		p.Flush()
		if p.RxBurst(frame) == 1 {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return errors.New("it opens, but does not receive the frames that it sends to itself")
}
