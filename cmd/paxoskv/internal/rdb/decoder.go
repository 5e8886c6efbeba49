package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// ErrCutOff means that the input is truncated.
var ErrCutOff = errors.New("the data is cut off")

// ErrTooLarge says that a value would take more memory than it may.
var ErrTooLarge = errors.New("the value is too large")

// decoder reads numbers and strings. After the first error it returns zeros.
type decoder struct {
	in      io.Reader
	version int
	budget  int64 // bytes of memory that values may still take

	// importing is false in the state machine, which must decode as all releases of its level do.
	importing bool

	allocate func(bytes int) // see UndumpMetered
	parse    func(score string)

	offset      int64
	summing     bool // sum is needed: a payload's checksum is checked in advance
	sum         uint64
	err         error
	unsupported string // the Unsupported feature of the current value, if any
	scratch     [16]byte
}

// elementSize is the approximate memory overhead of an element.
const elementSize = 64

func (d *decoder) ok() bool { return d.err == nil }

func (d *decoder) fail(err error) {
	if d.ok() {
		d.err = err
	}
}

// expect records corruption unless a condition holds. It reports whether there is no error so far.
func (d *decoder) expect(holds bool, otherwise string) bool {
	if !holds && d.ok() {
		d.err = fmt.Errorf("the data is damaged: %s", otherwise)
	}
	return d.ok()
}

// spend charges n bytes to the memory budget, and reports whether there is no error so far.
func (d *decoder) spend(n uint64) bool {
	if n > uint64(d.budget) {
		d.fail(ErrTooLarge)
		return false
	}
	d.budget -= int64(n)
	if d.allocate != nil {
		d.allocate(int(n))
	}
	return d.ok()
}

func (d *decoder) fill(b []byte) {
	if d.ok() {
		n, err := io.ReadFull(d.in, b)
		d.offset += int64(n)
		if d.summing {
			d.sum = checksum(d.sum, b[:n])
		}
		d.err = err
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			d.err = ErrCutOff
		}
	}
	if !d.ok() {
		clear(b)
	}
}

// fixed returns up to 16 bytes, which are valid until the next call.
func (d *decoder) fixed(n int) []byte {
	d.fill(d.scratch[:n])
	return d.scratch[:n]
}

func (d *decoder) byte() byte   { return d.fixed(1)[0] }
func (d *decoder) int64() int64 { return int64(binary.LittleEndian.Uint64(d.fixed(8))) }

// signed returns a little-endian integer of 1 to 8 bytes.
func signed(b []byte) int64 {
	var all [8]byte
	copy(all[8-len(b):], b)
	return int64(binary.LittleEndian.Uint64(all[:])) >> (64 - 8*len(b))
}

func (d *decoder) number() uint64 { return d.numberFrom(d.byte()) }

// numberFrom reads the rest of a number, whose first byte says how long it is.
func (d *decoder) numberFrom(first byte) uint64 {
	switch {
	case first < 0x40:
		return uint64(first)
	case first < 0x80:
		return uint64(first&0x3f)<<8 | uint64(d.byte())
	case first == 0x80:
		return uint64(binary.BigEndian.Uint32(d.fixed(4)))
	case first == 0x81:
		return binary.BigEndian.Uint64(d.fixed(8))
	}
	d.expect(false, "a length has an unknown form")
	return 0
}

// repeat reads a count, and calls read that many times.
func (d *decoder) repeat(read func()) {
	for n := d.number(); n > 0 && d.spend(elementSize); n-- {
		read()
	}
}

func (d *decoder) text() string { return string(d.bytes()) }

// bytes reads a string, which may be written as an integer or compressed.
func (d *decoder) bytes() []byte {
	switch first := d.byte(); first {
	case 0xc0, 0xc1, 0xc2:
		return strconv.AppendInt(nil, signed(d.fixed(1<<(first&3))), 10)
	case 0xc3:
		packed, size := d.number(), d.number()
		return d.expand(d.raw(packed), size)
	default:
		return d.raw(d.numberFrom(first))
	}
}

// raw reads n bytes. It takes memory as they arrive.
func (d *decoder) raw(n uint64) (b []byte) {
	for n > 0 && d.ok() {
		have := len(b)
		more := int(min(n, uint64(max(have, 1<<16))))
		if d.spend(uint64(more)) {
			b = slices.Grow(b, more)[:have+more]
			d.fill(b[have:])
		}
		n -= uint64(more)
	}
	return b
}

// maxExpansion is the highest LZF compression ratio: three bytes expand to at most 264.
const maxExpansion = 88

// expand undoes LZF, which has runs of literal bytes and references to earlier output.
func (d *decoder) expand(in []byte, size uint64) []byte {
	const wrong = "a compressed string is malformed"
	if !d.expect(size <= uint64(len(in))*maxExpansion, wrong) || !d.spend(size) {
		return nil
	}
	out, p := make([]byte, 0, size), packed{d, in}
	for len(p.rest) > 0 && d.ok() {
		control := int(p.byte())
		if control < 32 {
			out = append(out, p.take(control+1)...)
			continue
		}
		length := control>>5 + 2
		if control>>5 == 7 {
			length += int(p.byte())
		}
		from := len(out) - (control&31<<8 | int(p.byte())) - 1
		if d.expect(from >= 0 && uint64(len(out)+length) <= size, wrong) {
			for end := len(out) + length; len(out) < end; { // the two may overlap
				out = append(out, out[from:min(len(out), from+end-len(out))]...)
			}
		}
	}
	d.expect(uint64(len(out)) == size, wrong)
	return out
}
