//go:build system || long

package nictest

import (
	"testing"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/porttest"
)

// Long packets and tails work in the best mode that the driver has for them, and tails take no
// hugepages. virtio_net has no packets of several buffers in zero-copy mode.
func TestTails(t *testing.T) {
	const jumbo, cells = 9000, 1024
	na, nb := pair(t)
	for _, n := range []nic{na, nb} {
		l, err := netlink.LinkByName(n.name)
		must(t, err)
		former := l.Attrs().MTU
		must(t, netlink.LinkSetMTU(l, jumbo))
		t.Cleanup(func() { must(t, netlink.LinkSetMTU(l, former)) })
	}
	ca, cb := ends(na, nb, afxdp.LinkEthernet, afxdp.ModeAuto)
	for _, c := range []*afxdp.Config{&ca, &cb} {
		c.MTU, c.Cells, c.TailBytes = jumbo, cells, 4*afxdp.HugepageSize
	}
	before := freeHugepages(t)
	a, b := open(t, ca), open(t, cb)
	t.Logf("mode %s, %s pages: %s", a.Info().Mode, a.Info().Pages, a.Info().Note)
	const want = 2 * cells * afxdp.LargeCell / afxdp.HugepageSize
	taken := before - freeHugepages(t)
	if taken > want || before >= want && a.Info().Pages != "huge" {
		t.Errorf("%d hugepages are taken, want %d", taken, want)
	}
	porttest.RunTails(t, func(*testing.T) *porttest.Pair {
		return &porttest.Pair{A: a, B: b, Lossy: true, Slow: true, Tails: true,
			Pad: header.MinPacket - header.EthernetLen}
	})
}
