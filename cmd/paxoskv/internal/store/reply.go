package store

import (
	"math"
	"strconv"
	"strings"
	"sync"
)

// Replies collects replies in RESP2 or RESP3.
type Replies struct {
	Buffer   []byte
	Protocol int // 2 or 3

	limit  int   // size of Buffer beyond which strings are omitted; 0: no limit
	isFull bool  // a string was omitted
	payer  payer // charged for each string; may be nil
}

// payer is a call, as its replies see it.
type payer interface {
	spend(steps, bytes int)
	// spareBytes returns the most memory that it could still be charged for.
	spareBytes() int
	// allocating announces memory that is about to be allocated, and charges nothing.
	allocating(bytes int)
}

// charge makes the payer, if there is one, pay for work.
func (r *Replies) charge(steps, bytes int) {
	if r.payer != nil {
		r.payer.spend(steps, bytes)
	}
}

// holds reports whether length more bytes fit within the limit.
func (r *Replies) holds(length int) bool {
	r.isFull = r.isFull || r.limit > 0 && len(r.Buffer)+length > r.limit
	return !r.isFull
}

// fits reports whether a string fits within the limit, and charges for it.
func (r *Replies) fits(length int) bool {
	if !r.holds(length) {
		r.charge(visitSteps, 0)
		return false
	}
	r.charge(visitSteps+length/2, length+8)
	if needed := len(r.Buffer) + length + 64; needed > cap(r.Buffer) && needed > minRecycled {
		r.grow(needed)
	}
	return true
}

const largeReply = 1 << 20 // bytes

// grow enlarges a large buffer. Growing to the reply limit with append would allocate five times as
// much.
func (r *Replies) grow(needed int) {
	const limit = maxText + 2<<20
	size := 2 * len(r.Buffer)
	if size > limit/3 {
		size = max(limit, size/8*5)
	}
	if r.payer != nil && size-needed > r.payer.spareBytes() {
		size = needed + max(r.payer.spareBytes(), needed/8)
	}
	size = max(size, needed)
	if b, ok := recycled.Get().(*[]byte); ok && suits(size, cap(*b)) {
		r.Buffer = append((*b)[:0], r.Buffer...)
		return
	}
	if r.payer != nil && size > 2*(needed-len(r.Buffer)) { // far more than was just charged
		r.payer.allocating(size)
	}
	r.Buffer = append(make([]byte, 0, size), r.Buffer...)
}

// recycled has the memory of large results that were sent. New memory for each would cost page
// faults, and a collection every few replies.
var recycled sync.Pool

const minRecycled, maxRecycled = 64 << 10, 4 << 20 // bytes

// Simple writes a status, such as OK.
func (r *Replies) Simple(text string) { r.line('+', text) }

// Error writes an error, which starts with an upper-case code. It replaces line breaks, since the
// text may quote client input.
func (r *Replies) Error(text string) {
	r.line('-', lineBreaks.Replace(strings.Trim(text, "\r\n")))
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

func (r *Replies) line(kind byte, text string) {
	r.Buffer = append(r.Buffer, kind)
	r.Buffer = append(r.Buffer, text...)
	r.Buffer = append(r.Buffer, '\r', '\n')
}

func (r *Replies) number(kind byte, n int64) {
	r.Buffer = append(r.Buffer, kind)
	r.Buffer = strconv.AppendInt(r.Buffer, n, 10)
	r.Buffer = append(r.Buffer, '\r', '\n')
}

// Int writes an integer.
func (r *Replies) Int(n int64) { r.number(':', n) }

// Bool writes the integer 1 or 0.
func (r *Replies) Bool(yes bool) {
	if yes {
		r.Int(1)
	} else {
		r.Int(0)
	}
}

// Bulk writes a byte string.
func (r *Replies) Bulk(b []byte) {
	if r.fits(len(b)) {
		r.number('$', int64(len(b)))
		r.Buffer = append(append(r.Buffer, b...), '\r', '\n')
	}
}

// Text writes a string as Bulk does.
func (r *Replies) Text(s string) {
	if r.fits(len(s)) {
		r.number('$', int64(len(s)))
		r.Buffer = append(append(r.Buffer, s...), '\r', '\n')
	}
}

// Null writes a null bulk string.
func (r *Replies) Null() {
	if r.Protocol == 3 {
		r.Buffer = append(r.Buffer, "_\r\n"...)
	} else {
		r.Buffer = append(r.Buffer, "$-1\r\n"...)
	}
}

// NullArray writes a null array.
func (r *Replies) NullArray() {
	if r.Protocol == 3 {
		r.Null()
	} else {
		r.Buffer = append(r.Buffer, "*-1\r\n"...)
	}
}

// Array begins an array of n replies, which follow.
func (r *Replies) Array(n int) { r.number('*', int64(n)) }

// Set begins a set of n replies. To RESP2 it is an array.
func (r *Replies) Set(n int) {
	if r.Protocol == 3 {
		r.number('~', int64(n))
	} else {
		r.Array(n)
	}
}

// Map begins n pairs of replies. To RESP2 they are an array of 2 × n.
func (r *Replies) Map(n int) {
	if r.Protocol == 3 {
		r.number('%', int64(n))
	} else {
		r.Array(2 * n)
	}
}

// Fields writes a map of names and values.
func (r *Replies) Fields(pairs ...string) {
	r.Map(len(pairs) / 2)
	for _, text := range pairs {
		r.Text(text)
	}
}

// Pairs begins n pairs in their order. Each begins with Pair. To RESP2 they are an array of 2 × n.
func (r *Replies) Pairs(n int) {
	if r.Protocol == 3 {
		r.Array(n)
	} else {
		r.Array(2 * n)
	}
}

// Pair begins one of the Pairs.
func (r *Replies) Pair() {
	if r.Protocol == 3 {
		r.Array(2)
	}
}

// Push begins an out-of-band message of n replies. To RESP2 it is an array.
func (r *Replies) Push(n int) {
	if r.Protocol == 3 {
		r.number('>', int64(n))
	} else {
		r.Array(n)
	}
}

// Double writes a floating-point number. To RESP2 it is a byte string.
func (r *Replies) Double(f float64) {
	r.charge(doubleSteps, 0)
	if r.Protocol == 3 {
		r.line(',', formatDouble(f))
	} else {
		r.Text(formatDouble(f))
	}
}

// formatDouble writes f with up to 17 significant digits, as Redis 7.0 does.
func formatDouble(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'g', 17, 64)
}

// Verbatim writes a verbatim string, which is a bulk string in RESP2.
func (r *Replies) Verbatim(text string) {
	if r.Protocol == 3 {
		r.number('=', int64(len("txt:")+len(text)))
		r.Buffer = append(append(append(r.Buffer, "txt:"...), text...), '\r', '\n')
	} else {
		r.Text(text)
	}
}
