package check

import (
	"hash/crc32"
	"slices"

	"wirepaxos/paxos"
)

// This file states what wal/FORMAT.md promises of a checkpoint with parity: it is as good as intact
// while no stripe has more than one bad block.

const (
	stripeBlocks = 48
	offPosition  = 8 + 8 + 8 // in the first block of the stream, behind two chunk headers
)

// hasParity reports whether any block of a checkpoint is one of a stripe.
func hasParity(file []byte) bool {
	for number := 1; number < len(file)/logBlock; number++ {
		if isStripeBlock(file[number*logBlock:][:logBlock], number) {
			return true
		}
	}
	return false
}

func isStripeBlock(b []byte, number int) bool {
	const length = logBlock - 8
	return le.Uint32(b) == length && le.Uint32(b[logBlock-4:]) == uint32(number) &&
		crc32.Update(length, castagnoli, b[8:]) == le.Uint32(b[4:])
}

// repairedAt is checkpointAt for a file with parity. It does not notice a file that is too short.
func repairedAt(file []byte) paxos.Instance {
	blocks := slices.Collect(slices.Chunk(file[:len(file)/logBlock*logBlock], logBlock))
	var bad []int // stripes
	var position uint64
	for number := 1; number < len(blocks); number++ {
		stripe := (number - 1) / stripeBlocks
		switch {
		case isStripeBlock(blocks[number], number):
		case slices.Contains(bad, stripe):
			return 0
		default:
			bad = append(bad, stripe)
		}
		if stripe == 0 && number > 1 {
			position ^= le.Uint64(blocks[number][offPosition:])
		}
	}
	if isStripeBlock(blocks[1], 1) {
		position = le.Uint64(blocks[1][offPosition:])
	}
	return paxos.Instance(position)
}
