package group

import (
	"slices"

	"wirepaxos/paxos/internal/core/wire"
)

// Each start of an acceptor skips a random number of WAL positions. So two copies of a log use
// different positions once one of them has started, and a position identifies a vote in all copies.
// PROTOCOL.md, "Descent".

const (
	// runBits is the number of low bits in which the positions of one run usually differ.
	runBits = 32

	// MinSkip and MaxSkip bound the positions that a start skips.
	MinSkip = 1 << runBits
	MaxSkip = 1 << 45

	keptSkips = 16
	keptRuns  = 8
)

// SkipLength returns the number of positions that a start skips, given random bits.
func SkipLength(random uint64) uint64 { return MinSkip + random%(MaxSkip-MinSkip) }

// skip says that a log has no position between after and before.
type skip struct{ after, before uint64 }

// Skips has the positions that the latest starts of a log have skipped, the newest first.
type Skips struct{ list [keptSkips]skip }

// Add notes a start that has found the log at end, and goes on at next. It forgets the starts that
// have logged nothing, so a crash loop displaces no other.
func (s *Skips) Add(end, next uint64) {
	isUnused := func(k skip) bool { return k.before > end }
	kept := slices.DeleteFunc(s.list[:], isUnused)
	copy(s.list[1:], kept)
	s.list[0] = skip{after: end, before: next}
}

// Found returns the last position of the log at the latest start.
func (s *Skips) Found() uint64 { return s.list[0].after }

// Last returns the last position at or below limit of a log that ends at end. The log contains a
// position if Last returns that position.
func (s *Skips) Last(end, limit uint64) uint64 {
	for _, k := range s.list {
		if k.after < limit && limit < k.before {
			return min(end, k.after)
		}
	}
	return min(end, limit)
}

// Runs returns the runs before the present one. They are those in which a backup of the log may
// end.
func (s *Skips) Runs() (r Runs) {
	for i, k := range s.list[:keptRuns] {
		if k.before != 0 {
			r[i] = runOf(k.after)
		}
	}
	return r
}

// Runs has the latest runs of an acceptor's log, the newest first. An entry is the upper bits of a
// position plus one, or 0.
type Runs [keptRuns]uint32

func runOf(position uint64) uint32 { return uint32(position>>runBits) + 1 }

// add puts a run first, unless it is 0 or known.
func (r *Runs) add(run uint32) {
	if run != 0 && !slices.Contains(r[:], run) {
		copy(r[1:], r[:])
		r[0] = run
	}
}

// has reports whether a position is of one of these runs. One before the first skip counts too: it
// is from release 0.11.0 or earlier, which kept no runs.
func (r *Runs) has(position uint64) bool {
	return position < MinSkip || slices.Contains(r[:], runOf(position))
}

// Descent is how the log of a process relates to the last vote that a node has heard in its name.
type Descent uint8

const (
	Unknown  Descent = iota
	Descends         // the log contains that vote
	Behind           // it lacks the vote, and is an earlier state of the log that had it
	Diverged         // it lacks the vote, and ends in a run that the node does not know
)

// Proof is what a process says of its log when it is asked for a position.
type Proof struct {
	JoinEpoch wire.Epoch
	Last      uint64 // its last position at or below the one that was asked for
	End       uint64 // its last position

	// Found is its last position at its start. Since then it has taken state only from Sources. If
	// there have been more of those, Found is End.
	Found   uint64
	Sources Sources
}

// Sources has the processes whose proposals, heartbeats or memberships an acceptor has taken.
type Sources [3]Source

// Source is a process. Its Node is 0 in an unused entry of Sources.
type Source struct {
	Node  wire.NodeID
	Start wire.Incarnation
}

// Add adds a process, and reports whether the list has it.
func (s *Sources) Add(one Source) bool {
	for i := range s {
		if s[i].Node == 0 || s[i] == one {
			s[i] = one
			return true
		}
	}
	return false
}

// Contains reports whether the log has a position, or needs none: it has no vote, or a later one.
func (p *Proof) Contains(w WALPosition) bool {
	if p.JoinEpoch == w.JoinEpoch {
		return p.Last == w.Sequence
	}
	return p.JoinEpoch == 0 || p.JoinEpoch > w.JoinEpoch
}

// Latest returns the last position that was heard of a node, and the incarnation that sent it.
func (p *Positions) Latest(id wire.NodeID) (WALPosition, wire.Incarnation) {
	return p.of[id].latest, p.of[id].by
}

// Learn notes the earlier runs that an admitted process of a node has named. So a node also knows
// those in which it was down, or no member yet. The named ones are the latest, and come first.
func (p *Positions) Learn(id wire.NodeID, earlier *Runs) {
	var known Runs
	for _, run := range slices.Backward(p.runs[id][:]) {
		if !slices.Contains(earlier[:], run) {
			known.add(run)
		}
	}
	for _, run := range slices.Backward(earlier[:]) {
		known.add(run)
	}
	if latest := p.of[id].latest; latest != (WALPosition{}) {
		known.add(runOf(latest.Sequence))
	}
	p.Changed = p.Changed || known != p.runs[id]
	p.runs[id] = known
}

// Judge decides on the proof that a process of a node has given for Latest (D2). If its log has
// diverged, the answers to its rollback check say so from now on (D3). knowsSources says that
// this node has admitted all sources of the proof.
func (p *Positions) Judge(id wire.NodeID, start wire.Incarnation, proof *Proof,
	knowsSources bool) Descent {
	p.diverged[id] = 0
	switch {
	case proof.Contains(p.of[id].latest):
		return Descends
	case p.runs[id].has(proof.End), knowsSources && p.runs[id].has(proof.Found):
		return Behind
	}
	p.diverged[id] = start
	return Diverged
}
