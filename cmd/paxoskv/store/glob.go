package store

import "strings"

// Match reports whether text matches a pattern of KEYS, SCAN or PSUBSCRIBE: * is any bytes, ? is
// any byte, [a-cx] is one of these, [^a-cx] is none of them, and a backslash takes the next byte as
// it is. The time is linear in both lengths, except that a part of the pattern between two stars
// may be compared at each byte of the text.
//
//go:noinline
func Match(pattern, text []byte) bool { return match(borrow(pattern), borrow(text), nil) }

// match is like Match, but charges the work to c's budget unless c is nil.
func match(pattern, text string, c *call) bool {
	pattern, text, ok := matchPart(pattern, text, c)
	for ok && pattern != "" {
		part := strings.TrimLeft(pattern, "*")
		size, length := measurePart(part, len(text))
		c.spendAny(len(pattern) - len(part) + 2*size)
		switch {
		case length > len(text):
			return false
		case size == len(part): // the last part is anchored at the end
			_, _, ok = matchPart(part, text[len(text)-length:], c)
			return ok
		}
		var rest string
		for ok = false; !ok && len(text) >= length; text = text[1:] {
			pattern, rest, ok = matchPart(part, text, c)
		}
		text = rest
	}
	return ok && text == ""
}

// spendAny is like spend, but c may be nil.
func (c *call) spendAny(steps int) {
	if c != nil {
		c.spend(steps, 0)
	}
}

// matchPart matches a pattern up to its first star with the beginning of a text. It returns the
// rest of both.
func matchPart(pattern, text string, c *call) (patternRest, textRest string, ok bool) {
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
	c.spendAny(4 + 4*at)
	return pattern[at:], text, ok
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
