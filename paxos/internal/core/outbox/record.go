package outbox

import (
	"encoding/binary"
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// RecordKind is the kind of a Record.
type RecordKind uint8

// The kinds of records. Their numbers are part of the log's format.
const (
	RecordPromise RecordKind = 1 + iota // Ballot is promised to Incarnation of its proposer
	RecordAccept                        // a promise, and Data is accepted in Instance
	RecordAgain                         // a promise, and a new vote for Instance's stored value
	RecordMembers                       // Data is join epoch, membership and identity
	RecordClock                         // Data is the log clock: its ballot and time
	numRecordKinds
)

// IsKnown reports whether there is such a kind.
func (k RecordKind) IsKnown() bool { return k > 0 && k < numRecordKinds }

// IsVote reports whether a record of this kind belongs to an instance.
func (k RecordKind) IsVote() bool { return k == RecordAccept || k == RecordAgain }

// Record is a WAL record: one change of an acceptor's state. Every kind also promises the ballot
// (P2).
type Record struct {
	Kind        RecordKind
	Ballot      wire.Ballot
	Incarnation wire.Incarnation
	Instance    wire.Instance
	Data        []byte // a view of the acceptor's memory; of RecordAccept: the value

	digest uint64 // of Data, for a commit record; 0: not known
}

// NoteDigest records the digest of the value in the last record, if that is of instance i.
func NoteDigest(o *Outbox, i wire.Instance, digest uint64) {
	if n := len(o.Log); n > 0 && o.Log[n-1].Instance == i {
		o.Log[n-1].digest = digest
	}
}

// DigestOf returns the digest of a record's Data. It hashes them unless NoteDigest has spared that.
func DigestOf(r *Record) uint64 {
	if r.digest != 0 {
		return r.digest
	}
	return wire.Digest(r.Data)
}

// LogState is the acceptor's state that a WAL holds besides its votes.
type LogState struct {
	Promised   wire.Ballot
	PromisedTo wire.Incarnation
	Low        wire.Instance
	Seat       wire.Epoch       // the acceptor's join epoch; 0: it has no vote
	Identity   wire.Incarnation // of the acceptor: see AcceptorConfig
	Among      uint64           // identifies the cluster file's first acceptors when the WAL began
	Members    wire.Membership

	Clock wire.Ballot // ballot of the clock in Time; 0: none
	Time  wire.Time   // the replicated clock when it was logged last
}

// TakeMembers applies the data of a RecordMembers.
func (s *LogState) TakeMembers(data []byte) {
	s.Seat = wire.Epoch(le.Uint32(data))
	end := len(data) - 8
	s.Members, _ = wire.DecodeMembership(data[8:end])
	s.Identity = wire.Incarnation(le.Uint64(data[end:]))
}

// RecordOverhead is what a record takes in a log besides Data, rounded up to a multiple of 8.
const RecordOverhead = 32

// LogSize returns the bytes that a record with n bytes of Data takes in a log.
func LogSize(n int) int { return RecordOverhead + (n+7)&^7 }

func (r *Record) String() string {
	switch r.Kind {
	case RecordPromise:
		return fmt.Sprintf("promise %v", r.Ballot)
	case RecordAccept:
		return fmt.Sprintf("accept %v in instance %d, %d bytes", r.Ballot, r.Instance, len(r.Data))
	case RecordAgain:
		return fmt.Sprintf("accept %v in instance %d again", r.Ballot, r.Instance)
	case RecordMembers:
		return "membership"
	case RecordClock:
		return "clock"
	}
	return "?"
}

var le = binary.LittleEndian
