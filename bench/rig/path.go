package rig

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench/netlab"
	"wirepaxos/paxos/cluster"
)

const pathFlags = "--rtt, --link-rate and --path-mtu"

// maxRTT keeps a value's latency below the load's drain timeout.
const maxRTT = time.Second

// shaped reports whether a host is behind an emulated link.
func (c *Config) shaped() bool { return c.Path != netlab.Link{} }

func (c *Config) checkPath() error {
	mtu := cmp.Or(c.MTU, netlab.DefaultMTU)
	switch {
	case c.Path.RTT < 0 || c.Path.RTT > maxRTT:
		return fmt.Errorf("rtt %v: want 0 to %v", c.Path.RTT, maxRTT)
	case c.Path.MTU != 0 && (c.Path.MTU < LeastMTU || c.Path.MTU > mtu):
		return fmt.Errorf("path-mtu %d: want %d to %d", c.Path.MTU, LeastMTU, mtu)
	case c.Path.Deep && c.Path.Rate == 0:
		return errors.New("link-queue deep: only a link with a rate has a queue: add --link-rate")
	case c.PathNode != 0 && !c.shaped():
		return fmt.Errorf("link-node %d: describe its link with %s", c.PathNode, pathFlags)
	case c.shaped() && c.Transport == cluster.TransportMem:
		return fmt.Errorf("transport mem has no links for %s: use afxdp or udp", pathFlags)
	case c.shaped() && c.Stranger > 0:
		return fmt.Errorf("stranger: it cannot hear emulated links: leave out %s", pathFlags)
	}
	return nil
}

// setLinks gives the hosts the link of the configuration.
func (c *Cluster) setLinks() error {
	links := map[string]netlab.Link{}
	for _, p := range c.Processes {
		if c.Config.PathNode == 0 || slices.Contains(p.Nodes, uint16(c.Config.PathNode)) {
			links[p.Host] = c.Config.Path
		}
	}
	return c.Lab.SetLinks(links)
}

// Links describes the emulated links in a line, or returns "" if there are none.
func (c *Config) Links() string {
	var parts []string
	if c.Path.RTT > 0 {
		parts = append(parts, fmt.Sprintf("round trip %v", c.Path.RTT))
	}
	if c.Path.Rate > 0 {
		depth := map[bool]string{false: "shallow", true: "deep"}[c.Path.Deep]
		parts = append(parts, fmt.Sprintf("%g Mbit/s, %s queue", float64(c.Path.Rate)/1e6, depth))
	}
	if c.Path.MTU > 0 {
		parts = append(parts, fmt.Sprintf("path MTU %d", c.Path.MTU))
	}
	switch {
	case parts == nil:
		return ""
	case c.PathNode != 0:
		return fmt.Sprintf("The link of node %d: %s.", c.PathNode, strings.Join(parts, ", "))
	}
	return fmt.Sprintf("Every link: %s.", strings.Join(parts, ", "))
}
