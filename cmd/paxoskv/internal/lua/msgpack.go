package lua

import (
	"encoding/binary"
	"math"
)

var msgpackFunctions = map[string]Native{
	"pack": msgpackPack,
	"unpack": func(c Call) []Value {
		results, _ := c.unpackMany(math.MaxInt, 0)
		return results
	},
	"unpack_limit": func(c Call) []Value { return c.unpackFrom(c.long(2), c.longOr(3, 0)) },
	"unpack_one":   func(c Call) []Value { return c.unpackFrom(1, c.longOr(2, 0)) },
}

// Tables that are nested deeper are packed as nil, and not unpacked.
const (
	maxPacked   = 16
	maxUnpacked = 2000
)

func msgpackPack(c Call) []Value {
	if len(c.Args) == 0 {
		c.failArgument(0, "MessagePack pack needs input.")
	}
	var out []byte
	for _, v := range c.Args {
		out = c.pack(out, v, 0)
	}
	return c.text(string(out))
}

func (c Call) pack(out []byte, v Value, depth int) []byte {
	c.Spend(1)
	c.chargeWrite(9) // the longest number
	switch v := v.(type) {
	case bool:
		if v {
			return append(out, 0xc3)
		}
		return append(out, 0xc2)
	case string:
		c.spendBytes(len(v))
		c.chargeWrite(len(v))
		return append(packSize(out, len(v), 0xa0, 32, 0xd9, 0xda), v...)
	case float64:
		return c.packNumber(out, v)
	case *Table:
		if depth < maxPacked {
			return c.packTable(out, v, depth+1)
		}
	}
	return append(out, 0xc0)
}

// packSize appends a MessagePack type and length. A length below few is ORed into the code fixed.
// Parameters one and two are the codes for 8-bit (0 if the type has none) and 16-bit lengths.
func packSize(out []byte, n int, fixed byte, few int, one, two byte) []byte {
	switch {
	case n < few:
		return append(out, fixed|byte(n))
	case n < 1<<8 && one != 0:
		return append(out, one, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(out, two), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(out, two+1), uint32(n))
}

func (c Call) packNumber(out []byte, f float64) []byte {
	n := ToInt(f)
	switch {
	case float64(n) != f || n == math.MinInt64:
		if float64(float32(f)) == f {
			return binary.BigEndian.AppendUint32(append(out, 0xca), uint32(c.floatBits(f, 4)))
		}
		return binary.BigEndian.AppendUint64(append(out, 0xcb), c.floatBits(f, 8))
	case n >= -32 && n < 128:
		return append(out, byte(n))
	}
	code := byte(0xcc) // unsigned, of one byte; then come two, four and eight
	limit := uint64(n)
	if n < 0 {
		code, limit = 0xd0, uint64(-n-1)<<1
	}
	switch {
	case limit < 1<<8:
		return append(out, code, byte(n))
	case limit < 1<<16:
		return binary.BigEndian.AppendUint16(append(out, code+1), uint16(n))
	case limit < 1<<32:
		return binary.BigEndian.AppendUint32(append(out, code+2), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(out, code+3), uint64(n))
}

func (c Call) packTable(out []byte, t *Table, depth int) []byte {
	c.Spend((len(t.array) + len(t.pairs)) / 4)
	items, array := 0, true
	for key := range t.All() {
		items++
		i := arrayIndex(key)
		array = array && i >= 0
	}
	if array && items == t.Len() {
		out = packSize(out, items, 0x90, 16, 0, 0xdc)
		for _, v := range t.array {
			out = c.pack(out, v, depth)
		}
		return out
	}
	out = packSize(out, items, 0x80, 16, 0, 0xde)
	for key, value := range t.All() {
		out = c.pack(c.pack(out, key, depth), value, depth)
	}
	return out
}

// unpackFrom returns the next offset, or -1 at the end, followed by the values.
func (c Call) unpackFrom(limit, offset int) []Value {
	size := len(c.string(1))
	switch {
	case offset < 0 || limit < 0:
		c.Fail("Invalid request to unpack with offset of %d and limit of %d.", int32(offset), size)
	case offset > size:
		c.Fail("Start offset %d greater than input length %d.", int32(offset), size)
	}
	results, end := c.unpackMany(limit, offset)
	if end == size {
		end = -1
	}
	return append([]Value{float64(end)}, results...)
}

func (c Call) unpackMany(limit, offset int) (results []Value, end int) {
	r := msgpackReader{c, c.string(1)[offset:], 0}
	for ; limit > 0 && r.data != ""; limit-- {
		if len(results) >= c.resultLimit(1) {
			c.Fail("too many results to unpack")
		}
		r.Allocate(SlotBytes)
		results = append(results, r.value())
	}
	return results, len(c.string(1)) - len(r.data)
}

type msgpackReader struct {
	Call
	data  string
	depth int
}

func (r *msgpackReader) take(n int) string {
	if n > len(r.data) {
		r.Fail("Missing bytes in input.")
	}
	part := r.data[:n]
	r.data = r.data[n:]
	return part
}

// integer reads a number of size bytes.
func (r *msgpackReader) integer(size int) (n uint64) {
	for _, b := range []byte(r.take(size)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *msgpackReader) value() Value {
	r.Spend(2)
	r.charge(4) // for the value's memory
	code := r.take(1)[0]
	switch {
	case code < 0x80 || code >= 0xe0:
		return number(float64(int8(code)))
	case code < 0x90:
		return r.table(int(code&15), true)
	case code < 0xa0:
		return r.table(int(code&15), false)
	case code < 0xc0:
		return r.detach(r.take(int(code & 31)))
	}
	switch code {
	case 0xc0:
		return nil
	case 0xc2, 0xc3:
		return code == 0xc3
	case 0xca:
		return number(float64(math.Float32frombits(uint32(r.integer(4)))))
	case 0xcb:
		return number(math.Float64frombits(r.integer(8)))
	case 0xcc, 0xcd, 0xce, 0xcf:
		return number(float64(r.integer(1 << (code - 0xcc))))
	case 0xd0, 0xd1, 0xd2, 0xd3:
		size := 1 << (code - 0xd0)
		unused := 64 - 8*size
		return number(float64(int64(r.integer(size)<<unused) >> unused))
	case 0xd9, 0xda, 0xdb:
		return r.detach(r.take(int(r.integer(1 << (code - 0xd9)))))
	case 0xdc, 0xdd:
		return r.table(int(r.integer(2<<(code-0xdc))), false)
	case 0xde, 0xdf:
		return r.table(int(r.integer(2<<(code-0xde))), true)
	}
	r.Fail("Bad data format in input.")
	return nil
}

func (r *msgpackReader) table(n int, pairs bool) Value {
	r.depth++
	if r.depth > maxUnpacked {
		r.Fail("stack overflow (in function mp_decode_to_lua_type)")
	}
	r.spendBytes(96)
	t := new(Table)
	for i := 1; i <= n; i++ {
		key := number(float64(i))
		if pairs {
			key = r.value()
			r.checkKey(key)
		}
		r.put(t, key, r.value())
	}
	r.depth--
	return t
}
