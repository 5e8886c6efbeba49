package store

import (
	"slices"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// eachDifferent calls fn for the members of the first source that no other source has.
func (c *call) eachDifferent(sources []source, fn func(member string, score float64)) {
	first, others := sources[0], sources[1:]
	var excluded map[string]struct{}
	if c.level >= feature.ExactCosts {
		excluded, others = c.subtractSmall(first, others)
	}
	first.each(func(member string, score float64) bool {
		if _, isExcluded := excluded[member]; isExcluded {
			return true
		}
		isElsewhere := slices.ContainsFunc(others, func(s source) bool {
			_, ok := s.score(c, member)
			return ok
		})
		if !isElsewhere {
			fn(member, score)
		}
		return true
	})
}

// smallShare is how many times smaller than the first source a small source is.
const smallShare = 8

// subtractSmall returns the members of first that a small source has, and the sources that are not
// small. It looks up the members of the small sources in first, and not the other way round, so the
// lookups of a difference are linear in the size of its sources.
func (c *call) subtractSmall(first source, others []source) (map[string]struct{}, []source) {
	var large []source
	excluded := map[string]struct{}{}
	for _, s := range others {
		if s.len() > first.len()/smallShare {
			large = append(large, s)
			continue
		}
		s.each(func(member string, _ float64) bool {
			_, isCommon := first.score(c, member)
			if _, isKnown := excluded[member]; isCommon && !isKnown {
				c.spend(keySteps, argBytes)
				excluded[member] = struct{}{}
			}
			return true
		})
	}
	return excluded, large
}
