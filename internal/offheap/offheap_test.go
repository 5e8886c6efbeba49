package offheap

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A buffer is mapped as long as its arena is reachable, and no longer.
func TestLifetime(t *testing.T) {
	a := new(Arena)
	b := a.Bytes(64 << 20)
	mapped := func() bool {
		runtime.GC()
		time.Sleep(time.Millisecond)
		return unix.Madvise(b, unix.MADV_NORMAL) == nil
	}
	for range 3 {
		if !mapped() {
			t.Fatal("the buffer is gone")
		}
	}
	runtime.KeepAlive(a)
	for tries := 0; mapped(); tries++ {
		if tries == 10_000 {
			t.Fatal("the buffer stays")
		}
	}
}
