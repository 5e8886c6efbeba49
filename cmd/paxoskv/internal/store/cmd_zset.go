package store

import (
	"errors"
	"math"
	"strings"
)

var sortedSetCommands = []commandRow{
	{"bzmpop", -5, Writes | Blocks | Movable, 0, 0, 0, popFromFirst[*zset]},
	{"bzpopmax", -3, Writes | NoScript | Blocks | Fast, 1, -2, 1, popOrWait[*zset]},
	{"bzpopmin", -3, Writes | NoScript | Blocks | Fast, 1, -2, 1, popOrWait[*zset]},
	{"zadd", -4, Writes | MayGrow | Fast, 1, 1, 1, addScored},
	{"zcard", 2, Reads | Fast, 1, 1, 1, countElements[*zset]},
	{"zcount", 4, Reads | Fast, 1, 1, 1, countRange},
	{"zdiff", -3, Reads | Movable, 0, 0, 0, combineSortedSets},
	{"zdiffstore", -4, Writes | MayGrow | Movable, 1, 1, 1, combineSortedSets},
	{"zincrby", 4, Writes | MayGrow | Fast, 1, 1, 1, incrementScore},
	{"zinter", -3, Reads | Movable, 0, 0, 0, combineSortedSets},
	{"zintercard", -3, Reads | Movable, 0, 0, 0, combineSortedSets},
	{"zinterstore", -4, Writes | MayGrow | Movable, 1, 1, 1, combineSortedSets},
	{"zlexcount", 4, Reads | Fast, 1, 1, 1, countRange},
	{"zmpop", -4, Writes | Movable, 0, 0, 0, popFromFirst[*zset]},
	{"zmscore", -3, Reads | Fast, 1, 1, 1, getScores},
	{"zpopmax", -2, Writes | Fast, 1, 1, 1, popScored},
	{"zpopmin", -2, Writes | Fast, 1, 1, 1, popScored},
	{"zrandmember", -2, Reads, 1, 1, 1, randomScored},
	{"zrange", -4, Reads, 1, 1, 1, getScoredRange},
	{"zrangebylex", -4, Reads, 1, 1, 1, getScoredRange},
	{"zrangebyscore", -4, Reads, 1, 1, 1, getScoredRange},
	{"zrangestore", -5, Writes | MayGrow, 1, 2, 1, storeScoredRange},
	{"zrank", 3, Reads | Fast, 1, 1, 1, getRank},
	{"zrem", -3, Writes | Fast, 1, 1, 1, removeElements[*zset]},
	{"zremrangebylex", 4, Writes, 1, 1, 1, removeRange},
	{"zremrangebyrank", 4, Writes, 1, 1, 1, removeRange},
	{"zremrangebyscore", 4, Writes, 1, 1, 1, removeRange},
	{"zrevrange", -4, Reads, 1, 1, 1, getScoredRange},
	{"zrevrangebylex", -4, Reads, 1, 1, 1, getScoredRange},
	{"zrevrangebyscore", -4, Reads, 1, 1, 1, getScoredRange},
	{"zrevrank", 3, Reads | Fast, 1, 1, 1, getRank},
	{"zscan", -3, Reads, 1, 1, 1, scanScores},
	{"zscore", 3, Reads | Fast, 1, 1, 1, getScore},
	{"zunion", -3, Reads | Movable, 0, 0, 0, combineSortedSets},
	{"zunionstore", -4, Writes | MayGrow | Movable, 1, 1, 1, combineSortedSets},
}

// noZset stands for the sorted set of a key that is not there. It is never changed.
var noZset = newZset()

func getScore(c *call) error {
	z, err := findOr(c, c.args[1], noZset)
	if err == nil {
		c.replyScore(z, c.args[2])
	}
	return err
}

func getScores(c *call) error {
	z, err := findOr(c, c.args[1], noZset)
	if err != nil {
		return err
	}
	c.out.Array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		c.replyScore(z, member)
	}
	return nil
}

func (c *call) replyScore(z *zset, member []byte) {
	if score, ok := z.scores.get(borrow(member)); ok {
		c.out.Double(score)
	} else {
		c.out.Null()
	}
}

