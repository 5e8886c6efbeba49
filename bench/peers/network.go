package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/ports"
)

// network is where the nodes and the client run: each on a host of a lab, or all on the loopback.
type network struct {
	lab *netlab.Lab // nil: the loopback
	// of each node: where the others reach it, and where the client does
	addresses, fronts []string
	releases          []func() // of the ports on the loopback
}

// clientID is the number of the client's host. Those of the nodes begin with 1.
func (n *network) clientID() int { return len(n.addresses) + 1 }

// newNetwork builds the lab that rig does for its replicas, or none if the MTU is 0.
func newNetwork(ctx context.Context, cfg *runConfig) (*network, error) {
	nodes, mtu, links := cfg.nodes, cfg.mtu, cfg.links
	if mtu == 0 {
		return onLoopback(nodes)
	}
	spec := netlab.Spec{Name: fmt.Sprintf("peers%d", os.Getpid()), MTU: mtu, Bridge: links == nil,
		Segmented: cfg.segmented}
	for id := 1; id <= nodes+1; id++ {
		spec.Hosts = append(spec.Hosts, netlab.HostSpec{Name: hostName(id)})
	}
	lab, err := netlab.Up(ctx, spec)
	if err != nil {
		return nil, err
	}
	n := &network{lab: lab}
	for _, h := range lab.Hosts()[:nodes] {
		n.addresses = append(n.addresses, h.IP.String()+":7471")
		n.fronts = append(n.fronts, h.IP.String()+":7472")
	}
	for _, h := range lab.Hosts() {
		if err := lab.Do(h.Name, unpaced); err != nil {
			return nil, errors.Join(err, lab.Down())
		}
	}
	if links != nil {
		if err := links.Set(lab); err != nil {
			return nil, errors.Join(err, lab.Down())
		}
	}
	return n, nil
}

// unpaced chooses Reno in the thread's namespace, which every kernel allows. These links lose
// nothing, and where the machine's default is BBR, its pacing would slow TCP down.
func unpaced() error {
	return os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte("reno"), 0)
}

func hostName(id int) string { return fmt.Sprintf("h%d", id) }

// onLoopback reserves ports of 127.0.0.1 until the network is closed.
func onLoopback(nodes int) (*network, error) {
	n := &network{}
	for range nodes {
		port, release, err := ports.Reserve()
		if err != nil {
			return nil, errors.Join(err, n.close())
		}
		n.releases = append(n.releases, release)
		n.addresses = append(n.addresses, fmt.Sprint("127.0.0.1:", port))
		n.fronts = append(n.fronts, fmt.Sprint("127.0.0.1:", port+1))
	}
	return n, nil
}

// start starts a program on a host. The kernel kills it if this process dies.
func (n *network) start(id int, cmd *exec.Cmd) (*rig.Child, error) {
	c := &rig.Child{Name: fmt.Sprintf("node %d", id)}
	if id == n.clientID() {
		c.Name = "the client"
	}
	return c, c.Start(cmd, n.lab, hostName(id))
}

func (n *network) close() error {
	for _, release := range n.releases {
		release()
	}
	if n.lab == nil {
		return nil
	}
	return n.lab.Down()
}

// config describes a run of a system.
func (c *runConfig) config(system, storage string) bench.Config {
	config := bench.Config{
		System: system, Transport: "tcp", Storage: storage, Layout: rig.LayoutReplicas,
		Nice: dataplane.Nice(), Acceptors: c.nodes, Proposers: c.nodes, Learners: c.nodes,
		Groups: 1, Sealed: c.encrypted, Encrypted: c.encrypted,
		Clients: 1, Outstanding: c.Outstanding, ValueSize: c.Size, Driver: "loopback", WireHops: 4,
	}
	if c.Rate > 0 {
		config.RatePerS, config.Arrivals, config.Outstanding = c.Rate, bench.ArrivalsPoisson, 0
	}
	if c.mtu != 0 {
		config.Driver, config.Joined, config.MTU = "veth", bench.JoinedByBridge, c.mtu
		config.Segmented = c.segmented
	}
	if c.links != nil {
		config.Joined, config.MTU = "", 0
	}
	return config
}
