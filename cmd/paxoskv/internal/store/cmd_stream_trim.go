package store

import "errors"

// trimming says which of the oldest entries XADD or XTRIM removes.
type trimming struct {
	byLength, byID bool
	length         int64    // MAXLEN: how many stay
	id             streamID // MINID: the lowest that stays
	roughly        bool     // "~": remove only whole blocks
	limit          int64    // maximum entries to remove; 0: no limit
	hasLimit       bool
}

// parse parses a trimming option at the start of args, and returns the number of arguments
// consumed, or 0 for any other option.
func (t *trimming) parse(args [][]byte) (taken int, err error) {
	if len(args) < 2 {
		return 0, nil
	}
	byLength := isWord(args[0], "maxlen")
	switch {
	case isWord(args[0], "limit"):
		t.limit, err = parseInt(args[1])
		if t.limit < 0 {
			err = redisError("ERR The LIMIT argument must be >= 0.")
		}
		t.hasLimit = true
		return 2, err
	case !byLength && !isWord(args[0], "minid"):
		return 0, nil
	case t.byLength || t.byID:
		return 0, errors.New(
			"ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
	}
	taken = 2
	if len(args) > 2 && (string(args[1]) == "~" || string(args[1]) == "=") {
		t.roughly, taken = args[1][0] == '~', 3
	}
	t.byLength, t.byID = byLength, !byLength
	if t.byID {
		t.id, err = parseID(args[taken-1])
		return taken, err
	}
	t.length, err = parseInt(args[taken-1])
	if t.length < 0 {
		err = redisError("ERR The MAXLEN argument must be >= 0.")
	}
	return taken, err
}

// check checks the options as a whole, and sets the limit that "~" has by default.
func (t *trimming) check(isNeeded bool) error {
	switch trims := t.byLength || t.byID; {
	case !trims && t.limit != 0:
		return errors.New(
			"ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case !trims && isNeeded:
		return errors.New("ERR syntax error, XTRIM must be called with a trimming strategy")
	case t.hasLimit && !t.roughly:
		return errors.New("ERR syntax error, LIMIT cannot be used without the special ~ option")
	case t.roughly && !t.hasLimit:
		t.limit = 100 * blockEntries
	}
	return nil
}

// removes reports whether the oldest n of length entries, ending at ID last, must be trimmed.
func (t *trimming) removes(n, length int, last streamID) bool {
	return t.byLength && int64(length-n) >= t.length || t.byID && last.less(t.id)
}

// trim removes the oldest entries, and returns how many.
func (s *stream) trim(t *trimming) (removed int64) {
	for s.length > 0 && (t.byLength || t.byID) {
		b, _ := s.blocks.Min()
		if t.limit != 0 && removed+int64(b.length) > t.limit {
			break
		}
		if !t.removes(b.length, s.length, b.last) {
			if !t.roughly {
				removed += int64(s.trimBlock(b, t))
			}
			break
		}
		removed += int64(b.length)
		s.put(block{base: b.base})
	}
	return removed
}

// trim calls stream.trim and charges afterwards, which is safe since a block is removed only once.
func (c *call) trim(s *stream, t *trimming) (removed int64) {
	blocks := s.blocks.Len()
	removed = s.trim(t)
	c.spend((blocks-s.blocks.Len())*2*findSteps(blocks, 0), 0)
	return removed
}

// trimBlock removes the oldest entries of the first block, and returns how many.
func (s *stream) trimBlock(b block, t *trimming) (removed int) {
	offset := 0
	for offset < len(b.data) {
		e, next := b.at(offset)
		if !t.removes(removed+1, s.length, e.id) {
			break
		}
		offset, removed = next, removed+1
	}
	if removed > 0 {
		b.data, b.length = b.data[offset:], b.length-removed
		s.put(b)
	}
	return removed
}

func trimStream(c *call) error {
	var t trimming
	for args := c.args[2:]; len(args) > 0; {
		taken, err := t.parse(args)
		if err != nil {
			return err
		} else if taken == 0 {
			return errSyntax
		}
		args = args[taken:]
	}
	if err := t.check(true); err != nil {
		return err
	}
	s, err := edit[*stream](c, c.args[1], nil)
	if s == nil {
		c.out.Int(0)
		return err
	}
	removed := c.trim(s, &t)
	if removed == 0 {
		c.unchanged()
	} else {
		c.notify("xtrim", c.args[1])
	}
	c.out.Int(removed)
	return nil
}

// trimsLittle reports whether an XADD removes few entries of its stream, however long that is.
func (s *dataset) trimsLittle(database int, args [][]byte) bool {
	t, _, _, _, _ := parseAdd(args[2:])
	found := s.stream(database, borrow(args[1]))
	if found == nil || !t.byLength && !t.byID {
		return true
	}
	third, ok := found.blocks.GetAt(2)
	return !ok || !t.removes(2*blockEntries, found.length, third.last)
}
