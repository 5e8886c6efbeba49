package wiring

import (
	"net/netip"
	"slices"
	"testing"

	"wirepaxos/dataplane/udp"
	"wirepaxos/paxos/cluster"
)

// Acceptors and learners receive multicast unless they share their NIC: if the process that gets
// the frame is dead, the others would miss it.
func TestWhoReceivesMulticast(t *testing.T) {
	f := cluster.New()
	for id, n := range []struct {
		roles cluster.Roles
		mac   byte
		queue int
		want  bool
	}{
		{cluster.Acceptor, 1, 0, true}, {cluster.Learner, 1, 0, true}, // one process
		{cluster.Acceptor, 2, 0, false}, {cluster.Acceptor, 2, 1, false}, // two, behind one MAC
		{cluster.Learner, 3, 0, false}, {cluster.Client, 3, 1, false},
		{cluster.Replica, 4, 3, true}, {cluster.Learner | cluster.Client, 5, 0, true},
		{cluster.Proposer, 6, 0, false}, {cluster.Client, 7, 0, false},
	} {
		node := cluster.NewNode(uint16(id+1), n.roles)
		node.MAC, node.Queue = cluster.MAC{2, 0, 0, 0, 0, n.mac}, n.queue
		f.Nodes = append(f.Nodes, node)
		defer func() {
			e, err := f.EndpointOf(uint16(id + 1))
			if err != nil || listensToMulticast(f, e) != n.want {
				t.Errorf("node %d of %v on queue %d of MAC %d: listens %v, %v", id+1, n.roles,
					n.queue, n.mac, !n.want, err)
			}
		}()
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
}

// Frames are forwarded only between processes that may share a NIC.
func TestWhoSharesAMAC(t *testing.T) {
	one, two := cluster.MAC{2, 0, 0, 0, 0, 1}, cluster.MAC{2, 0, 0, 0, 0, 2}
	for _, c := range []struct {
		a, b cluster.MAC
		want bool
	}{{one, one, true}, {one, two, false}, {one, cluster.MAC{}, true}, {cluster.MAC{}, two, true},
		{cluster.MAC{}, cluster.MAC{}, true}} {
		if got := shareMAC(cluster.Endpoint{MAC: c.a}, cluster.Endpoint{MAC: c.b}); got != c.want {
			t.Errorf("%v and %v: %t", c.a, c.b, got)
		}
	}
}

// udp_segment reaches the port.
func TestUDPSegmentSetting(t *testing.T) {
	f := cluster.New()
	f.Transport, f.UDPSegment = cluster.TransportUDP, cluster.UDPSegmentOff
	local := cluster.Endpoint{IP: netip.MustParseAddr("127.0.0.1")}
	w, err := OpenNIC(Config{File: f, Local: local}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if w.Ports[0].(*udp.Port).Segmenting() {
		t.Error("the port sends groups")
	}
}

func TestWhereANodeListens(t *testing.T) {
	ips := func(list ...string) (all []netip.Addr) {
		for _, text := range list {
			all = append(all, netip.MustParseAddr(text))
		}
		return all
	}
	named := cluster.Endpoint{Address: "kv1", Port: 7, Nodes: make([]cluster.Node, 1)}
	bound := named
	port := named
	client := named
	bound.Bind = "10.0.0.9"
	port.Bind = ":8"
	client.Address = ""
	for name, c := range map[string]struct {
		local      cluster.Endpoint
		own, peers []netip.Addr
		want       []string
	}{
		"resolved": {named, ips("10.0.0.1"), nil,
			[]string{"10.0.0.1:7", "[::]:7", "0.0.0.0:7"}},
		"not resolved": {named, nil, nil, []string{"[::]:7", "0.0.0.0:7"}},
		"own name in /etc/hosts": {named, ips("127.0.1.1"), ips("10.0.0.2"),
			[]string{"[::]:7", "0.0.0.0:7"}},
		"all on loopback": {named, ips("127.0.0.1"), ips("127.0.0.2"),
			[]string{"127.0.0.1:7", "[::]:7", "0.0.0.0:7"}},
		"bind":            {bound, ips("10.0.0.1"), nil, []string{"10.0.0.9:7"}},
		"bind a port":     {port, nil, nil, []string{"[::]:8", "0.0.0.0:8"}},
		"unlisted client": {client, nil, nil, []string{"[::]:0", "0.0.0.0:0"}},
	} {
		var got []string
		for _, at := range listenOn(c.local, c.own, c.peers) {
			got = append(got, at.String())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestLoopbackAddressInALAN(t *testing.T) {
	lan, own := netip.MustParseAddr("192.0.2.1"), []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	if err := checkReach("localhost:7471", own, []netip.Addr{lan}, lan); err == nil {
		t.Error("it is accepted")
	}
	six := []netip.Addr{netip.MustParseAddr("2001:db8::1")}
	if err := checkReach("kv2", six, []netip.Addr{lan}, netip.IPv6Unspecified()); err != nil {
		t.Errorf("members that listen on :: reach both families: %v", err)
	}
}

// A lone node on localhost needs no key, so it must not listen on other addresses.
func TestLocalhostStaysOnTheLoopback(t *testing.T) {
	own := []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	list := listenOn(cluster.Endpoint{Address: "localhost", Port: 7471}, own, nil)
	if !list[0].Addr().IsLoopback() {
		t.Errorf("it listens on %v", list)
	}
}
