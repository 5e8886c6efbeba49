//go:build system || long

package nictest

import (
	"errors"
	"regexp"
	"strconv"
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/afxdp"
)

// The kernel allows zero-copy at the MTU that the error for jumbo frames advises.
func TestAdvisedMTU(t *testing.T) {
	na, nb := pair(t)
	link, err := netlink.LinkByName(na.name)
	must(t, err)
	defer func() { must(t, netlink.LinkSetMTU(link, 1500)) }()
	for _, cell := range []int{afxdp.SmallCell, afxdp.LargeCell} {
		c, _ := ends(na, nb, afxdp.LinkEthernet, afxdp.ModeZeroCopy)
		c.CellSize = cell
		must(t, netlink.LinkSetMTU(link, 9000))
		_, err := afxdp.Open(c)
		if !errors.Is(err, afxdp.ErrNoZeroCopy) {
			t.Fatalf("MTU 9000: %v", err)
		}
		advice := regexp.MustCompile(`dev \S+ mtu (\d+)`).FindStringSubmatch(err.Error())
		if advice == nil {
			t.Fatal(err)
		}
		mtu, _ := strconv.Atoi(advice[1])
		must(t, netlink.LinkSetMTU(link, mtu))
		t.Run(advice[1], func(t *testing.T) { open(t, c) })
	}
}
