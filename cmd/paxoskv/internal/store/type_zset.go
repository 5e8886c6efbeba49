package store

import (
	"bytes"
	"math"
	"slices"
	"sort"

	"github.com/tidwall/btree"
)

// zset is the value of a sorted set. The members that it returns are valid until its next change,
// except those of popTo.
type zset struct {
	scores dict[float64]
	order  *btree.BTreeG[scored] // nil while scores is in the small form
	ranks  []byte                // in that form: for each rank, the index of its member in scores
	bytes  int                   // of the members
}

// scored is a member of a sorted set. Those of one score are in the order of their bytes.
type scored struct {
	score  float64
	member string
}

func (a scored) less(b scored) bool {
	return a.score < b.score || a.score == b.score && a.member < b.member
}

func newZset() *zset                 { return new(zset) }
func (*zset) kind() string           { return "zset" }
func (*zset) packedKind() packedKind { return packedZset }
func (z *zset) content() []byte      { return append(z.scores.small, z.ranks...) }
func (z *zset) len() int             { return z.scores.len() }
func (z *zset) size() int            { return z.bytes + 2*(treeSize+z.len()*itemSize) }

func (z *zset) clone() value {
	copied := &zset{scores: z.scores.copy(), ranks: bytes.Clone(z.ranks), bytes: z.bytes}
	if z.order != nil {
		copied.order = z.order.Copy()
	}
	return copied
}

func (z *zset) save(w *encoder) {
	w.number(uint64(z.len()))
	z.each(func(s scored) bool {
		w.text(s.member)
		w.number(math.Float64bits(s.score))
		return true
	})
}

func loadZset(d *decoder) value {
	z := newZset()
	for n := d.number(); n > 0 && !d.failed; n-- {
		member := borrowIfShort(d.bytes())
		z.set(member, math.Float64frombits(d.number()))
	}
	return z
}

func (z *zset) at(rank int) (s scored) {
	if z.order == nil {
		s.member, s.score = z.scores.at(int(z.ranks[rank]))
	} else {
		s, _ = z.order.GetAt(rank)
	}
	return s
}

// each calls fn for all members by rank, until fn returns false.
func (z *zset) each(fn func(scored) bool) { z.visit(0, z.len(), false, fn) }

// visit is like each for the ranks [from, to), backwards if reversed.
func (z *zset) visit(from, to int, reversed bool, fn func(scored) bool) {
	if z.order == nil {
		eachIndex(from, to, reversed, func(rank int) bool { return fn(z.at(rank)) })
	} else {
		visit(z.order, from, to, reversed, fn)
	}
}

// search returns the first rank for which isBefore is false, or the length.
func (z *zset) search(isBefore func(s scored) bool) int {
	return sort.Search(z.len(), func(rank int) bool { return !isBefore(z.at(rank)) })
}

// set gives a member a score, and reports whether the member is new.
func (z *zset) set(member string, score float64) (isNew bool) {
	if score == 0 {
		score = 0 // not -0
	}
	if !z.scores.reserve(len(member)) {
		return z.setSmall(scored{score, member})
	}
	if z.order == nil {
		z.order, z.ranks = newOrdered(scored.less), nil
		z.scores.each(func(member string, score float64) bool {
			z.order.Set(scored{score, member})
			return true
		})
	}
	own := cloneIfShort(member)
	old, replaced := z.scores.set(own, score)
	if replaced {
		z.order.Delete(scored{old, own})
	} else {
		z.bytes += len(member)
	}
	z.order.Set(scored{score, own})
	return !replaced
}

func (z *zset) setSmall(s scored) (isNew bool) {
	place, found := z.scores.search(hashOf(s.member), s.member)
	z.scores.set(s.member, s.score)
	if found {
		z.unrank(place)
	} else {
		z.bytes += len(s.member)
		z.shiftPlaces(place, 1)
	}
	rank := sort.Search(len(z.ranks), func(rank int) bool { return s.less(z.at(rank)) })
	z.ranks = slices.Insert(z.ranks, rank, byte(place))
	return !found
}

// unrank removes an index of scores from ranks.
func (z *zset) unrank(place int) {
	rank := bytes.IndexByte(z.ranks, byte(place))
	z.ranks = slices.Delete(z.ranks, rank, rank+1)
}

// shiftPlaces follows the members of scores that have moved, from an index on.
func (z *zset) shiftPlaces(from, by int) {
	ranks := z.ranks
	for rank, place := range ranks {
		moved := (from - 1 - int(place)) >> 63 // all ones or none: a branch would be mispredicted
		ranks[rank] = place + byte(by&moved)
	}
}

func (z *zset) remove(member string) bool {
	if z.order == nil {
		if place, found := z.scores.search(hashOf(member), member); found {
			z.unrank(place)
			z.shiftPlaces(place, -1)
		}
	}
	old, removed := z.scores.remove(member)
	if removed {
		z.bytes -= len(member)
		if z.order != nil {
			z.order.Delete(scored{old, member})
		}
	}
	return removed
}

// cut removes the members with the ranks [from, to).
func (z *zset) cut(from, to int) {
	if z.order == nil || to-from < minCut {
		for range to - from {
			z.remove(z.at(from).member)
		}
		return
	}
	z.visit(from, to, false, func(s scored) bool {
		z.scores.remove(s.member)
		z.bytes -= len(s.member)
		return true
	})
	cut(z.order, from, to)
}

// popTo removes the member with the highest or the lowest score, and writes both.
func (z *zset) popTo(out *Replies, isHighest bool) scored {
	rank := 0
	if isHighest {
		rank = z.len() - 1
	}
	s := z.at(rank)
	if z.order == nil {
		s.member = cloneIfShort(s.member)
	}
	z.remove(s.member)
	out.Text(s.member)
	out.Double(s.score)
	return s
}