// getRank is ZRANK and ZREVRANK.
func getRank(c *call) error {
	z, err := findOr(c, c.args[1], noZset)
	if err != nil {
		return err
	}
	member := borrow(c.args[2])
	score, ok := z.scores.get(member)
	if !ok {
		c.out.Null()
		return nil
	}
	place := z.search(func(s scored) bool { return s.less(scored{score, member}) })
	if c.command.Name == "zrevrank" {
		place = z.len() - 1 - place
	}
	c.out.Int(int64(place))
	return nil
}

func randomScored(c *call) error {
	d, err := parseSample(c.args[2:], "withscores")
	if err != nil {
		return err
	}
	z, err := findOr(c, c.args[1], noZset)
	if err != nil {
		return err
	}
	replySample(c, d, &z.scores, c.out.Double, func(float64) int { return 1 })
	return nil
}

func scanScores(c *call) error {
	return scanElements(c, func(z *zset) *dict[float64] { return &z.scores }, formatDouble)
}

// addOptions are the options of ZADD.
type addOptions struct {
	onlyNew, onlyOld        bool // NX and XX
	onlyGreater, onlyLower  bool // GT and LT
	countChanged, increment bool // CH and INCR
}

// take reports whether word is an option.
func (o *addOptions) take(word string) bool {
	switch strings.ToLower(word) {
	case "nx":
		o.onlyNew = true
	case "xx":
		o.onlyOld = true
	case "gt":
		o.onlyGreater = true
	case "lt":
		o.onlyLower = true
	case "ch":
		o.countChanged = true
	case "incr":
		o.increment = true
	default:
		return false
	}
	return true
}

func (o *addOptions) check() error {
	switch {
	case o.onlyNew && o.onlyOld:
		return errors.New("ERR XX and NX options at the same time are not compatible")
	case (o.onlyGreater || o.onlyLower) && o.onlyNew, o.onlyGreater && o.onlyLower:
		return errors.New("ERR GT, LT, and/or NX options at the same time are not compatible")
	}
	return nil
}

func addScored(c *call) error {
	var o addOptions
	args := c.args[2:]
	for len(args) > 0 && o.take(string(args[0])) {
		args = args[1:]
	}
	if len(args) == 0 || len(args)%2 != 0 {
		return errSyntax
	}
	if err := o.check(); err != nil {
		return err
	}
	if o.increment && len(args) > 2 {
		return errors.New("ERR INCR option supports a single increment-element pair")
	}
	return c.addScored(o, args)
}

func incrementScore(c *call) error { return c.addScored(addOptions{increment: true}, c.args[2:]) }

// addScored adds score-member pairs.
func (c *call) addScored(o addOptions, args [][]byte) error {
	scores := make([]float64, len(args)/2)
	for i := range scores {
		var err error
		scores[i], err = c.parseScore(args[2*i])
		if err != nil {
			return err
		}
	}
	create := newZset
	if o.onlyOld {
		create = nil
	}
	z, err := edit(c, c.args[1], create)
	if err != nil {
		return err
	}
	var added, updated int
	var now float64
	isSet := false
	for i, score := range scores {
		if z == nil {
			break
		}
		member := borrowIfShort(args[2*i+1])
		old, exists := z.scores.get(member)
		if exists && o.increment && !o.onlyNew {
			score += old
			if math.IsNaN(score) {
				c.unchanged()
				return errors.New("ERR resulting score is not a number (NaN)")
			}
		}
		if !o.allow(exists, old, score) {
			continue
		}
		now, isSet = score, true
		if !exists {
			added++
		} else if score != old {
			updated++
		}
		z.set(member, score)
	}
	if z != nil && added+updated == 0 {
		c.unchanged()
	}
	switch {
	case o.increment && isSet:
		c.out.Double(now)
	case o.increment:
		c.out.Null()
	case o.countChanged:
		c.out.Int(int64(added + updated))
	default:
		c.out.Int(int64(added))
	}
	return nil
}

// allow reports whether a member may get a score.
func (o *addOptions) allow(exists bool, old, score float64) bool {
	if !exists {
		return !o.onlyOld
	}
	return !o.onlyNew && (!o.onlyGreater || score > old) && (!o.onlyLower || score < old)
}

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
	case z == nil:
		c.out.Array(0)
	case count == 0:
		c.changedIf(false)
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
