//go:build system || long

package uplink

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// A default route also uses the interfaces below the one that it names, but not the other end of a
// veth, nor an interface with the index of a parent in another namespace.
func TestLowerLayers(t *testing.T) {
	at := func(index, above, parent int) netlink.LinkAttrs {
		return netlink.LinkAttrs{Index: index, MasterIndex: above, ParentIndex: parent, NetNsID: -1}
	}
	links := []netlink.Link{
		&netlink.Device{LinkAttrs: at(2, 4, 0)}, // a port of the bond
		&netlink.Device{LinkAttrs: at(3, 4, 0)}, // another
		&netlink.Bond{LinkAttrs: at(4, 0, 0)},
		&netlink.Vlan{LinkAttrs: at(5, 0, 4)}, // on the bond
		&netlink.Veth{LinkAttrs: at(6, 0, 7)},
		&netlink.Veth{LinkAttrs: at(7, 0, 6)},
		&netlink.Macvlan{LinkAttrs: netlink.LinkAttrs{Index: 8, ParentIndex: 2, NetNsID: 0}},
	}
	for from, want := range map[int][]int{5: {2, 3, 4, 5}, 4: {2, 3, 4}, 2: {2}, 6: {6}, 8: {8}} {
		s := Set{from: true}
		s.AddLower(links)
		if got := slices.Sorted(maps.Keys(s)); !slices.Equal(got, want) {
			t.Errorf("a route over %d uses %v, want %v", from, got, want)
		}
	}
}

// A NIC is spare only beside another NIC, and not below a tunnel that has the better route.
func TestOnlyANICMakesAnotherSpare(t *testing.T) {
	at := func(index int) netlink.LinkAttrs {
		return netlink.LinkAttrs{Index: index, EncapType: "ether"}
	}
	routes := []netlink.Route{{LinkIndex: 2, Priority: 100}, {LinkIndex: 3, Priority: 50}}
	for _, better := range []netlink.Link{&netlink.Device{LinkAttrs: at(3)},
		&netlink.Vxlan{LinkAttrs: at(3)}, &netlink.Tuntap{LinkAttrs: at(3)}} {
		used, _ := classify(routes, nil, []netlink.Link{&netlink.Device{LinkAttrs: at(2)}, better})
		if isSpare := !used[2]; isSpare != (better.Type() == "device") {
			t.Errorf("beside a %s the NIC is spare: %v", better.Type(), isSpare)
		}
	}
}

func TestRouteWithoutLinkOutranksNone(t *testing.T) {
	for flags, want := range map[int]bool{0: true, unix.RTNH_F_LINKDOWN: false} {
		routes := []netlink.Route{{Priority: 100, Flags: flags}, {Priority: 200}}
		if isOutranked(&routes[1], routes) != want || isOutranked(&routes[0], routes) {
			t.Errorf("with the flags %#x the second route is outranked: %v", flags, !want)
		}
	}
}

func TestTablesForSources(t *testing.T) {
	source := &net.IPNet{IP: net.IPv4(10, 0, 0, 1), Mask: net.CIDRMask(32, 32)}
	rules := []netlink.Rule{{Table: 1, Src: source}, {Table: 2, Src: source}, {Table: 2},
		{Table: 3, Src: source, Invert: true}}
	for table, want := range map[int]bool{1: true, 2: false, 3: false, 4: false} {
		if isForSources(table, rules) != want {
			t.Errorf("table %d: want %v", table, want)
		}
	}
}

// The login is found behind a program that clears the environment, as sudo does.
func TestLoginOfAnAncestor(t *testing.T) {
	const session = "10.0.0.2 50000 10.0.0.1 22"
	if os.Getenv("PRINT_LOGIN") != "" {
		fmt.Println(Login())
		return
	}
	cmd := exec.Command("sh", "-c", `unset SSH_CONNECTION; "$0" -test.run="^$1$"; exit`,
		os.Args[0], t.Name())
	cmd.Env = []string{"PRINT_LOGIN=1", "SSH_CONNECTION=" + session}
	said, err := cmd.CombinedOutput()
	if err != nil || !strings.HasPrefix(string(said), session+"\n") {
		t.Errorf("%v: %s", err, said)
	}
}
