package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

const (
	nodeSocket     = "/run/wirepaxos/node-1/control"
	filesPage      = "../../docs/cluster-files.md"
	operationsPage = "../../docs/operations.md"

	installLines = 11 // the commands below "Installing plain replicas"
)

// do runs lines of the runbook on a machine, and does what systemd would do. It returns their
// output.
func (m *machines) do(id int, lines ...string) (out string) {
	m.t.Helper()
	for _, line := range lines {
		line = strings.TrimPrefix(forNode(line, id), "sudo -u wirepaxos ") // that user is root here
		words := strings.Fields(line)
		unit := words[len(words)-1]
		switch {
		case words[0] == "apt", strings.HasPrefix(unit, "wirepaxos-nic"): // nodes are root here
		case words[0] != "systemctl":
			out += m.sh(id, line)
		case words[1] == "disable", words[1] == "stop":
			must(m.t, m.end(unit, syscall.SIGTERM))
		default:
			must(m.t, m.end(unit, syscall.SIGTERM))
			m.startUnit(id, unit)
		}
	}
	return out
}

// install installs plain replicas on three machines, and returns the line of a client.
func (m *machines) install() string {
	lines := manualLines(m.t, filesPage, "## Installing plain replicas", installLines)
	m.do(1, lines[2])
	for id := 1; id <= 3; id++ {
		m.giveKey(id)
		m.do(id, lines[0], lines[1], lines[3], lines[4], lines[5], lines[6], lines[7])
	}
	m.insist(lines[8])
	m.vote(nodeSocket, 1, 2, 3)
	m.do(1, lines[9])
	return strings.Replace(lines[10], "client4.key", m.path(1, "home/client4.key"), 1)
}

// giveKey copies the key of machine 1 to a machine, and creates the key's owner there.
func (m *machines) giveKey(id int) {
	m.sh(id, "echo wirepaxos:x:0:0::/:/bin/sh > /etc/passwd")
	if id != 1 {
		run(m.t, "cp", "-a", m.path(1, "etc/wirepaxos/cluster.key"), m.path(id, "etc/wirepaxos"))
	}
}

// handOver makes a node the leader.
func (m *machines) handOver(to int) {
	m.t.Helper()
	m.eventually(fmt.Sprintf("node %d leads", to), func() bool {
		_, _ = m.try(1, fmt.Sprint("wirepaxos admin handover ", nodeSocket, " ", to))
		return m.leader(nodeSocket, to) == to
	})
}

// insist repeats an admin command on machine 1, since the leader may change meanwhile.
func (m *machines) insist(line string) (out string) {
	m.t.Helper()
	m.eventually(line, func() bool {
		var err error
		out, err = m.try(1, line)
		return err == nil
	})
	return out
}

// join runs a command that adds a machine, and starts that machine with the printed list.
func (m *machines) join(id int, add, start string) {
	m.t.Helper()
	_, flags, _ := strings.Cut(m.insist(add), "--peers ")
	list, _, _ := strings.Cut(flags, " ")
	m.giveKey(id)
	m.do(id, "echo WIREPAXOS_PEERS="+list+" > /etc/wirepaxos/node-1.env",
		"echo WIREPAXOS_KEY=/etc/wirepaxos/cluster.key >> /etc/wirepaxos/node-1.env",
		strings.Replace(start, "@4", "@1", 1))
}

// A cluster is installed, grows, shrinks and replaces a machine as the runbook says, while client 4
// submits values.
func TestLongGrowAndShrink(t *testing.T) {
	tier.Long(t)
	m := newMachines(t, "grow", 7, netlab.HostSpec{})
	client := m.install() + " --duration 1h --rate 200 --control /run/client"
	m.start(7, "", client)
	goesOn := func() {
		t.Helper()
		delivered := func() uint64 {
			if all := m.status(7, "/run/client").Clients; len(all) > 0 {
				return all[0].Counters.Delivered
			}
			return 0
		}
		from := delivered()
		m.eventually("values go on", func() bool { return delivered() > from+20 })
	}
	goesOn()

	grow := manualLines(t, operationsPage, "## Growing from three to five", 3)
	for id := 4; id <= 5; id++ {
		m.join(id, asNode(grow[id-4]), asNode(grow[2]))
	}
	m.vote(nodeSocket, 1, 2, 3, 4, 5)
	m.handOver(5)
	m.do(1, "systemctl disable wirepaxos@1")
	m.do(3, "systemctl disable wirepaxos@1") // a majority needs both new nodes
	goesOn()
	m.do(1, "systemctl start wirepaxos@1")
	m.do(3, "systemctl start wirepaxos@1")
	m.vote(nodeSocket, 1, 2, 3, 4, 5)

	remove := manualLines(t, operationsPage, "## Removing a node", 2)
	m.insist(asNode(remove[0]))
	m.vote(nodeSocket, 1, 3, 4, 5)
	m.do(2, asNode(remove[1]))
	goesOn()

	replace := asNode(manualLines(t, operationsPage, "## A replaced machine", 1)[0])
	m.join(6, strings.Replace(replace, "2 MAC4", "3 MAC6", 1), asNode(grow[2]))
	m.vote(nodeSocket, 1, 4, 5, 6)
	goesOn()
	m.sh(2, "wirepaxos client --interface eth1 --peers MAC1,MAC4,MAC5 --id 5 "+
		"--key /etc/wirepaxos/cluster.key")
}

