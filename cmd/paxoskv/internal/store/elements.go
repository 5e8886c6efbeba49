package store

// What hashes, lists, sets and sorted sets have in common.

// elements is a collection value. It is a pointer, which is nil for a missing key.
type elements interface {
	comparable
	value
}

func exists[T elements](v T) bool { return v != *new(T) }

// findOr is like find, but returns none for a missing key.
func findOr[T elements](c *call, key []byte, none T) (T, error) {
	v, err := find[T](c, key)
	if !exists(v) {
		v = none
	}
	return v, err
}

// countElements is HLEN, LLEN, SCARD and ZCARD.
func countElements[T elements](c *call) error {
	v, err := find[T](c, c.args[1])
	if err != nil {
		return err
	}
	n := 0
	if exists(v) {
		n = v.len()
	}
	c.out.Int(int64(n))
	return nil
}

// removeElements is HDEL, SREM and ZREM.
func removeElements[T interface {
	elements
	remove(element string) bool
}](c *call) error {
	v, err := edit[T](c, c.args[1], nil)
	if err != nil {
		return err
	}
	removed := 0
	if exists(v) {
		for _, element := range c.args[2:] {
			if v.remove(borrow(element)) {
				removed++
			}
		}
		if removed == 0 {
			c.unchanged()
		}
	}
	c.out.Int(int64(removed))
	return nil
}
