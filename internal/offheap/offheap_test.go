package offheap

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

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

// The kernel can give huge pages only to whole, aligned ones of a mapping that asks for them.
func TestHugeBytes(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this kernel has no transparent huge pages")
	}
	for n, pages := range map[int]uintptr{1: 1, HugePage: 1, HugePage + 1: 2} {
		a := new(Arena)
		b := a.HugeBytes(n)
		from := uintptr(unsafe.Pointer(&b[0]))
		if len(b) != n || from%HugePage != 0 {
			t.Errorf("%d bytes at %#x, want %d at a huge page", len(b), from, n)
		}
		for _, at := range []uintptr{from, from + pages*HugePage - 1} {
			if flags := mappingFlags(t, at); !slices.Contains(flags, "hg") {
				t.Errorf("%d bytes: the mapping at offset %d has the flags %v", n, at-from, flags)
			}
		}
		runtime.KeepAlive(a)
	}
}

// mappingFlags returns the VmFlags of the mapping with an address: see proc_pid_smaps(5).
func mappingFlags(t *testing.T, at uintptr) []string {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	mapping := regexp.MustCompile(`(?ms)^([0-9a-f]+-[0-9a-f]+) .*?^VmFlags:(.*?)$`)
	for _, m := range mapping.FindAllStringSubmatch(string(smaps), -1) {
		var from, to uintptr
		if _, err := fmt.Sscanf(m[1], "%x-%x", &from, &to); err == nil && from <= at && at < to {
			return strings.Fields(m[2])
		}
	}
	return nil
}
