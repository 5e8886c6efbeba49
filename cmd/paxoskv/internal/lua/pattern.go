package lua

import "strings"

// matcher matches a Lua pattern at one position of a text. Each step is charged, so runaway
// backtracking aborts the script.
type matcher struct {
	Call
	text, pattern string
	captures      []capture
	depth         int
}

type capture struct{ start, size int }

// Sizes of captures that have no text.
const (
	unfinished = -1
	position   = -2
)

const (
	maxCaptures = 32
	maxNesting  = 200 // of matches in matches
)

// match returns where the rest of the pattern, from p on, ends if it matches at s, or -1.
func (m *matcher) match(s, p int) int {
	m.depth++
	if m.depth > maxNesting {
		m.Fail("pattern too complex")
	}
	defer func() { m.depth-- }()
	m.Spend(1)
	for p < len(m.pattern) {
		m.Spend(1)
		switch m.pattern[p] {
		case '(':
			if strings.HasPrefix(m.pattern[p:], "()") {
				return m.open(s, p+2, position)
			}
			return m.open(s, p+1, unfinished)
		case ')':
			return m.close(s, p+1)
		case '$':
			if p+1 == len(m.pattern) {
				if s == len(m.text) {
					return s
				}
				return -1
			}
		case '%':
			if p+1 < len(m.pattern) {
				if end, after, ok := m.special(s, p+1); ok {
					if end < 0 {
						return -1
					}
					s, p = end, after
					continue
				}
			}
		}
		end := m.classEnd(p)
		suffix := byte(0)
		if end < len(m.pattern) {
			suffix = m.pattern[end]
		}
		switch suffix {
		case '*':
			return m.greedy(s, p, end)
		case '+':
			if !m.single(s, p, end) {
				return -1
			}
			return m.greedy(s+1, p, end)
		case '-':
			return m.lazy(s, p, end)
		case '?':
			if m.single(s, p, end) {
				if e := m.match(s+1, end+1); e >= 0 {
					return e
				}
			}
			p = end + 1
		default:
			if !m.single(s, p, end) {
				return -1
			}
			s, p = s+1, end
		}
	}
	return s
}

// special matches %b, %f and %1 to %9. It reports false if the pattern has something else at p.
func (m *matcher) special(s, p int) (end, after int, ok bool) {
	switch c := m.pattern[p]; {
	case c == 'b':
		if p+2 >= len(m.pattern) {
			m.Fail("unbalanced pattern")
		}
		return m.balanced(s, m.pattern[p+1], m.pattern[p+2]), p + 3, true
	case c == 'f':
		if p+1 >= len(m.pattern) || m.pattern[p+1] != '[' {
			m.Fail("missing '[' after '%%f' in pattern")
		}
		end := m.classEnd(p + 1)
		var before, now byte
		if s > 0 {
			before = m.text[s-1]
		}
		if s < len(m.text) {
			now = m.text[s]
		}
		if m.inSet(before, p+1, end-1) || !m.inSet(now, p+1, end-1) {
			return -1, 0, true
		}
		return s, end, true
	case c >= '0' && c <= '9':
		i := int(c) - '1'
		if i < 0 || i >= len(m.captures) || m.captures[i].size == unfinished {
			m.Fail("invalid capture index")
		}
		if part := m.captures[i]; part.size >= 0 {
			same := m.text[part.start : part.start+part.size]
			m.Spend(len(same) / 8)
			if strings.HasPrefix(m.text[s:], same) {
				return s + len(same), p + 1, true
			}
		}
		return -1, 0, true
	}
	return 0, 0, false
}

func (m *matcher) balanced(s int, open, shut byte) int {
	if s >= len(m.text) || m.text[s] != open {
		return -1
	}
	level := 1
	for i := s + 1; i < len(m.text); i++ {
		m.Spend(1)
		switch m.text[i] {
		case shut:
			level--
			if level == 0 {
				return i + 1
			}
		case open:
			level++
		}
	}
	return -1
}

