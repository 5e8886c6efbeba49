package pool

import "unsafe"

// offsetOf returns where b begins in the pool's memory, and reports whether it does. Sound because
// the addresses are only compared, and the memory is on no stack, so it never moves.
func (p *Pool) offsetOf(b []byte) (at int, here bool) {
	if p == nil || len(b) == 0 {
		return 0, false
	}
	distance := uintptr(unsafe.Pointer(&b[0])) - uintptr(unsafe.Pointer(&p.memory[0]))
	return int(distance), distance < uintptr(len(p.memory))
}
