//go:build system || long

package nictest

import (
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	niccommands "wirepaxos/dataplane/nic"
)

// line returns the README's line that begins with a command, with the host's NIC and the addresses
// of the replicas.
func (h *host) line(command string, replicas ...*host) string {
	joined := strings.ReplaceAll(string(h.readme), "\\\n", "")
	text := regexp.MustCompile(`(?m)^    wirepaxos ` + command + `\b[^#\n]*`).FindString(joined)
	if text == "" {
		h.t.Fatalf("the README has no line `wirepaxos %s`", command)
	}
	var macs []string
	for _, r := range replicas {
		macs = append(macs, r.mac.String())
	}
	words := strings.NewReplacer("eth1", h.nic, "MAC1,MAC2,MAC3", strings.Join(macs, ","))
	return words.Replace(text)
}

// tune runs the README's line that tunes the NIC, and undoes it at the end of the test.
func (h *host) tune() string { return h.tuneWith(h.line("nic tune")) }

// tuneWith is tune with any line.
func (h *host) tuneWith(line string) string {
	h.t.Cleanup(func() {
		o := niccommands.Options{Dirs: niccommands.DefaultDirs(), Logf: h.t.Logf}
		h.inside(func() { must(h.t, niccommands.Restore(o, h.nic)) })
	})
	said := h.run(line)
	h.awaitCarrier()
	return said
}

func (h *host) deferral(queue int) (d time.Duration) {
	h.inside(func() { d = netdev.ReadDeferral(h.nic, queue) })
	return d
}

// expectPolling checks that a replica busy-polls the NAPI instance that serves its queue now.
func (h *host) expectPolling(replica *exec.Cmd) {
	t := h.t
	t.Helper()
	h.awaitWell()
	p := h.port()
	t.Logf("%s: %+v", h.nic, p.Counters)
	if p.BusyPoll != "prefer" || p.Mode != afxdp.ModeZeroCopy || p.RxSlow != 0 {
		t.Errorf("%s: %+v", h.nic, p)
	}
	var queue netdev.Polling
	h.inside(func() { queue = netdev.ReadPolling(h.nic, h.link().Attrs().Index, 0) })
	withXDPSocket(t, replica.Process.Pid, func(fd int) {
		id, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
		if err != nil || id != queue.RxNAPI || id != queue.TxNAPI {
			t.Errorf("%s: the socket polls %d (%v), and the queue is %+v", h.nic, id, err, queue)
		}
	})
	if h.deferral(0) == 0 || h.deferral(1) != 0 {
		t.Errorf("%s: queue 0 is deferred by %v, queue 1 by %v", h.nic, h.deferral(0),
			h.deferral(1))
	}
}

// The README's lines for a NIC run as they are printed, and the replicas busy-poll.
func TestREADME(t *testing.T) {
	hosts := newHosts(t)
	replicas, client := hosts[:3], hosts[3]
	for _, h := range hosts {
		// All four loops share core 2 of one emulated machine, so they yield it, and the sweep is
		// short. TestRetune has a loop that spins.
		h.env = []string{"WIREPAXOS_IDLE=yield", "WIREPAXOS_STEPS=1", "WIREPAXOS_DURATION=5s"}
		h.tune()
	}
	client.inside(func() {
		table, err := niccommands.Indirection(client.nic)
		for i, queue := range table {
			if queue == 0 && i > 0 {
				t.Fatalf("IP traffic arrives on the loop's queue: %v", table)
			}
		}
		must(t, err)
	})
	var processes []*exec.Cmd
	for _, h := range replicas {
		processes = append(processes, h.start(h.line("replica", replicas...)))
	}
	measure := func() {
		replicas[0].awaitWell()
		replicas[0].run(replicas[0].line("admin status"))
		said := client.run(client.line("client", replicas...))
		if strings.Count(said, " prefer ") != len(hosts) {
			t.Errorf("the result does not say that all four loops busy-poll")
		}
		for i, h := range replicas {
			h.expectPolling(processes[i])
		}
	}
	measure()
	client.run(client.line("bench report"))
	for _, h := range replicas {
		h.inside(func() {
			must(t, netlink.LinkSetDown(h.link()))
			must(t, netlink.LinkSetUp(h.link()))
		})
		h.awaitCarrier()
	}
	measure()
}

