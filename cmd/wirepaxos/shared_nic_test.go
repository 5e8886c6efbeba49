package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/safchain/ethtool"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
)

// upLab builds a lab until the test ends, or until down is called.
func upLab(t *testing.T, name string, hosts ...netlab.HostSpec) (lab *netlab.Lab, down func()) {
	t.Helper()
	netlab.Need(t)
	lab, err := netlab.Up(context.Background(),
		netlab.Spec{Name: fmt.Sprint(name, os.Getpid()), Hosts: hosts})
	if err != nil {
		t.Fatal(err)
	}
	down = sync.OnceFunc(func() {
		if err := lab.Down(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(down)
	return lab, down
}

// sharingNodes have an acceptor, a proposer and a learner on three queues of host 0. While
// proposer 6 leads, each of them gets frames from another host all the time.
var sharingNodes = []struct {
	role        string
	host, queue int
}{
	{"acceptor", 0, 1}, {"proposer", 0, 2}, {"learner", 0, 3},
	{"acceptor", 1, 0}, {"acceptor", 2, 0}, {"proposer", 3, 0}, {"client", 4, 0},
}

func sharingHosts(rules []netlab.Rule) []netlab.HostSpec {
	return []netlab.HostSpec{{Name: "h0", Queues: 4, Steer: rules}, {Name: "h1"}, {Name: "h2"},
		{Name: "h3"}, {Name: "h4"}}
}

// sharingFile writes the cluster file of sharingNodes, whose ids count from 1.
func sharingFile(t *testing.T, lab *netlab.Lab, link string) string {
	text := fmt.Sprintf("cluster = \"0x%016x\"\ntransport = \"afxdp\"\nlink = %q\n",
		rand.Uint64()|1, link)
	for i, n := range sharingNodes {
		h := lab.Hosts()[n.host]
		text += fmt.Sprintf("[[node]]\nid = %d\nroles = [%q]\nmac = \"%v\"\nip = \"%v\"\n"+
			"interface = %q\nqueue = %d\nport = %d\n", i+1, n.role, h.MAC, h.IP, netlab.Interface,
			n.queue, 7471+n.queue)
	}
	return file(t, "cluster.toml", text)
}

// switchRules returns the rules of `nic steer --config` on host 0, for the lab's switch. A veth has
// no rules of its own.
func switchRules(t *testing.T, lab *netlab.Lab, path string) (rules []netlab.Rule) {
	const atUDPPort = 14 + 20 + 2
	f, _, err := cluster.Load(path)
	if err == nil {
		err = lab.Do("h0", func() error {
			all, _, err := host.SteeringRules(f, netlab.Interface)
			for _, r := range all {
				rules = append(rules, netlab.Rule{Offset: atUDPPort, Queue: r.Queue,
					Bytes: binary.BigEndian.AppendUint16(nil, r.UDPPort)})
			}
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func newSharing(t *testing.T, path string) *confCluster {
	return &confCluster{t: t, config: path, dir: shortDir(t), extra: []string{"--experiment",
		"--idle", "block", "--heartbeat", "10ms"}}
}

// startSharing starts some of sharingNodes.
func (c *confCluster) startSharing(lab *netlab.Lab, ids ...int) (all []*program) {
	for _, id := range ids {
		n := sharingNodes[id-1]
		all = append(all, c.start(lab, fmt.Sprint("h", n.host), n.role, fmt.Sprint(id)))
	}
	return all
}

// With the rules of `nic steer --config`, each role on a NIC receives on its own queue.
func TestRolesHaveAQueueEach(t *testing.T) {
	tier.System(t)
	t.Parallel()
	lab, down := upLab(t, "itqueues", sharingHosts(nil)...)
	rules := switchRules(t, lab, sharingFile(t, lab, "udp4"))
	down()
	lab, _ = upLab(t, "itqueues", sharingHosts(rules)...)
	c := newSharing(t, sharingFile(t, lab, "udp4"))
	c.delivers(c.startSharing(lab, 1, 3, 4, 5, 6, 7))
	c.delivers(c.startSharing(lab, 2))
	for i, n := range sharingNodes[:3] {
		var s control.Status
		socket := filepath.Join(c.dir, fmt.Sprint(n.role, i+1, ".sock"))
		eventually(t, "the "+n.role+" receives", func() bool {
			return control.Ask(socket, "status", &s) == nil && s.Ports[0].RxFrames > someValues
		}, func() string { return fmt.Sprintf("%+v", s.Ports) })
		port := s.Ports[0]
		if port.Queue != n.queue || port.RxSlow != 0 || s.Border.Forwarded != 0 {
			t.Errorf("the %s has %+v, and %+v", n.role, port, s.Border)
		}
		if byKernel := redirected(t, lab, n.queue); byKernel < port.RxFrames {
			t.Errorf("the %s has %d frames, and its queue %d", n.role, port.RxFrames, byKernel)
		}
	}
	if n := redirected(t, lab, 0); n != 0 {
		t.Errorf("queue 0 has given %d frames to a socket", n)
	}
}

// redirected returns the kernel's count of the packets that a queue of host 0 gave to a socket.
func redirected(t *testing.T, lab *netlab.Lab, queue int) (n uint64) {
	err := lab.Do("h0", func() error {
		all, err := ethtool.Stats(netlab.Interface)
		n = all[fmt.Sprintf("rx_queue_%d_xdp_redirect", queue)]
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Over raw Ethernet all commands and nodes agree on one rule, and say who forwards.
func TestRolesThatLookAlike(t *testing.T) {
	tier.System(t)
	t.Parallel()
	lab, _ := upLab(t, "italike", sharingHosts(nil)...)
	path := sharingFile(t, lab, "ethernet")
	const rule = "nic steer wp0 --ethertype 0x88B5 --queue 1"
	for command, words := range map[string][]string{
		"cluster check":               {rule, "gets its frames from node 1", `link = "udp4"`},
		"doctor --id 2 --config":      {"queue 2 of node 2 only sends", "node 1, which receives"},
		"nic steer wp0 --config":      {"node 1 receives all", "cannot steer by rules"},
		"nic steer lo --config":       {"no node has the MAC"},
		"nic steer wp0 --queue 1 -f":  {"[config queue]"},
		"nic steer wpx9 --dry-run -f": {`"wpx9" does not exist`},
	} {
		p := newProgram(t, append(strings.Fields(command), path)...)
		p.startIn(lab, "h0")
		p.status()
		for _, want := range words {
			if said := p.Stdout.String() + p.Stderr.String(); !strings.Contains(said, want) {
				t.Errorf("%s: %q is missing in:\n%s", command, want, said)
			}
		}
	}
	all := newSharing(t, path).startSharing(lab, 2, 3, 4, 5, 6)
	for _, p := range all[:2] { // no process reads queue 0, so they take the slow path
		eventually(t, "the advice", func() bool {
			return strings.Contains(p.Stderr.String(), "a veth cannot steer frames")
		}, p.Stderr.String)
	}
}

// One command on each machine runs the acceptor and the proposer that a paxos.conf puts there.
func TestConfWithTwoRolesOnAMachine(t *testing.T) {
	tier.System(t)
	t.Parallel()
	lab, _ := upLab(t, "ittwo", sharingHosts(nil)[1:]...)
	hosts, text := lab.Hosts(), ""
	for i := range 2 {
		text += fmt.Sprintf("acceptor %d %v\nproposer %[1]d %[2]v\n", i, hosts[i].MAC)
	}
	c := &confCluster{t: t, config: file(t, "paxos.conf", text), dir: shortDir(t), extra: []string{
		"--interface", netlab.Interface, "--node", fmt.Sprintf("learner@%v", hosts[2].MAC),
		"--node", fmt.Sprintf("client@%v", hosts[3].MAC), "--insecure",
	}}
	initialise(t, c.dir)
	var all []*program
	for i, p := range [][2]string{{"acceptor", "0"}, {"proposer", "1"}, {"learner", "49"},
		{"client", "50"}} {
		all = append(all, c.start(lab, hosts[i].Name, p[0], p[1]))
	}
	c.delivers(all)
	c.warned(all[0], "start only one of them")
}
