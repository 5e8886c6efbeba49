package pool

// Fragments that arrive in order are placed contiguously, so a role can use their value without a
// copy. The pool does not know which value a fragment belongs to. A role does, and uses the
// contiguous bytes only if each fragment of its value was at the right offset there.

const maxSenders = 64

// joining is a sender's partly reassembled value.
type joining struct {
	ref           Ref // 0: there is none
	total, filled int
}

// Place copies a fragment into the pool and returns the copy. data lies at offset in a value of
// total bytes. Place returns data itself if it is a whole value in the pool, does not follow its
// sender's last fragment, or does not fit.
func (p *Pool) Place(sender int, data []byte, offset, total int) []byte {
	if len(data) == total && p.Contains(data) || offset+len(data) > total {
		return data
	}
	j := &p.joining[sender]
	if offset == 0 {
		value := p.Alloc(total)
		if value == nil {
			return data
		}
		if len(data) == total {
			return value[:copy(value, data)]
		}
		p.endJoin(j)
		*j = joining{ref: p.Hold(value), total: total}
	}
	if j.ref == 0 || j.total != total || j.filled != offset {
		return data
	}
	j.filled += len(data)
	part := p.View(j.ref, j.filled)[offset:]
	copy(part, data)
	if j.filled == total {
		p.endJoin(j)
	}
	return part
}

func (p *Pool) endJoin(j *joining) {
	if j.ref != 0 {
		p.Release(j.ref)
		j.ref = 0
	}
}

func (p *Pool) dropStaleJoins() {
	for i := range p.joining {
		j := &p.joining[i]
		if j.ref != 0 && p.Stale(j.ref) {
			p.endJoin(j)
		}
	}
}

// Enclosing returns the value of total bytes that contains part at offset. It returns nil if that
// value would not lie within one block.
func (p *Pool) Enclosing(part []byte, offset, total int) []byte {
	at, here := p.offsetOf(part)
	if !here {
		return nil
	}
	inBlock := int(uint32(at)%p.blockSize) - offset
	if inBlock <= 0 || inBlock+total > int(p.blockSize) {
		return nil
	}
	return p.memory[at-offset:][:total:total]
}
