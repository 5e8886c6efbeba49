package store

import (
	"errors"
	"math"
	"sort"
	"strings"

	"github.com/tidwall/btree"
)

var sortedSetCommands = []Command{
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

// zset is the value of a sorted set.
type zset struct {
	scores dict[float64]
	order  *btree.BTreeG[scored]
	bytes  int // of the members
}

// scored is a member of a sorted set. Those of one score are in the order of their bytes.
type scored struct {
	score  float64
	member string
}

func (a scored) less(b scored) bool {
	return a.score < b.score || a.score == b.score && a.member < b.member
}

func newZset() *zset {
	return &zset{scores: newDict[float64](), order: newOrdered(scored.less)}
}

func (*zset) kind() string   { return "zset" }
func (z *zset) len() int     { return z.order.Len() }
func (z *zset) size() int    { return z.bytes + 2*(treeSize+z.len()*itemSize) }
func (z *zset) clone() value { return &zset{z.scores.copy(), z.order.Copy(), z.bytes} }

func (z *zset) save(w *encoder) {
	w.number(uint64(z.len()))
	z.order.Scan(func(s scored) bool {
		w.text(s.member)
		w.number(math.Float64bits(s.score))
		return true
	})
}

func loadZset(d *decoder) value {
	z := newZset()
	for n := d.number(); n > 0 && !d.failed; n-- {
		member := string(d.bytes())
		z.set(member, math.Float64frombits(d.number()))
	}
	return z
}

// set gives a member a score, and reports whether the member is new.
func (z *zset) set(member string, score float64) (isNew bool) {
	if score == 0 {
		score = 0 // not -0
	}
	old, replaced := z.scores.set(member, score)
	if replaced {
		z.order.Delete(scored{old, member})
	} else {
		z.bytes += len(member)
	}
	z.order.Set(scored{score, member})
	return !replaced
}

func (z *zset) remove(member string) bool {
	old, removed := z.scores.remove(member)
	if removed {
		z.order.Delete(scored{old, member})
		z.bytes -= len(member)
	}
	return removed
}

// search returns the first rank for which isBefore is false, or the length.
func (z *zset) search(isBefore func(s scored) bool) int {
	return sort.Search(z.len(), func(place int) bool {
		s, _ := z.order.GetAt(place)
		return !isBefore(s)
	})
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
	if score, ok := z.scores.get(string(member)); ok {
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
	member := string(c.args[2])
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
	replySample(c, d, z.scores, c.out.Double, func(float64) int { return 1 })
	return nil
}

func scanScores(c *call) error {
	return scanElements(c, func(z *zset) dict[float64] { return z.scores }, formatDouble)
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
		member := string(args[2*i+1])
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
