package store

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// scanOptions are the arguments of SCAN, HSCAN, SSCAN and ZSCAN.
type scanOptions struct {
	cursor  uint64
	count   int    // roughly how many elements to visit
	pattern []byte // of the elements to return; nil: all
	kind    []byte // of values, if SCAN asks for one; nil: all
}

// parseCursor reads a cursor as C reads an unsigned number.
func parseCursor(arg []byte) (uint64, error) {
	digits := strings.TrimPrefix(string(arg), "-")
	isNegative := len(digits) < len(arg)
	if !isNegative {
		digits = strings.TrimPrefix(digits, "+")
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil && len(arg) > 0 {
		return 0, errors.New("ERR invalid cursor")
	}
	if isNegative {
		n = -n
	}
	return n, nil
}

// parse parses the options after the cursor.
func (o *scanOptions) parse(args [][]byte, hasKind bool) error {
	o.count = 10
	for ; len(args) > 1; args = args[2:] {
		switch option := strings.ToLower(string(args[0])); {
		case option == "count":
			n, err := parseInt(args[1])
			if err != nil {
				return err
			}
			if n < 1 {
				return errSyntax
			}
			o.count = int(n)
		case option == "match":
			o.pattern = args[1]
		case option == "type" && hasKind:
			o.kind = args[1]
		default:
			return errSyntax
		}
	}
	if len(args) > 0 {
		return errSyntax
	}
	return nil
}

// matches pays for an element, and reports whether it is to be listed.
func (o *scanOptions) matches(c *call, element string) bool {
	return o.selects(c, element, argBytes)
}

// selects is matches for an element that takes bytes of memory besides its reply.
func (o *scanOptions) selects(c *call, element string, bytes int) bool {
	c.spend(visitSteps, 0)
	if o.pattern != nil && !match(borrow(o.pattern), element, c) {
		return false
	}
	c.spend(visitSteps, bytes)
	return true
}

// replyScan writes the next cursor and the elements found.
func (r *Replies) replyScan(next uint64, found []string) {
	r.Array(2)
	r.Text(strconv.FormatUint(next, 10))
	r.texts(found)
}

func (r *Replies) texts(all []string) {
	r.Array(len(all))
	for _, s := range all {
		r.Text(s)
	}
}

func scanKeys(c *call) (err error) {
	var o scanOptions
	o.cursor, err = parseCursor(c.args[1])
	if err != nil {
		return err
	}
	if err = o.parse(c.args[2:], true); err != nil {
		return err
	}
	var found []string
	hasKind := func(s slot) bool {
		return o.kind == nil || strings.EqualFold(borrow(o.kind), s.kind())
	}
	next := c.databases[c.database].keys.scan(o.cursor, o.count, func(s slot) {
		if o.matches(c, s.key()) && hasKind(s) && c.alive(s) {
			found = append(found, s.key())
		}
	})
	c.out.replyScan(next, found)
	return nil
}

// findKeys writes each match straight into the reply, and then puts their number before them.
func findKeys(c *call) error {
	o := scanOptions{pattern: append([]byte{}, c.args[1]...)} // never nil
	bytes := 0
	if c.level < feature.LeanCosts && !c.reading {
		bytes = argBytes
	}
	start, found := len(c.out.Buffer), 0
	c.databases[c.database].keys.each(func(s slot) bool {
		if o.selects(c, s.key(), bytes) && c.alive(s) {
			c.out.Text(s.key())
			found++
		}
		return true
	})
	var header Replies
	header.Array(found)
	c.out.Buffer = slices.Insert(c.out.Buffer, start, header.Buffer...)
	return nil
}

// scanElements implements HSCAN, SSCAN and ZSCAN. items returns a value's elements. text, if not
// nil, formats the value or score that follows each name.
func scanElements[T value, V any](c *call, items func(T) *dict[V],
	text func(V) string) (err error) {
	var o scanOptions
	o.cursor, err = parseCursor(c.args[2])
	if err != nil {
		return err
	}
	v, err := find[T](c, c.args[1])
	if err != nil {
		return err
	}
	if c.entry(c.args[1]) == nil {
		c.out.replyScan(0, nil)
		return nil
	}
	if err = o.parse(c.args[3:], false); err != nil {
		return err
	}
	var found []string
	next := items(v).scan(o.cursor, o.count, func(name string, value V) {
		if o.matches(c, name) {
			found = append(found, name)
			if text != nil {
				c.spend(doubleSteps, argBytes)
				found = append(found, text(value))
			}
		}
	})
	c.out.replyScan(next, found)
	return nil
}
