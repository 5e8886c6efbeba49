package afxdp

import (
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// descriptor is struct xdp_desc of linux/if_xdp.h: an entry of the RX and TX rings.
type descriptor struct {
	Addr    uint64 // of the packet, from the start of the UMEM
	Len     uint32
	Options uint32
}

const (
	descriptorSize = int(unsafe.Sizeof(descriptor{}))
	addressSize    = int(unsafe.Sizeof(uint64(0))) // an entry of the fill and completion rings
)

// These compile only if our types have the sizes that the kernel's headers fix.
var (
	_ = [0]struct{}([descriptorSize - 16]struct{}{})
	_ = [0]struct{}([unsafe.Sizeof(unix.XDPDesc{}) - 16]struct{}{})
	_ = [0]struct{}([unsafe.Sizeof(unix.CPUSet{}) - maxNodes/8]struct{}{})
)

// ringMemory is a ring that the kernel shares. It has either addresses or descriptors.
type ringMemory struct {
	producer    *atomic.Uint32
	consumer    *atomic.Uint32
	flags       *atomic.Uint32
	addresses   []uint64
	descriptors []descriptor
	memory      []byte // the mapping; nil once unmapped
}

// ringIn returns the ring in a mapping.
//
// Sound because the kernel reports the offsets (XDP_MMAP_OFFSETS), aligns indices to 4 and entries
// to 8 bytes, and refuses to map more than the ring has; because the mapping lives until unmap,
// after which ringMemory is empty; and because atomic.Uint32 is nothing but a uint32.
func ringIn(memory []byte, spec ringSpec) ringMemory {
	o, n := spec.layout, spec.entries
	base := unsafe.Pointer(unsafe.SliceData(memory))
	r := ringMemory{
		producer: (*atomic.Uint32)(unsafe.Add(base, o.Producer)),
		consumer: (*atomic.Uint32)(unsafe.Add(base, o.Consumer)),
		flags:    (*atomic.Uint32)(unsafe.Add(base, o.Flags)),
		memory:   memory,
	}
	if spec.entrySize == descriptorSize {
		r.descriptors = unsafe.Slice((*descriptor)(unsafe.Add(base, o.Desc)), n)
	} else {
		r.addresses = unsafe.Slice((*uint64)(unsafe.Add(base, o.Desc)), n)
	}
	return r
}

func (r *ringMemory) unmap() {
	if r.memory != nil {
		_ = syscall.Munmap(r.memory) // does not fail for one of ringMaps
		*r = ringMemory{}
	}
}

// mappedAt returns memory that another package has mapped.
//
// Sound because the caller found the range in /proc/self/maps, outside the Go heap.
func mappedAt(address uintptr, length int) []byte {
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), length)
}

// pollOnce polls a socket without waiting, so a raw system call is safe.
//
// Sound because the kernel uses both structs only during the call.
func pollOnce(fd int) {
	one, noWait := unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}, unix.Timespec{}
	_, _, _ = unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&one)), 1,
		uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
}

// remapOrdinary replaces a part of a mapping by empty ordinary pages.
//
// Sound because the part is not on the Go heap, and stays mapped at the same addresses.
func remapOrdinary(part []byte) error {
	_, err := unix.MmapPtr(-1, 0, unsafe.Pointer(&part[0]), uintptr(len(part)),
		unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_FIXED)
	return err
}

