package check

import (
	"bytes"
	"slices"

	"wirepaxos/paxos"
)

// This file states what replicas with damaged disks are promised:
//
//	repair  if every trimmed instance has one good copy, and a majority has kept its votes, the
//	        cluster comes back by itself with every answered value
//	damage  an acceptor keeps its vote unless damage may have hit an untrimmed one; it gives
//	        its vote up if one is lost; a learner records that it has lost saved instances
//
// A good copy is in an intact checkpoint, or in a log that has both the batch and the record that
// it is chosen. The votes of the majority are the copies of the untrimmed instances.

// Unreadable begins a block of a log that the disk cannot read.
const Unreadable = "wirepaxos: this block of the disk is unreadable."

// Harm is what damage to a log means for its acceptor.
type Harm uint8

// The kinds of harm, the least first.
const (
	VotesKept   Harm = iota // it must go on voting
	VotesUnsure             // nothing on the disk shows whether a vote is lost
	VotesLost               // it must not vote before it has rejoined
	Unseen                  // outside the promise: it looks like a torn write, or like no log
)

// HarmTo compares a shared log before the damage with the files afterwards, which hold after.
func (h *Holdings) HarmTo(after *Holdings, files map[string][]byte) (harm Harm) {
	if !slices.ContainsFunc(after.Groups, func(g Group) bool { return g.Offset == 0 }) {
		return Unseen
	}
	newest, end := h.newest(), after.newest()
	next := end.Offset + len(end.Blocks)
	if end.hidesNext(files) {
		harm = VotesUnsure
	} else if h.hidesEnd { // the only sign of an earlier damage was overwritten
		return Unseen
	}
	if end.sequence() != newest.sequence() &&
		(harm == VotesKept || newest.File != end.File || newest.Offset != next) {
		return Unseen
	}
	intact := map[uint64]bool{}
	for _, g := range after.Groups {
		intact[g.sequence()] = true
	}
	untrimmed := false // this group commit or an earlier one has such a vote
	for _, g := range h.Groups {
		if g.sequence() < newest.first() {
			continue
		}
		untrimmed = untrimmed || !g.IsShared() || g.high() > newest.low()
		for r := range g.records {
			isVote := paxos.RecordKind(r.kind).IsVote() && r.instance >= newest.low()
			untrimmed = untrimmed || isVote
			if _, kept := after.votes[r.instance]; isVote && r.kind == recordAccept && !kept {
				return VotesLost
			}
			ofLearner := r.kind == recordCommit || r.kind == recordChosen
			if untrimmed && !ofLearner && !intact[g.sequence()] {
				harm = VotesUnsure
			}
		}
		if !g.IsShared() && !intact[g.sequence()] { // version 1 needs even its empty group commits
			harm = VotesUnsure
		}
	}
	return harm
}

// hidesNext reports whether the group commits right behind g cannot be read, wholly or in part.
func (g Group) hidesNext(files map[string][]byte) bool {
	b, size := files[g.File][g.Offset+len(g.Blocks):], 0
	for n := 0; n < 4 && bytes.HasPrefix(b[size:], []byte("WPLG")); n++ { // so many writes overlap
		length := int(headerBytes(b[size:])) + int(le.Uint32(b[size+96:]))
		size = min(len(b), size+(length+logBlock-1)&^(logBlock-1))
	}
	return bytes.Contains(b[:min(len(b), max(size, logBlock))], []byte(Unreadable))
}

func (h *Holdings) newest() Group { return h.Groups[len(h.Groups)-1] }

func (g Group) high() paxos.Instance { return paxos.Instance(le.Uint64(g.Blocks[logHeader+24:])) }

// Reaches reports whether the group commit has a record of an instance at or above i.
func (g Group) Reaches(i paxos.Instance) bool {
	for r := range g.records {
		if r.instance >= i {
			return true
		}
	}
	return false
}

// IsShared reports whether the node's log has version 2.
func (h *Holdings) IsShared() bool { return len(h.Groups) > 0 && h.newest().IsShared() }

// HasJoined reports whether a shared log has a join epoch.
func (h *Holdings) HasJoined() bool { return le.Uint32(h.newest().Blocks[36:]) != 0 }

// Saved returns the instance below which a shared log says that the learner once had everything.
func (h *Holdings) Saved() paxos.Instance {
	return paxos.Instance(le.Uint64(h.newest().Blocks[logHeader+32:]))
}

// Trimmed returns the highest low watermark that a leader has announced.
func (s *Suite) Trimmed() paxos.Instance { return s.trim.low }

// Joined returns the first instance of which no disk has a good copy. lone is the first one before
// it whose only copy lies behind a hole, or else end.
func Joined(disks []*Holdings) (end, lone paxos.Instance) {
	for _, h := range disks {
		end = max(end, h.State)
	}
	for lone = end; ; end++ {
		copies := 0
		for _, h := range disks {
			if h.copies[end] {
				copies++
			}
		}
		if copies == 0 {
			return end, lone
		}
		if copies > 1 && lone == end {
			lone++
		}
	}
}

// Forget tells the checkers that the newest group commit of an acceptor's log is lost, and that the
// acceptor may take it for a torn write. It reports whether the group commit had an answered vote.
// The promises to users stay in force.
func (s *Suite) Forget(id paxos.NodeID, h *Holdings) (wasAnswered bool) {
	e, before := &s.acceptors.nodes[id], h.Groups[len(h.Groups)-2].Blocks
	e.told.promise = min(e.told.promise, paxos.Ballot(le.Uint64(before[56:])))
	e.clock = min(e.clock, paxos.Ballot(le.Uint64(before[280:])))
	for r := range h.newest().records {
		if paxos.RecordKind(r.kind).IsVote() && e.told.voteIn(r.instance) != 0 {
			e.told.votes[r.instance] = h.earlierVote(r.instance)
			wasAnswered = wasAnswered || r.instance < s.Answered()
		}
	}
	return wasAnswered
}

// earlierVote returns the ballot of the last vote in an instance before the newest group commit.
// It returns 0 if there is none.
func (h *Holdings) earlierVote(i paxos.Instance) (b paxos.Ballot) {
	for _, g := range h.Groups[:len(h.Groups)-1] {
		for r := range g.records {
			if paxos.RecordKind(r.kind).IsVote() && r.instance == i {
				b = r.ballot
			}
		}
	}
	return b
}
