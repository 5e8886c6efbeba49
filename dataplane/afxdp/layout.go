package afxdp

import (
	"fmt"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
)

// mayLockAll is dataplane.MayLockAll. Tests replace it.
var mayLockAll = dataplane.MayLockAll

// layOut decides whether a new UMEM has scatter-gather memory (tails). It returns the bind(2)
// flags. An existing UMEM keeps its layout, even if that requires copy mode.
func (c *Config) layOut(n *nic, flags uint16) uint16 {
	copies := flags == unix.XDP_COPY || n.hasFeatures && n.features&netdev.XSKZeroCopy == 0
	gathers := copies || n.segments >= tailParts
	if c.memory == nil {
		c.TailBytes = (c.TailBytes + LargeCell - 1) &^ (LargeCell - 1)
		// The locked-memory limit is per user, so tails must not use up what other ports need.
		if !c.long || !gathers || !mayLockAll() {
			c.TailBytes = 0
		}
	}
	if c.TailBytes > 0 && !gathers {
		return unix.XDP_COPY
	}
	return flags
}

// umemBytes returns the size of the UMEM: its cells plus the scatter-gather memory.
func (c *Config) umemBytes() int { return c.Cells*c.CellSize + c.TailBytes }

// bindOwnPages binds a socket over ordinary pages that it maps itself: asavie/xdp has no extra
// UMEM space after the chunks, and cannot fill the fill ring before it binds.
func bindOwnPages(index int, c *Config, flags uint16) (*bound, error) {
	memory, err := unix.Mmap(-1, 0, c.umemBytes(), unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, fmt.Errorf("map the UMEM: %w", err)
	}
	if c.Hugepages != HugepagesOff {
		_ = unix.Madvise(memory, unix.MADV_HUGEPAGE) // only a hint
	}
	b, err := bindMapped(index, memory, c, flags, false)
	if err != nil {
		_ = unix.Munmap(memory) // keep the original error
	}
	return b, err
}

// mapCellsInHugepages is like mapHugepages, but appends ordinary pages for the scatter-gather
// memory, which therefore uses no additional reserved hugepages.
func (c *Config) mapCellsInHugepages(size int) ([]byte, error) {
	huge, all := hugepagesOf(size)*HugepageSize, hugepagesOf(size+c.TailBytes)*HugepageSize
	if all == huge {
		return mapHugepages(size)
	}
	memory, err := unix.Mmap(-1, 0, all, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_NORESERVE|unix.MAP_HUGETLB|unix.MAP_HUGE_2MB)
	if err != nil {
		return nil, err
	}
	err = unix.Madvise(memory[:huge], unix.MADV_POPULATE_WRITE) // fails if too few are free
	if err == nil {
		err = remapOrdinary(memory[huge:])
	}
	if err != nil {
		_ = unix.Munmap(memory) // keep the original error
		return nil, err
	}
	_ = unix.Madvise(memory[huge:], unix.MADV_HUGEPAGE) // only a hint
	return memory, nil
}
