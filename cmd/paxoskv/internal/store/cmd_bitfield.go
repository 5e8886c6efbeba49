package store

import (
	"errors"
	"strings"
)

// fieldOperation is one of the operations of BITFIELD.
type fieldOperation struct {
	name     string // get, set or incrby
	signed   bool
	bits     int
	offset   int64
	operand  int64
	overflow string // wrap, sat or fail
}

var (
	errFieldType    = redisError("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
	errOverflowType = errors.New("ERR Invalid OVERFLOW type specified")
	errFieldReads   = errors.New("ERR BITFIELD_RO only supports the GET subcommand")
)

func parseFieldOperations(args [][]byte) (operations []fieldOperation, err error) {
	overflow := "wrap"
	for len(args) > 0 {
		o := fieldOperation{name: strings.ToLower(string(args[0])), overflow: overflow}
		switch {
		case o.name == "overflow" && len(args) > 1:
			overflow = strings.ToLower(string(args[1]))
			if overflow != "wrap" && overflow != "sat" && overflow != "fail" {
				return nil, errOverflowType
			}
			args = args[2:]
			continue
		case o.name == "get" && len(args) > 2:
		case (o.name == "set" || o.name == "incrby") && len(args) > 3:
		default:
			return nil, errSyntax
		}
		if err = o.parseType(args[1]); err == nil {
			err = o.parseOffset(args[2])
		}
		if err == nil && o.name != "get" {
			o.operand, err = parseInt(args[3])
			args = args[1:]
		}
		if err != nil {
			return nil, err
		}
		args = args[3:]
		operations = append(operations, o)
	}
	return operations, nil
}

// parseType reads u1 to u63 or i1 to i64.
func (o *fieldOperation) parseType(arg []byte) error {
	if len(arg) < 2 || arg[0] != 'i' && arg[0] != 'u' {
		return errFieldType
	}
	o.signed = arg[0] == 'i'
	bits, err := parseInt(arg[1:])
	if err != nil || bits < 1 || bits > 64 || bits == 64 && !o.signed {
		return errFieldType
	}
	o.bits = int(bits)
	return nil
}

// parseOffset parses a bit offset, or after # an index in units of the field's width.
func (o *fieldOperation) parseOffset(arg []byte) error {
	scale := int64(1)
	if len(arg) > 0 && arg[0] == '#' {
		arg, scale = arg[1:], int64(o.bits)
	}
	at, err := parseInt(arg)
	if err != nil || at < 0 || at >= maxText*8/scale {
		return errBitOffset
	}
	o.offset = at * scale
	return nil
}

func bitField(c *call) error {
	operations, err := parseFieldOperations(c.args[2:])
	if err != nil {
		return err
	}
	end := int64(0) // of the last field that is written
	for _, o := range operations {
		if o.name != "get" {
			end = max(end, o.offset+int64(o.bits))
		}
	}
	if end > 0 && c.command.Flags&Writes == 0 {
		return errFieldReads
	}
	t, err := c.findText(c.args[1])
	if err != nil {
		return err
	}
	grows, differs := int(end+7)/8 > len(t), false
	if end > 0 {
		changed, err := c.editText(c.args[1], int(end+7)/8)
		if err != nil {
			return err
		}
		for _, o := range operations {
			c.undo.keep(changed, int(o.offset/8), int(o.offset+int64(o.bits)+7)/8)
		}
		changed.extend(int(end+7) / 8)
		t = changed.bytes
	}
	c.out.Array(len(operations))
	for _, o := range operations {
		old := o.load(t)
		if o.run(c, t, old) && (grows || o.load(t) != old) {
			differs = true
		}
	}
	if grows {
		c.changed[len(c.changed)-1].silent = !differs
	} else if end > 0 {
		c.changedIf(differs)
	}
	return nil
}

// run executes the operation on a field whose value is old, and reports whether it wrote the field.
func (o *fieldOperation) run(c *call, t []byte, old int64) bool {
	if o.name == "get" {
		c.out.Int(old)
		return false
	}
	from := int64(0)
	if o.name == "incrby" {
		from = old
	}
	n, fits := o.add(from)
	switch {
	case !fits && o.overflow == "fail":
		c.out.Null()
		return false
	case o.name == "set":
		c.out.Int(old)
	default:
		c.out.Int(n)
	}
	o.store(t, n)
	return true
}

// add adds the operand to a number, and reports whether the sum fits the field. If not, the result
// follows the OVERFLOW mode.
func (o *fieldOperation) add(to int64) (sum int64, fits bool) {
	lowest, highest := int64(0), int64(1)<<(o.bits-1)-1
	if o.signed {
		lowest = -highest - 1
	} else {
		highest = highest<<1 | 1
	}
	sum = to + o.operand
	isNegative := o.operand < 0 && (o.signed || o.name != "set") // SET u8 -1 overflows
	switch {
	case isNegative && (sum < lowest || sum > to):
		sum, fits = o.cut(sum), false
		if o.overflow == "sat" {
			sum = lowest
		}
	case !isNegative && (sum > highest || sum < to):
		sum, fits = o.cut(sum), false
		if o.overflow == "sat" {
			sum = highest
		}
	default:
		fits = true
	}
	return sum, fits
}

// cut truncates n to the field's width.
func (o *fieldOperation) cut(n int64) int64 {
	unused := 64 - o.bits
	if o.signed {
		return n << unused >> unused
	}
	return int64(uint64(n) << unused >> unused)
}

// load reads the field. Bits past the end of the string are zero.
func (o *fieldOperation) load(t []byte) (n int64) {
	for at := o.offset; at < o.offset+int64(o.bits); at++ {
		n <<= 1
		if at/8 < int64(len(t)) {
			n |= int64(t[at/8] >> (7 - at%8) & 1)
		}
	}
	return o.cut(n)
}

func (o *fieldOperation) store(t []byte, n int64) {
	for at := o.offset + int64(o.bits) - 1; at >= o.offset; at-- {
		bit := 7 - at%8
		t[at/8] = t[at/8]&^(1<<bit) | byte(n&1)<<bit
		n >>= 1
	}
}
