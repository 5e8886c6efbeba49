package lua

import (
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var stringFunctions = map[string]Native{
	"byte":    stringByte,
	"char":    stringChar,
	"dump":    func(c Call) []Value { c.Fail("unable to dump given function"); return nil },
	"find":    func(c Call) []Value { return c.find(true) },
	"format":  stringFormat,
	"gfind":   stringGmatch,
	"gmatch":  stringGmatch,
	"gsub":    stringGsub,
	"len":     func(c Call) []Value { return c.one(number(float64(len(c.string(1))))) },
	"lower":   func(c Call) []Value { return c.changeCase('A', 'Z') },
	"match":   func(c Call) []Value { return c.find(false) },
	"rep":     stringRep,
	"reverse": stringReverse,
	"sub":     stringSub,
	"upper":   func(c Call) []Value { return c.changeCase('a', 'z') },
}

// bytes returns a copy of the first argument. It pays for a result of that size.
func (c Call) bytes() []byte {
	s := c.string(1)
	c.spendBytes(len(s))
	return []byte(s)
}

// changeCase changes the case of the ASCII letters between first and last.
func (c Call) changeCase(first, last byte) []Value {
	b := c.bytes()
	for i, letter := range b {
		if letter >= first && letter <= last {
			b[i] = letter ^ 0x20
		}
	}
	return c.one(string(b))
}

// slice returns the bounds of a part that arguments i and i+1 name, as a half-open range.
func (c Call) slice(s string, i, start, end int) (from, to int) {
	from, to = c.longOr(i, start), c.longOr(i+1, end)
	if from < 0 {
		from += len(s) + 1
	}
	if to < 0 {
		to += len(s) + 1
	}
	from, to = max(from, 1)-1, min(to, len(s))
	return min(from, max(to, 0)), max(to, 0)
}

func stringSub(c Call) []Value {
	s := c.string(1)
	c.long(2)
	from, to := c.slice(s, 2, 1, -1)
	if c.Level < feature.ExactCosts {
		return c.text(s[from:to])
	}
	return c.one(c.detach(s[from:to]))
}

func stringByte(c Call) []Value {
	s := c.string(1)
	from, to := c.slice(s, 2, 1, c.longOr(2, 1))
	if to-from > c.resultLimit(len(c.Args)) {
		c.Fail("string slice too long")
	}
	c.chargeValues(to - from)
	values := c.take(to - from)
	for i := range values {
		values[i] = number(float64(s[from+i]))
	}
	return values
}

func stringChar(c Call) []Value {
	b := make([]byte, len(c.Args))
	for i := range b {
		n := c.integer(i + 1)
		if n < 0 || n > 255 {
			c.failArgument(i+1, "invalid value")
		}
		b[i] = byte(n)
	}
	return c.text(string(b))
}

func stringRep(c Call) []Value {
	s, n := c.string(1), max(c.integer(2), 0)
	if len(s) > 0 && n > 1<<40/len(s) {
		c.Spend(-1) // more than any script may take
	}
	c.spendCopy(len(s) * n)
	if n == 1 {
		return c.one(s) // see idOf
	}
	return c.one(strings.Repeat(s, n))
}

func stringReverse(c Call) []Value {
	b := c.bytes()
	slices.Reverse(b)
	return c.one(string(b))
}

// value returns capture i. Without captures the first is the whole match.
func (m *matcher) value(i, start, end int) Value {
	if i >= len(m.captures) {
		if i > 0 {
			m.Fail("invalid capture index")
		}
		return m.substring(start, end)
	}
	switch part := m.captures[i]; part.size {
	case position:
		return number(float64(part.start + 1))
	case unfinished:
		m.Fail("unfinished capture")
		return nil
	default:
		return m.substring(part.start, part.start+part.size)
	}
}

// substring returns a part of the text.
func (m *matcher) substring(start, end int) Value {
	m.Spend(3)
	return m.detach(m.text[start:end])
}

// values returns all captures, or the whole match.
func (m *matcher) values(start, end int) []Value {
	values := m.take(max(len(m.captures), 1))
	for i := range values {
		values[i] = m.value(i, start, end)
	}
	return values
}

// search returns the first match from start on, or -1.
func (m *matcher) search(start int) (from, to int) {
	pattern, anchored := strings.CutPrefix(m.pattern, "^")
	for p := len(m.pattern) - len(pattern); start <= len(m.text); start++ {
		m.captures = m.captures[:0]
		if end := m.match(start, p); end >= 0 {
			return start, end
		}
		if anchored {
			break
		}
	}
	return -1, 0
}

func (c Call) find(places bool) []Value {
	m := matcher{Call: c, text: c.string(1), pattern: c.string(2)}
	start := c.longOr(3, 1)
	if start < 0 {
		start += len(m.text) + 1
	}
	start = min(max(start, 1)-1, len(m.text))
	if places && (truth(c.Arg(4)) || m.isPlain()) {
		i := c.findPlain(m.text[start:], m.pattern)
		if i < 0 {
			return c.one(nil)
		}
		i += start
		return c.two(number(float64(i+1)), number(float64(i+len(m.pattern))))
	}
	from, to := m.search(start)
	switch {
	case from < 0:
		return c.one(nil)
	case !places:
		return m.values(from, to)
	case len(m.captures) == 0:
		return c.two(number(float64(from+1)), number(float64(to)))
	}
	return append([]Value{float64(from + 1), float64(to)}, m.values(from, to)...)
}

// isPlain reports whether the pattern has no special characters.
func (m *matcher) isPlain() bool {
	m.chargeParse(len(m.pattern))
	return !strings.ContainsAny(m.pattern, "^$*+?.([%-")
}

// searchedPerStep is how many bytes of a text a plain search passes for a step.
const searchedPerStep = 16

// findPlain is a metered strings.Index. From feature level 10 on it charges only for the text that
// it has passed, and stops where the steps end.
func (r *Run) findPlain(text, needle string) int {
	if r.Level < feature.ExactCosts {
		r.Spend(len(text) / searchedPerStep)
		return r.findNeedle(text, needle)
	}
	affordable := min(len(text), (r.left+1)*searchedPerStep+len(needle))
	at := r.findNeedle(text[:affordable], needle)
	if at < 0 {
		r.Spend(len(text) / searchedPerStep)
	} else {
		r.Spend(at / searchedPerStep)
	}
	return at
}

// findNeedle charges for comparisons. A long needle may be compared in full at many offsets, so
// findNeedle searches for a prefix of it, and charges for each full comparison.
func (r *Run) findNeedle(text, needle string) int {
	if len(needle) <= scannedPerStep || r.Level < feature.LuaCosts {
		return strings.Index(text, needle)
	}
	for at := 0; len(text)-at >= len(needle); at++ {
		i := strings.Index(text[at:], needle[:scannedPerStep])
		if i < 0 {
			break
		}
		at += i
		r.chargeScan(len(needle))
		if strings.HasPrefix(text[at:], needle) {
			return at
		}
	}
	return -1
}

func stringGmatch(c Call) []Value {
	text, pattern, start := c.string(1), c.string(2), 0
	c.charge(24) // for the memory of the iterator
	c.Allocate(TableBytes + 2*upvalueBytes)
	iterator := NewFunction(func(c Call) []Value {
		m := matcher{Call: c, text: text, pattern: pattern}
		for start <= len(text) {
			m.captures = m.captures[:0]
			from := start
			end := m.match(from, 0)
			start++
			if end >= 0 {
				start = max(end, start)
				return m.values(from, end)
			}
		}
		return c.one(nil)
	})
	iterator.outer = []*cell{{c.Args[0]}, {c.Args[1]}} // for the census
	return c.one(iterator)
}

func stringGsub(c Call) []Value {
	m := matcher{Call: c, text: c.string(1), pattern: c.string(2)}
	replacement := c.Arg(3)
	switch replacement.(type) {
	case string, float64, *Table, *Function:
	default:
		c.failArgument(3, "string/function/table expected")
	}
	limit := c.integerOr(4, len(m.text)+1)
	pattern, anchored := strings.CutPrefix(m.pattern, "^")
	first := len(m.pattern) - len(pattern)
	var out []byte
	s, count := 0, 0
	for count < limit && s <= len(m.text) {
		m.captures = m.captures[:0]
		end := m.match(s, first)
		if end >= 0 {
			count++
			out = m.replace(out, replacement, s, end)
		}
		if end > s {
			s = end
		} else {
			if s < len(m.text) {
				out = append(out, m.text[s])
			}
			s++
		}
		if anchored {
			break
		}
	}
	if s < len(m.text) {
		out = m.add(out, m.text[s:])
	}
	c.spendBytes(len(out))
	return c.two(string(out), number(float64(count)))
}

// add appends to a result, and charges before it allocates.
func (m *matcher) add(out []byte, s string) []byte {
	m.spendBytes(len(s))
	m.chargeWrite(len(s))
	return append(out, s...)
}

// replace appends what replaces the match from start to end.
func (m *matcher) replace(out []byte, replacement Value, start, end int) []byte {
	var v Value
	switch r := replacement.(type) {
	case *Table:
		v = m.index(m.site(), r, m.value(0, start, end))
	case *Function:
		v = first(m.Call.Call(r, slices.Clone(m.values(start, end))...))
	default:
		template, _ := m.toString(r)
		return m.expand(out, template, start, end)
	}
	if !truth(v) {
		return m.add(out, m.text[start:end])
	}
	s, ok := m.toString(v)
	if !ok {
		m.Fail("invalid replacement value (a %s)", typeName(v))
	}
	return m.add(out, s)
}

// expand appends a template in which %0 is the match and %1 to %9 are captures.
func (m *matcher) expand(out []byte, template string, start, end int) []byte {
	for {
		before, after, more := strings.Cut(template, "%")
		out = m.add(out, before)
		if !more || after == "" {
			return out
		}
		switch digit := after[0]; {
		case digit == '0':
			out = m.add(out, m.text[start:end])
		case digit >= '1' && digit <= '9':
			s, _ := ToString(m.value(int(digit-'1'), start, end))
			out = m.add(out, s)
		default:
			out = append(out, digit)
		}
		template = after[1:]
	}
}
