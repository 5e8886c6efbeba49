package server

import (
	"cmp"

	"github.com/tidwall/btree"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// patternIndex finds the subscribed patterns that match a channel. It visits only those whose
// literal prefix matches.
//
// Matching holds up the log, and the work budget cannot cover all of it: a keyspace notification
// must not fail its write. So the index meters it. Once a log entry has taken maxMatchSteps, each
// pattern gets an equal share of as much again, and one that needs more is dropped.
type patternIndex struct {
	byPrefix [maxIndexedPrefix + 1]btree.Map[string, *patternCost] // by store.LiteralPrefix
	count    int
	maxSteps int    // 0: maxMatchSteps
	entry    uint64 // see cork.entries
	steps    int    // of all patterns, in this entry
}

// patternCost is the work of matching one pattern in a log entry.
type patternCost struct {
	entry uint64
	steps int
}

const (
	maxIndexedPrefix = store.MaxIndexedPrefix
	// maxMatchSteps is more than the store lets the PUBLISH commands of a log entry spend.
	maxMatchSteps = 6_000_000_000
	// candidateSteps is the cost of visiting a pattern.
	candidateSteps = 30
)

// add adds a pattern, unless it is there.
func (x *patternIndex) add(glob string) {
	tree := &x.byPrefix[store.LiteralPrefix(glob)]
	if _, has := tree.Get(glob); !has {
		tree.Set(glob, new(patternCost))
		x.count++
	}
}

func (x *patternIndex) remove(glob string) {
	if _, had := x.byPrefix[store.LiteralPrefix(glob)].Delete(glob); had {
		x.count--
	}
}

// enter restarts the meter, unless it already runs for this log entry.
func (x *patternIndex) enter(entry uint64) {
	if entry != x.entry {
		x.entry, x.steps = entry, 0
	}
}

// each calls found for the patterns that match a channel. It removes and returns those that have
// exceeded their share. Their subscribers may have missed the message.
func (x *patternIndex) each(channel []byte, found func(glob string)) (dropped []string) {
	start := string(channel[:min(len(channel), maxIndexedPrefix)])
	for n := range len(start) + 1 {
		x.byPrefix[n].Ascend(start[:n], func(glob string, cost *patternCost) bool {
			if glob[:n] != start[:n] {
				return false
			}
			switch matches, fits := x.match(glob, channel, cost); {
			case !fits:
				dropped = append(dropped, glob)
			case matches:
				found(glob)
			}
			return true
		})
	}
	for _, glob := range dropped {
		x.remove(glob)
	}
	return dropped
}

func (x *patternIndex) match(glob string, channel []byte, cost *patternCost) (matches, fits bool) {
	if cost.entry != x.entry {
		*cost = patternCost{entry: x.entry}
	}
	limit := cmp.Or(x.maxSteps, maxMatchSteps)
	allowed := max(limit-x.steps, limit/x.count-cost.steps) - candidateSteps
	matches, steps := store.MatchWithin(glob, channel, allowed)
	x.steps += candidateSteps + steps
	cost.steps += candidateSteps + steps
	return matches, steps <= allowed
}
