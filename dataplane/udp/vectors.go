package udp

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// All unsafe of the package is here. The vectors are Go memory, which the garbage collector does
// not move. Their pointers are typed, so they keep alive what they point to. The kernel uses the
// memory only during the calls below, because every call is synchronous. None of them blocks
// (MSG_DONTWAIT), so RawSyscall is right.

// mmsghdr is struct mmsghdr of recvmmsg(2). Go pads it as C does.
type mmsghdr struct {
	hdr unix.Msghdr
	len uint32
}

const (
	nameBytes = unix.SizeofSockaddrInet6 // the kernel takes that for IPv4, too
	// Space for SO_RXQ_OVFL and UDP_GRO, or for UDP_SEGMENT: CmsgSpace is at most 24 for each.
	// IP_PKTINFO or IPV6_PKTINFO follows with at most 40. A power of two is the cheapest to index.
	controlBytes  = 128
	groBatchBytes = 1 << 16 // the longest GRO batch: GRO_LEGACY_MAX_SIZE in the kernel
)

// rxVectors are the headers that recvmmsg fills.
type rxVectors struct {
	hdrs     [rxVector]mmsghdr
	iovs     [rxVector]unix.Iovec
	names    [rxVector]sockaddr
	controls [rxVector][controlBytes]byte
}

func (v *rxVectors) init() {
	for i := range v.hdrs {
		h := &v.hdrs[i].hdr
		h.Name = &v.names[i][0]
		h.Iov = &v.iovs[i]
		h.SetIovlen(1)
		h.Control = &v.controls[i][0]
	}
}

// reset gives entry i a buffer and restores the lengths that the kernel overwrote.
func (v *rxVectors) reset(i int, buffer []byte) {
	v.iovs[i].Base = &buffer[0]
	v.iovs[i].SetLen(len(buffer))
	h := &v.hdrs[i].hdr
	h.Namelen = nameBytes
	h.SetControllen(controlBytes)
	h.Flags = 0
}

// receive fills up to want entries and returns how many.
func (v *rxVectors) receive(fd, want int) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, uintptr(fd),
		uintptr(unsafe.Pointer(&v.hdrs[0])), uintptr(want),
		unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return min(int(n), want), 0
}

// datagram returns the length of what arrived in entry i, and whether it was truncated.
func (v *rxVectors) datagram(i int) (length int, truncated bool) {
	return int(v.hdrs[i].len), v.hdrs[i].hdr.Flags&unix.MSG_TRUNC != 0
}

// rareNotes holds what most datagrams lack, in one word, so that one comparison skips it all. The
// lower half is the socket's drop counter (see SO_RXQ_OVFL in socket(7)), 0 while nothing was
// dropped. The upper half is the size of the packet info that ends the control messages, or 0.
type rareNotes uint64

// notes parses the control messages of entry i. segment is the length of the frames in a GRO batch
// (see UDP_GRO in udp(7)), 0 for a datagram that came alone.
func (v *rxVectors) notes(i int) (rare rareNotes, segment int) {
	control := v.controls[i][:]
	for left := int(v.hdrs[i].hdr.Controllen); left >= unix.SizeofCmsghdr+4; {
		// Aligned: a control has 128 bytes, all that precedes controls in the struct is a multiple
		// of 8 long, and so is CmsgSpace.
		h := (*unix.Cmsghdr)(unsafe.Pointer(&control[0]))
		value := binary.NativeEndian.Uint32(control[unix.SizeofCmsghdr:])
		switch {
		case h.Level == unix.SOL_SOCKET && h.Type == unix.SO_RXQ_OVFL:
			rare = rareNotes(value)
		case h.Level == unix.SOL_UDP && h.Type == unix.UDP_GRO:
			segment = int(value)
		case h.Level == unix.SOL_IP || h.Level == unix.SOL_IPV6: // the kernel writes these last
			return rare | rareNotes(left)<<32, segment
		}
		space := unix.CmsgSpace(4) // both values have 4 bytes
		left -= space
		control = control[min(space, len(control)):]
	}
	return rare, segment
}

// destination returns the local address of entry i from its packet info, which has that size.
func (v *rxVectors) destination(i, size int) netip.Addr {
	info := v.controls[i][int(v.hdrs[i].hdr.Controllen)-size+unix.SizeofCmsghdr:]
	if v.names[i].family() == unix.AF_INET {
		return netip.AddrFrom4([4]byte(info[4:])) // ipi_spec_dst
	}
	return netip.AddrFrom16([16]byte(info)).Unmap()
}

// txVectors are the headers that sendmmsg reads: a message for each frame or GSO batch.
type txVectors struct {
	hdrs     []mmsghdr
	iovs     []unix.Iovec // for each frame: its cell, its scatter-gather buffer, its padding
	frames   []int        // by message
	controls [][controlBytes]byte
	messages int
	parts    int // iovs in use
}

