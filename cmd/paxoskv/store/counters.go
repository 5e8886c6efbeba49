package store

import (
	"errors"
	"math"
	"strconv"
)

// add adds to the integer in a string.
func (c *call) add(n int64) error {
	t, err := find[*text](c, c.args[1])
	if err != nil {
		return err
	}
	var old int64
	if t != nil {
		if old, err = parseInt(t.bytes); err != nil {
			return err
		}
	}
	sum, err := add(old, n)
	if err != nil {
		return err
	}
	t, err = edit(c, c.args[1], newEmptyText)
	if err == nil {
		c.undo.keep(t, 0, len(t.bytes))
		t.bytes = strconv.AppendInt(t.bytes[:0], sum, 10)
		c.out.Int(sum)
	}
	return err
}

func incrementBy(c *call) error {
	n, err := parseInt(c.args[2])
	if err != nil {
		return err
	}
	return c.add(n)
}

func decrementBy(c *call) error {
	n, err := parseInt(c.args[2])
	switch {
	case err != nil:
		return err
	case n == math.MinInt64:
		return errors.New("ERR decrement would overflow")
	}
	return c.add(-n)
}

func incrementByFloat(c *call) error {
	old, err := c.findText(c.args[1])
	if err != nil {
		return err
	}
	if old == nil {
		old = []byte("0")
	}
	a, err := c.parseExtended(old)
	if err != nil {
		return err
	}
	b, err := c.parseExtended(c.args[2])
	if err != nil {
		return err
	}
	sum, err := c.addExtended(a, b)
	if err != nil {
		return err
	}
	t, err := edit(c, c.args[1], newEmptyText)
	if err == nil {
		c.undo.keep(t, 0, len(t.bytes))
		t.bytes = sum
		c.out.Bulk(sum)
	}
	return err
}
