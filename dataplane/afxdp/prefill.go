package afxdp

// A driver sets its queue up during the bind, from the cells that the fill ring has by then. With
// none, idpf keeps its ordinary queue and copies every packet, although the socket reports
// zero-copy (idpf_xsk_setup_rxq in its xsk.c). ice logs warnings (ice_vsi_cfg_rxq in ice_base.c).
//
// So Config.prefill names the cells that go into the fill ring before the bind. Of a new UMEM they
// are the first ones. A port that is reopened takes those that its old socket had: the caller owns
// none of them, and the loop leaves them alone while the interface is gone.

// firstCells returns the prefill of a new UMEM.
func (c *Config) firstCells() []uint32 {
	first := make([]uint32, c.newCells().fillTarget)
	for i := range first {
		first[i] = uint32(i)
	}
	return first
}

// appendFilled appends the cells that the kernel has to receive into. There are at most fillTarget.
func (c *cells) appendFilled(list []uint32) []uint32 {
	for cell := range c.firstLong {
		if c.state[cell] == inKernel {
			list = append(list, cell)
		}
	}
	return list
}

// prefill puts c.prefill into the fill ring, which must be new.
func (m *ringMaps) prefill(c *Config) {
	fill := fillRing{ringMemory: ringIn(m[0], c.ringSpecs()[0]), mask: uint32(c.FillRing - 1)}
	for _, cell := range c.prefill {
		fill.put(uint64(cell) * uint64(c.CellSize))
	}
	fill.publish()
}
