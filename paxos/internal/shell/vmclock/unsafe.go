package vmclock

import (
	"sync/atomic"
	"unsafe"
)

// counterIn returns the generation counter of a mapped page.
//
// Sound because the page is never unmapped, and the counter's offset is a multiple of 8 within it.
func counterIn(page []byte) *atomic.Uint64 {
	return (*atomic.Uint64)(unsafe.Pointer(&page[atCounter]))
}
