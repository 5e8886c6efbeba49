package store

// popScored is ZPOPMIN and ZPOPMAX.
func popScored(c *call) error {
	if len(c.args) > 3 {
		return errSyntax
	}
	count, err := parseCount(c.args[2:])
	if err != nil {
		return err
	}
	z, err := edit[*zset](c, c.args[1], nil)
	switch {
	case err != nil:
		return err
	case z == nil || count == 0:
		c.out.Array(0)
	case len(c.args) == 3:
		n := int(min(count, int64(z.len())))
		c.payForRemoval(z, n)
		c.out.Pairs(n)
		for range n {
			c.out.Pair()
			z.popTo(&c.out, c.command.Name == "zpopmax")
		}
	default:
		c.unshare(z, 1)
		c.out.Array(2)
		z.popTo(&c.out, c.command.Name == "zpopmax")
	}
	return nil
}

// popTo removes the member with the highest or the lowest score, and writes both.
func (z *zset) popTo(out *Replies, isHighest bool) scored {
	next := z.order.Min
	if isHighest {
		next = z.order.Max
	}
	s, _ := next()
	z.remove(s.member)
	out.Text(s.member)
	out.Double(s.score)
	return s
}