// Nothing is deferred for a queue that cannot be polled, and a deferral follows the loop.
func TestRetune(t *testing.T) {
	h := newHosts(t)[0]
	const split = "with fewer than 5 queues"
	said := h.run(h.line("nic tune") + " --queues 1")
	if !strings.Contains(said, split) || h.deferral(netdev.AnyQueue) != 0 {
		t.Errorf("one queue is deferred by %v", h.deferral(netdev.AnyQueue))
	}
	h.awaitCarrier()
	doctor := strings.Replace(h.line("replica", h), "replica", "doctor", 1)
	if !strings.Contains(strings.Join(strings.Fields(h.run(doctor)), " "), split) {
		t.Error("doctor does not foresee that one queue cannot be polled")
	}
	h.tune()
	replica := h.start(h.line("replica", h) + " --idle block")
	h.awaitWell()
	if p := h.port(); p.BusyPoll != "without effect" || h.deferral(netdev.AnyQueue) != 0 {
		t.Errorf("a loop that sleeps is deferred by %v: %+v", h.deferral(netdev.AnyQueue), p)
	}
	must(t, replica.Process.Signal(syscall.SIGTERM))
	must(t, replica.Wait())
	h.expectPolling(h.start(h.line("replica", h)))
}

// runOnTwoCores runs the README's lines for a replica and a client, with more flags. The guest has
// two cores, so the loops take core 1, as the manual says for one machine. It returns what the
// client and `admin status` print, each on one line.
func runOnTwoCores(replica, client *host, flags string) (result, status string) {
	for _, h := range []*host{replica, client} {
		h.tune()
		if h.deferral(0) == 0 {
			h.t.Errorf("%s: `nic tune` defers nothing, although copy mode can poll", h.nic)
		}
	}
	onCoreOne := strings.NewReplacer("--core 2", "--core 1").Replace
	replica.start(onCoreOne(replica.line("replica", replica)) + flags)
	replica.awaitWell()
	result = client.run(onCoreOne(client.line("client", replica)) + " --steps 1" + flags)
	status = replica.run(replica.line("admin status"))
	return strings.Join(strings.Fields(result), " "), strings.Join(strings.Fields(status), " ")
}

// On the virtio_net module the README's lines busy-poll in copy mode, and say why they copy.
func TestREADMEInCopyMode(t *testing.T) {
	hosts := newHosts(t)
	replica, client := hosts[0], hosts[1]
	for _, h := range hosts { // a loop that spins would keep the other from polling
		h.env = []string{"WIREPAXOS_IDLE=yield"}
	}
	result, _ := runOnTwoCores(replica, client, "")
	expect(t, result, moduleBug)
	p := replica.port()
	deferral := replica.deferral(0)
	if p.BusyPoll != "prefer" || p.Mode != afxdp.ModeCopy || deferral == 0 {
		t.Errorf("deferred by %v: %+v", deferral, p)
	}
}

// With forced zero-copy on virtio_net, the loops end the deferral and say why they do not poll.
func TestREADMEWithoutPolling(t *testing.T) {
	const cause = "sends in another NAPI instance"
	hosts := newHosts(t)
	replica, client := hosts[0], hosts[1]
	result, status := runOnTwoCores(replica, client, " --mode zerocopy")
	expect(t, result, cause)
	expect(t, status, cause)
	p := replica.port()
	deferral := replica.deferral(netdev.AnyQueue)
	if p.BusyPoll != "without effect" || p.Mode != afxdp.ModeZeroCopy || deferral != 0 {
		t.Errorf("deferred by %v: %+v", deferral, p)
	}
}