// A store is refused on the queue of a node, and runs beside it as the runbook says. A cluster
// changes from its list to the equivalent file.
func TestLongTwoServicesAndAFile(t *testing.T) {
	tier.Long(t)
	m := newMachines(t, "share", 3, netlab.HostSpec{Queues: 2,
		Steer: []netlab.Rule{{Offset: 12, Bytes: []byte{0x88, 0xB6}, Queue: 1}}})
	m.install()
	out, err := m.try(1, "paxoskv serve --peers MAC1,MAC2,MAC3 --key /etc/wirepaxos/cluster.key")
	if err == nil || !strings.Contains(out, "queue 0") {
		t.Errorf("a store on the queue of a node: %v\n%s", err, out)
	}
	lines := manualLines(t, nicPage, "## Two services on one NIC", 6)
	for id := 1; id <= 3; id++ {
		m.sh(id, "cp -a /etc/wirepaxos/cluster.key /etc/wirepaxos/paxoskv.key")
		m.do(id, lines[1:]...) // the lab's switch steers, as a veth has no rules
	}
	m.insist("paxoskv admin bootstrap")
	m.expect(1, "SET k v", "+OK")

	cluster := m.status(1, nodeSocket).Cluster
	m.do(1, manualLines(t, filesPage, "## A cluster file", 4)[0],
		"sed -i /_PEERS=/d /etc/wirepaxos/node-1.env", "systemctl restart wirepaxos@1")
	m.vote(nodeSocket, 1, 2, 3)
	if now := m.status(1, nodeSocket).Cluster; now != cluster {
		t.Errorf("with the file node 1 is in cluster %v, not %v", now, cluster)
	}
}

// Three replicas form a cluster from a file that names their identities, without a bootstrap.
func TestLongFileWithIdentities(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, filesPage, "## A cluster file", 4)[1:]
	m := newMachines(t, "ident", 3, netlab.HostSpec{})
	t.Parallel()
	m.do(1, lines[1], "wirepaxos key new /etc/wirepaxos/cluster.key")
	file := m.sh(1, "cat /etc/wirepaxos/cluster.toml")
	for id := 1; id <= 3; id++ {
		identity := identityLine.FindString(m.do(id, lines[0]))
		file = strings.Replace(file, "# identity", identity+" #", 1)
		file = replaceOnce(t, file, fmt.Sprint("02:00:00:00:00:0", id), fmt.Sprint("MAC", id))
	}
	for id := 1; id <= 3; id++ {
		m.giveKey(id)
		m.do(id, writeFile("/etc/wirepaxos/cluster.toml", file), lines[2],
			"echo WIREPAXOS_KEY=/etc/wirepaxos/cluster.key > /etc/wirepaxos/node-1.env",
			"systemctl start wirepaxos@1")
	}
	m.vote(nodeSocket, 1, 2, 3)
}

// Machine 4 takes the name of machine 2, which needs no command, no key and no restart.
func TestLongReplacedMachine(t *testing.T) {
	tier.Long(t)
	m := newMachines(t, "swap", 4, netlab.HostSpec{})
	t.Parallel()
	const list = `printf '%s\n' WIREPAXOS_PEERS=kv1.example,kv2.example,kv3.example ` +
		"WIREPAXOS_INSECURE=true > /etc/wirepaxos/node-1.env"
	for id := 1; id <= 3; id++ {
		m.do(id, list, "systemctl start wirepaxos@1")
	}
	m.insist("wirepaxos admin bootstrap")
	m.vote(nodeSocket, 1, 2, 3)
	before := m.status(2, nodeSocket)
	_ = m.end("wirepaxos@2", syscall.SIGKILL)
	for id := 1; id <= 4; id++ {
		m.sh(id, "sed -i '/kv2/d; s/kv4/kv2/' /etc/hosts")
	}
	m.do(4, forNode(list, 2), "systemctl start wirepaxos@2")
	m.eventually("the new machine votes", func() bool {
		s := m.status(4, forNode(nodeSocket, 2))
		return s.Cluster == before.Cluster && s.Acceptors[0].Why == "" &&
			s.Acceptors[0].Seat > before.Acceptors[0].Seat
	})
}
