package netlab

import (
	"encoding/binary"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
)

// Verdicts of a classifier (include/uapi/linux/pkt_cls.h).
const (
	classifyOK   = 0
	classifyShot = 2
)

// Fields of struct __sk_buff.
const (
	skbQueue   = 12
	skbData    = 76
	skbDataEnd = 80
)

// etherTypeVLAN marks an 802.1Q tag.
const etherTypeVLAN = 0x8100

// copier is the tc ingress classifier of a switch port. It sends the frames that the XDP program
// passed to it, twice if they are to be duplicated. It drops all others, so that none reaches the
// network stack of the switch's own namespace.
//
// R6 holds the context, R7 the target, R8 the settings, R9 whether to duplicate the frame.
func (t *tables) copier(slot int, ends []uint32) *ebpf.ProgramSpec {
	code := t.findTarget(slot, skbData, skbDataEnd)
	code = append(code,
		asm.LoadMem(asm.R9, asm.R8, settingDuplicateBelow, asm.DWord).WithSymbol("found"),
		asm.JEq.Imm(asm.R9, 0, "once"),
	)
	code = append(code, needsClassifier("draw")...)
	code = append(code,
		asm.Ja.Label("twice"), // XDP passes such a frame up only to have it duplicated
		asm.FnGetPrandomU32.Call().WithSymbol("draw"),
		asm.JLT.Reg(asm.R0, asm.R9, "twice"),
		asm.Mov.Imm(asm.R9, 0),
		asm.Ja.Label("once"),
		asm.Mov.Imm(asm.R9, 1).WithSymbol("twice"),
	)
	code = append(code, t.count(slot, countDuplicated)...)
	code = append(code, asm.Mov.Imm(asm.R0, 0).WithSymbol("once"))
	code = append(code, t.count(slot, countForwarded)...)
	code = append(code,
		asm.JEq.Imm(asm.R7, targetEveryone, "everyone"),
		asm.And.Imm(asm.R7, targetSlotMask),
		asm.LSh.Imm(asm.R7, 2), // a uint32 each
		asm.Add.Reg(asm.R8, asm.R7),
		asm.LoadMem(asm.R8, asm.R8, settingEnds, asm.Word),
		asm.JEq.Imm(asm.R9, 0, "last"),
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Reg(asm.R2, asm.R8),
		asm.Mov.Imm(asm.R3, 0),
		asm.FnCloneRedirect.Call(),
		asm.Mov.Reg(asm.R1, asm.R8).WithSymbol("last"),
		asm.Mov.Imm(asm.R2, 0),
		asm.FnRedirect.Call(),
		asm.Return(),
		asm.Mov.Imm(asm.R0, 0).WithSymbol("everyone"),
	)
	for to, index := range ends {
		if to != slot {
			code = append(code, copyTo(slot, to, index)...)
		}
	}
	code = append(code, asm.Mov.Imm(asm.R0, classifyShot), asm.Return())
	code = append(code, t.endings(slot, classifyShot)...)
	return &ebpf.ProgramSpec{Name: "wp_copy", Type: ebpf.SchedCLS, License: "Apache-2.0",
		Instructions: code}
}

// copyTo sends a multicast frame to one port, twice if R9 says so, unless the path is cut.
func copyTo(slot, to int, index uint32) asm.Instructions {
	next := fmt.Sprintf("past %d", to)
	clone := asm.Instructions{
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.LoadImm(asm.R2, int64(index), asm.DWord),
		asm.Mov.Imm(asm.R3, 0),
		asm.FnCloneRedirect.Call(),
	}
	code := asm.Instructions{
		asm.LoadMem(asm.R1, asm.R8, int16(settingCuts+8*slot), asm.DWord),
		asm.RSh.Imm(asm.R1, int32(to)),
		asm.And.Imm(asm.R1, 1),
		asm.JNE.Imm(asm.R1, 0, next),
	}
	code = append(code, clone...)
	code = append(code, asm.JEq.Imm(asm.R9, 0, next))
	code = append(code, clone...)
	return append(code, asm.Mov.Imm(asm.R0, 0).WithSymbol(next))
}

// steerer is the tc egress classifier on the switch port of a multi-queue host. It emulates a NIC's
// flow director: the queue that it records becomes the veth's transmit queue, and so the host's
// receive queue. XDP's redirect bypasses it, so the XDP program sends frames for such a host
// through the ingress classifier.
//
// R6 holds the context, R7 the length of a tag in the frame, R8 the queue.
func steerer(rules []Rule) *ebpf.ProgramSpec {
	const scratch = -8
	load := func(offset int, size int) asm.Instructions {
		return asm.Instructions{
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R7),
			asm.Add.Imm(asm.R2, int32(offset)),
			asm.Mov.Reg(asm.R3, asm.RFP),
			asm.Add.Imm(asm.R3, scratch),
			asm.Mov.Imm(asm.R4, int32(size)),
			asm.FnSkbLoadBytes.Call(),
		}
	}
	code := asm.Instructions{asm.Mov.Reg(asm.R6, asm.R1), asm.Mov.Imm(asm.R7, 0),
		asm.Mov.Imm(asm.R8, 0)}
	code = append(code, load(12, 2)...)
	code = append(code,
		asm.JNE.Imm(asm.R0, 0, "set"),
		asm.LoadMem(asm.R1, asm.RFP, scratch, asm.Half),
		asm.HostTo(asm.BE, asm.R1, asm.Half),
		asm.JNE.Imm(asm.R1, etherTypeVLAN, "untagged"),
		asm.Mov.Imm(asm.R7, 4),
		asm.Mov.Imm(asm.R0, 0).WithSymbol("untagged"),
	)
	for i, rule := range rules {
		next := fmt.Sprintf("past %d", i)
		size, want := asm.Byte, int64(rule.Bytes[0])
		switch len(rule.Bytes) {
		case 2:
			size, want = asm.Half, int64(binary.NativeEndian.Uint16(rule.Bytes))
		case 4:
			size, want = asm.Word, int64(binary.NativeEndian.Uint32(rule.Bytes))
		}
		code = append(code, load(rule.Offset, len(rule.Bytes))...)
		code = append(code,
			asm.JNE.Imm(asm.R0, 0, next), // the frame is too short to match
			asm.LoadMem(asm.R1, asm.RFP, scratch, size),
			asm.LoadImm(asm.R2, want, asm.DWord),
			asm.JNE.Reg(asm.R1, asm.R2, next),
			asm.Mov.Imm(asm.R8, int32(rule.Queue)),
			asm.Ja.Label("set"),
			asm.Mov.Imm(asm.R0, 0).WithSymbol(next),
		)
	}
	code = append(code,
		asm.Add.Imm(asm.R8, 1).WithSymbol("set"), // 0 would mean that none was recorded
		asm.StoreMem(asm.R6, skbQueue, asm.R8, asm.Word),
		asm.Mov.Imm(asm.R0, classifyOK),
		asm.Return(),
	)
	return &ebpf.ProgramSpec{Name: "wp_steer", Type: ebpf.SchedCLS, License: "Apache-2.0",
		Instructions: code}
}
