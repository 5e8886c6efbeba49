package store

import (
	"math"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// Match reports whether text matches a pattern of KEYS, SCAN or PSUBSCRIBE: * is any bytes, ? is
// any byte, [a-cx] is one of these, [^a-cx] is none of them, and a backslash takes the next byte as
// it is. The time is linear in both lengths, except that a part of the pattern between two stars
// may be compared at each byte of the text, unless it is literal.
//
//go:noinline
func Match(pattern, text []byte) bool {
	matches, _ := MatchWithin(borrow(pattern), text, math.MaxInt)
	return matches
}

// MatchWithin is Match, and also returns the work in steps of about a nanosecond. It gives up soon
// after they exceed limit, and then reports false.
//
//go:noinline
func MatchWithin(pattern string, text []byte, limit int) (matches bool, steps int) {
	g := globber{limit: limit, findsLiterals: true}
	return g.match(pattern, borrow(text)), g.steps
}

// match is like Match, but charges the work to c's budget unless c is nil.
func match(pattern, text string, c *call) bool {
	g := globber{payer: c, limit: math.MaxInt}
	g.findsLiterals = c == nil || c.level >= feature.ExactCosts
	return g.match(pattern, text)
}

// globber meters the matching of one text.
type globber struct {
	payer         *call // may be nil
	steps, limit  int
	findsLiterals bool // see find
}

// spend counts work, and reports whether it is within the limit.
func (g *globber) spend(steps int) bool {
	if g.payer != nil {
		g.payer.spend(steps, 0)
	}
	g.steps += steps
	return g.steps <= g.limit
}

func (g *globber) match(pattern, text string) bool {
	pattern, text, ok := g.matchPart(pattern, text)
	for ok && pattern != "" {
		part := strings.TrimLeft(pattern, "*")
		size, length := measurePart(part, len(text))
		switch {
		case !g.spend(len(pattern) - len(part) + 2*size), length > len(text):
			return false
		case size == len(part): // the last part is anchored at the end
			_, _, ok = g.matchPart(part, text[len(text)-length:])
			return ok
		}
		text, ok = g.find(part[:size], length, text)
		pattern = part[size:]
	}
	return ok && text == ""
}

// maxLiteral bounds the parts that strings.Index finds. At worst it compares a part at every 16th
// byte of the text.
const maxLiteral = 1024

// find returns the text after the first match of a part without stars, which matches length bytes.
func (g *globber) find(part string, length int, text string) (rest string, ok bool) {
	if g.findsLiterals && len(part) <= maxLiteral && !strings.ContainsAny(part, `?[\`) {
		_, rest, ok = strings.Cut(text, part)
		passed := len(text) - len(rest)
		return rest, g.spend(16+passed*(1+len(part)/256)) && ok
	}
	for ; !ok && len(text) >= length && g.steps <= g.limit; text = text[1:] {
		_, rest, ok = g.matchPart(part, text)
	}
	return rest, ok
}

// matchPart matches a pattern up to its first star with the beginning of a text. It returns the
// rest of both.
func (g *globber) matchPart(pattern, text string) (patternRest, textRest string, ok bool) {
	at := 0
	for ok = true; ok && at < len(pattern) && pattern[at] != '*'; text = text[1:] {
		if text == "" {
			ok = false
			break
		}
		var size int
		size, ok = matchByte(pattern[at:], text[0])
		at += size
	}
	return pattern[at:], text, g.spend(4+4*at) && ok
}

// measurePart returns the size of a pattern up to its first star, and the length of a matching
// text. It stops once the length exceeds limit.
func measurePart(pattern string, limit int) (size, length int) {
	for ; size < len(pattern) && pattern[size] != '*' && length <= limit; length++ {
		n, _ := matchByte(pattern[size:], 0)
		size += n
	}
	return size, length
}

// matchByte reports whether the first element of a pattern, which is size bytes long, matches b.
func matchByte(pattern string, b byte) (size int, ok bool) {
	switch {
	case pattern[0] == '?':
		return 1, true
	case pattern[0] == '[':
		return matchClass(pattern, b)
	case pattern[0] == '\\' && len(pattern) > 1:
		return 2, pattern[1] == b
	}
	return 1, pattern[0] == b
}

// matchClass matches a character class. An unterminated one extends to the end of the pattern.
func matchClass(pattern string, b byte) (size int, ok bool) {
	at := 1
	isNegated := at < len(pattern) && pattern[at] == '^'
	if isNegated {
		at++
	}
	for at < len(pattern) && pattern[at] != ']' {
		rest := pattern[at:]
		switch {
		case rest[0] == '\\' && len(rest) > 1:
			ok = ok || rest[1] == b
			at += 2
		case len(rest) > 2 && rest[1] == '-':
			ok = ok || min(rest[0], rest[2]) <= b && b <= max(rest[0], rest[2])
			at += 3
		default:
			ok = ok || rest[0] == b
			at++
		}
	}
	return min(at+1, len(pattern)), ok != isNegated
}
