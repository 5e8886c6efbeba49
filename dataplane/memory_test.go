package dataplane

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/offheap"
	"wirepaxos/internal/tier"
)

// Only private memory without a file counts, and of that only whole huge pages.
func TestAnonymousMemory(t *testing.T) {
	const maps = `00400000-00c00000 r-xp 00000000 fe:01 393 /bin/wirepaxos
00c00000-02a00000 rw-p 00000000 00:00 0
7000001000-7000a01000 rw-p 00000000 00:00 0 [anon: Go: heap]
7001000000-70011ff000 rw-p 00000000 00:00 0
7002000000-7004000000 ---p 00000000 00:00 0
7005000000-7007000000 rw-s 00000000 00:01 77 /dev/shm/wirepaxos-ring
7008000000-700a000000 rw-p 00000000 fe:01 393 /bin/wirepaxos
damaged
`
	want := []span{{0xc00000, 0x2a00000}, {0x7000200000, 0x7000a00000}}
	if got := anonymousMemory(strings.NewReader(maps)); !slices.Equal(got, want) {
		t.Errorf("got %#x, want %#x", got, want)
	}
}

// Memory is resident before its first use.
func TestPopulateMemory(t *testing.T) {
	block := make([]byte, 64<<20)
	resident := func() (pages int) {
		in := make([]byte, len(block)/os.Getpagesize())
		if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&block[0])),
			uintptr(len(block)), uintptr(unsafe.Pointer(&in[0]))); errno != 0 {
			t.Skip(errno)
		}
		for _, p := range in {
			pages += int(p & 1)
		}
		return pages
	}
	before := resident()
	if err := PopulateMemory(); err != nil {
		t.Fatal(err)
	}
	// The ends of the block may share a huge page with other memory of the runtime.
	if all, least := resident(), (len(block)-2*offheap.HugePage)/os.Getpagesize(); all < least {
		t.Errorf("%d of %d pages are there, before %d: want at least %d", all,
			len(block)/os.Getpagesize(), before, least)
	}
	runtime.KeepAlive(block)
}

// The fallback for kernels before 5.14 faults pages in, and leaves their content alone.
func TestTouch(t *testing.T) {
	const pages = 8
	b, err := unix.Mmap(-1, 0, pages*os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(b)
	b[0] = 7
	from := uintptr(unsafe.Pointer(&b[0]))
	span{from, from + uintptr(len(b))}.touch()
	var in [pages]byte
	_, _, _ = unix.Syscall(unix.SYS_MINCORE, from, uintptr(len(b)), uintptr(unsafe.Pointer(&in)))
	if b[0] != 7 || in != [pages]byte{1, 1, 1, 1, 1, 1, 1, 1} {
		t.Errorf("the first byte is %d, and these pages are resident: %v", b[0], in)
	}
}

func TestPopulateMemoryAsksForHugePages(t *testing.T) {
	mode, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err != nil || strings.Contains(string(mode), "[never]") {
		t.Skip("this kernel has no transparent huge pages, or they are off")
	}
	block := make([]byte, 64<<20)
	if err := PopulateMemory(); err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Skip(err)
	}
	// The kernel may have no huge pages left, but the flags show that it was asked.
	asked := false
	for line := range strings.Lines(string(smaps)) {
		asked = asked || strings.HasPrefix(line, "VmFlags:") &&
			slices.Contains(strings.Fields(line), "hg")
	}
	if !asked {
		t.Error("the kernel was asked for huge pages nowhere")
	}
	block[4096] = 1
}

// lockChild is an environment variable that makes TestLockMemory lock the memory of its process.
const lockChild = "WIREPAXOS_LOCK_CHILD"

// The test runs in child processes, since a process cannot undo LockMemory.
func TestLockMemory(t *testing.T) {
	tier.System(t)
	if want := os.Getenv(lockChild); want != "" {
		testLockMemory(t, want)
		return
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []string{"none", "low"} {
		cmd := exec.Command(self, "-test.run", "^TestLockMemory$", "-test.v")
		cmd.Env = append(os.Environ(), lockChild+"="+limit)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("limit %s: %v\n%s", limit, err, out)
		}
		if limit == "none" && strings.Contains(string(out), "SKIP") {
			t.Skip("needs CAP_IPC_LOCK")
		}
	}
}

func testLockMemory(t *testing.T, limit string) {
	if limit == "low" {
		runtime.LockOSThread() // a thread has its own capabilities
		poor := unix.Rlimit{Cur: 1 << 20, Max: 1 << 20}
		if err := unix.Setrlimit(unix.RLIMIT_MEMLOCK, &poor); err != nil {
			t.Fatal(err)
		}
		if err := dropIPCLock(); err != nil {
			t.Fatal(err)
		}
		if err := LockMemory(); err == nil || !strings.Contains(err.Error(), "1024 KiB") {
			t.Errorf("beyond the limit: %v", err)
		}
		return
	}
	if !mayLock() {
		t.Skip("needs CAP_IPC_LOCK")
	}
	if err := LockMemory(); err != nil {
		t.Fatal(err)
	}
	before := lockedKiB(t)
	if before == 0 {
		t.Error("nothing is locked")
	}
	// Memory that is mapped later is locked too.
	later, err := unix.Mmap(-1, 0, 8<<20, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	if after := lockedKiB(t); after < before+len(later)>>10 {
		t.Errorf("%d KiB were locked before %d more bytes were mapped, and %d after", before,
			len(later), after)
	}
}

// dropIPCLock drops CAP_IPC_LOCK of this thread.
func dropIPCLock() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return err
	}
	data[0].Effective &^= 1 << unix.CAP_IPC_LOCK
	return unix.Capset(&header, &data[0])
}

func lockedKiB(t *testing.T) int {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, "VmLck:"); ok {
			kib, _ := strconv.Atoi(strings.Fields(rest)[0])
			return kib
		}
	}
	return 0
}
