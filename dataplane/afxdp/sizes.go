package afxdp

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// In zero-copy mode the driver takes a cell (UMEM chunk) from the fill ring for each descriptor of
// the NIC's RX ring. If it gets fewer it sets need_wakeup (ice_clean_rx_irq_zc and
// i40e_clean_rx_irq_zc in the kernel), and every RxBurst makes a system call. So the kernel needs
// more cells than the NIC has descriptors: fillSpare more, for packets that the loop has not yet
// replaced.
const fillSpare = 1024

// nicRings has the sizes of the NIC's own rings, in descriptors. They are 0 if they are unknown, or
// if the NIC has no zero-copy.
type nicRings struct{ rx, tx int }

// ringFor returns the smallest size of a ring that has so many entries, or the largest size.
func ringFor(entries int) int { return min(1<<bits.Len(uint(max(entries, 1)-1)), maxRing) }

// fillFor returns the size of the fill ring for a NIC whose RX ring has so many descriptors.
func fillFor(descriptors int) int { return ringFor(descriptors + fillSpare) }

// rxRingSize returns a size with room for every cell that the kernel can have (credit.go).
func (c *Config) rxRingSize() int { return c.FillRing }

// feeds reports whether the kernel gets enough cells for an RX ring of so many descriptors.
func (c *Config) feeds(descriptors int) bool {
	return fillFor(descriptors) <= c.newCells().fillTarget
}

// outlasts reports whether the port can go on sending until a driver with a TX ring of so many
// descriptors completes packets. idpf does so only when about a quarter of that ring is left, and
// at least a sixth (idpf_xsk_xmit, libeth_xdp_queue_threshold). Otherwise it waits for a second.
func (c *Config) outlasts(descriptors int) bool {
	return descriptors-descriptors/8 <= c.newCells().maxOutgoing
}

// grownFor returns c with enough cells for a NIC's rings.
func (c Config) grownFor(rings nicRings) Config {
	if !c.feeds(rings.rx) {
		c.FillRing = fillFor(rings.rx)
		c.RxRing = c.FillRing
		c.Cells = 2 * c.FillRing
	}
	for !c.outlasts(rings.tx) && c.Cells < maxCells {
		c.Cells *= 2
	}
	return c
}

// sizesFor returns the sizes to try on a NIC, the best first. If mayGrow, they may have more cells
// than c. Each packet in the NIC's TX ring has reserved an entry of the completion ring
// (xsk_tx_peek_release_desc_batch in net/xdp/xsk.c), which costs no locked memory.
func (c Config) sizesFor(rings nicRings, mayGrow bool) []Config {
	c.CompletionRing = max(c.CompletionRing, ringFor(rings.tx))
	if !mayGrow {
		return []Config{c}
	}
	sizes := []Config{c.grownFor(rings), c.grownFor(nicRings{rx: rings.rx}), c}
	return slices.CompactFunc(sizes, func(a, b Config) bool { return a.Cells == b.Cells })
}

// openSized opens the socket with the best sizes for which it gets the memory, and sets them in c.
// note says if they are too small for the NIC.
func openSized(n *nic, c *Config, mayGrow bool, flags uint16) (s *socket, note string, err *Error) {
	if flags == unix.XDP_COPY { // the driver uses buffers of its own
		s, err = openSocket(n, c, flags)
		return s, "", err
	}
	for _, size := range c.sizesFor(n.rings, mayGrow) {
		*c = size
		s, err = openSocket(n, c, flags)
		isShort := err != nil && (err.Kind == ErrLockedMemory || err.Kind == ErrNoHugepages)
		if !isShort {
			break
		}
	}
	return s, c.explainSizes(n), err
}

// explainSizes returns what to do if the NIC's rings need more cells than c has, or "".
func (c *Config) explainSizes(n *nic) string {
	explain := func(ring string, descriptors int, effect string, suits func(int) bool) string {
		if descriptors == 0 || suits(descriptors) {
			return ""
		}
		text := fmt.Sprintf("the NIC's %s ring of %d descriptors needs a UMEM of %d MiB, or %s: "+
			"allow that much locked memory and hugepages", ring, descriptors,
			c.grownFor(n.rings).Cells*c.CellSize>>20, effect)
		for smaller := ringFor(descriptors) / 2; smaller >= minRing; smaller /= 2 {
			if suits(smaller) {
				return fmt.Sprintf("%s, or run `wirepaxos nic tune %s --%s-ring %d`", text, n.name,
					strings.ToLower(ring), smaller)
			}
		}
		return text
	}
	return joinNotes(explain("RX", n.rings.rx, "bursts make system calls", c.feeds),
		explain("TX", n.rings.tx, "sending may wait for the driver", c.outlasts))
}
