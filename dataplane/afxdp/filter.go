package afxdp

import (
	"encoding/binary"
	"math"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
)

// The slow path's filter is classic BPF (Documentation/networking/filter.rst), which needs no
// privilege. It selects the packets that the XDP program would redirect (program.go).

// Loads from these offsets return the packet's metadata (linux/filter.h).
const (
	ancillary    = 1<<32 - 0x1000 // SKF_AD_OFF
	vlanTag      = ancillary + 44 // SKF_AD_VLAN_TAG
	vlanTagIsSet = ancillary + 48 // SKF_AD_VLAN_TAG_PRESENT
)

var (
	rejectPacket = unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
	acceptPacket = unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: math.MaxUint32}
)

// linkFilter returns a filter that accepts the packets of a link. The kernel has moved the VLAN tag
// out of the packet by then.
func linkFilter(l *header.Link) []unix.SockFilter {
	load := func(size uint16, at uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | size | unix.BPF_ABS, K: at}
	}
	const jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	var f []unix.SockFilter
	require := func(size uint16, at, mask, value uint32) {
		f = append(f, load(size, at),
			unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: mask},
			unix.SockFilter{Code: jumpIfEqual, K: value, Jt: 1}, rejectPacket)
	}
	// Without a tag the VLAN is 0: the jump skips the load of the tag, and leaves a 0 to compare.
	f = append(f, load(unix.BPF_W, vlanTagIsSet), unix.SockFilter{Code: jumpIfEqual, Jt: 1})
	require(unix.BPF_W, vlanTag, 0x0FFF, uint32(l.VLAN))

	const etherType, ip = 12, header.EthernetLen
	if l.Kind != header.UDP4 {
		require(unix.BPF_H, etherType, math.MaxUint16, uint32(l.EtherType))
		return append(f, acceptPacket)
	}
	require(unix.BPF_H, etherType, math.MaxUint16, header.TypeIPv4)
	require(unix.BPF_B, ip, math.MaxUint8, 4<<4|header.IPv4Len/4) // no options
	require(unix.BPF_B, ip+9, math.MaxUint8, unix.IPPROTO_UDP)
	require(unix.BPF_H, ip+6, 0x3FFF, 0) // no fragment
	require(unix.BPF_W, ip+16, math.MaxUint32, binary.BigEndian.Uint32(l.IP.AsSlice()))
	require(unix.BPF_H, ip+header.IPv4Len+2, math.MaxUint16, uint32(l.Port))
	return append(f, acceptPacket)
}

func setFilter(fd int, filter []unix.SockFilter) error {
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
}