// registerUMEM makes a mapping the UMEM of fd.
//
// Sound because the kernel copies the struct during the call, memory is not on the Go heap and so
// does not move, and the kernel holds its pages until the socket is closed, also after an unmap.
func registerUMEM(fd int, memory []byte, cellSize int) error {
	r := unix.XDPUmemReg{Addr: uint64(uintptr(unsafe.Pointer(unsafe.SliceData(memory)))),
		Len: uint64(len(memory)), Size: uint32(cellSize)}
	_, _, errno := unix.Syscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.SOL_XDP, unix.XDP_UMEM_REG,
		uintptr(unsafe.Pointer(&r)), unsafe.Sizeof(r), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// memoryPolicy returns the NUMA policy of the calling thread (get_mempolicy(2)).
//
// Sound because the kernel writes one int and a set of maxNodes bits, the size of mask.
func memoryPolicy() (mode int, mask unix.CPUSet, err error) {
	var m int32
	_, _, errno := unix.Syscall6(unix.SYS_GET_MEMPOLICY, uintptr(unsafe.Pointer(&m)),
		uintptr(unsafe.Pointer(&mask)), maxNodes, 0, 0, 0)
	if errno != 0 {
		return 0, mask, errno
	}
	return int(m), mask, nil
}

// nodeOfByte returns the NUMA node of the page that holds memory[at] (get_mempolicy(2), MPOL_F_NODE
// | MPOL_F_ADDR).
//
// Sound because the kernel only looks the address up, and writes one int.
func nodeOfByte(memory []byte, at int) (int, error) {
	var node int32
	_, _, errno := unix.Syscall6(unix.SYS_GET_MEMPOLICY, uintptr(unsafe.Pointer(&node)), 0, 0,
		uintptr(unsafe.Pointer(&memory[at])),
		unix.MPOL_F_NODE|unix.MPOL_F_ADDR, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(node), nil
}

// wordAt returns a word of a mapping that the kernel shares.
//
// Sound because at is a multiple of 4 within memory, which is page-aligned, and because the caller
// drops the pointer when it unmaps memory.
func wordAt(memory []byte, at int) *atomic.Uint32 {
	return (*atomic.Uint32)(unsafe.Pointer(&memory[at]))
}

// getOption returns a socket option.
//
// Sound because the kernel writes at most size bytes, the size of T, and T has no pointers.
func getOption[T unix.XDPMmapOffsets | unix.XDPStatistics | unix.TpacketStats](fd, level,
	option int) (value T, err error) {
	size := uint32(unsafe.Sizeof(value))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option),
		uintptr(unsafe.Pointer(&value)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return value, errno
	}
	return value, nil
}

// discardDatagrams waits for a datagram, drops up to discardBurst, and returns how many, or -1.
//
// Sound because the headers (struct mmsghdr) name no buffers, so the kernel writes only to them.
func discardDatagrams(fd int) int {
	var headers [discardBurst]struct {
		_ unix.Msghdr
		_ uint32
	}
	n, _, _ := unix.Syscall6(unix.SYS_RECVMMSG, uintptr(fd), uintptr(unsafe.Pointer(&headers)),
		uintptr(len(headers)), unix.MSG_WAITFORONE, 0, 0)
	return int(n)
}

// offsetIn returns the offset of b in memory. That is past the end of memory if b lies elsewhere.
// Sound because nothing is read through the pointers.
func offsetIn(memory, b []byte) uint64 {
	return uint64(uintptr(unsafe.Pointer(unsafe.SliceData(b))) -
		uintptr(unsafe.Pointer(unsafe.SliceData(memory))))
}

// linkInfo is the beginning of struct bpf_link_info (linux/bpf.h) for an XDP link.
type linkInfo struct {
	kind, id, program, _ uint32
	index, _             uint32 // of the interface; 0: the link is detached
}

// linkInterface returns the index of the interface that an XDP link is attached to. Unlike
// link.Link.Info it does not allocate.
//
// Sound because the kernel writes at most the given length, and because info is part of a steering
// on the heap, which does not move and which the caller keeps alive.
func linkInterface(fd int, info *linkInfo) (index uint32, err error) {
	attr := struct {
		fd, length uint32
		info       uint64
	}{uint32(fd), uint32(unsafe.Sizeof(*info)), uint64(uintptr(unsafe.Pointer(info)))}
	_, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_OBJ_GET_INFO_BY_FD,
		uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr))
	if errno != 0 {
		return 0, errno
	}
	return info.index, nil
}
