//go:build system || long

package nictest

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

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
	runDir string // for its control socket
}

// hostQueues is the number of queues that igb has by default on a machine with as many cores.
const hostQueues = 4

// newHosts gives each NIC a host until the end of the test, or skips the test.
func newHosts(t *testing.T) (hosts []*host) {
	readme, err := os.ReadFile(os.Getenv("WIREPAXOS_README"))
	if err != nil {
		t.Skip("needs four NICs on one wire: `make zerocopy` makes them in a virtual machine")
	}
	for i, name := range strings.Split(os.Getenv("WIREPAXOS_NICS"), ",") {
		h := &host{t: t, readme: readme, nic: name, ip: net.IPv4(10, 99, 0, byte(i+1))}
		h.runDir, err = os.MkdirTemp("", "run")
		must(t, err)
		h.takeNIC()
		hosts = append(hosts, h)
	}
	for _, h := range hosts {
		waitFor(t, "the carrier of "+h.nic, func() (up bool) {
			h.inside(func() { up = h.link().Attrs().OperState == netlink.OperUp })
			return up
		})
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
		must(t, errors.Join(h.ns.Close(), home.Close()))
	})
	h.inside(func() {
		e, err := ethtool.NewEthtool()
		must(t, err)
		defer e.Close()
		channels, err := e.GetChannels(h.nic)
		must(t, err)
		channels.CombinedCount = hostQueues
		_, err = e.SetChannels(h.nic, channels)
		address := &netlink.Addr{IPNet: &net.IPNet{IP: h.ip, Mask: net.CIDRMask(24, 32)}}
		must(t, errors.Join(err, netlink.AddrAdd(h.link(), address), netlink.LinkSetUp(h.link())))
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

// start starts the README's line that begins with a command, with other peers and more flags. The
// loops get no core, since the guest has two. The NICs are not tuned for busy polling. The
// caller chooses the storage and the load.
func (h *host) start(command, peers, more string) *exec.Cmd {
	text := regexp.MustCompile(`(?m)^    wirepaxos ` + command + ` [^#\\\n]*`).Find(h.readme)
	if text == nil {
		h.t.Fatalf("the README has no line `wirepaxos %s`", command)
	}
	line := strings.NewReplacer("eth1", h.nic, "--core 2", "", "MAC1,MAC2,MAC3", peers,
		"--busy-poll prefer", "", "--experiment", "")
	cmd := h.command(strings.Fields(line.Replace(string(text)) + more)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stdout
	h.inside(func() { must(h.t, cmd.Start()) })
	h.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed by then
	return cmd
}

func (h *host) command(words ...string) *exec.Cmd {
	cmd := exec.CommandContext(h.t.Context(), words[0], words[1:]...)
	cmd.Env = []string{"WIREPAXOS_RUN_DIR=" + h.runDir}
	return cmd
}

// port returns the status of the NIC's port in the host's replica.
func (h *host) port() control.PortStatus {
	text, err := h.command("wirepaxos", "status").Output()
	var s control.Status
	must(h.t, errors.Join(err, json.Unmarshal(text, &s)))
	return s.Ports[0]
}
