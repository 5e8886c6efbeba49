package afxdp

import "wirepaxos/internal/portcap"

var _ portcap.Gauged = (*Port)(nil)

// Levels returns how many entries the four rings hold. The size of the RX ring is the backlog that
// the port allows. Only the owning loop may call it.
func (p *Port) Levels() portcap.Levels {
	if p.closed {
		return portcap.Levels{}
	}
	levels := portcap.Levels{
		Rx: p.rx.level(p.rx.mask), Tx: p.tx.level(p.tx.mask),
		Fill: p.fill.level(p.fill.mask), Completion: p.comp.level(p.comp.mask),
	}
	levels.Rx.Size = min(levels.Rx.Size, p.maxBacklog)
	return levels
}

// level returns the entries that the producer has published and the consumer has not released.
func (r *ringMemory) level(mask uint32) portcap.Level {
	consumed := r.consumer.Load() // first, so that it cannot overtake the other index
	return portcap.Level{Used: int(min(r.producer.Load()-consumed, mask+1)), Size: int(mask) + 1}
}
