//go:build system || long

package nictest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/bench"
	"wirepaxos/dataplane/netdev"
)

// overUDP returns the flags with which a replica on h and its client talk through the kernel.
func (h *host) overUDP() string {
	key := filepath.Join(h.runDir, "key")
	h.run("wirepaxos key new " + key)
	return fmt.Sprintf(" --peers %v --key %s --experiment --nice 0", h.ip, key)
}

// QEMU's igb counts nothing when its RX ring is full. So the client's TX ring overflows: the driver
// reclaims it only every 20 ms, and the qdisc before it holds two packets.
func TestOverflowingRingIsReported(t *testing.T) {
	hosts := newHosts(t)
	replica, client := hosts[0], hosts[1]
	client.tuneWith("wirepaxos nic tune " + client.nic +
		" --tx-ring 64 --defer-hard-irqs 100 --gro-flush-timeout 20ms")
	client.inside(func() {
		l := client.link()
		fifo := &netlink.GenericQdisc{QdiscType: "pfifo", // its limit is the interface's
			QdiscAttrs: netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_ROOT}}
		must(t, netlink.LinkSetTxQLen(l, 2))
		must(t, netlink.QdiscAdd(fifo))
		must(t, netlink.LinkSetTxQLen(l, l.Attrs().TxQLen))
	})
	flags := replica.overUDP() + " --set udp_segment=off"
	replica.start("wirepaxos replica" + flags)
	replica.awaitWell()
	said := client.run("wirepaxos client --id 2 --size 1000 --outstanding 256 --values 1000 " +
		"--warmup 0s --json run.json" + flags)
	expect(t, said, "The NIC or the kernel lost packets of client", "qdisc.dropped")
	var r bench.Report
	text, err := os.ReadFile(filepath.Join(client.runDir, "run.json"))
	must(t, err)
	must(t, json.Unmarshal(text, &r))
	if a := r.Nodes[0].Activity; a == nil || a.NIC == nil || a.NIC["qdisc.dropped"] > 0 {
		t.Errorf("the replica's ring is sound, but its figures are %+v", a)
	}
	fmt.Printf("figure drops %d\n", r.Nodes[1].Activity.NIC["qdisc.dropped"])
}

// QEMU's igb does not pad a short frame, and counts it as an error when it arrives.
func TestCountersOfTheDriverRise(t *testing.T) {
	hosts := newHosts(t)
	receiver, sender := hosts[0], hosts[1]
	tooShort := func() (n uint64) {
		receiver.inside(func() {
			faults, err := netdev.ReadFaults(receiver.nic)
			must(t, err)
			n = faults["rx_short_length_errors"]
		})
		return n
	}
	const frames = 50
	before := tooShort()
	frame := slices.Concat(receiver.mac, sender.mac, []byte{0x88, 0xb5}, make([]byte, 10))
	sender.inside(func() {
		send := rawSocket(t, sender.nic)
		for range frames {
			must(t, send(frame))
		}
	})
	waitFor(t, "the count of short frames", func() bool { return tooShort() >= before+frames })
	expect(t, receiver.run("wirepaxos doctor -i "+receiver.nic), receiver.nic+" pause frames")
}

// The kernel counts the packets that a socket has taken from the driver itself.
func TestUDPBusyPolls(t *testing.T) {
	hosts := newHosts(t)
	replica, client := hosts[0], hosts[1]
	replica.tuneWith(netdev.UDPDeferralCommand(replica.nic) + " --queues 1")
	flags := replica.overUDP()
	process := replica.start("wirepaxos replica --core 2 --busy-poll prefer" + flags)
	replica.awaitWell()
	client.run("wirepaxos client --id 2 --values 200 --warmup 0s" + flags)
	if p := replica.port(); p.BusyPoll != "prefer" {
		t.Errorf("the replica does not say that it busy-polls: %+v", p)
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/netstat", process.Process.Pid))
	must(t, err)
	lines := strings.Split(string(text), "\n") // the names of TcpExt, and their values
	polled := strings.Fields(lines[1])[slices.Index(strings.Fields(lines[0]), "BusyPollRxPackets")]
	fmt.Printf("figure polled %s\n", polled)
	if polled == "0" {
		t.Error("the replica's socket has polled no packet")
	}
}
