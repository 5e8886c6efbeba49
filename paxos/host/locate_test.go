package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/vethtest"
	"wirepaxos/paxos/cluster"
)

func TestNodeFindsItself(t *testing.T) {
	names := map[string]string{"here.example": "10.0.0.2", "stale.example": "10.0.0.2",
		"kv.b.example": "::ffff:10.0.0.2", "kv.a.example": "10.0.0.1"}
	lookup := func(_ context.Context, _, name string) ([]netip.Addr, error) {
		if names[name] == "" {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{netip.MustParseAddr(names[name])}, nil
	}
	for _, c := range []struct{ host, list, want string }{
		{"x", "02:00:00:00:00:01,02:00:00:00:00:02", "2"},
		{"x", "10.0.0.1,10.0.0.3,10.0.0.2:9", "3"},
		{"x", "fd00::1,fd00::2", "2"},
		{"x", "gone.example,here.example", "2"},
		{"kv-1", "kv-10.kv.ns.svc,kv-1.kv.ns.svc", "2"},
		{"kv-1", "stale.example,kv-1.kv.ns.svc", "2"}, // the address was another pod's
		{"KV1.example", "kv,kv1", "2"},
		{"kv", "kv.a.example,kv.b.example", "2"},
		{"x", "10.0.0.2:1,10.0.0.2:2", "nodes [1 2] are all on this machine: choose one with --id"},
		{"x", "a,b", `no peer has an address of this machine or its name "x"`},
		{"", "a.,b", "no peer has"},
		{"x", "02:00:00:00:00:01", "no MAC is that of this machine"},
	} {
		f, err := cluster.FromPeers(c.list)
		if err != nil {
			t.Fatal(err)
		}
		m := &machine{name: c.host, lookup: lookup, interfaces: map[string]string{
			"02:00:00:00:00:02": "eth1", "10.0.0.2": "eth1", "fd00::2": "eth1", "": "lo"}}
		id, err := m.find(t.Context(), f)
		if err == nil && fmt.Sprint(id) != c.want ||
			err != nil && (len(c.want) == 1 || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s in %s: node %d, %v; want %s", c.host, c.list, id, err, c.want)
		}
	}
}

// An alternative name, short or long, finds the node, is valid in its file, and opens its port.
func TestAlternativeNames(t *testing.T) {
	tier.System(t)
	vethtest.New(t, 1)
	for _, name := range []string{"enp1s0", "a-name-of-more-than-15-bytes"} {
		if err := netlink.LinkAddAltName(vethtest.Link(t, vethtest.A), name); err != nil {
			t.Fatal(err)
		}
		f, err := cluster.FromPeers(net.HardwareAddr(vethtest.MACA[:]).String())
		if err != nil {
			t.Fatal(err)
		}
		_, err = Locate(t.Context(), f, 0, name)
		if err = errors.Join(err, f.Validate()); err != nil {
			t.Fatal(err)
		}
		p, err := afxdp.Open(afxdp.Config{Interface: name})
		if errors.Is(err, afxdp.ErrNoAFXDP) {
			t.Skipf("needs AF_XDP: %v", err)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Info().Interface; p.Close() != nil || got != vethtest.A {
			t.Errorf("%s: the port has read the settings of %q", name, got)
		}
	}
}

// A start without --id must not move a replica to the address of its neighbour on the loopback, and
// one with --id must be able to move it back.
func TestReplicaStaysAtItsAddress(t *testing.T) {
	m := &machine{interfaces: map[string]string{"127.0.0.1": "lo", "10.0.0.1": "eth1"}}
	at := func(id uint16, ip string) cluster.Node {
		return cluster.Node{ID: id, IP: netip.MustParseAddr(ip)}
	}
	for name, c := range map[string]struct {
		last, located  cluster.Node
		isChosen, want bool
	}{
		"no id on the loopback":    {at(3, "127.0.0.3"), at(1, "127.0.0.1"), false, true},
		"an id on the loopback":    {at(1, "127.0.0.1"), at(3, "127.0.0.3"), true, false},
		"a moved disk":             {at(3, "10.0.0.3"), at(1, "10.0.0.1"), false, false},
		"an address that has gone": {at(0, "127.0.0.3"), at(1, "127.0.0.1"), false, false},
		"the id of another host":   {at(1, "10.0.0.1"), at(3, "10.0.0.3"), true, true},
	} {
		if got := m.staysAt(t.Context(), c.last, c.located, c.isChosen); got != c.want {
			t.Errorf("%s: it stays: %v", name, got)
		}
	}
}
