//go:build system || long

package netlab

import (
	"bytes"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// UDP between kernel sockets, both ways, every payload as it was sent: checksums hold on every path
// through the switch.
func TestUDP(t *testing.T) {
	three := hostsNamed("a", "b", "c")
	queues := []HostSpec{{Name: "a"}, {Name: "b", Queues: 2}}
	for name, spec := range map[string]Spec{
		"direct":     {Hosts: hostsNamed("a", "b")},
		"redirect":   {Hosts: three},
		"bridge":     {Hosts: three, MTU: MaxMTU, Bridge: true},
		"duplicate":  {Hosts: three, Faults: Faults{DuplicatePPM: million}},
		"delay":      {Hosts: three, Faults: Faults{DelayPPM: million, Delay: time.Millisecond}},
		"queues":     {Hosts: queues},
		"long":       {Hosts: three, MTU: MaxMTU},
		"long-twice": {Hosts: three, MTU: MaxMTU, Faults: Faults{DuplicatePPM: million}},
		"long-late": {Hosts: three, MTU: MaxMTU,
			Faults: Faults{DelayPPM: million, Delay: time.Millisecond}},
	} {
		t.Run(name, func(t *testing.T) {
			lab := up(t, spec)
			a, b := listen(t, lab, "a"), listen(t, lab, "b")
			copies := 1
			if spec.Faults.DuplicatePPM > 0 {
				copies = 2
			}
			size := max(spec.MTU, DefaultMTU) - 28 // IPv4 and UDP headers
			const rounds = 25
			buffer := make([]byte, 1<<16)
			for round := range rounds {
				for _, way := range []struct{ from, to *net.UDPConn }{{a, b}, {b, a}} {
					payload := bytes.Repeat([]byte{byte(round), 0xa5, 0x5a},
						1+round*(size/3-1)/(rounds-1))
					to := way.to.LocalAddr().(*net.UDPAddr).AddrPort()
					if _, err := way.from.WriteToUDPAddrPort(payload, to); err != nil {
						t.Fatal(err)
					}
					for range copies {
						n, _, err := way.to.ReadFromUDPAddrPort(buffer)
						if err != nil || !bytes.Equal(buffer[:n], payload) {
							t.Fatalf("round %d: %d of %d bytes, %v", round, n, len(payload), err)
						}
					}
				}
			}
		})
	}
}

// A long multicast frame reaches all other hosts whole.
func TestMulticastIsWhole(t *testing.T) {
	lab := up(t, Spec{Hosts: hostsNamed("a", "b", "c"), MTU: MaxMTU})
	a, b, c := plug(t, lab, "a", etherTypeTest), plug(t, lab, "b", etherTypeTest),
		plug(t, lab, "c", etherTypeTest)
	for _, size := range []int{64, DefaultMTU, pageMTU, MaxMTU} {
		frame := a.frameTo(net.HardwareAddr{1, 0, 0x5e, 0, 0, 1}, size)
		for i := len(frame); i < 14+size; i++ {
			frame = append(frame, byte(i*7/3))
		}
		a.send(frame)
		for _, w := range []*wire{b, c} {
			if got := w.receive(5 * time.Second); !bytes.Equal(got, frame) {
				t.Fatalf("%d of %d bytes arrived, or changed", len(got), len(frame))
			}
		}
	}
}

// listen opens a kernel UDP socket in a host's namespace.
func listen(t *testing.T, lab *Lab, host string) *net.UDPConn {
	t.Helper()
	h, err := lab.Host(host)
	if err != nil {
		t.Fatal(err)
	}
	var conn *net.UDPConn
	err = lab.Do(host, func() (err error) {
		conn, err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(h.IP, 7471)))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testBound)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// A TCP stream crosses the switch: no segment is left for hardware to cut, and no checksum for it
// to fill in.
func TestTCP(t *testing.T) {
	lab := up(t, Spec{Hosts: hostsNamed("a", "b", "c"),
		Faults: Faults{DropPPM: 1000, DuplicatePPM: 1000}})
	b, err := lab.Host("b")
	if err != nil {
		t.Fatal(err)
	}
	address := netip.AddrPortFrom(b.IP, 7471).String()
	var listener net.Listener
	if err := lab.Do("b",
		func() (err error) {
			listener,
				err = net.Listen("tcp4", address)
			return err
		}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	const size = 2 << 20
	got := make(chan int, 1)
	go func() {
		total := 0
		defer func() { got <- total }()
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(testBound))
		buffer := make([]byte, 1<<16)
		for err == nil {
			var n int
			n, err = conn.Read(buffer)
			total += n
		}
	}()
	var conn net.Conn
	if err := lab.Do("a",
		func() (err error) {
			conn, err = net.DialTimeout("tcp4", address,
				testBound)
			return err
		}); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(testBound))
	if _, err := conn.Write(make([]byte, size)); err != nil {
		t.Error(err)
	}
	_ = conn.Close()
	if n := <-got; n != size {
		t.Errorf("%d of %d bytes arrived", n, size)
	}
}

