package sim

import (
	"github.com/cespare/xxhash/v2"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/shell/config"
)

// The checker "pool": no block of a buffer pool is reused while a port or a role holds it. Freed
// blocks are overwritten at once. A port verifies each scatter-gather payload (tail) at TX
// completion, some flushes after the frame left. A role that reads a freed block makes the pool
// panic, or delivers wrong bytes.

// gathering tracks the scatter-gather payloads that await TX completion.
type gathering struct {
	done    func(tail []byte)
	flushes int
	tails   []sentTail
}

type sentTail struct {
	data    []byte
	hash    uint64
	flushed int // gathering.flushes when it was attached
}

// drawPool draws small pools, so that they fill up and evict, and now and then none.
func (c *plan) drawPool(r *random) {
	block := 2 * (max(c.file.MTU, int(c.file.MaxValue), config.LongBatch(c.file, &c.sizes)) + 256)
	c.sizes.Pool = block * pick(r, 0, 4, 4, 8, 16)
	c.completeAfter = pick(r, 0, 2, 30)
}

// Gather implements dataplane.Gatherer.
func (p *nicPort) Gather(done func(tail []byte)) (memory []byte, minTail int) {
	p.done = done
	return nil, 1
}

// Attach implements dataplane.Gatherer.
func (p *nicPort) Attach(f *dataplane.Frame, tail []byte) {
	f.Data = append(f.Data, tail...)
	p.tails = append(p.tails, sentTail{tail, xxhash.Sum64(tail), p.flushes})
	p.m.w.features[framesGathered]++
}

// Flush also completes the scatter-gather payloads that are due.
func (p *nicPort) Flush() {
	p.Port.Flush()
	p.flushes++
	due := 0
	for ; due < len(p.tails) && p.flushes-p.tails[due].flushed > p.m.w.plan.completeAfter; due++ {
		t := &p.tails[due]
		if xxhash.Sum64(t.data) != t.hash {
			p.m.w.suite.Fail("pool", "%s reuses %d bytes that its port is sending", p.m.name,
				len(t.data))
			continue
		}
		p.done(t.data)
	}
	p.tails = append(p.tails[:0], p.tails[due:]...)
}

func (m *machine) onBlockFreed(block []byte) {
	m.w.features[blocksFreed]++
	clear(block)
}
