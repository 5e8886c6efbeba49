package store

import (
	"encoding/binary"
	"slices"
	"strings"
)

// small is a short sequence of strings in one array without pointers:
//
//	count (2 bytes), the end of each string within the text (2 each), text
//
// A hash, list, set or sorted set keeps its elements in one until they outgrow it, and in trees
// from then on. Both forms have the same order. nil is an empty sequence.
type small []byte

// Limits of a collection in the small form. They are twice those of a packed one, so a collection
// that hovers at a limit is not rebuilt again and again.
const (
	maxSmallLen   = 2 * maxPackedLen
	maxSmallBytes = 2 * maxPackedBytes
	_             = uint8(maxSmallLen - 1) // see zset.ranks
)

// smallSpare is the free capacity of a new or copied sequence.
const smallSpare = 64

// borrowIfShort returns an argument for a collection's method, which calls cloneIfShort if it
// stores it.
func borrowIfShort(arg []byte) string {
	if len(arg) > maxSmallBytes {
		return string(arg)
	}
	return borrow(arg)
}

// cloneIfShort copies a string that may be a part of a small or of a request. A longer one is
// immutable.
func cloneIfShort(s string) string {
	if len(s) > maxSmallBytes {
		return s
	}
	return strings.Clone(s)
}

func (s small) word(i int) int   { return int(binary.LittleEndian.Uint16(s[2*i:])) }
func (s small) setWord(i, n int) { binary.LittleEndian.PutUint16(s[2*i:], uint16(n)) }

func (s small) len() int {
	if s == nil {
		return 0
	}
	return s.word(0)
}

// takes reports whether a collection of n elements has room for one more of the given size.
func (s small) takes(n, bytes int) bool { return n < maxSmallLen && len(s)+bytes <= maxSmallBytes }

// bounds returns where a string is in s.
func (s small) bounds(i int) (from, to int) {
	text := 2 + 2*s.word(0)
	if i > 0 {
		from = s.word(i)
	}
	return text + from, text + s.word(i+1)
}

// at returns a string. It is valid until s changes.
func (s small) at(i int) string {
	from, to := s.bounds(i)
	return borrow(s[from:to])
}

func (s small) clone() small {
	if s == nil {
		return nil
	}
	return append(make(small, 0, len(s)+smallSpare), s...)
}

// set replaces a string. text must not be a part of s.
func (s *small) set(i int, text string) {
	from, to := s.bounds(i)
	if growth := len(text) - (to - from); growth != 0 {
		resized := slices.Grow(*s, max(growth, 0))[:len(*s)+growth]
		copy(resized[to+growth:], (*s)[to:])
		resized.moveEnds(i, growth)
		*s = resized
	}
	copy((*s)[from:], text)
}

// moveEnds adds to the ends of the strings from index i on, four at a time. No sum leaves its word.
func (s small) moveEnds(i, by int) {
	ends := s[2+2*i : 2+2*s.word(0)]
	four := uint64(by) * 0x0001_0001_0001_0001
	for ; len(ends) >= 8; ends = ends[8:] {
		binary.LittleEndian.PutUint64(ends, binary.LittleEndian.Uint64(ends)+four)
	}
	for ; len(ends) > 0; ends = ends[2:] {
		ends.setWord(0, ends.word(0)+by)
	}
}

// insert inserts a string before index i.
func (s *small) insert(i int, text string) {
	if *s == nil {
		*s = make(small, 2, smallSpare)
	}
	*s = slices.Insert(*s, 2+2*i, 0, 0)
	if i > 0 {
		s.setWord(i+1, s.word(i))
	}
	s.setWord(0, s.word(0)+1)
	s.set(i, text)
}

func (s *small) remove(i int) {
	s.set(i, "")
	*s = slices.Delete(*s, 2+2*i, 4+2*i)
	s.setWord(0, s.word(0)-1)
}

// eachIndex calls fn for the indexes [from, to), backwards if reversed, until fn returns false.
func eachIndex(from, to int, reversed bool, fn func(i int) bool) {
	for i := from; i < to; i++ {
		if reversed && !fn(to-1-i+from) || !reversed && !fn(i) {
			return
		}
	}
}