const vlanTest = 7

// A VLAN tag stays in the frame on every path, whether the sender wrote it or left it to its
// kernel. Some kernels have no VLAN interfaces, so the test does without.
func TestTagStays(t *testing.T) {
	for name, faults := range map[string]Faults{
		"redirect": {}, "duplicate": {DuplicatePPM: million},
		"delay": {DelayPPM: million, Delay: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			lab := up(t, Spec{Hosts: hostsNamed("a", "b"), Faults: faults, ForceSwitch: true})
			a, listener := plug(t, lab, "a", etherTypeTest), plug(t, lab, "b", unix.ETH_P_ALL)
			listener.onlyTagged()
			to := lab.Hosts()[1].MAC
			written, tag := a.frameTo(to, 1), []byte{0x81, 0, 0, vlanTest}
			a.send(append(written[:12:12], append(tag, written[12:]...)...))
			tagging(t, lab, "a").send(a.frameTo(to, 2))
			a.send(a.frameTo(to, 3)) // without a tag, for another network
			copies := 1
			if faults.DuplicatePPM > 0 {
				copies = 2
			}
			if got := listener.count(2 * copies); got[1] != copies || got[2] != copies ||
				got[3] != 0 {
				t.Errorf("got %v", got)
			}
		})
	}
}

// onlyTagged lets a wire see only frames with the tag. The kernel takes the tag out of a frame that
// arrives, and keeps it beside.
func (w *wire) onlyTagged() {
	w.t.Helper()
	const beside, vlanTag = 0xfffff000, 44 // SKF_AD_OFF, SKF_AD_VLAN_TAG
	code := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: beside + vlanTag},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: vlanTest},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
	if err := unix.SetsockoptSockFprog(w.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}); err != nil {
		w.t.Fatal(err)
	}
}

// tagging is a wire that leaves the tag to its kernel, as a VLAN interface does: the kernel keeps
// the tag beside the frame until it is sent. A classifier adds it to what has the wire's mark.
func tagging(t *testing.T, lab *Lab, host string) *wire {
	t.Helper()
	const markOfFrame, mark = 8, 1 // of struct __sk_buff
	tagger := &ebpf.ProgramSpec{Name: "wp_tag", Type: ebpf.SchedCLS, License: "Apache-2.0",
		Instructions: asm.Instructions{
			asm.LoadMem(asm.R2, asm.R1, markOfFrame, asm.Word),
			asm.JNE.Imm(asm.R2, mark, "pass"),
			asm.Mov.Imm(asm.R2, 0x0081), // the tag's EtherType, as it is sent
			asm.Mov.Imm(asm.R3, vlanTest),
			asm.FnSkbVlanPush.Call(),
			asm.Mov.Imm(asm.R0, classifyOK).WithSymbol("pass"),
			asm.Return(),
		}}
	w := plug(t, lab, host, etherTypeTest)
	err := lab.Do(host, func() error {
		link, err := netlink.LinkByName(Interface)
		if err == nil {
			err = addClsact(link)
		}
		if err == nil {
			err = attachClassifier(link, tagger, netlink.HANDLE_MIN_EGRESS)
		}
		if err == nil {
			err = unix.SetsockoptInt(w.fd, unix.SOL_SOCKET, unix.SO_MARK, mark)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return w
}
