package afxdp

import (
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
)

// programName identifies our program on an interface. Its number is the version of the maps and
// keys below, which all processes on the interface must share: raise it when a change would break
// the processes of an earlier release.
const programName = "wirepaxos_1"

// Names of the maps.
const (
	mapSockets   = "wp_sockets"   // XSKMAP: queue → socket
	mapQueues    = "wp_queues"    // array: queue → key of the packets for its socket; see credit.go
	mapKeys      = "wp_keys"      // hash set: keys of the interface's current and former sockets
	mapUnsteered = "wp_unsteered" // per-CPU array of one: packets with such a key on another queue
	maxKeys      = 256
)

// A key identifies the packets of a link: two bits for the kind, 12 for the VLAN id, and 48 for the
// EtherType, or for IPv4 destination and UDP port.
const (
	keyRaw       = 1
	keyUDP4      = 2
	keyKindShift = 60
	keyVLANShift = 48
	keyIPShift   = 16
)

// steeringKey returns the key of a link's packets.
func steeringKey(l *header.Link) uint64 {
	vlan := uint64(l.VLAN) << keyVLANShift
	if l.Kind == header.UDP4 {
		ip := l.IP.As4()
		be := uint64(ip[0])<<24 | uint64(ip[1])<<16 | uint64(ip[2])<<8 | uint64(ip[3])
		return keyUDP4<<keyKindShift | vlan | be<<keyIPShift | uint64(l.Port)
	}
	return keyRaw<<keyKindShift | vlan | uint64(l.EtherType)
}

// mapSpecs returns the maps for an interface with that many queues.
func mapSpecs(queues int) []*ebpf.MapSpec {
	n := uint32(queues)
	return []*ebpf.MapSpec{
		{Name: mapSockets, Type: ebpf.XSKMap, KeySize: 4, ValueSize: 4, MaxEntries: n},
		{Name: mapQueues, Type: ebpf.Array, KeySize: 4, ValueSize: entrySize,
			MaxEntries: n * (1 + creditEntries), Flags: unix.BPF_F_MMAPABLE},
		{Name: mapKeys, Type: ebpf.Hash, KeySize: 8, ValueSize: 4, MaxEntries: maxKeys},
		{Name: mapUnsteered, Type: ebpf.PerCPUArray, KeySize: 4, ValueSize: 8, MaxEntries: 1},
	}
}

// programSpec returns the XDP program. It redirects a packet with the key of its queue to the
// queue's socket, or drops it for lack of credit. It passes everything else to the kernel, and
// counts packets with the key of another queue, or of a socket that is gone.
//
// With fragments, the driver may give it packets that lie in several buffers.
func (s *steering) programSpec(fragments bool) *ebpf.ProgramSpec {
	spec := &ebpf.ProgramSpec{Name: programName, Type: ebpf.XDP, License: "Apache-2.0"}
	if fragments {
		spec.Flags = unix.BPF_F_XDP_HAS_FRAGS
	}
	spec.Instructions = slices.Concat(loadKey(fragments), steer(s.sockets.FD(), s.queues.FD()),
		spendCredit(s.queues.FD(), int(s.sockets.MaxEntries()), fragments),
		countUnsteered(s.keys.FD(), s.unsteered.FD()))
	return spec
}

const (
	xdpDrop     = 1
	xdpPass     = 2
	xdpRedirect = 4

	stackKey   = -8  // 8 bytes
	stackQueue = -12 // 4 bytes
	stackIndex = -16 // 4 bytes

	// The copied headers end before stackIndex. This offset aligns the fields that the program
	// loads, as the kernel requires for stack accesses.
	stackHeaders = stackIndex - headersLen
	headersLen   = header.EthernetLen + header.TagLen + header.IPv4Len + header.UDPLen
)

// findHeaders sets R7 and R8 to the first byte of the packet and its end.
func findHeaders() asm.Instructions {
	return asm.Instructions{
		asm.LoadMem(asm.R7, asm.R6, 0, asm.Word), // xdp_md.data
		asm.LoadMem(asm.R8, asm.R6, 4, asm.Word), // xdp_md.data_end
	}
}

// copyHeaders copies the headers to the stack and sets R7 to their first byte. A driver may leave
// none of a packet in the first buffer (mlx5e_skb_from_cqe_mpwrq_nonlinear in mlx5's en_rx.c). Our
// packets are long enough (header.MinPacket).
func copyHeaders() asm.Instructions {
	return asm.Instructions{
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Imm(asm.R2, 0),
		asm.Mov.Reg(asm.R3, asm.RFP),
		asm.Add.Imm(asm.R3, stackHeaders),
		asm.Mov.Imm(asm.R4, headersLen),
		asm.FnXdpLoadBytes.Call(),
		asm.JNE.Imm(asm.R0, 0, "pass"),
		asm.Mov.Reg(asm.R7, asm.RFP),
		asm.Add.Imm(asm.R7, stackHeaders),
	}
}

