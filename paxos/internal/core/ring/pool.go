package ring

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

// A value in the loop's buffer pool is not copied into the ring: its record header refers to the
// pool. The record still reserves the full size. So the ring's capacity does not depend on the
// pool, and a stale value can always be evicted into its record.

// pooled holds a ring's pool references, oldest first.
type pooled struct {
	pool        *pool.Pool
	refs        []pooledValue
	first, last uint // refs[first:last], modulo maxPooled, are in use
}

type pooledValue struct {
	instance wire.Instance
	ref      pool.Ref
}

// maxPooled is the maximum number of pool references per ring. Further values are copied.
const maxPooled = 1 << 12

// WithPool returns the ring with a pool, which may be nil.
func (r Ring) WithPool(p *pool.Pool) Ring {
	if p != nil {
		r.pooled = pooled{pool: p, refs: make([]pooledValue, maxPooled)}
	}
	return r
}

// hold returns a reference to the value of an instance, or 0 if the ring has to copy it.
func (p *pooled) hold(i wire.Instance, value []byte) pool.Ref {
	if p.last-p.first == maxPooled {
		return 0
	}
	ref := p.pool.Hold(value)
	if ref != 0 {
		p.refs[p.last%maxPooled] = pooledValue{i, ref}
		p.last++
	}
	return ref
}

func (p *pooled) holdsAny() bool { return p.first != p.last }

func (p *pooled) releaseOldest() {
	p.pool.Release(p.refs[p.first%maxPooled].ref)
	p.first++
}

// refAt returns the reference in the record at a position; 0: the record has the value.
func (r *Ring) refAt(at uint64) pool.Ref {
	return pool.Ref(le.Uint32(r.buf[at&r.mask+offRecordRef:]))
}

// evict releases the oldest pool references, up to the first value that is live and not stale. It
// copies stale values into their records.
func (r *Ring) evict(position PositionFunc) {
	for r.holdsAny() {
		v := r.refs[r.first%maxPooled]
		at := position(v.instance)
		if at != nil && r.refAt(*at) == v.ref {
			if !r.pool.Stale(v.ref) {
				return
			}
			_, length := r.record(*at)
			record := r.buf[*at&r.mask:]
			copy(record[recordHeader:], r.pool.View(v.ref, int(length)))
			le.PutUint32(record[offRecordRef:], 0)
		}
		r.releaseOldest()
	}
}

// EvictStale copies a role's stale values, complete or not, out of the pool. Call it once a step.
func EvictStale(r *Ring, f *Reassembler, position PositionFunc) {
	if r.first != r.last || f.pooled != 0 { // inlined into every step
		evictBoth(r, f, position)
	}
}

func evictBoth(r *Ring, f *Reassembler, position PositionFunc) {
	r.evict(position)
	f.evict()
}

var le = binary.LittleEndian
