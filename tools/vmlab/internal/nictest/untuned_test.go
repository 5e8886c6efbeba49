//go:build system || long

package nictest

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/header"
)

// role returns the command line of a role without a core or busy polling.
func (h *host) role(name, peers string) string {
	return fmt.Sprintf("wirepaxos %s -i %s --peers %s --mode zerocopy --nice 0 "+
		"--bootstrap --insecure", name, h.nic, peers)
}

// runUntuned runs three replicas and a client, each on a NIC of its own that nobody has tuned. It
// returns the sums of the replicas' counters.
func runUntuned(t *testing.T, hosts []*host, address func(*host) string,
	flags string) (sum dataplane.Counters) {
	peers := strings.Join([]string{address(hosts[0]), address(hosts[1]), address(hosts[2])}, ",")
	for _, h := range hosts[:3] {
		h.start(h.role("replica", peers) + flags + " --state-dir " + t.TempDir())
	}
	hosts[3].run(hosts[3].role("client", peers) + flags + " --id 4 --values 200 --warmup 0s")
	for _, h := range hosts[:3] {
		h.awaitWell() // a majority may have done without it
		p := h.port()
		if p.Mode != afxdp.ModeZeroCopy {
			t.Errorf("%s: %+v", h.nic, p)
		}
		sum.TxSyscalls, sum.TxFrames = sum.TxSyscalls+p.TxSyscalls, sum.TxFrames+p.TxFrames
		sum.RxSlow, sum.RxFrames = sum.RxSlow+p.RxSlow, sum.RxFrames+p.RxFrames
	}
	return sum
}

func TestUntuned(t *testing.T) {
	sum := runUntuned(t, newHosts(t), func(h *host) string { return h.mac.String() }, "")
	kicks, frames := sum.TxSyscalls, sum.TxFrames
	fmt.Printf("figure kicks/frame %.2f\n", float64(kicks)/float64(frames))
	// A frame gets its ninth kick after 190 ms. A kick in every cycle makes dozens.
	if kicks > 8*frames {
		t.Errorf("%d kicks for %d frames", kicks, frames)
	}
}

// The NIC spreads the nine flows to the replicas over its queues.
func TestUntunedOverUDP4(t *testing.T) {
	hosts := newHosts(t)
	key := filepath.Join(t.TempDir(), "key") // over UDP a client needs one
	must(t, hosts[0].command("wirepaxos", "key", "new", key).Run())
	sum := runUntuned(t, hosts, func(h *host) string { return h.ip.String() },
		" --transport afxdp --link udp4 --key "+key)
	fmt.Printf("figure slow/frame %.2f\n", float64(sum.RxSlow)/float64(sum.RxFrames))
	if sum.RxSlow == 0 {
		t.Error("no frame took the slow path: the test proves nothing")
	}
}

// A machine answers pings while its replica is stopped and frames for it keep coming. The ping
// needs ARP, which arrives on the replica's queue. igb survives a full RX ring, but other drivers
// do not, so the socket's statistics must show none.
func TestStoppedReplica(t *testing.T) {
	hosts := newHosts(t)
	machine, other := hosts[0], hosts[1]
	replica := machine.start(machine.role("replica", machine.mac.String()) +
		" --state-dir " + t.TempDir())
	machine.awaitWell()
	must(t, replica.Process.Signal(syscall.SIGSTOP))
	starved := xdpStatistics(t, replica.Process.Pid).Rx_fill_ring_empty_descs // during the bind
	frame := packet(t, afxdp.LinkEthernet, header.Addr{MAC: header.MAC(other.mac)},
		header.Addr{MAC: header.MAC(machine.mac)}, make([]byte, 64))
	other.inside(func() {
		send := rawSocket(t, other.nic)
		for i := range 3 * afxdp.DefaultFillRing {
			_ = send(frame) // the count of drops below shows that enough have arrived
			if i%32 == 0 {
				time.Sleep(10 * time.Millisecond)
			}
		}
	})
	const pings = 5
	for range pings {
		waitFor(t, "the answer to a ping", func() bool { return other.ping(machine.ip) })
	}
	s := xdpStatistics(t, replica.Process.Pid)
	if s.Rx_ring_full != 0 || s.Rx_fill_ring_empty_descs != starved {
		t.Errorf("the driver met a full RX ring or an empty fill ring: %+v", s)
	}
	must(t, replica.Process.Signal(syscall.SIGCONT))
	machine.awaitWell()
	if p := machine.port(); p.Mode != afxdp.ModeZeroCopy || p.RxDropped == 0 {
		t.Errorf("the backlog of a zero-copy socket never reached its limit: %+v", p)
	}
}

// xdpStatistics returns the statistics of another process's AF_XDP socket.
func xdpStatistics(t *testing.T, pid int) (s unix.XDPStatistics) {
	withXDPSocket(t, pid, func(fd int) {
		size := uint32(unsafe.Sizeof(s)) // the kernel writes no more
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_XDP,
			unix.XDP_STATISTICS, uintptr(unsafe.Pointer(&s)), uintptr(unsafe.Pointer(&size)), 0)
		if errno != 0 {
			t.Fatal(errno)
		}
	})
	return s
}

// withXDPSocket calls use with a descriptor of another process's AF_XDP socket.
func withXDPSocket(t *testing.T, pid int, use func(fd int)) {
	process, err := unix.PidfdOpen(pid, 0)
	must(t, err)
	defer unix.Close(process)
	for number := range 256 {
		fd, err := unix.PidfdGetfd(process, number, 0)
		if err != nil {
			continue
		}
		family, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN) // 0: no socket
		if family == unix.AF_XDP {
			defer unix.Close(fd)
			use(fd)
			return
		}
		must(t, unix.Close(fd))
	}
	t.Fatalf("process %d has no AF_XDP socket", pid)
}

// ping sends an ICMP echo request, and reports whether a reply comes within a second.
func (h *host) ping(to net.IP) bool {
	var c net.PacketConn
	h.inside(func() {
		var err error
		c, err = net.ListenPacket("ip4:icmp", h.ip.String())
		must(h.t, err)
	})
	defer c.Close()
	const echoRequest, echoReply = 8, 0
	message := []byte{echoRequest, 0, 0xF7, 0xFF, 0, 0, 0, 0} // with its checksum
	must(h.t, c.SetDeadline(time.Now().Add(time.Second)))
	_, err := c.WriteTo(message, &net.IPAddr{IP: to})
	must(h.t, err)
	reply := make([]byte, 1500)
	_, _, err = c.ReadFrom(reply)
	return err == nil && reply[0] == echoReply
}
