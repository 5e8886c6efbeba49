package afxdp

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// A socket's rings are mapped before its bind. Until Linux 6.4, xsk_mmap (net/xdp/xsk.c) refuses a
// bound socket with EBUSY.

// ringSpec says how to create and map one ring.
type ringSpec struct {
	name               string
	option             int   // sets the number of entries
	offset             int64 // for mmap(2)
	layout             unix.XDPRingOffset
	entries, entrySize int
}

// bytes returns the length of the ring's mapping.
func (r *ringSpec) bytes() int { return int(r.layout.Desc) + r.entries*r.entrySize }

// ringSpecs returns the fill, completion, RX and TX rings, in this order.
func (c *Config) ringSpecs() [4]ringSpec {
	o := &c.offsets
	return [...]ringSpec{
		{"fill", unix.XDP_UMEM_FILL_RING, unix.XDP_UMEM_PGOFF_FILL_RING, o.Fr, c.FillRing,
			addressSize},
		{"completion", unix.XDP_UMEM_COMPLETION_RING, unix.XDP_UMEM_PGOFF_COMPLETION_RING, o.Cr,
			c.CompletionRing, addressSize},
		{"RX", unix.XDP_RX_RING, unix.XDP_PGOFF_RX_RING, o.Rx, c.rxRingSize(), descriptorSize},
		{"TX", unix.XDP_TX_RING, unix.XDP_PGOFF_TX_RING, o.Tx, c.TxRing, descriptorSize},
	}
}

// ringMaps are the mappings of a socket, in the order of ringSpecs. They all come from package
// syscall, which asavie/xdp uses, and which unmaps only its own.
type ringMaps [4][]byte

// create sizes and maps the rings of an unbound socket. After an error the caller must unmap them.
func (m *ringMaps) create(fd int, c *Config) (err error) {
	openLock.Lock()
	defer openLock.Unlock()
	for i, r := range c.ringSpecs() {
		if err := unix.SetsockoptInt(fd, unix.SOL_XDP, r.option, r.entries); err != nil {
			return fmt.Errorf("size the %s ring: %w", r.name, err)
		}
		m[i], err = syscall.Mmap(fd, r.offset, r.bytes(), unix.PROT_READ|unix.PROT_WRITE,
			unix.MAP_SHARED|unix.MAP_POPULATE)
		if err != nil {
			return fmt.Errorf("map the %s ring: %w", r.name, err)
		}
	}
	return nil
}

func (m *ringMaps) unmap() {
	for _, memory := range m {
		_ = syscall.Munmap(memory) // fails only for a ring that was not mapped
	}
}
