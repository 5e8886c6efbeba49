package afxdp

// completionRing returns the cells (UMEM chunks) of sent packets ("UMEM Completion Ring"). The
// kernel produces.
type completionRing struct {
	ringMemory
	next uint32 // our consumer index
	mask uint32
}

// ready returns how many cells are in the ring.
func (r *completionRing) ready() int { return int(r.producer.Load() - r.next) }

// at returns the address of the i-th packet. It lies within the packet's cell.
func (r *completionRing) at(i int) uint64 { return r.addresses[(r.next+uint32(i))&r.mask] }

// release returns n entries to the kernel, which may overwrite them.
func (r *completionRing) release(n int) {
	r.next += uint32(n)
	r.consumer.Store(r.next)
}
