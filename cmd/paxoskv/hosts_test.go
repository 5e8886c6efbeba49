package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/cmd/paxoskv/internal/local"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/vethtest"
)

// onOwnMachine moves the test's goroutine to a network namespace with the address 192.0.2.1. It
// returns a file with the password "secret".
func onOwnMachine(t *testing.T) (passwordFile string) {
	vethtest.New(t, 1)
	address, err := netlink.ParseAddr("192.0.2.1/24")
	must(t, err)
	must(t, netlink.AddrAdd(vethtest.Link(t, vethtest.A), address))
	must(t, netlink.LinkSetUp(vethtest.Link(t, "lo")))
	passwordFile = filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(passwordFile, []byte("secret\n"), 0o600))
	return passwordFile
}

// awaitAgreedPrimary waits until a Sentinel names a master at 192.0.2.1 that the log has agreed on.
func awaitAgreedPrimary(t *testing.T, sentinel string) {
	await(t, "the master has the machine's address", func() bool {
		reply := ask(sentinel, "SENTINEL MASTER mymaster")
		return strings.Contains(reply, "192.0.2.1") && !strings.Contains(reply, "config-epoch $1 0")
	})
}

// Neither --listen nor the cluster file has an IP address, so the machine's is announced.
func TestAnnouncesTheMachine(t *testing.T) {
	tier.System(t)
	startAlone(t, "--password-file", onOwnMachine(t), "--listen", ":6379",
		"--sentinel-listen", ":26379")
	awaitAgreedPrimary(t, "127.0.0.1:26379")
}

func TestLocalBeyondTheLoopback(t *testing.T) {
	tier.System(t)
	l := startThree(t, 7001, t.TempDir(), "--password-file", onOwnMachine(t), "--host", "0.0.0.0")
	defer l.end()
	for i, r := range l.list().Replicas {
		if r.Addr != fmt.Sprint("192.0.2.1:", 7001+i) ||
			!strings.HasPrefix(ask(r.Addr, "GET a"), "-NOAUTH") || ask(r.Addr, "AUTH secret") != "+OK" {
			t.Errorf("replica %d does not take clients with the password at %s", r.ID, r.Addr)
		}
		awaitAgreedPrimary(t, r.Sentinel)
	}
}

// One direction of the link between the master and the leader is cut. The master can still read.
func TestPrimaryCutFromTheLeader(t *testing.T) {
	tier.System(t)
	t.Parallel()
	onOwnMachine(t)
	p := &processes{t: t, port: 7001, state: t.TempDir()}
	startThree(t, p.port, p.state).end() // its replicas talk through shared memory
	p.run(0, 1, 2)
	var all []local.Replica
	for i := range p.replicas {
		all = append(all, local.Replica{Addr: p.address(i), Sentinel: p.address(i)})
	}
	var primary, leader int
	await(t, "another replica than the primary leads", func() bool {
		primary, leader = agreed(t, all), slices.IndexFunc(all, leads)
		if leader == primary { // after an error the next round tries again
			_ = command("admin", "handover", p.control(leader), fmt.Sprint((leader+1)%3+1)).Run()
		}
		return leader >= 0 && leader != primary
	})
	dropUDP(t, uint16(17001+primary), uint16(17001+leader))
	await(t, "each Sentinel names a replica that takes writes", func() bool {
		return !slices.ContainsFunc(all, func(r local.Replica) bool {
			return ask(named(t, r.Sentinel), "SET a 1") != "+OK"
		})
	})
}

// dropUDP drops the packets from one port to another. Call it only after onOwnMachine.
func dropUDP(t *testing.T, from, to uint16) {
	deliver, drop := netlink.NewRule(), netlink.NewRule()
	drop.Priority, drop.Type, drop.IPProto = 1, syscall.RTN_UNREACHABLE, syscall.IPPROTO_UDP
	drop.Sport, drop.Dport = netlink.NewRulePortRange(from, from), netlink.NewRulePortRange(to, to)
	if err := netlink.RuleAdd(drop); err != nil {
		t.Skipf("this kernel has no routing rules for ports: %v", err)
	}
	deliver.Priority, deliver.Table = 2, syscall.RT_TABLE_LOCAL
	must(t, netlink.RuleAdd(deliver))
	deliver.Priority = 0 // the kernel's own rule, which precedes all others
	must(t, netlink.RuleDel(deliver))
}

func TestLocalhostAsIPv6(t *testing.T) {
	tier.System(t)
	t.Parallel()
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("needs IPv6: ", err)
	}
	l.Close()
	address, _ := startAlone(t)
	await(t, "it answers on ::1", func() bool {
		return ask(strings.Replace(address, "127.0.0.1", "[::1]", 1), "PING") == "+PONG"
	})
}
