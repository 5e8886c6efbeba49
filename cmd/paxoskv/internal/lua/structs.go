package lua

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var structFunctions = map[string]Native{
	"pack":   structPack,
	"size":   structSize,
	"unpack": structUnpack,
}

// structFormat reads the format of the library "struct" option by option.
type structFormat struct {
	Call
	rest  string
	big   bool
	align int
}

// field is one option of a format: a letter, its size, and the padding before it.
type field struct {
	letter        byte
	size, padding int
}

// maxInteger is how many bytes an integer may have.
const maxInteger = 32

func newStructFormat(c Call) *structFormat {
	format := c.cString(1)
	c.chargeParse(len(format))
	return &structFormat{Call: c, rest: format, align: 1}
}

// number reads a number in the format.
func (f *structFormat) number(otherwise int) int {
	digits := len(f.rest) - len(strings.TrimLeft(f.rest, "0123456789"))
	if digits == 0 {
		return otherwise
	}
	n := 0
	for _, digit := range f.rest[:digits] {
		n = 10*n + int(digit-'0')
		if n > 1<<30 {
			f.Fail("integral size overflow")
		}
	}
	f.rest = f.rest[digits:]
	return n
}

// next returns the next field, aligned for the given offset.
func (f *structFormat) next(offset int) (next field, more bool) {
	for f.rest != "" {
		f.Spend(1)
		letter := f.rest[0]
		f.rest = f.rest[1:]
		switch letter {
		case ' ':
			continue
		case '<', '>':
			f.big = letter == '>'
			continue
		case '!':
			n := f.number(8)
			if n <= 0 || n&(n-1) != 0 {
				f.Fail("alignment %d is not a power of 2", n)
			}
			f.align = n
			continue
		}
		f.charge(4) // for the value
		size := f.size(letter)
		padding := 0
		if align := min(size, f.align); align > 1 && letter != 'c' && letter != 's' {
			padding = (align - offset&(align-1)) & (align - 1)
		}
		return field{letter, size, padding}, true
	}
	return field{}, false
}

func (f *structFormat) size(letter byte) int {
	switch letter {
	case 'b', 'B', 'x':
		return 1
	case 'h', 'H':
		return 2
	case 'f':
		return 4
	case 'l', 'L', 'T', 'd':
		return 8
	case 's':
		return 0
	case 'c':
		return f.number(1)
	case 'i', 'I':
		n := f.number(4)
		if n > maxInteger {
			f.Fail("integral size %d is larger than limit of %d", n, maxInteger)
		}
		return n
	}
	f.failArgument(1, "invalid format option '"+string([]byte{letter})+"'")
	return 0
}

// integer writes the bytes of an integer, or those of a number as IEEE 754 has them.
func (f *structFormat) integer(out []byte, value uint64, size int) []byte {
	var b [maxInteger]byte
	binary.LittleEndian.PutUint64(b[:], value)
	if f.big {
		slices.Reverse(b[:size])
	}
	return append(out, b[:size]...)
}

func structPack(c Call) []Value {
	f := newStructFormat(c)
	var out []byte
	arg := 2
	for {
		next, more := f.next(len(out))
		if !more {
			return c.text(string(out))
		}
		c.spendBytes(next.size + next.padding)
		c.chargeWrite(next.size + next.padding)
		out = append(out, make([]byte, next.padding)...)
		switch next.letter {
		case 'x':
			out = append(out, 0)
			continue
		case 's', 'c':
			s := c.string(arg)
			if next.size == 0 {
				next.size = len(s)
			}
			if len(s) < next.size {
				c.failArgument(arg+1, "string too short")
			}
			c.spendBytes(next.size)
			c.chargeWrite(next.size)
			out = append(out, s[:next.size]...)
			if next.letter == 's' {
				out = append(out, 0)
			}
		case 'f', 'd':
			out = f.integer(out, c.floatBits(c.number(arg), next.size), next.size)
		default:
			out = f.integer(out, toUnsigned(c.number(arg)), next.size)
		}
		arg++
	}
}

func structSize(c Call) []Value {
	f := newStructFormat(c)
	size := 0
	for {
		next, more := f.next(size)
		if !more {
			return c.one(number(float64(size)))
		}
		if next.size == 0 && (next.letter == 's' || next.letter == 'c') {
			option := map[byte]string{'s': "s", 'c': "c0"}[next.letter]
			c.failArgument(1, "option '"+option+"' has no fixed size")
		}
		size += next.size + next.padding
	}
}

// structUnpack returns the values and the position after them.
func structUnpack(c Call) []Value {
	f := newStructFormat(c)
	data, at := c.string(2), c.longOr(3, 1)-1
	if at < 0 {
		c.failArgument(3, "offset must be 1 or greater")
	}
	var values []Value
	for {
		next, more := f.next(at)
		if !more {
			return append(values, number(float64(at+1)))
		}
		at += next.padding
		if next.letter == 'c' && next.size == 0 {
			if len(values) == 0 {
				c.Fail("format 'c0' needs a previous size")
			}
			size, ok := values[len(values)-1].(float64)
			if !ok {
				c.Fail("format 'c0' needs a previous size")
			}
			if math.IsNaN(size) && c.Level >= feature.LuaFloats {
				size = -1 // as an integer it is negative on amd64, and 0 on arm64
			}
			values, next.size = values[:len(values)-1], int(math.Max(-1, math.Min(size, 1<<40)))
		}
		if next.size < 0 || at+next.size > len(data) {
			c.failArgument(2, "data string too short")
		}
		if len(values) >= c.resultLimit(len(c.Args)+1) {
			c.Fail("too many results to unpack")
		}
		part := data[at : at+next.size]
		switch next.letter {
		case 'x':
		case 's':
			end := strings.IndexByte(data[at:], 0)
			if end < 0 {
				c.chargeScan(len(data) - at)
				c.Fail("unfinished string in data")
			}
			c.Spend(1 + end/4)
			values = append(values, c.detach(data[at:at+end]))
			at += end + 1
		case 'c':
			values = append(values, c.detach(part))
		default:
			values = append(values, f.read(next.letter, part))
		}
		at += next.size
	}
}

// read returns the number that some bytes stand for.
func (f *structFormat) read(letter byte, part string) Value {
	var b [maxInteger]byte
	size := copy(b[:], part)
	if f.big {
		slices.Reverse(b[:size])
	}
	value := binary.LittleEndian.Uint64(b[:])
	unused := 64 - 8*min(size, 8)
	switch {
	case letter == 'f':
		return number(float64(math.Float32frombits(uint32(value))))
	case letter == 'd':
		return number(math.Float64frombits(value))
	case letter >= 'a': // lower-case letters are signed
		return number(float64(int64(value<<unused) >> unused))
	}
	return number(float64(value))
}
