//go:build system || long

package afxdp

import (
	"errors"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
)

// withRxRing gives every NIC an RX ring of so many descriptors.
func withRxRing(t *testing.T, descriptors int) {
	withRings(t, nicRings{rx: descriptors})
}

func withRings(t *testing.T, rings nicRings) {
	ringsOf = func(*nic) nicRings { return rings }
	t.Cleanup(func() { ringsOf = readRings })
}

// The kernel gets a cell for each of the NIC's descriptors and more, also after the interface was
// away. Otherwise ice and i40e keep need_wakeup set.
func TestFillCoversTheNICsRing(t *testing.T) {
	withRxRing(t, 4096)
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.Mode = ModeAuto
	a, b := openPort(t, ca), openPort(t, cb)
	check := func() {
		t.Helper()
		if a.cells.filled < 4096+fillSpare || a.RxCapacity() != a.cells.filled/2 {
			t.Fatalf("the kernel has %d cells, RxCapacity is %d", a.cells.filled, a.RxCapacity())
		}
		exchange(t, a, b)
	}
	if b.RxCapacity() != DefaultFillRing/2 {
		t.Errorf("in copy mode RxCapacity is %d", b.RxCapacity())
	}
	check()
	unplug(t)
	eventually(t, "parked rings", func() bool { breathe(a); return a.steering == nil })
	plug(t, 1, macA[:])
	reopened(t, a, 1)
	reopened(t, b, 1)
	check()
}

// The port can have as many packets under way as the NIC's TX ring holds.
func TestCompletionsCoverTheNICsRing(t *testing.T) {
	withRings(t, nicRings{rx: 512, tx: 4096})
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.Mode = ModeAuto
	a := openPort(t, ca)
	if a.comp.mask+1 != 4096 || a.cells.maxOutgoing < 4096 || a.Info().Note != "" {
		t.Errorf("%d completions, %d cells to send, %+v", a.comp.mask+1, a.cells.maxOutgoing,
			a.Info())
	}
	exchange(t, a, openPort(t, cb))
}

// Sizes that the caller gave stay, and the port says that they are too small.
func TestFillTooSmallForTheNICsRing(t *testing.T) {
	withRxRing(t, 4096)
	newNet(t, 1)
	c, _ := ends(LinkEthernet)
	c.Mode, c.Cells = ModeAuto, DefaultCells
	p := openPort(t, c)
	if note := p.Info().Note; len(p.cells.state) != DefaultCells ||
		!strings.Contains(note, "4096 descriptors needs a UMEM of 32 MiB") {
		t.Errorf("%d cells, note %q", len(p.cells.state), note)
	}
}

// A port that does not get the memory for a long RX ring asks for the default.
func TestFillWithoutTheMemory(t *testing.T) {
	withRxRing(t, maxRing) // 64 hugepages, which no test reserves
	newNet(t, 1)
	c, _ := ends(LinkEthernet)
	c.Mode, c.Hugepages = ModeAuto, HugepagesOn
	c.BusyRetry = -1
	p, err := Open(c)
	if err == nil {
		must(t, p.Close())
	} else if !errors.Is(err, ErrNoHugepages) || strings.Contains(err.Error(), "needs 64") {
		t.Error(err)
	}
}

func TestFillFor(t *testing.T) {
	for descriptors, want := range map[int]int{1024: DefaultFillRing, 2048: 4096, 4096: 8192,
		8160: 16384, 1 << 15: maxRing} {
		if got := fillFor(descriptors); got != want {
			t.Errorf("%d descriptors: %d, want %d", descriptors, got, want)
		}
	}
}

// Without carrier ixgbe and igc leave packets in the TX ring, and the kick reports no error. The
// loop may sleep then, until the carrier is back.
func TestSleepsWithoutCarrier(t *testing.T) {
	a, _, told := openTold(t, 1)
	fake, k := newFake(t) // its kernel takes nothing by itself
	fake.watch = a.watch
	sendSome(fake, 1, 100)
	if fake.Arm() {
		t.Fatal("Arm allows a sleep while a packet waits for a link that is up")
	}
	must(t, netlink.LinkSetDown(byName(t, nameB)))
	told.expect(t, a, "the link is down")
	if !fake.Arm() {
		t.Error("Arm allows no sleep without carrier")
	}
	must(t, netlink.LinkSetUp(byName(t, nameB)))
	told.expect(t, a, "the link is back after")
	if fake.Arm() {
		t.Error("Arm allows a sleep although the carrier is back")
	}
	if k.transmit(1); len(k.sent) != 1 || !fake.Arm() {
		t.Errorf("%d packets left, or Arm allows no sleep after that", len(k.sent))
	}
}
