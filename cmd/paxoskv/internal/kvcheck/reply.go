package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// reply is what a server answers: the first byte of its RESP form, and a text or some replies. A
// map has its keys and values in turn.
type reply struct {
	kind  byte
	text  string
	items []reply
}

func readReply(in *bufio.Reader) (r reply, err error) {
	line, err := in.ReadString('\n')
	if err != nil {
		return r, err
	}
	line = strings.TrimSuffix(line, "\r\n")
	if line == "" {
		return r, fmt.Errorf("a reply begins with an empty line")
	}
	r = reply{kind: line[0], text: line[1:]}
	if !strings.ContainsRune("$=*~%>", rune(r.kind)) {
		return r, nil
	}
	n, err := strconv.Atoi(r.text)
	if err != nil || n < 0 {
		return r, err
	}
	r.text = ""
	if r.kind == '$' || r.kind == '=' {
		text := make([]byte, n+2)
		_, err = io.ReadFull(in, text)
		r.text = string(text[:n])
		return r, err
	}
	if r.kind == '%' {
		n *= 2
	}
	for range n {
		item, err := readReply(in)
		if err != nil {
			return r, err
		}
		r.items = append(r.items, item)
	}
	return r, nil
}

func (r reply) isError() bool { return r.kind == '-' }

// String shows a reply as it is on the wire, in one line.
func (r reply) String() string {
	if r.items == nil {
		return fmt.Sprintf("%c%q", r.kind, r.text)
	}
	return fmt.Sprintf("%c%v", r.kind, r.items)
}

// comparison reports whether two replies are equivalent.
type comparison func(a, b reply) bool

// similar reports whether two replies have the same kinds and lengths, comparing texts with same.
func similar(a, b reply, same func(a, b string) bool) bool {
	const unknown = "Unknown Redis command called from script" // the store adds its name
	if a.kind != b.kind || len(a.items) != len(b.items) || !same(a.text, b.text) &&
		!(strings.Contains(a.text, unknown) && strings.Contains(b.text, unknown)) {
		return false
	}
	for i := range a.items {
		if !similar(a.items[i], b.items[i], same) {
			return false
		}
	}
	return true
}

func exact(a, b reply) bool {
	return similar(a, b, func(a, b string) bool { return a == b || isZero(a) && isZero(b) })
}

// isZero: Redis forgets the sign of a score of -0 while a sorted set is small and was not sorted.
func isZero(text string) bool { return text == "0" || text == "-0" }

// shape compares only kinds and lengths, for replies with random elements. Errors must be equal.
func shape(a, b reply) bool {
	isError := a.isError()
	return similar(a, b, func(a, b string) bool { return !isError || a == b })
}

// seconds and milliseconds are for numbers that depend on the current time.
func seconds(a, b reply) bool      { return near(a, b, 5) }
func milliseconds(a, b reply) bool { return near(a, b, 5000) }

func near(a, b reply, maxCount float64) bool {
	return similar(a, b, func(a, b string) bool {
		n, err := strconv.ParseFloat(a, 64)
		m, err2 := strconv.ParseFloat(b, 64)
		return a == b || err == nil && err2 == nil && n > 0 && m > 0 && math.Abs(n-m) <= maxCount
	})
}

// unordered is for arrays and sets of elements in any order, and pairs for maps, which are arrays
// in RESP2.
func unordered(a, b reply) bool { return exact(sorted(a, 1), sorted(b, 1)) }
func pairs(a, b reply) bool     { return exact(sorted(a, 2), sorted(b, 2)) }

// sorted sorts the items of a reply in groups, and drops groups that are there twice.
func sorted(r reply, group int) reply {
	if len(r.items)%group != 0 {
		return r
	}
	groups := slices.Collect(slices.Chunk(r.items, group))
	slices.SortFunc(groups, func(a, b []reply) int {
		return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
	})
	groups = slices.CompactFunc(groups, func(a, b []reply) bool {
		return fmt.Sprint(a) == fmt.Sprint(b)
	})
	r.items = slices.Concat(groups...)
	return r
}
