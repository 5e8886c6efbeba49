package store

import (
	"errors"
	"math"
	"strconv"
)

// add adds to the integer in a string.
func (c *call) add(n int64) error {
	s := c.slot(c.args[1])
	t, err := textOf(s)
	if err != nil {
		return err
	}
	var old int64
	if t != nil {
		if old, err = parseInt(t); err != nil {
			return err
		}
	}
	sum, err := add(old, n)
	if err != nil {
		return err
	}
	c.setNumber(s, strconv.AppendInt(make([]byte, 0, 20), sum, 10))
	c.out.Int(sum)
	return nil
}

// setNumber sets the command's key, whose slot is old. The expiry stays.
func (c *call) setNumber(old slot, number []byte) {
	var ends expiry
	if old.exists() {
		ends = old.expiry()
	}
	c.setText(c.args[1], number, ends)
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
	s := c.slot(c.args[1])
	old, err := textOf(s)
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
	c.setNumber(s, sum)
	c.out.Bulk(sum)
	return nil
}
