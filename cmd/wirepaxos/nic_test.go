package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// Commands that cannot run say why in one line. There is no interface of that name.
func TestNICBadFlags(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, c := range []struct {
		args  string
		words []string
	}{
		{"nic nonsense", []string{`unknown command "nonsense"`, "help nic"}},
		{"nic list wpx9", []string{`"wpx9"`, "does not exist", "nic list"}},
		{"nic attach", []string{"nic attach INTERFACE", "nic attach eth1"}},
		{"nic attach wpx9 wpx8", []string{"nic attach INTERFACE"}},
		{"nic attach wpx9", []string{`"wpx9"`, "does not exist"}},
		{"nic detach wpx9", []string{`"wpx9"`, "does not exist"}},
		{"nic restore wpx9", []string{`"wpx9"`, "does not exist"}},
		{"nic tune wpx9", []string{"say what to set", "--busy-poll"}},
		{"nic tune wpx9 --queue 1", []string{"--busy-poll", "--queues"}},
		{"nic tune wpx9 --busy-poll off", []string{"--busy-poll=off"}},
		{"nic tune wpx9 --busy-poll=often", []string{"prefer", "off"}},
		{"nic tune wpx9 --loop-queue 2 --queues 2", []string{"--loop-queue 2", "0 to 1"}},
		{"nic tune wpx9 --busy-poll", []string{`"wpx9"`, "does not exist"}},
		{"nic tune wpx9 --queues 0", []string{"--queues 0"}},
		{"nic tune wpx9 --loop-cores 3-1", []string{"--loop-cores", "3-1", "0-3,8"}},
		{"nic tune wpx9 --gro-flush-timeout -1us", []string{"--gro-flush-timeout"}},
		{"nic steer wpx9", []string{"say which packets", "--ethertype", "--udp-port"}},
		{"nic steer wpx9 --ethertype pigeon", []string{"--ethertype", "pigeon", "0x88B5"}},
		{"nic steer wpx9 --ethertype 0x88B5 --udp-port 7", []string{"one of the two"}},
		{"nic steer wpx9 --udp-port 7 --ip here", []string{"--ip", "here", "IPv4"}},
		{"nic steer wpx9 --udp-port 7 --by magic", []string{"--by magic", "ntuple or rss"}},
	} {
		t.Run(c.args, func(t *testing.T) { refused(t, strings.Fields(c.args), c.words...) })
	}
}

// list works on any machine, also without root, and shows every interface but the loopback.
func TestNICListHere(t *testing.T) {
	tier.System(t)
	p := begin(t, "nic", "list", "--json")
	if status := p.status(); status != 0 {
		t.Fatalf("status %d: %s", status, p.Stderr.String())
	}
	var all []nic.Interface
	if err := json.Unmarshal([]byte(p.Stdout.String()), &all); err != nil {
		t.Fatalf("%v in %s", err, p.Stdout.String())
	}
	links, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for i := range all {
		names[all[i].Name] = true
	}
	for _, l := range links {
		if names[l.Name] == (l.Flags&net.FlagLoopback != 0) {
			t.Errorf("%s: listed %v", l.Name, names[l.Name])
		}
	}
}

// nic runs `wirepaxos nic` on a host of the bed's lab and returns its output.
func (b *bed) nic(host string, args ...string) string {
	b.t.Helper()
	p := newProgram(b.t, append([]string{"nic"}, args...)...)
	p.startIn(b.Lab, host)
	if status := p.status(); status != 0 {
		b.t.Fatalf("%v: status %d: %s", args, status, p.Stderr.String())
	}
	return p.Stdout.String()
}

// looks returns what `nic list` says about the interface of a host.
func (b *bed) looks(host string) nic.Interface {
	b.t.Helper()
	h, err := b.Lab.Host(host)
	if err != nil {
		b.t.Fatal(err)
	}
	var all []nic.Interface
	text := b.nic(host, "list", h.Interface, "--json")
	if err := json.Unmarshal([]byte(text), &all); err != nil || len(all) != 1 {
		b.t.Fatalf("%v: %s", err, text)
	}
	return all[0]
}

// hasPins reports whether the namespace of a host has a directory of pins.
func (b *bed) hasPins(host string) bool {
	b.t.Helper()
	var all []string
	err := b.Lab.Do(host, func() (err error) {
		all, err = filepath.Glob(fmt.Sprintf("%s/net%d_if*", afxdp.PinDir, netdev.Namespace()))
		return err
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return len(all) > 0
}

// Two role processes on one NIC are killed with -9 in any order and started again. When both are
// dead the XDP program is gone, unless `nic attach` keeps it until `nic detach`.
func TestLongKilledOnASharedNIC(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Layout: rig.LayoutSharedNIC,
		Proposers: 3})
	const first, second = 5, 6 // proposers, on the third host; another one lives on
	host := b.Hosts()[2].Name
	h, err := b.Lab.Host(host)
	if err != nil {
		t.Fatal(err)
	}
	b.startAll()
	b.goesOn("the start")
	gone := func(what string) {
		t.Helper()
		eventually(t, what, func() bool { return b.looks(host).Program == nil },
			func() string { return fmt.Sprintf("%+v", b.looks(host)) })
	}
	killBoth := func(one, other uint16) {
		t.Helper()
		b.kill(one)
		b.goesOn("the death of one")
		eventually(t, "the queue of the dead is free, and no other",
			func() bool { return len(b.looks(host).Holders) == 1 }, b.describe)
		if i := b.looks(host); i.Program == nil {
			t.Fatalf("the program went with one of two: %+v", i)
		}
		b.kill(other)
	}
	killBoth(first, second)
	gone("nothing is left on the link")
	b.start(second, first)
	b.goesOn("their return")

	b.nic(host, "attach", h.Interface)
	t.Cleanup(func() { // before the lab goes, also when the test fails
		if b.hasPins(host) {
			b.nic(host, "detach", h.Interface)
		}
	})
	pinned := b.looks(host)
	if !pinned.Pinned || len(pinned.Holders) != 2 || !b.hasPins(host) {
		t.Fatalf("%+v", pinned)
	}
	for _, order := range [][2]uint16{{first, second}, {second, first}} {
		killBoth(order[0], order[1])
		eventually(t, "the queues are free", func() bool { return len(b.looks(host).Holders) == 0 },
			b.describe)
		if i := b.looks(host); i.Program == nil || i.Program.ID != pinned.Program.ID {
			t.Fatalf("the program did not stay: %+v", i)
		}
		b.goesOn("the death of both")
		b.start(order[0], order[1])
		b.goesOn("their return")
	}
	if text := b.nic(host, "detach", h.Interface); !strings.Contains(text,
		"stays attached while processes have ports there") {
		t.Error(text)
	}
	b.goesOn("the detaching")
	killBoth(second, first)
	gone("nothing is left on the link after the detaching")
	if b.hasPins(host) {
		t.Fatal("pins are left")
	}
	// The last one killed left the files of their shared ring: the next ones remove them.
	b.start(first, second)
	b.agree()
}

