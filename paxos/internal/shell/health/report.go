// Package health keeps a node's view of all members of its cluster: the verdict and the table of
// `admin status`, and the events that tell of an outage.
//
// Every server sends every other one a Report at each Interval, and passes those that it gets to a
// Table. Consensus does not depend on them. Only Table.Status allocates. PROTOCOL.md, "Health".
package health

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// Interval is the time between two reports, in nanoseconds.
const Interval wire.Time = 500e6

// Flag marks an Admin message that holds a Report.
const Flag = wire.FlagUpdate

// IsReport reports whether a message holds a Report.
func IsReport(m *wire.Message) bool { return m.Kind == wire.KindAdmin && m.Flags&Flag != 0 }

// Report is what a node tells the others of itself. WIRE.md, "Health reports".
type Report struct {
	Delivered wire.Instance // its learner's watermark
	Behind    wire.Instance // instances above that which its learner knows of
	Hears     wire.NodeSet  // the members that it has heard lately, and itself
	Voters    wire.NodeSet  // of the latest membership that it knows
	Epoch     wire.Epoch    // of that membership
	Leader    wire.NodeID   // 0: it knows of none
	State     State
	Votes     bool     // its acceptor can vote
	Blocked   bool     // it leads, but gets no value chosen
	Refuses   bool     // its learner would give a new client no session
	Version   [48]byte // of the program, padded with zeros

	Narrow wire.NodeID // it leads, and values wait for its link to this node; 0: they do not
	Runs   group.Runs  // the earlier runs of its acceptor's log (D3)
	Wall   wire.Time   // the Unix time by its machine's clock; 0: unknown
}

// ReportSize is the length of an encoded Report. A later release may append to it.
const ReportSize = offWall + 8

const (
	offBehind, offHears, offVoters, offEpoch  = 8, 16, 24, 32
	offLeader, offState, offVotes, offBlocked = 36, 37, 38, 39
	offVersion                                = 40
	offRefuses, offNarrow                     = 88, 89 // earlier releases end before one of these
	offRuns                                   = 90
	offWall                                   = offRuns + 4*len(group.Runs{})
)

var le = binary.LittleEndian

// Encode writes the report into b.
func (r *Report) Encode(b *[ReportSize]byte) {
	*b = [ReportSize]byte{offLeader: uint8(r.Leader), offState: uint8(r.State)}
	le.PutUint64(b[:], uint64(r.Delivered))
	le.PutUint64(b[offBehind:], uint64(r.Behind))
	le.PutUint64(b[offHears:], uint64(r.Hears))
	le.PutUint64(b[offVoters:], uint64(r.Voters))
	le.PutUint32(b[offEpoch:], uint32(r.Epoch))
	if r.Votes {
		b[offVotes] = 1
	}
	if r.Blocked {
		b[offBlocked] = 1
	}
	if r.Refuses {
		b[offRefuses] = 1
	}
	b[offNarrow] = uint8(r.Narrow)
	le.PutUint64(b[offWall:], uint64(r.Wall))
	copy(b[offVersion:], r.Version[:])
	for i, run := range r.Runs {
		le.PutUint32(b[offRuns+4*i:], run)
	}
}

// Decode reads a report, and reports whether b is one. A state of a later release becomes Unready,
// and the version ends before the first byte that is not safe to print.
func Decode(b []byte) (r Report, ok bool) {
	if len(b) < offRefuses || b[offLeader] >= wire.MaxNodes {
		return r, false
	}
	r = Report{Delivered: wire.Instance(le.Uint64(b)),
		Behind: wire.Instance(le.Uint64(b[offBehind:])),
		Hears:  wire.NodeSet(le.Uint64(b[offHears:])),
		Voters: wire.NodeSet(le.Uint64(b[offVoters:])) &^ 1, // there is no node 0
		Epoch:  wire.Epoch(le.Uint32(b[offEpoch:])), Leader: wire.NodeID(b[offLeader]),
		State: min(State(b[offState]), Unready), Votes: b[offVotes] != 0,
		Blocked: b[offBlocked] != 0, Refuses: len(b) > offRefuses && b[offRefuses] != 0}
	if len(b) > offNarrow && b[offNarrow] < wire.MaxNodes {
		r.Narrow = wire.NodeID(b[offNarrow])
	}
	if len(b) >= ReportSize {
		r.Wall = wire.Time(le.Uint64(b[offWall:]))
		for i := range r.Runs {
			r.Runs[i] = le.Uint32(b[offRuns+4*i:])
		}
	}
	for i, c := range b[offVersion:offRefuses] {
		if c <= ' ' || c > '~' {
			break
		}
		r.Version[i] = c
	}
	return r, true
}