func (v *txVectors) init(size int) {
	v.hdrs, v.iovs = make([]mmsghdr, size), make([]unix.Iovec, 3*size)
	v.frames = make([]int, size)
	v.controls = make([][controlBytes]byte, size)
	for i := range v.hdrs {
		v.hdrs[i].hdr.Namelen = nameBytes
		v.hdrs[i].hdr.Control = &v.controls[i][0]
		// Aligned: a control has 128 bytes, and the slice begins where Go allocated it.
		h := (*unix.Cmsghdr)(unsafe.Pointer(&v.controls[i]))
		h.Level, h.Type = unix.SOL_UDP, unix.UDP_SEGMENT
		h.SetLen(unix.CmsgLen(2))
	}
}

func (v *txVectors) clear() { v.messages, v.parts = 0, 0 }

// begin adds a message for n frames. Several are a GSO batch with segments of size bytes.
func (v *txVectors) begin(to *sockaddr, n, size int) {
	i := v.messages
	h := &v.hdrs[i].hdr
	h.Name = &to[0]
	h.Iov = &v.iovs[v.parts]
	h.SetIovlen(0)
	h.SetControllen(0)
	if n > 1 {
		binary.NativeEndian.PutUint16(v.controls[i][unix.SizeofCmsghdr:], uint16(size))
		h.SetControllen(unix.CmsgSpace(2))
	}
	v.frames[i] = n
	v.messages = i + 1
}

// setSource makes message i leave from a local address.
func (v *txVectors) setSource(i int, from netip.Addr, ipv6 bool) {
	if v.frames[i] == 1 { // a segment size of 0 means no GSO
		binary.NativeEndian.PutUint16(v.controls[i][unix.SizeofCmsghdr:], 0)
	}
	control := v.controls[i][unix.CmsgSpace(2):]
	h := (*unix.Cmsghdr)(unsafe.Pointer(&control[0])) // CmsgSpace keeps the alignment
	info, size := control[unix.SizeofCmsghdr:], unix.SizeofInet4Pktinfo
	if ipv6 {
		h.Level, h.Type, size = unix.SOL_IPV6, unix.IPV6_PKTINFO, unix.SizeofInet6Pktinfo
		*(*[16]byte)(info) = from.As16()
	} else {
		h.Level, h.Type = unix.SOL_IP, unix.IP_PKTINFO
		*(*[4]byte)(info[4:]) = from.As4()
	}
	h.SetLen(unix.CmsgLen(size))
	v.hdrs[i].hdr.SetControllen(unix.CmsgSpace(2) + unix.CmsgSpace(size))
}

// clearSource undoes setSource for the first message, and reports whether that had a source.
func (v *txVectors) clearSource() bool {
	h := &v.hdrs[0].hdr
	if int(h.Controllen) <= unix.CmsgSpace(2) {
		return false
	}
	h.SetControllen(unix.CmsgSpace(2))
	return true
}

// add appends bytes to the last message.
func (v *txVectors) add(part []byte) {
	if len(part) == 0 {
		return
	}
	iov := &v.iovs[v.parts]
	iov.Base = &part[0]
	iov.SetLen(len(part))
	v.parts++
	h := &v.hdrs[v.messages-1].hdr
	h.SetIovlen(int(h.Iovlen) + 1)
}

// framesIn returns the number of frames in the first n messages.
func (v *txVectors) framesIn(n int) int {
	frames := 0
	for _, count := range v.frames[:n] {
		frames += count
	}
	return frames
}

// send passes all messages to the kernel and returns how many it took.
func (v *txVectors) send(fd int) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDMMSG, uintptr(fd),
		uintptr(unsafe.Pointer(&v.hdrs[0])), uintptr(v.messages),
		unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return min(int(n), v.messages), 0
}

// unsentBytes returns how much of the socket's send buffer is in use. The call does not block.
func unsentBytes(fd int) int {
	var n int32
	_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCOUTQ,
		uintptr(unsafe.Pointer(&n)))
	return int(n)
}

// memoryInfo returns SO_MEMINFO of a socket, or zeros. The kernel writes at most size bytes.
func memoryInfo(fd int) (info [unix.SK_MEMINFO_VARS]uint32) {
	size := uint32(unsafe.Sizeof(info))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return info
}

// arpRequest is struct arpreq of arp(7).
type arpRequest struct {
	address  unix.RawSockaddrInet4
	hardware unix.RawSockaddr
	flags    int32
	netmask  unix.RawSockaddr
	device   [unix.IFNAMSIZ]byte
}

// unresolved reports whether the device's ARP table has an entry for a host, and no MAC in it. It
// has no entry for a host behind a router, nor for this one. The call does not block.
func (r *arpRequest) unresolved(fd int, host [4]byte) bool {
	const complete = 0x02 // ATF_COM
	r.address, r.flags = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: host}, 0
	_, _, errno := unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCGARP,
		uintptr(unsafe.Pointer(r)))
	return errno == 0 && r.flags&complete == 0
}
