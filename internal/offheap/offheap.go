// Package offheap allocates large buffers outside Go's heap. On the heap they would count for GOGC
// and GOMEMLIMIT, and an embedding program would keep as much garbage again.
//
// An Arena unmaps its buffers once it is unreachable. A slice does not keep it reachable, so each
// owner of a buffer must keep the Arena, or its method Bytes.
package offheap

import (
	"runtime"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// minBytes is the size below which a buffer stays on the heap.
const minBytes = 1 << 20

// HugePage is the size of the kernel's transparent huge pages on amd64, and on arm64 with pages of
// 4 KiB.
const HugePage = 2 << 20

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

// HugeBytes returns n zero bytes that begin at a multiple of HugePage. The kernel backs them with
// transparent huge pages if it has any, and they are physically contiguous then. The first access
// to such a page may wait for the kernel to compact memory, so a loop must not make it.
func (a *Arena) HugeBytes(n int) []byte {
	whole := (n + HugePage - 1) &^ (HugePage - 1)
	b := a.Bytes(whole + HugePage)
	skip := -int(uintptr(unsafe.Pointer(&b[0]))) & (HugePage - 1)
	b = b[skip : skip+whole]
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // ordinary pages work too
	return b[:n:n]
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
