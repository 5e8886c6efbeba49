package window

import (
	"math/bits"

	"wirepaxos/paxos/internal/core/wire"
)

// state is the stage of a slot.
type state uint8

const (
	reported state = iota + 1 // phase 1 reported a value, which has not arrived
	proposed                  // the value is in the ring and was sent
	chosen
)

// Slot is one instance of the window.
type Slot struct {
	instance wire.Instance
	ballot   wire.Ballot // of this proposer when it filled the slot
	state    state
	votes    uint8 // bit k: acceptor k accepted
	holders  uint8 // bit k: acceptor k reported the value at ballot found
	resent   bool  // the accept was sent more than once

	Fragmented bool // the first accept took several messages

	length uint32      // of the value
	found  wire.Ballot // the highest ballot reported
	digest uint64      // of the reported value
	at     uint64      // position of the value in the ring
	taken  uint64      // offset of the client queue before the value was proposed
	sent   wire.Time
	first  wire.Time // time of the first send, if resent
}

// Instance returns the slot's instance.
func (s *Slot) Instance() wire.Instance { return s.instance }

// Len returns the length of its value.
func (s *Slot) Len() int { return int(s.length) }

// Sent returns when its Accept was sent last, or its reported value asked for; 0: never.
func (s *Slot) Sent() wire.Time { return s.sent }

// ProposedAt returns when the Accept was sent for the first time.
func (s *Slot) ProposedAt() wire.Time {
	if s.resent {
		return s.first
	}
	return s.sent
}

// SendAgain records a retransmission.
func (s *Slot) SendAgain(now wire.Time) {
	s.first = s.ProposedAt()
	s.sent = now
	s.resent = true
}

// FirstFragment returns with which of n fragments its Accept begins. Retransmissions vary that.
func (s *Slot) FirstFragment(n int, retries uint64) int {
	if !s.resent {
		return 0
	}
	return wire.FirstFragment(n, retries)
}

// Voted reports whether acceptor k has accepted the proposal.
func (s *Slot) Voted(k int) bool { return s.votes&(1<<k) != 0 }

// Request records a request for the reported value. It chooses one of the acceptors that have it,
// by a random number below n. The first request avoids those in far, if it can.
func (s *Slot) Request(now wire.Time, far uint8, random func(n uint64) uint64) (k int, ok bool) {
	holders := s.holders
	switch {
	case s.sent != 0 || holders == 0:
	case holders&^far != 0:
		holders &^= far
	default:
		holders = 1 << (bits.Len8(holders) - 1)
	}
	for range random(uint64(bits.OnesCount8(holders))) {
		holders &= holders - 1
	}
	s.sent = now
	return bits.TrailingZeros8(holders), holders != 0
}

// ReportedBallot returns the highest ballot at which a promise has reported the instance.
func (s *Slot) ReportedBallot() wire.Ballot { return s.found }

// Matches reports whether value is the one that was reported.
func (s *Slot) Matches(value []byte) bool {
	return s.Len() == len(value) && s.digest == wire.Digest(value)
}

// LastVote is the most recently sent Accept that an acceptor voted for, retransmissions aside.
type LastVote struct {
	sent     wire.Time
	instance wire.Instance
}

// Overtook reports whether that Accept was sent after the one of s.
func (v *LastVote) Overtook(s *Slot) bool {
	if v.sent == s.sent {
		return v.instance > s.instance
	}
	return v.sent > s.sent
}
