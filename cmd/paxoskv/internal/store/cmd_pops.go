package store

import (
	"errors"
	"strings"
)

var errPositive = errors.New("ERR value is out of range, must be positive")

// parseCount reads how many elements to take, if it is given. Without it the count is 1.
func parseCount(args [][]byte) (int64, error) {
	if len(args) == 0 {
		return 1, nil
	}
	n, err := parseInt(args[0])
	if err != nil || n < 0 {
		return 0, errPositive
	}
	return n, nil
}

// editFirst returns the first of some keys that has a value, and the value, to be changed.
func editFirst[T value](c *call, keys [][]byte) (key []byte, v T, err error) {
	for _, key := range keys {
		if c.entry(key) == nil {
			continue
		}
		v, err = edit[T](c, key, nil)
		if err == nil || !c.request.Waited {
			return key, v, err
		}
	}
	return nil, v, nil
}

// multiPop holds the arguments of LMPOP, ZMPOP and their blocking forms.
type multiPop struct {
	keys    [][]byte
	fromEnd bool
	count   int64
}

// parseMultiPop reads "[timeout] numkeys key ... first|last [COUNT count]".
func (c *call) parseMultiPop() (o multiPop, err error) {
	args, first, last := c.args[1:], "left", "right"
	if strings.HasSuffix(c.command.Name, "zmpop") {
		first, last = "min", "max"
	}
	if c.command.Flags&Blocks != 0 {
		args = args[1:]
	}
	n, err := parseInt(args[0])
	if err != nil || n <= 0 {
		return o, errors.New("ERR numkeys should be greater than 0")
	}
	args = args[1:]
	if n >= int64(len(args)) {
		return o, errSyntax
	}
	o.keys, args = args[:n], args[n:]
	switch strings.ToLower(string(args[0])) {
	case first:
	case last:
		o.fromEnd = true
	default:
		return o, errSyntax
	}
	args, o.count = args[1:], 1
	if len(args) > 1 && strings.EqualFold(string(args[0]), "count") {
		o.count, err = parseInt(args[1])
		if err != nil || o.count <= 0 {
			return o, errors.New("ERR count should be greater than 0")
		}
		args = args[2:]
	}
	if len(args) > 0 {
		return o, errSyntax
	}
	if c.command.Flags&Blocks != 0 {
		_, err = c.command.Timeout(c.args)
	}
	return o, err
}

// deque is a value that can be popped at both ends: *list or *zset.
type deque interface {
	value
	// popTo removes the last element, or the first, writes it and returns it.
	popTo(out *Replies, isLast bool) scored
}

// popOrWait is BLPOP, BRPOP, BZPOPMIN and BZPOPMAX.
func popOrWait[T deque](c *call) error {
	last := len(c.args) - 1
	c.spend(floatSteps(borrow(c.args[last])), 0)
	if _, err := parseTimeout(c.args[last]); err != nil {
		return err
	}
	key, v, err := editFirst[T](c, c.args[1:last])
	switch {
	case err != nil:
		return err
	case key == nil:
		c.out.NullArray()
		return nil
	case v.kind() == "zset":
		c.out.Array(3) // with the score
	default:
		c.out.Array(2)
	}
	c.out.Bulk(key)
	fromEnd := c.command.Name == "brpop" || c.command.Name == "bzpopmax"
	c.took(v, v.popTo(&c.out, fromEnd), fromEnd)
	return nil
}

// popFromFirst is LMPOP, BLMPOP, ZMPOP and BZMPOP.
func popFromFirst[T deque](c *call) error {
	c.spend(floatSteps(borrow(c.args[1])), 0) // it may be a timeout
	o, err := c.parseMultiPop()
	if err != nil {
		return err
	}
	key, v, err := editFirst[T](c, o.keys)
	if err != nil {
		return err
	}
	if key == nil {
		c.out.NullArray()
		return nil
	}
	n := int(min(o.count, int64(v.len())))
	c.payForRemoval(v, n)
	c.out.Array(2)
	c.out.Bulk(key)
	c.out.Array(n)
	for range n {
		if v.kind() == "zset" {
			c.out.Array(2)
		}
		c.took(v, v.popTo(&c.out, o.fromEnd), o.fromEnd)
	}
	return nil
}
