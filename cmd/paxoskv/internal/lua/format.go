package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// directive is what stands between "%" and the letter in a format.
type directive struct {
	flags            string
	width, precision int // -1: none
}

// parseDirective reads a directive. It reports false if a number has more than two digits.
func parseDirective(s string) (d directive, rest string, ok bool) {
	rest = strings.TrimLeft(s, "-+ #0")
	d.flags = s[:len(s)-len(rest)]
	d.width, rest = digits(rest)
	d.precision = -1
	if after, dot := strings.CutPrefix(rest, "."); dot {
		d.precision, rest = digits(after)
		if d.precision < 0 {
			d.precision = 0
		}
	}
	return d, rest, len(d.flags) <= 5 && (rest == "" || rest[0] < '0' || rest[0] > '9')
}

// digits reads a number of up to two digits, or returns -1.
func digits(s string) (n int, rest string) {
	n = -1
	for i := 0; i < 2 && s != "" && s[0] >= '0' && s[0] <= '9'; i++ {
		n = max(n, 0)*10 + int(s[0]-'0')
		s = s[1:]
	}
	return n, s
}

// verb returns Go's format with this directive. Only some flags have a meaning for a letter.
func (d directive) verb(flags string, letter byte) string {
	b := []byte{'%'}
	for _, flag := range []byte(d.flags) {
		if strings.IndexByte(flags, flag) >= 0 {
			b = append(b, flag)
		}
	}
	if d.width >= 0 {
		b = strconv.AppendInt(b, int64(d.width), 10)
	}
	if d.precision >= 0 {
		b = strconv.AppendInt(append(b, '.'), int64(d.precision), 10)
	}
	return string(append(b, letter))
}

// shortFormat is how many bytes of a format string are exempt from the parsing charge. Scripts that
// run millions of commands build their keys with such short formats.
const shortFormat = 32

func stringFormat(c Call) []Value {
	rest, arg := c.string(1), 1
	c.chargeParse(max(len(rest)-shortFormat, 0))
	var out strings.Builder
	for {
		before, after, more := strings.Cut(rest, "%")
		c.spendBytes(len(before) + 8)
		out.WriteString(before)
		if !more {
			return c.text(out.String())
		}
		if strings.HasPrefix(after, "%") {
			out.WriteByte('%')
			rest = after[1:]
			continue
		}
		arg++
		if arg > len(c.Args) {
			c.failArgument(arg, "no value")
		}
		d, letters, ok := parseDirective(after)
		if !ok {
			c.Fail("invalid format (width or precision too long)")
		}
		letter := byte(0)
		if letters != "" {
			letter, letters = letters[0], letters[1:]
		}
		s := c.format(d, letter, arg)
		c.spendBytes(len(s))
		out.WriteString(s)
		rest = letters
	}
}

// format writes one argument as C's printf does.
func (c Call) format(d directive, letter byte, arg int) string {
	switch letter {
	case 'c':
		return EndAtZero(d.pad(string([]byte{byte(c.integer(arg))})))
	case 'd', 'i':
		return fmt.Sprintf(d.verb(d.integerFlags("-+ 0"), 'd'), ToInt(c.number(arg)))
	case 'u':
		return fmt.Sprintf(d.verb(d.integerFlags("-0"), 'd'), toUnsigned(c.number(arg)))
	case 'o', 'x', 'X':
		return fmt.Sprintf(d.verb(d.integerFlags("-#0"), letter), toUnsigned(c.number(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		f := c.number(arg)
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return d.pad(FormatFloat(f, 'g', 1))
		}
		if d.precision < 0 {
			d.precision = 6
		}
		c.charge(fractionSteps)
		c.chargeDecimal(f, d.precision)
		return fmt.Sprintf(d.verb("-+ #0", letter), f)
	case 'q':
		s := c.string(arg)
		c.chargeWrite(4 * len(s)) // if every byte is a zero
		return quote(s)
	case 's':
		s := c.string(arg)
		if d.precision < 0 && len(s) >= 100 {
			c.chargeWrite(len(s))
			return s // as Lua does, without the width
		}
		if d.precision >= 0 {
			s = s[:min(len(s), d.precision)]
		}
		return d.pad(EndAtZero(s))
	}
	shown := string([]byte{letter})
	if letter == 0 {
		shown = ""
	}
	c.Fail("invalid option '%%%s' to 'format'", shown)
	return ""
}

// integerFlags drops the 0 flag if there is a precision, since C ignores the flag then.
func (d directive) integerFlags(flags string) string {
	if d.precision >= 0 {
		return strings.ReplaceAll(flags, "0", "")
	}
	return flags
}

// EndAtZero truncates s at its first zero byte, as C does.
func EndAtZero(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

// pad fills a string up with spaces. It counts bytes.
func (d directive) pad(s string) string {
	padding := strings.Repeat(" ", max(d.width-len(s), 0))
	if strings.Contains(d.flags, "-") {
		return s + padding
	}
	return padding + s
}

// quote writes a string as a literal of Lua.
func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, ch := range []byte(s) {
		switch ch {
		case '"', '\\', '\n':
			b.WriteByte('\\')
			b.WriteByte(ch)
		case '\r':
			b.WriteString(`\r`)
		case 0:
			b.WriteString(`\000`)
		default:
			b.WriteByte(ch)
		}
	}
	b.WriteByte('"')
	return b.String()
}
