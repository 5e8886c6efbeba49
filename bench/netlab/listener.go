package netlab

import (
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
)

// listen sets up port mirroring. It creates a devmap per host with that host's switch port and the
// mirror port, so that a broadcast redirect reaches both. indices are the ports' ifindexes.
func (t *tables) listen(listener int, indices []uint32) error {
	t.heard = make([]*ebpf.Map, len(indices))
	for slot, end := range indices {
		if slot == listener {
			continue
		}
		pair, err := ebpf.NewMap(&ebpf.MapSpec{Name: mapHeard, Type: ebpf.DevMap, KeySize: 4,
			ValueSize: 4, MaxEntries: 2})
		if err != nil {
			return fmt.Errorf("switch table %s: %w", mapHeard, err)
		}
		t.heard[slot] = pair
		for i, index := range []uint32{end, indices[listener]} {
			if err := pair.Put(uint32(i), index); err != nil {
				return fmt.Errorf("enter an end in table %s: %w", mapHeard, err)
			}
		}
	}
	return nil
}

// sendToBoth redirects a unicast frame to both its destination and the mirror port. It skips
// multicast and frames for the mirror port. Without mirroring it emits no code.
func (t *tables) sendToBoth() (code asm.Instructions) {
	for slot, pair := range t.heard {
		if pair == nil {
			continue
		}
		next := fmt.Sprint("not for ", slot)
		code = append(code,
			asm.JNE.Imm(asm.R7, int32(slot), next),
			asm.LoadMapPtr(asm.R1, pair.FD()),
			asm.Mov.Imm(asm.R2, 0),
			asm.Mov.Imm(asm.R3, redirectBroadcast|redirectExcludeIngress),
			asm.FnRedirectMap.Call(),
			asm.Return(),
			asm.Mov.Imm(asm.R0, 0).WithSymbol(next),
		)
	}
	return code
}
