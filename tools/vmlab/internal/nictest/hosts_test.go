//go:build system || long

package nictest

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"wirepaxos/internal/ethtool"
	"wirepaxos/paxos/control"
)

// host is a network namespace with one NIC and an IP address: a machine of the README.
type host struct {
	t      *testing.T
	readme []byte
	ns     netns.NsHandle
	nic    string
	mac    net.HardwareAddr
	ip     net.IP
	runDir string   // for its control socket and its results
	env    []string // of its commands
}

// hostQueues is the number of queues that igb has by default on a machine with as many cores.
const hostQueues = 4

// newHosts gives each NIC a host until the end of the test, or skips the test.
func newHosts(t *testing.T) (hosts []*host) {
	readme, err := os.ReadFile(os.Getenv("WIREPAXOS_README"))
	if err != nil {
		t.Skip("needs NICs on one wire: `make zerocopy` makes them in a virtual machine")
	}
	for i, name := range strings.Split(os.Getenv("WIREPAXOS_NICS"), ",") {
		h := &host{t: t, readme: readme, nic: name, ip: net.IPv4(10, 99, 0, byte(i+1))}
		h.runDir, err = os.MkdirTemp("", "run")
		must(t, err)
		h.takeNIC()
		hosts = append(hosts, h)
	}
	for _, h := range hosts {
		h.awaitCarrier()
	}
	return hosts
}

func (h *host) takeNIC() {
	t := h.t
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	must(t, err)
	h.ns, err = netns.New()
	must(t, errors.Join(err, netns.Set(home)))
	h.mac = h.link().Attrs().HardwareAddr
	must(t, netlink.LinkSetNsFd(h.link(), int(h.ns)))
	t.Cleanup(func() {
		h.inside(func() { must(t, netlink.LinkSetNsFd(h.link(), int(home))) })
		must(t, netlink.LinkSetUp(h.link())) // the move has set it down, and later tests use it
		must(t, errors.Join(h.ns.Close(), home.Close()))
	})
	h.inside(func() {
		if driver, _ := ethtool.DriverName(h.nic); driver == "igb" || driver == "virtio_net" {
			channels, err := ethtool.GetChannels(h.nic)
			must(t, err)
			channels.CombinedCount = min(hostQueues, channels.MaxCombined)
			_, err = ethtool.SetChannels(h.nic, channels)
			must(t, err)
		}
		address := &netlink.Addr{IPNet: &net.IPNet{IP: h.ip, Mask: net.CIDRMask(24, 32)}}
		must(t, errors.Join(netlink.AddrAdd(h.link(), address), netlink.LinkSetUp(h.link())))
	})
}

// link returns the NIC, which must be in the namespace of the calling thread.
func (h *host) link() netlink.Link {
	l, err := netlink.LinkByName(h.nic)
	must(h.t, err)
	return l
}

// inside runs a function in the host's namespace. Its sockets and processes stay there.
func (h *host) inside(run func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	must(h.t, errors.Join(err, netns.Set(h.ns)))
	defer func() { must(h.t, errors.Join(netns.Set(home), home.Close())) }()
	run()
}

// start starts a command line on the host.
func (h *host) start(line string) *exec.Cmd {
	cmd := h.command(strings.Fields(line)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stdout
	h.inside(func() { must(h.t, cmd.Start()) })
	h.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed by then
	return cmd
}

// run runs a command line that must succeed, and returns its output.
func (h *host) run(line string) string {
	h.t.Helper()
	var said []byte
	var err error
	h.inside(func() { said, err = h.command(strings.Fields(line)...).CombinedOutput() })
	h.t.Logf("%s\n%s", line, said)
	must(h.t, err)
	return string(said)
}

// awaitWell waits until the host's replica calls the cluster well.
func (h *host) awaitWell() {
	for h.start("wirepaxos admin status --check").Wait() != nil {
		time.Sleep(time.Second)
	}
}

func (h *host) awaitCarrier() {
	waitFor(h.t, "the carrier of "+h.nic, func() (up bool) {
		h.inside(func() { up = h.link().Attrs().OperState == netlink.OperUp })
		return up
	})
}

// command returns a command whose environment suits an emulated machine, which has long pauses.
func (h *host) command(words ...string) *exec.Cmd {
	cmd := exec.CommandContext(h.t.Context(), words[0], words[1:]...)
	cmd.Dir = h.runDir
	cmd.Env = []string{"WIREPAXOS_RUN_DIR=" + h.runDir, "WIREPAXOS_READY=1h",
		"WIREPAXOS_HEARTBEAT=200ms", "WIREPAXOS_LEADER_TIMEOUT=3s"}
	cmd.Env = append(cmd.Env, h.env...)
	return cmd
}

// port returns the status of the NIC's port in the host's replica.
func (h *host) port() control.PortStatus {
	text, err := h.command("wirepaxos", "status").Output()
	var s control.Status
	must(h.t, errors.Join(err, json.Unmarshal(text, &s)))
	return s.Ports[0]
}