// A TCP connection, such as SSH, works over the same interfaces on which roles run.
func TestTCPBesideARole(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	b.startAll()
	b.goesOn("the start")
	// of an acceptor and of the proposer
	server, client := b.Hosts()[0].Name, b.Hosts()[3].Name
	h, err := b.Lab.Host(server)
	if err != nil {
		t.Fatal(err)
	}
	var listener net.Listener
	in := func(host string, fn func() error) {
		t.Helper()
		if err := b.Lab.Do(host, fn); err != nil {
			t.Fatal(err)
		}
	}
	in(server, func() (err error) {
		listener, err = net.Listen("tcp4", net.JoinHostPort(h.IP.String(), "2222"))
		return err
	})
	defer listener.Close()
	go func() { // echoes one connection, until it is closed
		c, err := listener.Accept()
		if err == nil {
			_, _ = io.Copy(c, c)
			c.Close()
		}
	}()
	var c net.Conn
	in(client, func() (err error) {
		c, err = net.DialTimeout("tcp4", listener.Addr().String(), testBound)
		return err
	})
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(testBound)); err != nil {
		t.Fatal(err)
	}
	for round := range 4 {
		sent := bytes.Repeat([]byte{byte(round), 1, 2, 3, 5, 8, 13, 21}, 1<<13)
		go func() { _, _ = c.Write(sent) }() // a failure shows in what comes back
		back := make([]byte, len(sent))
		if _, err := io.ReadFull(c, back); err != nil || !bytes.Equal(sent, back) {
			t.Fatalf("round %d: %v, or other bytes", round, err)
		}
		b.goesOn("TCP beside it")
	}
	for _, host := range []string{server, client} {
		if i := b.looks(host); i.Program == nil || !i.Program.Ours || len(i.Holders) != 1 {
			t.Errorf("no role runs on %s: %+v", host, i)
		}
	}
	b.agree()
}

// A process with mounts of its own, as `ip netns exec` gives it, pins in those of the host, or says
// that it cannot.
func TestAttachWithMountsOfItsOwn(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	host := b.Hosts()[0].Name
	h, err := b.Lab.Host(host)
	if err != nil {
		t.Fatal(err)
	}
	p := newProgram(t, "nic", "attach", h.Interface)
	p.Cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS
	p.startIn(b.Lab, host)
	if p.status() == 0 {
		if i := b.looks(host); !i.Pinned || !b.hasPins(host) {
			t.Errorf("not pinned in the host's mounts: %+v", i)
		}
		b.nic(host, "detach", h.Interface)
		return
	}
	p.refuses("mounts of its own", "CAP_SYS_PTRACE")
	if i := b.looks(host); i.Program != nil || b.hasPins(host) {
		t.Errorf("left behind: %+v", i)
	}
}

// With --dry-run a command prints what it would do, changes nothing and succeeds.
func TestNICDryRun(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	host := b.Hosts()[0].Name
	h, err := b.Lab.Host(host)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, says string }{
		{"tune %s --gro-flush-timeout 200us --dry-run", "gro_flush_timeout: 0 -> 200000"},
		{"tune %s --busy-poll=off --dry-run", "gro_flush_timeout: 0 already"},
		{"attach %s --dry-run", "attach our XDP program"},
		{"detach %s --dry-run", "nothing is pinned"},
		{"restore %s --dry-run", "no setting was changed"},
	} {
		if text := b.nic(host,
			strings.Fields(fmt.Sprintf(c.args, h.Interface))...); !strings.Contains(text, c.says) {
			t.Errorf("%s: %s", c.args, text)
		}
	}
	if i := b.looks(host); i.Program != nil || i.Changed != 0 {
		t.Errorf("%+v", i)
	}
	b.nic(host, "tune", h.Interface, "--defer-hard-irqs", "2", "--gro-flush-timeout", "200us")
	if i := b.looks(host); i.Changed != 2 {
		t.Errorf("%+v", i)
	}
	b.nic(host, "restore", h.Interface)
	err = b.Lab.Do(host, func() error { // other labs have interfaces of the same name and address
		name := fmt.Sprintf("%s@net%d.json", h.Interface, netdev.Namespace())
		_, err := os.Stat(filepath.Join(nic.DefaultDirs().Undo, name))
		return err
	})
	if !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the undo log is left: %v", err)
	}
}
