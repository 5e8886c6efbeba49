package crc32c

import "golang.org/x/sys/cpu"

var accelerated = cpu.X86.HasSSE42 && cpu.X86.HasPCLMULQDQ

// maxLaneWords is the length of the longest lane, in words of eight bytes. Longer data is cut.
const maxLaneWords = 62

// shiftTable has at index n the factor that shifts a checksum over n words: x to the power of
// 64n-33, bits reflected. The 33 are 1 because the product of two reflected numbers lies one bit
// too low, and 32 because the instruction that reduces it shifts by that much.
type shiftTable [2*maxLaneWords + 2]uint32

var shifts = makeShifts()

// polynomial is Castagnoli's, bits reflected.
const polynomial = 0x82f63b78

func makeShifts() (t shiftTable) {
	power := uint32(1) << 31 // x to the power of 0
	for exponent := 1; exponent <= 64*(len(t)-1)-33; exponent++ {
		power = power>>1 ^ polynomial*(power&1)
		if (exponent+33)%64 == 0 {
			t[(exponent+33)/64] = power
		}
	}
	return t
}

// update is Update for processors that are accelerated. It reads nothing past data.
//
//go:noescape
func update(crc uint32, data []byte, shifts *shiftTable) uint32
