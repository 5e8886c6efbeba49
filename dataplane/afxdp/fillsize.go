package afxdp

import (
	"fmt"
	"math/bits"
)

// In zero-copy mode the driver takes a cell (UMEM chunk) from the fill ring for each descriptor of
// the NIC's RX ring. If it gets fewer it sets need_wakeup (ice_clean_rx_irq_zc and
// i40e_clean_rx_irq_zc in the kernel), and every RxBurst makes a system call. So the kernel needs
// more cells than the NIC has descriptors: fillSpare more, for packets that the loop has not yet
// replaced.
const fillSpare = 1024

// fillFor returns the size of the fill ring for a NIC whose RX ring has so many descriptors.
func fillFor(descriptors int) int {
	return min(1<<bits.Len(uint(descriptors+fillSpare-1)), maxRing)
}

// rxRingSize returns a size with room for every cell that the kernel can have (credit.go).
func (c *Config) rxRingSize() int { return c.FillRing }

// openSized opens the socket. If mayGrow, it enlarges the UMEM and the receiving rings in c for the
// NIC's RX ring, provided that it gets the memory. note says if they are too small for the NIC.
func openSized(n *nic, c *Config, mayGrow bool, flags uint16) (s *socket, note string, err *Error) {
	fill := fillFor(n.rxRing)
	if c.Mode == ModeCopy || fill <= min(c.FillRing, c.Cells/2) {
		s, err = openSocket(n, c, flags)
		return s, "", err
	}
	if mayGrow {
		large := *c
		large.Cells, large.FillRing, large.RxRing = 2*fill, fill, fill
		s, err = openSocket(n, &large, flags)
		if err == nil || err.Kind != ErrLockedMemory && err.Kind != ErrNoHugepages {
			*c = large
			return s, "", err
		}
	}
	s, err = openSocket(n, c, flags)
	return s, fmt.Sprintf("the NIC's RX ring of %d descriptors needs a UMEM of %d MiB, or bursts "+
		"make system calls: allow that much locked memory and hugepages, or run `wirepaxos nic tune "+
		"%s --rx-ring %d`", n.rxRing, 2*fill*c.CellSize>>20, n.name, DefaultFillRing-fillSpare), err
}
