package paxos

import "wirepaxos/paxos/internal/pool"

// A value that lies in the loop's buffer pool is not copied into a ring. Its record takes the same
// room all the same, and the header refers to the pool. So what fits a ring does not depend on the
// pool, and a value that grows old there can always be evicted to its record.

// pooled is the references that a ring holds, the oldest first.
type pooled struct {
	pool        *pool.Pool
	refs        []pooledValue
	first, last uint // refs[first:last], modulo maxPooled, are in use
}

type pooledValue struct {
	instance Instance
	ref      pool.Ref
}

// maxPooled is how many values of a ring may lie in the pool. More are copied.
const maxPooled = 1 << 12

// withPool returns the ring with a pool, which may be nil.
func (r byteRing) withPool(p *pool.Pool) byteRing {
	if p != nil {
		r.pooled = pooled{pool: p, refs: make([]pooledValue, maxPooled)}
	}
	return r
}

// hold returns a reference to the value of an instance, or 0 if the ring has to copy it.
func (p *pooled) hold(i Instance, value []byte) pool.Ref {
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
func (r *byteRing) refAt(at uint64) pool.Ref {
	return pool.Ref(le.Uint32(r.buf[at&r.mask+offRecordRef:]))
}

// evict releases the oldest values up to the first that lives and is not stale. It copies the
// stale ones into their records.
func (r *byteRing) evict(position positionOf) {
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
