package afxdp

import (
	"errors"
	"fmt"
	"math/bits"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// github.com/asavie/xdp allocates the UMEM itself, in ordinary pages. This file binds a socket over
// existing memory: hugepages, the pages of bindOwnPages, or the UMEM of a port that is reopened.

// Values of Config.Hugepages. Port.Info says what the port got.
const (
	HugepagesAuto = "auto" // if enough are reserved, else ordinary pages
	HugepagesOn   = "on"   // hugepages or an error
	HugepagesOff  = "off"
)

// ErrNoHugepages says that Config asks for hugepages and too few are reserved.
var ErrNoHugepages = errors.New("hugepages are missing")

// errNoUMEM says that the kernel does not take the memory as a UMEM.
var errNoUMEM = errors.New("memory cannot be registered as a UMEM")

// HugepageSize is the size of the hugepages that hold a UMEM, in bytes.
const HugepageSize = 2 << 20

// mapHugepages maps reserved hugepages for size bytes. It fails if too few are free
// (Documentation/admin-guide/mm/hugetlbpage.rst).
func mapHugepages(size int) ([]byte, error) {
	const flags = unix.MAP_PRIVATE | unix.MAP_ANONYMOUS | unix.MAP_POPULATE | unix.MAP_HUGETLB
	sizeFlag := bits.TrailingZeros(HugepageSize) << unix.MAP_HUGE_SHIFT // not the machine's default
	return unix.Mmap(-1, 0, hugepagesOf(size)*HugepageSize, unix.PROT_READ|unix.PROT_WRITE,
		flags|sizeFlag)
}

// awaitHugepages maps the hugepages of a UMEM. If c requires them and enough are reserved, it
// retries for c.BusyRetry: the kernel frees a closed socket's pages asynchronously, like its queue.
func awaitHugepages(c *Config, take func(size int) ([]byte, error)) ([]byte, error) {
	size := c.Cells * c.CellSize
	for start := time.Now(); ; time.Sleep(busyPause) {
		memory, err := take(size)
		if err == nil || c.Hugepages != HugepagesOn || !c.mayRetry(start) {
			return memory, err
		}
		if total, _, _ := reservedHugepages(hugepagesDir); total < hugepagesOf(size) {
			return nil, err
		}
	}
}

// hugepagesOf returns how many hugepages size bytes need.
func hugepagesOf(size int) int { return (size + HugepageSize - 1) / HugepageSize }

// bindMapped binds a socket over a mapping, which it unmaps when the socket is freed.
func bindMapped(index int, memory []byte, c *Config, flags uint16, huge bool) (*bound, error) {
	b, err := bindOver(index, memory[:c.umemBytes()], c, flags)
	if err != nil {
		return nil, err
	}
	closeSocket := b.free
	b.huge, b.free = huge, func() error { return errors.Join(closeSocket(), unix.Munmap(memory)) }
	return b, nil
}

// bindOver binds a socket over existing memory, which it leaves mapped when the socket is freed.
func bindOver(index int, memory []byte, c *Config, flags uint16) (*bound, error) {
	fd, err := unix.Socket(unix.AF_XDP, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open the socket: %w", err)
	}
	b := &bound{fd: fd, umem: memory, free: func() error { return unix.Close(fd) }}
	if err := b.bind(index, c, flags); err != nil {
		b.rings.unmap()
		_ = unix.Close(fd) // keep the original error
		return nil, err
	}
	return b, nil
}

// bind registers the UMEM ("XDP_UMEM_REG setsockopt"), creates the rings, fills and binds.
func (b *bound) bind(index int, c *Config, flags uint16) error {
	err := registerUMEM(b.fd, b.umem, c.CellSize)
	switch {
	case errors.Is(err, unix.EFAULT), errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOMEM):
		return fmt.Errorf("%w: %w", errNoUMEM, err)
	case err != nil:
		return fmt.Errorf("register the UMEM: %w", err)
	}
	if err := b.rings.create(b.fd, c); err != nil {
		return err
	}
	b.rings.prefill(c)
	address := &unix.SockaddrXDP{Flags: flags, Ifindex: uint32(index), QueueID: uint32(c.Queue)}
	if err := bindSocket(b.fd, address); err != nil {
		return fmt.Errorf("bind: %w", err)
	}
	return nil
}

// bindSocket is bind(2). Tests replace it to see what a driver sees.
var bindSocket = unix.Bind

// hugepagesDir is where the kernel reports hugepages of HugepageSize. Tests replace it.
var hugepagesDir = fmt.Sprintf("/sys/kernel/mm/hugepages/hugepages-%dkB", HugepageSize>>10)

// reservedHugepages returns how many hugepages are reserved, and how many of them are neither in
// use nor committed to a mapping.
func reservedHugepages(dir string) (total, free int, err error) {
	read := func(name string) int {
		text, err1 := netdev.ReadText(filepath.Join(dir, name))
		// The kernel writes a difference that is below 0 for a moment as a huge number.
		n, err2 := strconv.ParseUint(text, 10, 64)
		err = errors.Join(err, err1, err2)
		return int(int64(n))
	}
	total = max(0, read("nr_hugepages"))
	free = max(0, read("free_hugepages")-read("resv_hugepages"))
	return total, free, err
}

// explainHugepages says how many hugepages are missing, and how to reserve them.
func explainHugepages(cause error, c *Config) *Error {
	need := hugepagesOf(c.Cells * c.CellSize)
	total, free, err := reservedHugepages(hugepagesDir)
	switch {
	case err != nil:
		return fault(ErrNoHugepages, cause, "this kernel has none of 2 MiB: boot one with "+
			"CONFIG_HUGETLBFS, or use hugepages %q", HugepagesAuto)
	case free >= need:
		return fault(ErrNoHugepages, cause, "%d of 2 MiB are free, but this process may not have "+
			"%d: check its cgroup's limit (hugetlb.2MB.max), or use hugepages %q", free, need,
			HugepagesAuto)
	}
	return fault(ErrNoHugepages, cause, "run `echo %d > %s/nr_hugepages`: the UMEM needs %d of "+
		"2 MiB, and of the %d reserved %d are free; or use hugepages %q", total+need-free,
		hugepagesDir, need, total, free, HugepagesAuto)
}
