//go:build system || long

package hostip

import (
	"net"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestChoose(t *testing.T) {
	on := func(link int, ip string) netlink.Addr {
		return netlink.Addr{LinkIndex: link, IPNet: &net.IPNet{IP: net.ParseIP(ip)}}
	}
	all := []netlink.Addr{on(1, "127.0.0.1"), on(2, "169.254.0.1"), on(2, "192.0.2.1"),
		on(3, "198.51.100.1")}
	subnet := netlink.Route{LinkIndex: 2, Dst: &net.IPNet{IP: net.ParseIP("192.0.2.0")}}
	uplink := netlink.Route{LinkIndex: 3, Dst: &net.IPNet{IP: net.IPv4zero}}
	for _, c := range []struct {
		routes    []netlink.Route
		addresses []netlink.Addr
		want      string
	}{
		{[]netlink.Route{subnet, uplink}, all, "198.51.100.1"},
		{[]netlink.Route{subnet}, all, "192.0.2.1"},
		{nil, all[:2], "invalid IP"},
	} {
		got := choose(c.routes, c.addresses).String()
		if got != c.want {
			t.Errorf("with routes %v it is %s, want %s", c.routes, got, c.want)
		}
	}
}
