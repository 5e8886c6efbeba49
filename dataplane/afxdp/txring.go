package afxdp

import "golang.org/x/sys/unix"

// txRing holds packets to send ("TX Ring"). We produce.
type txRing struct {
	ringMemory
	next      uint32 // our producer index
	published uint32 // what the kernel can see of it
	taken     uint32 // the kernel's consumer index, as last seen
	mask      uint32
}

// space returns the number of free entries, at most limit. It reads the kernel's index only when
// the cached one shows too few.
func (r *txRing) space(limit int) int {
	size := r.mask + 1
	if free := size - (r.next - r.taken); int(free) < limit {
		r.taken = r.consumer.Load()
	}
	return min(int(size-(r.next-r.taken)), limit)
}

// put adds a packet. The ring must not be full.
func (r *txRing) put(addr uint64, length int) {
	r.descriptors[r.next&r.mask] = descriptor{Addr: addr, Len: uint32(length)}
	r.next++
}

// putPart adds a fragment that continues in the next entry. The whole packet must fit the ring.
func (r *txRing) putPart(addr uint64, length int) {
	r.descriptors[r.next&r.mask] = descriptor{Addr: addr, Len: uint32(length),
		Options: unix.XDP_PKT_CONTD}
	r.next++
}

// publish makes the new entries visible to the kernel. The swap precedes later atomic loads, also
// under the race detector. The kernel sets need_wakeup and then reads the index again, we store the
// index and then read the flag, so at least one side sees what the other wrote. For drivers that do
// not read it again, see driverSends.
func (r *txRing) publish() {
	if r.published != r.next {
		r.published = r.next
		r.producer.Swap(r.next)
	}
}

// drained reports whether the kernel has taken everything that was published.
func (r *txRing) drained() bool {
	r.taken = r.consumer.Load()
	return r.taken == r.published
}

// needWakeup reports whether the kernel sends nothing until it is kicked.
func (r *txRing) needWakeup() bool { return r.flags.Load()&unix.XDP_RING_NEED_WAKEUP != 0 }
