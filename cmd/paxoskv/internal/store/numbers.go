package store

import (
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// maxIntLen is the length of the longest integer.
const maxIntLen = len("-9223372036854775808")

// parseInt reads an integer as strictly as Redis does: no sign but a minus, no leading zeros.
func parseInt(b []byte) (int64, error) {
	if len(b) > maxIntLen {
		return 0, errInteger
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil || string(strconv.AppendInt(make([]byte, 0, 20), n, 10)) != string(b) {
		return 0, errInteger
	}
	return n, nil
}

// add returns a+b, or an error on overflow.
func add(a, b int64) (int64, error) {
	sum := a + b
	if b != 0 && (b > 0) != (sum > a) {
		return 0, errOverflow
	}
	return sum, nil
}

// parseFloat parses a number as C does. It accepts infinity and rejects NaN.
func parseFloat(b []byte) (float64, error) {
	f, err := strconv.ParseFloat(floatText(b), 64)
	if err != nil || math.IsNaN(f) {
		return 0, errFloat
	}
	return f, nil
}

// floatSteps returns the cost of reading a number. One with many digits or a large exponent may
// take strconv's slow path.
func floatSteps(number string) int {
	steps := 4 * len(number)
	at := strings.IndexAny(number, "eE")
	switch {
	case len(number) > 100, at >= 0 && len(strings.TrimLeft(number[at+1:], "+-")) > 2:
		steps += 30_000
	case len(number) > 24:
		steps += 2000
	}
	return steps
}

// parseScore is parseFloat for a score or a weight. From feature level 1 on it rejects a number
// that underflows to 0, as Redis does.
func (c *call) parseScore(b []byte) (float64, error) {
	c.spend(floatSteps(borrow(b)), 0)
	f, err := parseFloat(b)
	if err == nil && f == 0 && c.level >= feature.RedisFloats && !isZero(floatText(b)) {
		return 0, errFloat
	}
	return f, err
}

// isZero reports whether a number from floatText has no digit but 0 before its exponent.
func isZero(text string) bool {
	exponent := "e"
	if strings.Contains(text, "x") {
		exponent = "p"
	}
	digits, _, _ := strings.Cut(text, exponent)
	return strings.Trim(digits, "+-.0x") == ""
}

// floatText turns a number of C's into one of Go's: hexadecimal ones need an exponent, and
// underscores are not allowed.
func floatText(b []byte) string {
	text := strings.ToLower(string(b))
	if strings.Contains(text, "_") {
		return ""
	}
	if strings.Contains(text, "0x") && !strings.Contains(text, "p") {
		text += "p0"
	}
	return text
}

// Redis adds numbers in x87's extended precision: with 64 bits of mantissa, up to 2^16384. They are
// read with more bits than that, so rounding twice makes no difference.
const (
	extendedBits  = 64
	extendedLimit = 16384
	extendedMin   = -16445 // the exponent below which a number becomes 0
	readingBits   = 512
)

// parseExtended reads a number for addExtended.
func (c *call) parseExtended(b []byte) (*big.Float, error) {
	c.spend(floatSteps(borrow(b)), 0)
	text := floatText(b)
	if f, err := strconv.ParseFloat(text, 64); errors.Is(err, strconv.ErrSyntax) || math.IsNaN(f) {
		return nil, errFloat
	}
	c.spend(len(b)*len(b)/256, 0) // math/big reads digits in quadratic time
	f, _, err := big.ParseFloat(text, 0, readingBits, big.ToNearestEven)
	if err != nil || !f.IsInf() && f.MantExp(nil) > extendedLimit {
		return nil, errFloat
	}
	underflows := f.MantExp(nil) < extendedMin || (f.Sign() == 0 && !isZero(text))
	if underflows && c.level >= feature.RedisFloats {
		return nil, errFloat
	}
	return f.SetPrec(extendedBits), nil
}

// addExtended returns the sum of two numbers as Redis writes it.
func (c *call) addExtended(a, b *big.Float) ([]byte, error) {
	if a.IsInf() || b.IsInf() {
		return nil, errInfinite
	}
	sum := new(big.Float).SetPrec(extendedBits).Add(a, b)
	if sum.MantExp(nil) > extendedLimit {
		return nil, errInfinite
	}
	exponent := sum.MantExp(nil) // math/big writes digits in quadratic time
	c.spend(exponent*exponent/16+16*max(exponent, -exponent), max(exponent, 0)/3)
	text := strings.TrimSuffix(strings.TrimRight(sum.Text('f', 17), "0"), ".")
	if text == "-0" && c.level >= feature.RedisFloats {
		text = "0"
	}
	return []byte(text), nil
}

// isReversed reports whether the indexes first and last are negative and out of order. This matters
// only if both lie before the start, since span then clamps both to the first element.
func isReversed(first, last int64) bool { return first < 0 && last < 0 && first > last }

// span converts the inclusive indexes first and last, which count from the end if negative, into a
// possibly empty range [from, to) within length.
func span(first, last, length int64) (from, to int64) {
	if first < 0 {
		first = max(first+length, 0)
	}
	if last < 0 {
		last = max(last+length, 0)
	}
	last = min(last, length-1)
	if first > last {
		return 0, 0
	}
	return first, last + 1
}