// loadKey puts the packet's key and queue on the stack. It passes a packet that cannot have a key.
//
// R6 is the context, R7 the first byte, R8 the end, R9 the byte after the Ethernet header and tag,
// R3 the EtherType, R5 the VLAN id.
func loadKey(fragments bool) asm.Instructions {
	headers, within := findHeaders(), func(r asm.Register) asm.Instruction {
		return asm.JGT.Reg(r, asm.R8, "pass")
	}
	if fragments {
		headers, within = copyHeaders(), func(r asm.Register) asm.Instruction {
			return asm.Mov.Reg(r, r) // the copy has all headers
		}
	}
	return append(append(asm.Instructions{asm.Mov.Reg(asm.R6, asm.R1)}, headers...),
		asm.Mov.Reg(asm.R9, asm.R7),
		asm.Add.Imm(asm.R9, header.EthernetLen),
		within(asm.R9),
		asm.LoadMem(asm.R3, asm.R7, 12, asm.Half),
		asm.HostTo(asm.BE, asm.R3, asm.Half),
		asm.Mov.Imm(asm.R5, 0),
		asm.JNE.Imm(asm.R3, header.TypeTag, "untagged"),

		asm.Add.Imm(asm.R9, header.TagLen),
		within(asm.R9),
		asm.LoadMem(asm.R5, asm.R7, 14, asm.Half),
		asm.HostTo(asm.BE, asm.R5, asm.Half),
		asm.And.Imm(asm.R5, 0x0FFF),
		asm.LoadMem(asm.R3, asm.R7, 16, asm.Half),
		asm.HostTo(asm.BE, asm.R3, asm.Half),

		asm.LSh.Imm(asm.R5, keyVLANShift).WithSymbol("untagged"),
		asm.JEq.Imm(asm.R3, header.TypeIPv4, "ipv4"),
		asm.Mov.Imm(asm.R2, keyRaw),
		asm.Mov.Reg(asm.R1, asm.R3),
		asm.Ja.Label("store"),

		// IPv4 without options, not a fragment, UDP: destination address and port.
		asm.Mov.Reg(asm.R2, asm.R9).WithSymbol("ipv4"),
		asm.Add.Imm(asm.R2, header.IPv4Len+header.UDPLen),
		within(asm.R2),
		asm.LoadMem(asm.R2, asm.R9, 0, asm.Byte),
		asm.JNE.Imm(asm.R2, 4<<4|header.IPv4Len/4, "pass"),
		asm.LoadMem(asm.R2, asm.R9, 9, asm.Byte),
		asm.JNE.Imm(asm.R2, 17, "pass"),
		asm.LoadMem(asm.R2, asm.R9, 6, asm.Half),
		asm.HostTo(asm.BE, asm.R2, asm.Half),
		asm.And.Imm(asm.R2, 0x3FFF),
		asm.JNE.Imm(asm.R2, 0, "pass"),
		asm.LoadMem(asm.R1, asm.R9, 16, asm.Word),
		asm.HostTo(asm.BE, asm.R1, asm.Word),
		asm.LSh.Imm(asm.R1, keyIPShift),
		asm.LoadMem(asm.R2, asm.R9, header.IPv4Len+2, asm.Half),
		asm.HostTo(asm.BE, asm.R2, asm.Half),
		asm.Or.Reg(asm.R1, asm.R2),
		asm.Mov.Imm(asm.R2, keyUDP4),

		asm.LSh.Imm(asm.R2, keyKindShift).WithSymbol("store"),
		asm.Or.Reg(asm.R1, asm.R2),
		asm.Or.Reg(asm.R1, asm.R5),
		asm.StoreMem(asm.RFP, stackKey, asm.R1, asm.DWord),
		asm.LoadMem(asm.R2, asm.R6, 16, asm.Word), // xdp_md.rx_queue_index
		asm.StoreMem(asm.RFP, stackQueue, asm.R2, asm.Word),
	)
}

// lookup calls map_lookup_elem with a key on the stack. R0 is then the value's address, or 0.
func lookup(fd int, key int32) asm.Instructions {
	return asm.Instructions{
		asm.LoadMapPtr(asm.R1, fd),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, key),
		asm.FnMapLookupElem.Call(),
	}
}

// steer selects the queue's socket for a packet with the queue's key. If there is no socket, the
// redirect returns XDP_PASS.
func steer(sockets, queues int) asm.Instructions {
	return append(lookup(queues, stackQueue), asm.Instructions{
		asm.JEq.Imm(asm.R0, 0, "unsteered"),
		asm.LoadMem(asm.R7, asm.R0, 0, asm.DWord),
		asm.LoadMem(asm.R2, asm.RFP, stackKey, asm.DWord),
		asm.Xor.Reg(asm.R2, asm.R7),
		asm.LSh.Imm(asm.R2, 1), // ignores keyHasCredit
		asm.JNE.Imm(asm.R2, 0, "unsteered"),
		asm.LoadMapPtr(asm.R1, sockets),
		asm.LoadMem(asm.R2, asm.RFP, stackQueue, asm.Word),
		asm.Mov.Imm(asm.R3, xdpPass),
		asm.FnRedirectMap.Call(),
		asm.JNE.Imm(asm.R0, xdpRedirect, "unsteered"),
	}...)
}

// countUnsteered counts a packet that has the key of any socket of the interface, and passes it.
func countUnsteered(keys, unsteered int) asm.Instructions {
	ins := lookup(keys, stackKey)
	ins[0] = ins[0].WithSymbol("unsteered")
	ins = append(ins,
		asm.JEq.Imm(asm.R0, 0, "pass"),
		asm.StoreImm(asm.RFP, stackIndex, 0, asm.Word),
	)
	ins = append(ins, lookup(unsteered, stackIndex)...)
	return append(ins,
		asm.JEq.Imm(asm.R0, 0, "pass"),
		asm.LoadMem(asm.R1, asm.R0, 0, asm.DWord),
		asm.Add.Imm(asm.R1, 1),
		// No race: the value is this CPU's, and XDP programs do not nest.
		asm.StoreMem(asm.R0, 0, asm.R1, asm.DWord),
		asm.Mov.Imm(asm.R0, xdpPass).WithSymbol("pass"),
		asm.Return(),
	)
}
