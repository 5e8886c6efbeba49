// Package offheap allocates large buffers outside Go's heap. On the heap they would count for GOGC
// and GOMEMLIMIT, and an embedding program would keep as much garbage again.
//
// An Arena unmaps its buffers once it is unreachable. A slice does not keep it reachable, so each
// owner of a buffer must keep the Arena, or its method Bytes.
package offheap

import (
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// minBytes is the size below which a buffer stays on the heap.
const minBytes = 1 << 20

// Arena owns buffers. Make it with new.
type Arena struct {
	_ *byte // the runtime may never clean up after a tiny object without pointers
}

// Bytes returns n zero bytes. They are on the heap if the kernel refuses a mapping.
func (a *Arena) Bytes(n int) []byte {
	if n >= minBytes {
		b, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE,
			unix.MAP_PRIVATE|unix.MAP_ANON)
		if err == nil {
			runtime.AddCleanup(a, unmap, b)
			return b
		}
	}
	return make([]byte, n)
}

var unmapping sync.Mutex

func unmap(b []byte) {
	defer Hold()()
	_ = unix.Munmap(b) // it is a whole mapping
}

// Hold keeps all buffers mapped until release is called.
func Hold() (release func()) {
	unmapping.Lock()
	return unmapping.Unlock
}
