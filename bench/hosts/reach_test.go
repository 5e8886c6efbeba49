//go:build system || long

package hosts

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
)

// probed returns four hosts that have probed each other. spoil changes what each has found.
func probed(t *testing.T, spoil func(h *host, p *path)) *measurement {
	m := fourHosts(t)
	for _, h := range m.hosts {
		for range m.hosts {
			p := path{Frame: true, Datagram: true, Socket: "eth1", Route: "eth1"}
			spoil(h, &p)
			h.paths = append(h.paths, p)
		}
	}
	return m
}

func TestSetupsFollowWhatArrives(t *testing.T) {
	const ethernet, udp4 = cluster.LinkEthernet, cluster.LinkUDP4
	const none = cluster.Link("")
	for _, c := range []struct {
		onB    func(h *host, p *path)
		link   cluster.Link
		hasUDP bool
		says   string
	}{
		{func(*host, *path) {}, ethernet, true, ""},
		{func(_ *host, p *path) { p.Frame = false }, udp4, true, "b: no raw Ethernet frame"},
		{func(_ *host, p *path) { p.Socket = "" }, ethernet, false,
			"b: its firewall drops the datagrams from the other hosts: admit UDP port 7471"},
		{func(_ *host, p *path) { *p = path{Datagram: true, Route: "eth1"} }, udp4, false,
			"b: its firewall"},
		{func(_ *host, p *path) { p.Refused = true }, ethernet, false, "b: its firewall refuses"},
		{func(_ *host, p *path) { p.Datagram, p.Socket = false, "" }, ethernet, false,
			"b: no datagram for UDP port 7471 arrives"},
		{func(_ *host, p *path) { *p = path{Route: "eth1"} }, none, false, "security group"},
		{func(_ *host, p *path) { p.Route = "eth0" }, ethernet, false, "leaves by eth0, not"},
		{func(_ *host, p *path) { p.Socket = "eth0" }, ethernet, false, "arrive on eth0, not"},
		{func(h *host, _ *path) { h.portBusy = true }, ethernet, false, "b: another process has"},
		{func(h *host, _ *path) { h.facts.IP = netip.Addr{} }, ethernet, false, "has no IPv4"},
	} {
		m := probed(t, func(h *host, p *path) {
			if h.name == "b" {
				c.onB(h, p)
			}
		})
		err := errors.Join(m.chooseLink(), m.keepUDP())
		link, said := m.Cluster.Link, fmt.Sprint(m.sweep().Notes, err)
		if err != nil {
			link = none
		}
		hasUDP := m.uses((*setup).usesUDP)
		if link != c.link || hasUDP != c.hasUDP || !strings.Contains(said, c.says) {
			t.Errorf("want %+v, got the link %q, %d set-ups, and %s", c, link, len(m.setups), said)
		}
	}
}

func TestNamedLinkIsKept(t *testing.T) {
	m := probed(t, func(_ *host, p *path) { p.Frame = false })
	m.KeepLink = true
	if err := m.chooseLink(); err == nil || !strings.Contains(err.Error(), "use --link udp4") {
		t.Errorf("got %v, and the link %s", err, m.Cluster.Link)
	}
}
