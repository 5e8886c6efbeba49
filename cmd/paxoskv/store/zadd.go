package store

import (
	"errors"
	"math"
	"strings"
)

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

// addScored adds members behind their scores.
func (c *call) addScored(o addOptions, args [][]byte) error {
	scores := make([]float64, len(args)/2)
	for i := range scores {
		var err error
		if scores[i], err = c.parseScore(args[2*i]); err != nil {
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
			if score += old; math.IsNaN(score) {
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
