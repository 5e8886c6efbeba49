package bench

import (
	"encoding/binary"

	"wirepaxos/internal/splitmix"
)

// The bytes of a value are computed from its client and sequence, so that a learner can check them.

// SampleEvery is the sampling interval: in a sampled load, one value in this many has the pattern.
const SampleEvery = 16

const (
	// a linear congruential generator of period 2^64 (Knuth, MMIX)
	patternFactor = 6364136223846793005
	patternStep   = 1442695040888963407

	// Four steps in one, so that four words are computed side by side.
	patternFactor4 = patternFactor * patternFactor * patternFactor * patternFactor % (1 << 64)
	patternStep4   = patternStep * (patternFactor*patternFactor + 1) *
		(patternFactor + 1) % (1 << 64)
)

// patternSeed mixes client and sequence over 64 bits, so that values differ in their first byte
// most of the time.
func patternSeed(client, sequence uint64) uint64 {
	return splitmix.Mix(client ^ sequence*splitmix.Golden)
}

// patternWords returns x and the three words after it.
func patternWords(x uint64) (_, y, z, w uint64) {
	y = x*patternFactor + patternStep
	z = y*patternFactor + patternStep
	return x, y, z, z*patternFactor + patternStep
}

func fourOn(x uint64) uint64 { return x*patternFactor4 + patternStep4 }

// FillPattern writes the bytes of a value into b.
func FillPattern(b []byte, client, sequence uint64) {
	x, y, z, w := patternWords(patternSeed(client, sequence))
	for ; len(b) >= 32; b = b[32:] {
		binary.LittleEndian.PutUint64(b, x)
		binary.LittleEndian.PutUint64(b[8:], y)
		binary.LittleEndian.PutUint64(b[16:], z)
		binary.LittleEndian.PutUint64(b[24:], w)
		x, y, z, w = fourOn(x), fourOn(y), fourOn(z), fourOn(w)
	}
	for ; len(b) >= 8; b = b[8:] {
		binary.LittleEndian.PutUint64(b, x)
		x = x*patternFactor + patternStep
	}
	for i := range b {
		b[i] = byte(x >> (8 * i))
	}
}

// IsPattern reports whether b is what FillPattern writes.
func IsPattern(b []byte, client, sequence uint64) bool {
	x, y, z, w := patternWords(patternSeed(client, sequence))
	for ; len(b) >= 32; b = b[32:] {
		if binary.LittleEndian.Uint64(b) != x || binary.LittleEndian.Uint64(b[8:]) != y ||
			binary.LittleEndian.Uint64(b[16:]) != z || binary.LittleEndian.Uint64(b[24:]) != w {
			return false
		}
		x, y, z, w = fourOn(x), fourOn(y), fourOn(z), fourOn(w)
	}
	for ; len(b) >= 8; b = b[8:] {
		if binary.LittleEndian.Uint64(b) != x {
			return false
		}
		x = x*patternFactor + patternStep
	}
	for i := range b {
		if b[i] != byte(x>>(8*i)) {
			return false
		}
	}
	return true
}
