package store

import "strings"

// popElements is LPOP and RPOP.
func popElements(c *call) error {
	if len(c.args) > 3 {
		return errArity(c.command.Name)
	}
	count, err := parseCount(c.args[2:])
	if err != nil {
		return err
	}
	l, err := edit[*list](c, c.args[1], nil)
	fromEnd := c.command.Name == "rpop"
	switch {
	case err != nil:
		return err
	case l == nil && len(c.args) == 3:
		c.out.NullArray()
	case l == nil:
		c.out.Null()
	case len(c.args) == 3:
		n := int(min(count, int64(l.len())))
		c.payForRemoval(l, n)
		c.out.Array(n)
		for range n {
			l.popTo(&c.out, fromEnd)
		}
	default:
		l.popTo(&c.out, fromEnd)
	}
	return nil
}

// moveElement is LMOVE and BLMOVE.
func moveElement(c *call) error {
	from, to := strings.ToLower(string(c.args[3])), strings.ToLower(string(c.args[4]))
	if from != "left" && from != "right" || to != "left" && to != "right" {
		return errSyntax
	}
	return c.move(from == "right", to == "right")
}

// moveLastElement is RPOPLPUSH and BRPOPLPUSH.
func moveLastElement(c *call) error { return c.move(true, false) }

func (c *call) move(fromEnd, toEnd bool) error {
	blocks := c.command.Flags&Blocks != 0
	if blocks {
		c.spend(floatSteps(borrow(c.args[len(c.args)-1])), 0)
		if _, err := c.command.Timeout(c.args); err != nil {
			return err
		}
	}
	from, err := find[*list](c, c.args[1])
	if c.request.Waited {
		err = nil
	}
	switch {
	case err != nil:
		return err
	case from == nil && blocks && !c.request.Atomic: // as after the timeout
		c.out.NullArray()
		return nil
	case from == nil:
		c.out.Null()
		return nil
	}
	to, err := edit(c, c.args[2], newList)
	if err != nil {
		return err
	}
	if from, err = edit[*list](c, c.args[1], nil); err != nil {
		return err
	}
	text := from.pop(fromEnd)
	c.took(from, scored{member: text}, fromEnd)
	to.push(toEnd, text)
	c.out.Text(text)
	return nil
}