func (m *matcher) open(s, p, size int) int {
	if len(m.captures) >= maxCaptures {
		m.Fail("too many captures")
	}
	m.captures = append(m.captures, capture{s, size})
	end := m.match(s, p)
	if end < 0 {
		m.captures = m.captures[:len(m.captures)-1]
	}
	return end
}

func (m *matcher) close(s, p int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		if c := &m.captures[i]; c.size == unfinished {
			c.size = s - c.start
			end := m.match(s, p)
			if end < 0 {
				m.captures[i].size = unfinished
			}
			return end
		}
	}
	m.Fail("invalid pattern capture")
	return -1
}

// greedy tries as many repetitions as there are, then fewer.
func (m *matcher) greedy(s, p, end int) int {
	n := 0
	for m.single(s+n, p, end) {
		m.charge(n % 2)
		n++
	}
	m.Spend(n / 4)
	for ; n >= 0; n-- {
		if e := m.match(s+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

// lazy tries as few repetitions as possible.
func (m *matcher) lazy(s, p, end int) int {
	for {
		if e := m.match(s, end+1); e >= 0 {
			return e
		}
		if !m.single(s, p, end) {
			return -1
		}
		s++
	}
}

// classEnd returns where the character class at p ends.
func (m *matcher) classEnd(p int) int {
	switch m.pattern[p] {
	case '%':
		if p+1 >= len(m.pattern) {
			m.Fail("malformed pattern (ends with '%%')")
		}
		return p + 2
	case '[':
		p++
		if p < len(m.pattern) && m.pattern[p] == '^' {
			p++
		}
		for n := 0; n == 0 || p >= len(m.pattern) || m.pattern[p] != ']'; n++ {
			if n%8 == 7 {
				m.charge(1)
			}
			if p < len(m.pattern) && m.pattern[p] == '%' {
				p++
			}
			p++
			if p > len(m.pattern) {
				m.Fail("malformed pattern (missing ']')")
			}
		}
	}
	return p + 1
}

// single reports whether the character at s is of the class from p to end.
func (m *matcher) single(s, p, end int) bool {
	if s >= len(m.text) {
		return false
	}
	c := m.text[s]
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pattern[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.pattern[p] == c
}

// inSet reports whether c is in the set that begins with "[" at p and ends with "]" at end.
func (m *matcher) inSet(c byte, p, end int) bool {
	m.Spend((end - p) / 8)
	found := true
	p++
	if m.pattern[p] == '^' {
		found = false
		p++
	}
	for ; p < end; p++ {
		switch {
		case m.pattern[p] == '%':
			p++
			if inClass(c, m.pattern[p]) {
				return found
			}
		case p+2 < end && m.pattern[p+1] == '-':
			if m.pattern[p] <= c && c <= m.pattern[p+2] {
				return found
			}
			p += 2
		case m.pattern[p] == c:
			return found
		}
	}
	return !found
}

// inClass reports whether c is in a class such as %d. An upper-case letter negates the class, and
// any other character matches itself.
func inClass(c, class byte) bool {
	var is bool
	letter, digit := c|0x20 >= 'a' && c|0x20 <= 'z', c >= '0' && c <= '9'
	switch class | 0x20 {
	case 'a':
		is = letter
	case 'c':
		is = c < 32 || c == 127
	case 'd':
		is = digit
	case 'l':
		is = c >= 'a' && c <= 'z'
	case 'p':
		is = c > 32 && c < 127 && !letter && !digit
	case 's':
		is = c == ' ' || c >= '\t' && c <= '\r'
	case 'u':
		is = c >= 'A' && c <= 'Z'
	case 'w':
		is = letter || digit
	case 'x':
		is = digit || c|0x20 >= 'a' && c|0x20 <= 'f'
	case 'z':
		is = c == 0
	default:
		return class == c
	}
	return is == (class&0x20 != 0)
}
