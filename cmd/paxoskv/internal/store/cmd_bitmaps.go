package store

import (
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var bitmapCommands = []commandRow{
	{"bitcount", -2, Reads, 1, 1, 1, countBits},
	{"bitfield", -2, Writes | MayGrow, 1, 1, 1, bitField},
	{"bitfield_ro", -2, Reads | Fast, 1, 1, 1, bitField},
	{"bitop", -4, Writes | MayGrow, 2, -1, 1, combineBits},
	{"bitpos", -3, Reads, 1, 1, 1, findBit},
	{"getbit", 3, Reads | Fast, 1, 1, 1, getBit},
	{"setbit", 4, Writes | MayGrow, 1, 1, 1, setBit},
}

var (
	errBit       = errors.New("ERR bit is not an integer or out of range")
	errBitOffset = errors.New("ERR bit offset is not an integer or out of range")
)

// parseBitOffset parses a bit offset. Bit 0 is the most significant bit of the first byte.
func parseBitOffset(arg []byte) (int64, error) {
	at, err := parseInt(arg)
	if err != nil || at < 0 || at >= maxText*8 {
		return 0, errBitOffset
	}
	return at, nil
}

func getBit(c *call) error {
	at, err := parseBitOffset(c.args[2])
	if err != nil {
		return err
	}
	t, err := c.findText(c.args[1])
	if err == nil {
		c.out.Bool(at/8 < int64(len(t)) && t[at/8]>>(7-at%8)&1 != 0)
	}
	return err
}

func setBit(c *call) error {
	at, err := parseBitOffset(c.args[2])
	if err != nil {
		return err
	}
	bit, err := parseInt(c.args[3])
	if err != nil || bit&^1 != 0 {
		return errBit
	}
	t, err := c.editText(c.args[1], int(at/8)+1)
	if err == nil {
		c.undo.keep(t, int(at/8), int(at/8)+1)
		mask := byte(1) << (7 - at%8)
		c.changedIf(int(at/8) >= len(t.bytes) || (t.bytes[at/8]&mask != 0) != (bit == 1))
		t.extend(int(at/8) + 1)
		c.out.Bool(t.bytes[at/8]&mask != 0)
		t.bytes[at/8] &^= mask
		t.bytes[at/8] |= byte(bit) << (7 - at%8)
	}
	return err
}

// bitSpan reads the arguments of BITCOUNT and BITPOS that say where to look: [start [end
// [BYTE|BIT]]]. It returns the numbers of the first bit and of the one after the last.
func (c *call) bitSpan(args [][]byte, length int) (from, to int64, err error) {
	unit := int64(8) // bits
	if len(args) > 3 {
		return 0, 0, errSyntax
	}
	first, last := int64(0), int64(-1)
	if len(args) > 0 {
		first, err = parseInt(args[0])
		if err != nil {
			return 0, 0, err
		}
	}
	if len(args) > 1 {
		last, err = parseInt(args[1])
		if err != nil {
			return 0, 0, err
		}
	}
	if c.command.Name == "bitcount" && isReversed(first, last) {
		return 0, 0, nil
	}
	if len(args) > 2 {
		switch strings.ToLower(string(args[2])) {
		case "bit":
			unit = 1
		case "byte":
		default:
			return 0, 0, errSyntax
		}
	}
	from, to = span(first, last, int64(length)*8/unit)
	return from * unit, to * unit, nil
}

func countBits(c *call) error {
	t, err := c.findText(c.args[1])
	if t == nil || err != nil {
		c.out.Int(0)
		return err
	}
	if len(c.args) == 3 {
		return errSyntax
	}
	from, to, err := c.bitSpan(c.args[2:], len(t))
	if err == nil {
		c.spend(int(to-from)/32, 0)
		c.out.Int(onesIn(t, from, to))
	}
	return err
}

// onesIn counts the bits that are set in [from, to).
func onesIn(t []byte, from, to int64) int64 {
	if from >= to {
		return 0
	}
	sum := -bits.OnesCount8(t[from/8] &^ (0xff >> (from % 8)))
	if to%8 != 0 {
		sum -= bits.OnesCount8(t[to/8] & (0xff >> (to % 8)))
	}
	t = t[from/8 : (to+7)/8]
	for ; len(t) >= 8; t = t[8:] {
		sum += bits.OnesCount64(binary.LittleEndian.Uint64(t))
	}
	for _, b := range t {
		sum += bits.OnesCount8(b)
	}
	return int64(sum)
}

func findBit(c *call) error {
	bit, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	if bit&^1 != 0 {
		return redisError("ERR The bit argument must be 1 or 0.")
	}
	t, err := c.findText(c.args[1])
	if t == nil || err != nil {
		c.out.Int(-bit)
		return err
	}
	from, to, err := c.bitSpan(c.args[3:], len(t))
	if err != nil {
		return err
	}
	const stride = 1 << 10 // bits charged at a time
	steps := stride / 32
	if c.level < feature.ExactCosts {
		steps = stride / 4
	}
	at := int64(-1)
	for start := from; at < 0 && start < to; start += stride {
		c.spend(steps, 0)
		at = firstBit(t, byte(bit), start, min(start+stride, to))
	}
	if at < 0 && bit == 0 && len(c.args) < 5 && from < to {
		at = to // without an explicit end, the string is padded with zeros
	}
	c.out.Int(at)
	return nil
}

// firstBit returns where the first such bit in [from, to) is, or -1.
func firstBit(t []byte, bit byte, from, to int64) int64 {
	whole := byte(0xff) // a byte without such a bit
	if bit == 1 {
		whole = 0
	}
	word := uint64(whole) * 0x0101010101010101
	for from < to {
		if from%8 == 0 {
			rest := t[from/8 : to/8]
			for len(rest) > 8 && binary.LittleEndian.Uint64(rest) == word {
				rest = rest[8:]
			}
			from = (to/8 - int64(len(rest))) * 8
		}
		b := t[from/8]
		if from%8 == 0 && b == whole {
			from += 8
			continue
		}
		if b>>(7-from%8)&1 == bit {
			return from
		}
		from++
	}
	return -1
}

func combineBits(c *call) error {
	operation := strings.ToLower(string(c.args[1]))
	switch operation {
	case "and", "or", "xor":
	case "not":
		if len(c.args) != 4 {
			return redisError("ERR BITOP NOT must be called with a single source key.")
		}
	default:
		return errSyntax
	}
	sources := make([][]byte, len(c.args)-3)
	longest := 0
	for i, key := range c.args[3:] {
		t, err := c.findText(key)
		if err != nil {
			return err
		}
		c.spend(len(t), 0)
		sources[i], longest = t, max(longest, len(t))
	}
	if longest == 0 {
		c.delete(c.args[2])
		c.out.Int(0)
		return nil
	}
	c.allocate(longest)
	first := sources[0]
	result := make([]byte, longest)
	copy(result, first) // right after make, so the runtime clears only the rest
	if operation == "not" {
		andWords(result, result, 0, math.MaxUint64)
	}
	open := result
	for _, source := range sources[1:] {
		open = combine(open, source, operation)
	}
	c.set(c.args[2], &text{result})
	c.out.Int(int64(longest))
	return nil
}

// combine applies source to result, and returns the part that further sources can still change. A
// shorter source is padded with zeros.
func combine(result, source []byte, operation string) (open []byte) {
	switch operation {
	case "and":
		source = source[:min(len(source), len(result))]
		andWords(result, source, 0, 0)
		clear(result[len(source):])
		return result[:len(source)]
	case "or":
		andWords(result, source, math.MaxUint64, math.MaxUint64)
	case "xor":
		subtle.XORBytes(result, result[:len(source)], source)
	}
	return result
}

// andWords sets the start of result to its AND with source, a word at a time. The operands are
// inverted where in has ones, and the outcome where out has. That also gives OR and NOT.
func andWords(result, source []byte, in, out uint64) {
	for len(source) >= 8 && len(result) >= 8 {
		a, b := binary.LittleEndian.Uint64(result), binary.LittleEndian.Uint64(source)
		binary.LittleEndian.PutUint64(result, (a^in)&(b^in)^out)
		result, source = result[8:], source[8:]
	}
	for i, b := range source {
		result[i] = (result[i]^byte(in))&(b^byte(in)) ^ byte(out)
	}
}
