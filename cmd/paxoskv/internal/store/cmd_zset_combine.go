package store

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// source is a set or a sorted set that a command reads. Members of a set have the score 1.
type source struct {
	plain  *set
	sorted *zset // if plain is nil
	weight float64
}

func (c *call) findSource(key []byte) (source, error) {
	s := source{sorted: noZset, weight: 1}
	e := c.entry(key)
	if e == nil {
		return s, nil
	}
	switch v := e.value.(type) {
	case *zset:
		s.sorted = v
	case *set:
		s.plain = v
	default:
		return s, errType
	}
	return s, nil
}

func (s source) len() int {
	if s.plain != nil {
		return s.plain.len()
	}
	return s.sorted.len()
}

// score returns a member's weighted score, which may be NaN, and charges for the lookup.
func (s source) score(c *call, member string) (score float64, ok bool) {
	c.spend(findSteps(s.len(), len(member)), 0)
	if s.plain != nil {
		return s.weight, s.plain.has(member)
	}
	score, ok = s.sorted.scores.get(member)
	return float64(score * s.weight), ok // rounded, so never fused with the sum
}

// each calls fn for all members, until fn returns false.
func (s source) each(fn func(member string, score float64) bool) {
	if s.plain != nil {
		s.plain.each(func(member string) bool { return fn(member, s.weight) })
		return
	}
	s.sorted.each(func(e scored) bool {
		return fn(e.member, number(float64(e.score*s.weight)))
	})
}

// number returns f, or 0 if f is NaN.
func number(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// aggregates are the functions of the AGGREGATE option.
var aggregates = map[string]func(a, b float64) float64{
	"sum": func(a, b float64) float64 { return number(a + b) },
	"min": func(a, b float64) float64 {
		if b < a {
			return b
		}
		return a // also if b is not a number
	},
	"max": func(a, b float64) float64 {
		if b > a {
			return b
		}
		return a
	},
}

// combination holds the arguments of ZUNION, ZINTER, ZDIFF and their variants.
type combination struct {
	sources    []source
	aggregate  func(a, b float64) float64
	withScores bool
	limit      int64 // of members that are counted; 0: none
}

// parseCombination reads "numkeys key ... [options]".
func (c *call) parseCombination(args [][]byte) (o combination, err error) {
	n, err := parseInt(args[0])
	args = args[1:]
	switch {
	case err != nil:
		return o, err
	case n < 1:
		return o, fmt.Errorf("ERR at least 1 input key is needed for '%s' command", c.command.Name)
	case n > int64(len(args)):
		return o, errSyntax
	}
	for _, key := range args[:n] {
		s, err := c.findSource(key)
		if err != nil {
			return o, err
		}
		o.sources = append(o.sources, s)
	}
	o.aggregate = aggregates["sum"]
	return o, o.parse(c, args[n:])
}

func (o *combination) parse(c *call, args [][]byte) (err error) {
	command := c.command
	if command.Name == "zintercard" {
		o.limit, err = parseLimit(args)
		return err
	}
	isDiff := strings.HasPrefix(command.Name, "zdiff")
	for len(args) > 0 {
		option := strings.ToLower(string(args[0]))
		args = args[1:]
		switch {
		case option == "weights" && !isDiff && len(args) >= len(o.sources):
			for i := range o.sources {
				o.sources[i].weight, err = c.parseScore(args[i])
				if err != nil {
					return errors.New("ERR weight value is not a float")
				}
			}
			args = args[len(o.sources):]
		case option == "aggregate" && !isDiff && len(args) > 0:
			o.aggregate = aggregates[strings.ToLower(string(args[0]))]
			if o.aggregate == nil {
				return errSyntax
			}
			args = args[1:]
		case option == "withscores" && command.Flags&Reads != 0:
			o.withScores = true
		default:
			return errSyntax
		}
	}
	return nil
}

// combineSortedSets is ZUNION, ZINTER, ZDIFF, their STORE forms, and ZINTERCARD.
func combineSortedSets(c *call) error {
	args := c.args[1:]
	stores := c.command.Flags&Writes != 0
	if stores {
		args = args[1:]
	}
	o, err := c.parseCombination(args)
	if err != nil {
		return err
	}
	result, count := newZset(), int64(0)
	switch name := strings.TrimSuffix(c.command.Name, "store"); name {
	case "zunion":
		o.union(c, result)
	case "zdiff":
		c.eachDifferent(o.sources, func(member string, score float64) {
			c.collect(result, member, score)
		})
	default:
		o.eachCommon(c, func(member string, score float64) bool {
			count++
			if name == "zinter" {
				c.collect(result, member, score)
			}
			return count != o.limit
		})
	}
	switch {
	case stores:
		c.store(c.args[1], result)
	case c.command.Name == "zintercard":
		c.out.Int(count)
	default:
		c.replyScored(result, 0, result.len(), false, o.withScores)
	}
	return nil
}

// collect pays for a member of a result, and sets it.
func (c *call) collect(result *zset, member string, score float64) {
	c.spend(4*findSteps(result.len(), len(member)), 0)
	if result.set(member, score) {
		c.spend(0, 2*argBytes+len(member))
	}
}

// bySize sorts the sources, the smallest first. Redis does so too, and the sum of some scores
// depends on their order.
func (o *combination) bySize() {
	slices.SortStableFunc(o.sources, func(a, b source) int { return a.len() - b.len() })
}

func (o *combination) union(c *call, result *zset) {
	o.bySize()
	for _, s := range o.sources {
		s.each(func(member string, score float64) bool {
			if sum, ok := result.scores.get(member); ok {
				score = o.aggregate(sum, score)
			}
			c.collect(result, member, score)
			return true
		})
	}
}

// eachCommon calls fn for the members that all sources have, until fn returns false.
func (o *combination) eachCommon(c *call, fn func(member string, score float64) bool) {
	o.bySize()
	o.sources[0].each(func(member string, sum float64) bool {
		c.spend(visitSteps, 0)
		for _, s := range o.sources[1:] {
			score, ok := s.score(c, member)
			if !ok {
				return true
			}
			sum = o.aggregate(sum, score)
		}
		return fn(member, sum)
	})
}
