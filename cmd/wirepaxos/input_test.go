package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// refused runs the program with arguments that it must refuse: one line, with all of these words,
// status 2, nothing left.
func refused(t *testing.T, args []string, words ...string) {
	t.Helper()
	p := begin(t, args...)
	p.refuses(words...)
}

func (p *program) refuses(words ...string) {
	p.t.Helper()
	status, stderr := p.status(), p.Stderr.String()
	p.leavesNothing()
	// A wait for a queue is announced before its error, if the kernel says who holds it.
	if first, rest, _ := strings.Cut(stderr, "\n"); strings.Contains(first, "is tried for up to") {
		stderr = rest
	}
	if status != 2 || strings.Count(stderr, "\n") != 1 ||
		!strings.HasPrefix(stderr, "wirepaxos: ") {
		p.t.Errorf("%v: status %d: %q", p.Cmd.Args[1:], status, stderr)
	}
	for _, word := range words {
		if !strings.Contains(stderr, word) {
			p.t.Errorf("%v: %q is missing in %q", p.Cmd.Args[1:], word, stderr)
		}
	}
}

// file writes a cluster file into a directory of the test's.
func file(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(shortDir(t), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// loopbackFile is a cluster over UDP on 127.0.0.1: acceptors 1 to 3, proposer 4, learner 5, client
// 6, one process each.
func loopbackFile(t *testing.T) string {
	t.Helper()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	return file(t, "cluster.toml", string(b.File.Encode()))
}

// badFlags are commands that cannot run, and words of the one line that says why.
var badFlags = []struct {
	args  string
	words []string
}{
	{"--nonsense", []string{"unknown flag: --nonsense", "wirepaxos help"}},
	{"nonsense", []string{`unknown command "nonsense"`, "wirepaxos help"}},
	{"demoo", []string{`unknown command "demoo": did you mean ` + "`wirepaxos demo`?"}},
	{"admin members lst SOCKET", []string{"`wirepaxos admin members list`?"}},
	{"cluster new cluster.toml", []string{"`wirepaxos cluster new --local 3 > cluster.toml`"}},
	{"cluster recover --from GOOD", []string{"--state is missing"}},
	{"cluster recover --state .", []string{"no founded.toml", "--from", "--out"}},
	{"cluster recover --state nowhere", []string{"nowhere cannot be read"}},
	{"cluster recover --state . --keep 0", []string{"--keep 0"}},
	{"status a b", []string{"`wirepaxos status [SOCKET] [flags]`", "such as `wirepaxos status`"}},
	{"admin verify http://127.0.0.1:1", []string{"is a URL", "needs a control socket"}},
	{"admin members remove 2 3", []string{"2 is no socket", "a command of its own"}},
	{"admin members add 4 ./node1.sock", []string{"the socket comes before the node"}},
	{"admin status a.sock --id 2", []string{"--id 2 and a.sock", "leave one out"}},
	{"key new GOOD", []string{"cluster.toml", "file exists", "name another"}},
	{"lab nonsense", []string{`unknown command "nonsense"`, "help lab"}},
	{"cluster nonsense", []string{`unknown command "nonsense"`, "help cluster"}},
	{"demo --rtt 2s", []string{"--rtt 2s", "0 to 1s"}},
	{"demo --link-rate 100", []string{"--link-rate", "such as 20Mbit"}},
	{"demo --link-queue deep", []string{"--link-queue deep", "add --link-rate"}},
	{"demo --path-mtu 9000", []string{"--path-mtu 9000", "576 to 1500"}},
	{"demo --link-node 3", []string{"--link-node 3", "--rtt"}},
	{"bench links --rows far", []string{"--rows far", "rtt, failover, repeats"}},
	{"bench links --transport mem", []string{"--transport mem", "afxdp or udp"}},
	{"demo extra", []string{`"extra"`}},
	{"demo --transport carrier-pigeon", []string{"carrier-pigeon", "afxdp, udp or mem"}},
	{"demo --transport mem --layout heap", []string{"--layout heap", "packed"}},
	{"demo --transport mem --link token-ring", []string{"token-ring"}},
	{"demo --transport mem --batch sometimes", []string{"sometimes"}},
	{"demo --transport mem --idle never", []string{"never"}},
	{"demo --transport udp --layout shared-nic", []string{"shared-nic", "transport afxdp"}},
	{"demo --acceptors 0", []string{"--acceptors 0", "1 to 7"}},
	{"demo --acceptors 8", []string{"--acceptors 8", "1 to 7"}},
	{"demo --size 0", []string{"--size 0"}},
	{"demo --outstanding 1025", []string{"--outstanding 1025", "1 to 1024"}},
	{"demo --rate 0", []string{"--rate 0", "over 0"}},
	{"demo --rate NaN", []string{"--rate NaN", "over 0"}},
	{"demo --rate 1e9", []string{"--rate 1e+09", "at most 100000000"}},
	{"demo --rate 10 --arrivals often", []string{"often", "poisson or constant"}},
	{"demo --arrivals constant", []string{"--arrivals", "--rate"}},
	{"demo --rate 10 --outstanding 1025", []string{"--outstanding 1025", "1 to 1024"}},
	{"demo --clients 0", []string{"--clients 0"}},
	{"demo --duration -1s", []string{"--duration -1s"}},
	{"demo --drop 1.5", []string{"--drop 1.5"}},
	{"demo --transport mem --drop 0.1", []string{"--drop", "transport afxdp or udp"}},
	{"client --config GOOD --id 6 --take-over", []string{"--take-over", "--session-file"}},
	{"client --config GOOD --id 6 --session-file GOOD",
		[]string{"--session-file", "not of this cluster"}},
	{"client --config GOOD --id 6 --clients 16385", []string{"--clients 16385"}},
	{"demo --layout process-per-role --kill-leader-every 1s", []string{"--kill-leader-every 1s",
		"--proposers 1", "--proposers 3"}},
	{"demo --layout process-per-role --pause-leader-every 1s",
		[]string{"--pause-leader-every 1s", "--proposers 1"}},
	{"demo --proposers 3 --kill-leader-every 9s --transport mem",
		[]string{"--transport mem", "one process", "afxdp or udp"}},
	{"demo --proposers 3 --kill-leader-every 9s --layout packed",
		[]string{"--layout packed", "--layout replicas"}},
	{"demo --acceptors 2 --kill-leader-every 9s",
		[]string{"--kill-leader-every 9s", "--acceptors 2", "no majority", "--acceptors 3"}},
	{"demo --proposers 3 --kill-leader-every 500ms --leader-timeout 50ms",
		[]string{"--kill-leader-every 500ms", "700ms", "50ms", "--leader-timeout"}},
	{"demo --proposers 3 --kill-leader-every -1s", []string{"--kill-leader-every -1s"}},
	{"demo --proposers 3 --kill-leader-every 9s --duration 5s", []string{"9s", "--duration"}},
	{"demo --storage disk", []string{"--storage disk", "memory or wal"}},
	{"demo --kill-acceptor-every 1s --acceptors 2", []string{"--kill-acceptor-every 1s",
		"--acceptors 2", "no majority", "--acceptors 3"}},
	{"demo --kill-all-every 1s", []string{"--kill-all-every 1s", "--storage memory",
		"--storage wal"}},
	{"demo --hang-disk-every 1s", []string{"--hang-disk-every 1s", "--storage wal"}},
	{"lab up --spares 5", []string{"--spares 5", "0 to 4"}},
	{"admin members replace 1", []string{"at least 2 arg", "members replace 2 kv5"}},
	{"admin members replace a.sock 1", []string{"a.sock is a socket", "a node is missing"}},
	{"demo --storage wal --kill-acceptor-every 1s --transport mem",
		[]string{"--transport mem", "one process", "afxdp or udp"}},
	{"demo --storage wal --kill-acceptor-every 1s --layout proposers-apart",
		[]string{"--layout proposers-apart", "--layout replicas"}},
	{"demo --storage wal --kill-acceptor-every -1s", []string{"--kill-acceptor-every -1s"}},
	{"demo --storage wal --kill-acceptor-every 1s --groups 2",
		[]string{"--groups 2", "--kill-acceptor-every"}},
	{"demo --transport udp --leader-timeout 1ms --heartbeat 5ms", []string{"leader", "1ms", "5ms"}},
	{"demo --leader-timeout 0", []string{"--leader-timeout 0s", "positive"}},
	{"bench nonsense", []string{`unknown command "nonsense"`, "help bench"}},
	{"bench failover extra", []string{`"extra"`}},
	{"bench failover --kills 0", []string{"--kills 0", "1 to"}},
	{"bench failover --proposers 1", []string{"--proposers 1", "--proposers 3"}},
	{"bench failover --transport mem", []string{"--transport mem", "afxdp or udp"}},
	{"bench failover --layout packed", []string{"--layout packed", "proposers-apart"}},
	{"bench loss --layout shared-nic", []string{"--layout shared-nic", "transport afxdp"}},
	{"bench failover --leader-timeout 800ms", []string{"--leader-timeout 800ms", "500ms"}},
	{"bench failover --outstanding 0", []string{"--outstanding 0"}},
	{"bench core --size 7", []string{"--size 7", "8 to 65536"}},
	{"bench core --key maybe", []string{"--key maybe", "yes, no or both"}},
	{"bench core --outstanding 0", []string{"--outstanding 0", "1 to 1024"}},
	{"bench core --mtu 100", []string{"--mtu 100", "1280 to 9000"}},
	{"bench core --rounds 0", []string{"--rounds 0", "1 to"}},
	{"bench echo --transport pigeon", []string{"--transport pigeon", "afxdp, udp or mem"}},
	{"bench echo --link token-ring", []string{"token-ring", "ethernet or udp4"}},
	{"bench echo --layout shared-nic", []string{"shared-nic", "--transport mem"}},
	{"bench echo --layout heap", []string{"--layout heap", "packed"}},
	{"bench echo --idle never", []string{"--idle never", "spin"}},
	{"bench echo --size 0", []string{"--size 0"}},
	{"bench echo --under-way 1025", []string{"--under-way 1025", "1 to 1024"}},
	{"bench echo --duration 1ms", []string{"--duration 1ms", "10ms"}},
	{"demo --floor --layout shared-nic", []string{"--floor", "shared-nic"}},
	{"acceptor --config GOOD --state-dir STATE", []string{"--id is missing"}},
	{"acceptor --config GOOD --log xml", []string{"--log xml", "text or json"}},
	{"acceptor --config GOOD --state-dir STATE --id 1 --key /nonexistent/k",
		[]string{"/nonexistent/k", "copy the cluster's key"}},
	{"acceptor --config GOOD --state-dir STATE --id x", []string{"--id x", "number"}},
	{"acceptor --config GOOD --state-dir STATE --id 9", []string{"cluster.toml", "9"}},
	{"acceptor --config GOOD --state-dir STATE --id 4", []string{"cluster.toml", "4", "acceptor"}},
	{"acceptor --config GOOD --state-dir STATE --id 1,2", []string{"1", "2", "endpoint"}},
	{"acceptor --config /nonexistent/cluster.toml --id 1", []string{"/nonexistent/cluster.toml"}},
	{"acceptor --config GOOD --id 1 --state-dir /proc/none", []string{"/proc/none",
		"--state-dir"}},
	{"acceptor --config GOOD --id 1 --state-dir /proc", []string{"/proc"}},
	{"proposer --config GOOD --id 4 --state-dir /proc", []string{"/proc"}},
	{"acceptor --config GOOD --id 1 --state-dir STATE --control /nonexistent/s",
		[]string{"/nonexistent/s"}},
	{"acceptor --config GOOD --id 1 --state-dir STATE --core 4000", []string{"core 4000"}},
	{"acceptor --config GOOD --id 1 --state-dir STATE --idle never", []string{"never"}},
	{"acceptor --config GOOD --id 1 --state-dir STATE --node learner",
		[]string{"--node learner", "ROLE@"}},
	{"client --config GOOD --id 6 --size 1369", []string{"1369", "at most 1324", "max_value"}},
	{"client --config GOOD --id 6 --size 65537", []string{"--size 65537", "at most 65536"}},
	{"client --config LARGE --id 6 --size 5001", []string{"5001", "at most 5000", "max_value"}},
	{"client --config GOOD --id 6 --proposer 1", []string{"1", "proposer"}},
	{"status /nonexistent/s", []string{"/nonexistent/s", "running"}},
	{"cluster check /nonexistent/c", []string{"/nonexistent/c"}},
}

func TestBadFlags(t *testing.T) {
	tier.System(t)
	t.Parallel()
	good, state := loopbackFile(t), shortDir(t)
	text, err := os.ReadFile(good)
	if err != nil {
		t.Fatal(err)
	}
	large := file(t, "cluster.toml", strings.Replace(string(text), "max_value   = 0",
		"max_value   = 5000", 1))
	for _, c := range badFlags {
		t.Run(c.args, func(t *testing.T) {
			refused(t, strings.Fields(strings.NewReplacer("GOOD", good, "LARGE", large, "STATE",
				state).Replace(c.args)), c.words...)
		})
	}
}

// Every mistake in a cluster file is told with its line, whichever the dialect.
func TestBadClusterFiles(t *testing.T) {
	tier.System(t)
	t.Parallel()
	good, err := os.ReadFile(loopbackFile(t))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Count(string(good), "\n")
	for _, c := range []struct {
		name, text string
		words      []string
	}{
		{"cluster.toml", string(good) + "colour = \"red\"\n",
			[]string{fmt.Sprintf("cluster.toml:%d", lines+1), "colour"}},
		{"cluster.toml", string(good) + "[[node\n",
			[]string{fmt.Sprintf("cluster.toml:%d", lines+1)}},
		{"cluster.toml", string(good) +
			"[[node]]\nid = 1\nroles = [\"learner\"]\nip = \"127.0.0.1\"\nport = 9\n",
			[]string{"cluster.toml:", "1"}},
		{"cluster.toml", string(good) + "[[node]]\nid = 30\nroles = [\"king\"]\n",
			[]string{"cluster.toml:", "king"}},
		{"paxos.conf", "acceptor 0 127.0.0.1 8800\nproposer 0 127.0.0.1\n",
			[]string{"paxos.conf:2"}},
		{"paxos.conf", "acceptor 0 aa:bb:cc:dd:ee:01\nproposer 0 aa:bb:cc:dd:ee\n",
			[]string{"paxos.conf:2"}},
	} {
		path := file(t, c.name, c.text)
		refused(t, []string{"cluster", "check", path}, c.words...)
		refused(t, []string{"acceptor", "--config", path, "--id", "1", "--state-dir",
			shortDir(t)}, c.words...)
	}
}

// Nodes that cannot reach each other are refused at start.
func TestNoPath(t *testing.T) {
	tier.System(t)
	for _, c := range []struct {
		transport cluster.Transport
		words     []string
	}{
		// within one host, and there are two
		{cluster.TransportMem, []string{"cluster.toml:", "host", "h1"}},
		// the link has no address to send to
		{cluster.TransportAFXDP, []string{"cluster.toml:", "node", "mac"}},
		{cluster.TransportUDP, []string{"cluster.toml:", "node", "ip"}},
	} {
		f := cluster.New()
		f.Transport = c.transport
		for id, roles := range []cluster.Roles{cluster.Acceptor, cluster.Proposer,
			cluster.Learner} {
			n := cluster.NewNode(uint16(id+1), roles)
			n.Endpoint, n.Host = fmt.Sprint("p", id), fmt.Sprint("h", id)
			f.Nodes = append(f.Nodes, n)
		}
		path := file(t, "cluster.toml", string(f.Encode()))
		refused(t, []string{"acceptor", "--config", path, "--id", "1", "--state-dir",
			shortDir(t)}, c.words...)
	}
}

// startIn starts the program on a host of a lab.
func (p *program) startIn(lab *netlab.Lab, host string) {
	p.t.Helper()
	q, err := lab.Start(host, p.Cmd)
	if err != nil {
		p.t.Fatal(err)
	}
	p.Follow(q.Wait)
	p.t.Cleanup(q.End)
}

// What is wrong with an interface or a queue is told, and a process that runs there is not
// disturbed.
func TestBadInterfaces(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	b.startAll()
	b.goesOn("the start")
	for _, c := range []struct {
		flags string
		stop  bool // the acceptor there, first
		words []string
	}{
		{flags: "--interface wp7", words: []string{"wp7", "ip link"}},
		{flags: "--queue 5", words: []string{"wp0", "queue 5", "ethtool"}},
		{flags: "", words: []string{"wp0", "queue 0", "stop the process that holds it"}},
		{flags: "--mode zerocopy", stop: true, words: []string{"wp0", "copy"}},
		{flags: "--interface down0", words: []string{"down0", "ip link set dev down0 up"}},
	} {
		t.Run(or(c.flags, "taken"), func(t *testing.T) {
			host := b.Hosts()[0].Name
			if c.stop {
				b.stop(1)
			}
			if strings.Contains(c.flags, "down0") {
				addDownLink(t, b.Lab, host)
			}
			args := []string{"acceptor", "--config", rig.FileIn(b.Dir), "--id", "1",
				"--state-dir", shortDir(t), "--insecure"}
			p := newProgram(t, append(args, strings.Fields(c.flags)...)...)
			p.startIn(b.Lab, host)
			p.refuses(c.words...)
		})
	}
	b.goesOn("all that")
	b.agree()
}

// addDownLink adds a veth pair that is down to a host of a lab; it goes with the lab's namespace.
func addDownLink(t *testing.T, lab *netlab.Lab, host string) {
	t.Helper()
	err := lab.Do(host, func() error {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = "down0"
		pair := netlink.NewVeth(attrs)
		pair.PeerName = "down1"
		return netlink.LinkAdd(pair)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// What this user cannot read is there all the same: nobody is told to recreate it, or to start it.
func TestUnreadable(t *testing.T) {
	tier.System(t)
	t.Parallel()
	path := file(t, "cluster.toml", "send plain\n") // in a directory of root's
	for args, wrong := range map[string]string{
		"key client --id 6": "key new", "cluster check": "cluster new", "status": "running?",
	} {
		p := asNobody(t, append(strings.Fields(args), path)...)
		p.Start()
		p.refuses(path, "permission denied")
		if strings.Contains(p.Stderr.String(), wrong) {
			t.Errorf("%s: %q", args, p.Stderr.String())
		}
	}
}
