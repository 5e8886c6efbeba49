package wal

import (
	"encoding/binary"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// BlockSize is the unit of all writes.
const BlockSize = 4096

var le = binary.LittleEndian

// Offsets in the header of a group commit. FORMAT.md has their table.
const (
	offMagic         = 0
	offCheck         = 4
	offDataCheck     = 8
	offPreviousCheck = 12
	offLog           = 16
	offCluster       = 24
	offGroup         = 32
	offNode          = 34
	offJoinEpoch     = 36
	offSequence      = 40
	offFirst         = 48
	offPromised      = 56
	offPromisedTo    = 64
	offLow           = 72
	offSegment       = 80
	offBlock         = 84
	offPrevSegment   = 88
	offPrevBlock     = 92
	offLength        = 96
	offVersion       = 100
	offMade          = 104
	offMoreCheck     = 108
	offMembers       = 112
	offAmong         = offMembers + wire.MembershipBytes
	offIdentity      = offAmong + 8
	offClock         = offIdentity + 8
	offTime          = offClock + 8
	headerSize       = offTime + 8

	// Version 2 continues the header.
	offPrevSequence = headerSize
	offConfirmed    = offPrevSequence + 8
	offVoted        = offConfirmed + 8
	offHigh         = offVoted + 8
	offSaved        = offHigh + 8
	headerSize2     = offSaved + 8

	magic    = 0x474c5057 // "WPLG"
	version  = 1          // of a new log, and of checkpoints
	version2 = 2          // a log that acceptor and learner share
)

// The learner's records in a log of version 2.
const (
	kindCommit paxos.RecordKind = 6 // Data has a digest for each instance from Instance on
	kindChosen paxos.RecordKind = 7 // Data is the batch of Instance

	digestSize = 8
)

// noInstance is above all instances.
const noInstance = ^paxos.Instance(0)

// Identity identifies the owner of a log.
type Identity struct {
	Cluster     uint64
	Group, Node uint16
}

// place is where a group commit begins.
type place struct{ segment, block uint32 }

func (p place) offset() int64 { return int64(p.block) * BlockSize }

// header is the header of a group commit.
type header struct {
	log           uint64 // random id of the log
	identity      Identity
	sequence      uint64
	first         uint64 // the oldest group commit that a recovery needs
	state         paxos.LogState
	at, previous  place
	previousCheck uint32
	check         uint32 // CRC of this header, which includes the CRC of the records
	length        int    // of the records
	version       uint32
	made          uint32 // the segments 1 to made exist

	// These are on disk from version 2 on. readHeader derives them for version 1.
	previousSequence uint64
	confirmed        uint64         // the last durable group commit when this one was composed
	voted            uint64         // the last earlier group commit with a record of the acceptor
	high             paxos.Instance // above all votes of earlier group commits
	saved            paxos.Instance // the learner had everything below on disk
}

// bytes returns the size of the header.
func (h *header) bytes() int {
	if h.version == version2 {
		return headerSize2
	}
	return headerSize
}

// put writes the header of a group commit whose records are in b. b is whole blocks.
func (h *header) put(b []byte) {
	le.PutUint32(b[offMoreCheck:], 0)
	if h.version == version2 {
		le.PutUint64(b[offPrevSequence:], h.previousSequence)
		le.PutUint64(b[offConfirmed:], h.confirmed)
		le.PutUint64(b[offVoted:], h.voted)
		le.PutUint64(b[offHigh:], uint64(h.high))
		le.PutUint64(b[offSaved:], uint64(h.saved))
		le.PutUint32(b[offMoreCheck:], moreCheck(b))
	}
	le.PutUint32(b[offMagic:], magic)
	le.PutUint32(b[offDataCheck:], crc32c.Update(0, b[headerSize:]))
	le.PutUint32(b[offPreviousCheck:], h.previousCheck)
	le.PutUint64(b[offLog:], h.log)
	le.PutUint64(b[offCluster:], h.identity.Cluster)
	le.PutUint16(b[offGroup:], h.identity.Group)
	le.PutUint16(b[offNode:], h.identity.Node)
	le.PutUint32(b[offJoinEpoch:], uint32(h.state.Seat))
	le.PutUint64(b[offSequence:], h.sequence)
	le.PutUint64(b[offFirst:], h.first)
	le.PutUint64(b[offPromised:], uint64(h.state.Promised))
	le.PutUint64(b[offPromisedTo:], uint64(h.state.PromisedTo))
	le.PutUint64(b[offLow:], uint64(h.state.Low))
	le.PutUint32(b[offSegment:], h.at.segment)
	le.PutUint32(b[offBlock:], h.at.block)
	le.PutUint32(b[offPrevSegment:], h.previous.segment)
	le.PutUint32(b[offPrevBlock:], h.previous.block)
	le.PutUint32(b[offLength:], uint32(h.length))
	le.PutUint32(b[offVersion:], max(h.version, version))
	le.PutUint32(b[offMade:], h.made)
	clear(b[offMembers:offAmong])
	h.state.Members.Encode(b[offMembers:])
	le.PutUint64(b[offAmong:], h.state.Among)
	le.PutUint64(b[offIdentity:], uint64(h.state.Identity))
	le.PutUint64(b[offClock:], uint64(h.state.Clock))
	le.PutUint64(b[offTime:], uint64(h.state.Time))
	h.check = headerCheck(b)
	le.PutUint32(b[offCheck:], h.check)
}

func headerCheck(b []byte) uint32 {
	return crc32c.Update(le.Uint32(b[offMagic:]), b[offDataCheck:headerSize])
}

func moreCheck(b []byte) uint32 { return crc32c.Update(0, b[headerSize:headerSize2]) }

// readHeader reads the header of a group commit that was written to a place of a segment. b is the
// segment from there on. ok is false if no valid header is there.
func readHeader(b []byte, at place) (h header, ok bool) {
	if le.Uint32(b[offMagic:]) != magic || le.Uint32(b[offCheck:]) != headerCheck(b) {
		return h, false
	}
	h = header{
		log: le.Uint64(b[offLog:]),
		identity: Identity{Cluster: le.Uint64(b[offCluster:]), Group: le.Uint16(b[offGroup:]),
			Node: le.Uint16(b[offNode:])},
		sequence: le.Uint64(b[offSequence:]),
		first:    le.Uint64(b[offFirst:]),
		state: paxos.LogState{Promised: paxos.Ballot(le.Uint64(b[offPromised:])),
			PromisedTo: paxos.Incarnation(le.Uint64(b[offPromisedTo:])),
			Low:        paxos.Instance(le.Uint64(b[offLow:])),
			Seat:       paxos.Epoch(le.Uint32(b[offJoinEpoch:])),
			Among:      le.Uint64(b[offAmong:]),
			Identity:   paxos.Incarnation(le.Uint64(b[offIdentity:])),
			Clock:      paxos.Ballot(le.Uint64(b[offClock:])),
			Time:       paxos.Time(le.Uint64(b[offTime:]))},
		at:            place{le.Uint32(b[offSegment:]), le.Uint32(b[offBlock:])},
		previous:      place{le.Uint32(b[offPrevSegment:]), le.Uint32(b[offPrevBlock:])},
		previousCheck: le.Uint32(b[offPreviousCheck:]),
		check:         le.Uint32(b[offCheck:]),
		length:        int(le.Uint32(b[offLength:])),
		version:       le.Uint32(b[offVersion:]),
		made:          le.Uint32(b[offMade:]),
	}
	h.state.Members, _ = wire.DecodeMembership(b[offMembers:offAmong])
	ok = h.at == at && h.length <= len(b)-h.bytes()
	if h.version != version2 {
		h.previousSequence = h.sequence - 1
		h.confirmed = h.sequence - 1
		h.voted = h.sequence - 1
		h.high = noInstance
		return h, ok
	}
	h.previousSequence, h.confirmed = le.Uint64(b[offPrevSequence:]), le.Uint64(b[offConfirmed:])
	h.voted, h.high = le.Uint64(b[offVoted:]), paxos.Instance(le.Uint64(b[offHigh:]))
	h.saved = paxos.Instance(le.Uint64(b[offSaved:]))
	return h, ok && le.Uint32(b[offMoreCheck:]) == moreCheck(b) &&
		max(h.previousSequence, h.confirmed, h.voted) < h.sequence
}

// size is the length of the group commit, in whole blocks.
func (h *header) size() int { return roundUp(h.bytes() + h.length) }

func roundUp(n int) int { return (n + BlockSize - 1) &^ (BlockSize - 1) }

// records returns the records of a group commit that begins at b, or false if they are damaged.
func (h *header) records(b []byte) ([]byte, bool) {
	return b[h.bytes() : h.bytes()+h.length],
		crc32c.Update(0, b[headerSize:h.size()]) == le.Uint32(b[offDataCheck:])
}

// Offsets in a record. Its data follows, with zeros up to a multiple of 8.
const (
	offKind        = 0
	offDataLength  = 4
	offInstance    = 8
	offBallot      = 16
	offIncarnation = 24
)

// nextRecord reads the first record into r, whose Data is a view, and returns the rest. ok is false
// if it is malformed.
func nextRecord(b []byte, r *paxos.Record) (rest []byte, ok bool) {
	if len(b) < outbox.RecordOverhead {
		return nil, false
	}
	n := int(le.Uint32(b[offDataLength:]))
	size := outbox.LogSize(n)
	if size > len(b) {
		return nil, false
	}
	*r = paxos.Record{Kind: paxos.RecordKind(b[offKind]),
		Ballot:      paxos.Ballot(le.Uint64(b[offBallot:])),
		Incarnation: paxos.Incarnation(le.Uint64(b[offIncarnation:])),
		Instance:    paxos.Instance(le.Uint64(b[offInstance:])),
		Data:        b[outbox.RecordOverhead : outbox.RecordOverhead+n : outbox.RecordOverhead+n]}
	isCommit := r.Kind == kindCommit && n%digestSize == 0
	return b[size:], r.Kind.IsKnown() || r.Kind == kindChosen || isCommit
}

// contents summarizes the records of a group commit or a segment.
type contents struct {
	acceptor bool           // the acceptor has a record there
	from     paxos.Instance // the lowest instance of any record, or noInstance
	above    paxos.Instance // above the instances of the votes
	until    paxos.Instance // the learner needs it until its checkpoint has everything below
}

var noContents = contents{from: noInstance}

// add adds a record with n bytes of data.
func (c *contents) add(kind paxos.RecordKind, i paxos.Instance, n int) {
	switch {
	case kind == kindCommit:
		c.from, c.until = min(c.from, i), max(c.until, i+paxos.Instance(n/digestSize))
	case kind == kindChosen:
		c.from, c.until = min(c.from, i), max(c.until, i+1)
	case kind.IsVote():
		c.acceptor = true
		c.from = min(c.from, i)
		c.above = max(c.above, i+1)
	default:
		c.acceptor = true
	}
}

func (c *contents) merge(o contents) {
	*c = contents{c.acceptor || o.acceptor, min(c.from, o.from), max(c.above, o.above),
		max(c.until, o.until)}
}

// commit notes that commit records below an instance may refer to these votes.
func (c *contents) commit(below paxos.Instance) {
	if below > c.from {
		c.until = max(c.until, min(c.above, below))
	}
}
