package rdb

import (
	"encoding/binary"
	"math"
	"strconv"
)

// packed reads a string that has elements packed into it. Its errors are the decoder's.
type packed struct {
	d    *decoder
	rest []byte
}

const (
	malformedPack = "a packed value is malformed"
	endOfPack     = 0xff
	manyElements  = math.MaxUint16 // header value for an unknown element count
)

// take returns the next n bytes. If there are fewer, it returns up to 8 zeros.
func (p *packed) take(n int) (b []byte) {
	if !p.d.expect(n <= len(p.rest), malformedPack) {
		return make([]byte, min(n, 8))
	}
	b, p.rest = p.rest[:n], p.rest[n:]
	return b
}

func (p *packed) byte() byte           { return p.take(1)[0] }
func (p *packed) uint16() int          { return int(binary.LittleEndian.Uint16(p.take(2))) }
func (p *packed) uint32() int          { return int(binary.LittleEndian.Uint32(p.take(4))) }
func (p *packed) text(n int) string    { return string(p.take(n)) }
func (p *packed) integer(n int) string { return strconv.FormatInt(signed(p.take(n)), 10) }

// open reads a listpack or ziplist, and consumes and checks its leading size field.
func (d *decoder) open() *packed {
	p := &packed{d, d.bytes()}
	size := len(p.rest)
	d.expect(p.uint32() == size, malformedPack)
	return p
}

// elements reads a count, and appends the elements up to the end of the pack.
func (p *packed) elements(to []string, next func() string) []string {
	count, before := p.uint16(), len(to)
	for len(p.rest) > 1 && p.d.ok() {
		element := next()
		p.d.spend(uint64(len(element)) + elementSize)
		to = append(to, element)
	}
	p.d.expect(p.byte() == endOfPack && (count == manyElements || count == len(to)-before),
		malformedPack)
	return to
}

// listpack appends the elements of a listpack, the pack of Redis 7 and of all streams.
func (d *decoder) listpack(to []string) []string {
	p := d.open()
	return p.elements(to, func() string {
		before := len(p.rest)
		element := p.listpackElement()
		size := before - len(p.rest)
		if p.byte() != 0 && isDisputed(size) {
			size--
		}
		p.take(backSize(size) - 1)
		return element
	})
}

func (p *packed) listpackElement() string {
	switch first := int(p.byte()); {
	case first < 0x80:
		return strconv.Itoa(first)
	case first < 0xc0:
		return p.text(first & 0x3f)
	case first < 0xe0:
		return strconv.Itoa(int(int16(first<<11|int(p.byte())<<3) >> 3)) // 13 bits
	case first < 0xf0:
		return p.text(first&0xf<<8 | int(p.byte()))
	case first == 0xf0:
		return p.text(p.uint32())
	case first <= 0xf3:
		return p.integer(first - 0xf1 + 2)
	case first == 0xf4:
		return p.integer(8)
	}
	p.d.expect(false, malformedPack)
	return ""
}

// backSize returns the length of a listpack element's trailing backlen field, at 7 bits a byte, as
// Redis 7.0 computes it.
func backSize(size int) int {
	n := 1
	for size > 127 && size >= 1<<(7*n)-1 {
		n++
	}
	return n
}

// isDisputed reports whether versions disagree on the backlen of size: the maximum for 2, 3 or 4
// bytes. Redis 7.0 prepends a zero byte. Redis 8.8 and Valkey 9 do not, and fail on that form.
func isDisputed(size int) bool { return size > 128 && backSize(size) != backSize(size-1) }

// ziplist appends the elements of a ziplist, the pack of Redis 6 and before.
func (d *decoder) ziplist(to []string) []string {
	p := d.open()
	p.take(4) // where the last element is
	return p.elements(to, func() string {
		if p.byte() == 0xfe { // the size of the element before
			p.take(4)
		}
		return p.ziplistElement()
	})
}

// ziplistIntegers has the sizes of integers by their first byte.
var ziplistIntegers = map[int]int{0xfe: 1, 0xc0: 2, 0xf0: 3, 0xd0: 4, 0xe0: 8}

func (p *packed) ziplistElement() string {
	switch first := int(p.byte()); {
	case first < 0x40:
		return p.text(first)
	case first < 0x80:
		return p.text(first&0x3f<<8 | int(p.byte()))
	case first == 0x80:
		return p.text(int(binary.BigEndian.Uint32(p.take(4))))
	case 0xf1 <= first && first <= 0xfd:
		return strconv.Itoa(first - 0xf1)
	case ziplistIntegers[first] != 0:
		return p.integer(ziplistIntegers[first])
	}
	p.d.expect(false, malformedPack)
	return ""
}

// zipmap returns the fields and values of a small hash of Redis 2.4 and before.
func (d *decoder) zipmap() (all []string) {
	const big = 254 // as a length: four bytes follow; as the count: unknown
	p := packed{d, d.bytes()}
	length := func() int {
		if n := p.byte(); n < big {
			return int(n)
		}
		return p.uint32()
	}
	count := int(p.byte())
	for len(p.rest) > 1 && d.ok() {
		field, size, unused := p.text(length()), length(), p.byte()
		all = append(all, field, p.text(size))
		p.take(int(unused))
	}
	d.expect(p.byte() == endOfPack && (count == big || 2*count == len(all)), malformedPack)
	return all
}

// intset returns the members of a set of integers.
func (d *decoder) intset() (members []string) {
	p := packed{d, d.bytes()}
	width, count := p.uint32(), p.uint32()
	d.expect((width == 2 || width == 4 || width == 8) && len(p.rest) == width*count, malformedPack)
	for len(p.rest) > 0 && d.spend(elementSize) {
		members = append(members, p.integer(width))
	}
	return members
}

// packer builds a listpack.
type packer struct {
	body  []byte
	count int
}

func (p *packer) text(s string) {
	start := len(p.body)
	switch n := len(s); {
	case n < 1<<6:
		p.body = append(p.body, 0x80|byte(n))
	case n < 1<<12:
		p.body = append(p.body, 0xe0|byte(n>>8), byte(n))
	default:
		p.body = binary.LittleEndian.AppendUint32(append(p.body, 0xf0), uint32(n))
	}
	p.body = append(p.body, s...)
	p.end(start)
}

func (p *packer) integer(n int64) {
	start := len(p.body)
	switch {
	case 0 <= n && n < 1<<7:
		p.body = append(p.body, byte(n))
	case n == int64(int16(n)):
		p.body = binary.LittleEndian.AppendUint16(append(p.body, 0xf1), uint16(n))
	default:
		p.body = binary.LittleEndian.AppendUint64(append(p.body, 0xf4), uint64(n))
	}
	p.end(start)
}

// end writes the size of the element that began at start.
func (p *packer) end(start int) {
	size, more := len(p.body)-start, byte(0)
	for i := backSize(size) - 1; i >= 0; i-- {
		p.body, more = append(p.body, byte(size>>(7*i))&0x7f|more), 0x80
	}
	p.count++
}

// pack returns the listpack.
func (p *packer) pack() []byte {
	size := 4 + 2 + len(p.body) + 1
	pack := binary.LittleEndian.AppendUint32(make([]byte, 0, size), uint32(size))
	pack = binary.LittleEndian.AppendUint16(pack, uint16(min(p.count, manyElements)))
	return append(append(pack, p.body...), endOfPack)
}
