package store

import (
	"bytes"
	"errors"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// order selects a range by rank, score or member.
type order int

const (
	byRank order = iota
	byScore
	byMember // for members that have the same score
)

// rangeForm holds the range options implied by a command's name.
type rangeForm struct {
	by       order
	reversed bool
	isFixed  bool // options do not change these
}

var rangeForms = map[string]rangeForm{
	"zcount":           {by: byScore},
	"zlexcount":        {by: byMember},
	"zrangebylex":      {by: byMember, isFixed: true},
	"zrangebyscore":    {by: byScore, isFixed: true},
	"zremrangebylex":   {by: byMember},
	"zremrangebyscore": {by: byScore},
	"zrevrange":        {by: byRank, reversed: true, isFixed: true},
	"zrevrangebylex":   {by: byMember, reversed: true, isFixed: true},
	"zrevrangebyscore": {by: byScore, reversed: true, isFixed: true},
}

// scoredRange is a part of a sorted set that a client asks for.
type scoredRange struct {
	rangeForm
	withScores    bool
	offset, limit int64 // LIMIT; a negative limit means all
	// between returns the ranks [from, to) within the bounds.
	between func(z *zset) (from, to int)
}

// parseRange reads "min max [options]".
func (c *call) parseRange(args [][]byte) (r scoredRange, err error) {
	r.rangeForm, r.limit = rangeForms[c.command.Name], -1
	low, high := args[0], args[1]
	for args = args[2:]; len(args) > 0; args = args[1:] {
		switch option := strings.ToLower(string(args[0])); {
		case option == "withscores" && c.command.Flags&Reads != 0:
			r.withScores = true
		case option == "limit" && len(args) > 2:
			r.offset, r.limit, err = parseWindow(args[1:])
			if err != nil {
				return r, err
			}
			args = args[2:]
		case option == "rev" && !r.isFixed && !r.reversed:
			r.reversed = true
		case option == "bylex" && !r.isFixed && r.by == byRank:
			r.by = byMember
		case option == "byscore" && !r.isFixed && r.by == byRank:
			r.by = byScore
		default:
			return r, errSyntax
		}
	}
	switch {
	case r.limit != -1 && r.by == byRank:
		return r, errors.New("ERR syntax error, LIMIT is only supported in combination with either " +
			"BYSCORE or BYLEX")
	case r.withScores && r.by == byMember:
		return r, errors.New("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
	case r.reversed && r.by != byRank:
		low, high = high, low
	}
	r.between, err = c.parseBounds(r.by, low, high)
	return r, err
}

// parseBounds returns a function that finds the ranks [from, to) within two bounds.
func (c *call) parseBounds(by order, low, high []byte) (func(z *zset) (from, to int), error) {
	if by == byRank {
		first, last, err := parseWindow([][]byte{low, high})
		return func(z *zset) (from, to int) { return window(first, last, z.len()) }, err
	}
	parse := parseScoreBound
	if by == byMember {
		parse = parseMemberBound
	} else {
		c.spend(floatSteps(borrow(low))+floatSteps(borrow(high)), 0)
	}
	isBeforeBegin, err := parse(low, false)
	if err != nil {
		return nil, err
	}
	isBeforeEnd, err := parse(high, true)
	return func(z *zset) (from, to int) {
		from = z.search(isBeforeBegin)
		return from, max(from, z.search(isBeforeEnd))
	}, err
}

// parseScoreBound parses an inclusive ("1.5") or exclusive ("(1.5") bound. The returned function
// reports whether an element precedes it.
func parseScoreBound(arg []byte, isEnd bool) (func(s scored) bool, error) {
	text, isOpen := bytes.CutPrefix(arg, []byte("("))
	// Redis allows leading spaces, and reads an empty string as 0.
	bound, err := parseFloat(bytes.TrimLeft(text, " "))
	if err != nil && len(text) > 0 {
		return nil, errors.New("ERR min or max is not a float")
	}
	return func(s scored) bool {
		return s.score < bound || s.score == bound && isOpen != isEnd
	}, nil
}

// parseMemberBound is parseScoreBound for members: "[a" is inclusive, "(a" exclusive, and "-" and
// "+" are infinite.
func parseMemberBound(arg []byte, isEnd bool) (func(s scored) bool, error) {
	switch {
	case string(arg) == "-", string(arg) == "+":
		return func(scored) bool { return arg[0] == '+' }, nil
	case len(arg) == 0 || arg[0] != '(' && arg[0] != '[':
		return nil, errors.New("ERR min or max not valid string range item")
	}
	bound, isOpen := string(arg[1:]), arg[0] == '('
	return func(s scored) bool {
		return s.member < bound || s.member == bound && isOpen != isEnd
	}, nil
}

// places returns the ranks [from, to) of a range.
func (r *scoredRange) places(z *zset) (from, to int) {
	from, to = r.between(z)
	if r.by == byRank {
		if r.reversed {
			from, to = z.len()-to, z.len()-from
		}
		return from, to
	}
	length := int64(to - from)
	if r.offset < 0 || r.offset >= length {
		return 0, 0
	}
	count := length - r.offset
	if r.limit >= 0 {
		count = min(count, r.limit)
	}
	if r.reversed {
		to -= int(r.offset)
		return to - int(count), to
	}
	from += int(r.offset)
	return from, from + int(count)
}

// getScoredRange implements ZRANGE and the older commands that it replaces.
func getScoredRange(c *call) error {
	r, err := c.parseRange(c.args[2:])
	if err != nil {
		return err
	}
	z, err := findOr(c, c.args[1], noZset)
	if err != nil {
		return err
	}
	from, to := r.places(z)
	c.replyScored(z, from, to, r.reversed, r.withScores)
	return nil
}

// replyScored writes the elements with ranks [from, to).
func (c *call) replyScored(z *zset, from, to int, reversed, withScores bool) {
	if withScores {
		c.out.Pairs(to - from)
	} else {
		c.out.Array(to - from)
	}
	z.visit(from, to, reversed, func(s scored) bool {
		if withScores {
			c.out.Pair()
		}
		c.out.Text(s.member)
		if withScores {
			c.out.Double(s.score)
		}
		return true
	})
}

func storeScoredRange(c *call) error {
	r, err := c.parseRange(c.args[3:])
	if err != nil {
		return err
	}
	z, err := findOr(c, c.args[2], noZset)
	if err != nil {
		return err
	}
	part := newZset()
	from, to := r.places(z)
	z.visit(from, to, false, func(s scored) bool {
		c.collect(part, s.member, s.score)
		return true
	})
	c.store(c.args[1], part)
	return nil
}

// countRange is ZCOUNT and ZLEXCOUNT.
func countRange(c *call) error {
	between, err := c.parseBounds(rangeForms[c.command.Name].by, c.args[2], c.args[3])
	if err != nil {
		return err
	}
	z, err := findOr(c, c.args[1], noZset)
	if err == nil {
		from, to := between(z)
		c.out.Int(int64(to - from))
	}
	return err
}

// removeRange is ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX.
func removeRange(c *call) error {
	between, err := c.parseBounds(rangeForms[c.command.Name].by, c.args[2], c.args[3])
	if err != nil {
		return err
	}
	z, err := edit[*zset](c, c.args[1], nil)
	if err != nil {
		return err
	}
	var from, to int
	if z != nil {
		from, to = between(z)
		c.payForRemoval(z, to-from)
		bytes := 0
		if c.level < feature.LeanCosts {
			bytes = 16
		}
		z.visit(from, to, false, func(s scored) bool {
			c.spend(len(s.member), bytes)
			return true
		})
		if from == to {
			c.unchanged()
		}
		z.cut(from, to)
	}
	c.out.Int(int64(to - from))
	return nil
}
