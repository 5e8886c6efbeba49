package paxos

import (
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// The names of the internal packages that are needed outside this layer; structs.go has the
// structs. Their methods are at the definitions, for example
// `go doc wirepaxos/paxos/internal/core/wire.Ballot`.

type (
	// EventKind is the kind of an Event.
	EventKind = outbox.EventKind
	// Cause says why leadership changed.
	Cause = outbox.Cause
	// RecordKind is the kind of a Record.
	RecordKind = outbox.RecordKind
	// ValueKind says whether a value is for the application or changes the client's session.
	ValueKind = wire.ValueKind
	// Settings is a digest of the configuration that all nodes of a cluster must share.
	Settings = wire.Settings
	// Drop says why received bytes were dropped.
	Drop = wire.Drop
	// FrameWriter writes one frame in place: Start, then Append until it reports false, then
	// Finish.
	FrameWriter = wire.FrameWriter
	// Kind is the kind of a message.
	Kind = wire.Kind
	// Status is the outcome of a value (Reply), or of a session's open or close (Session).
	Status = wire.Status
	// Cluster identifies a cluster: 64 random bits.
	Cluster = wire.Cluster
	// Group identifies a group of a cluster.
	Group = wire.Group
	// NodeID identifies a node of the cluster file, 1 to MaxNodes-1.
	NodeID = wire.NodeID
	// NodeSet is a set of nodes: bit i is node i.
	NodeSet = wire.NodeSet
	// Incarnation identifies one run of a node: random bits generated at its start.
	Incarnation = wire.Incarnation
	// Epoch numbers the memberships of a group.
	Epoch = wire.Epoch
	// Instance numbers the consensus instances of a group from 0.
	Instance = wire.Instance
	// ClientID identifies a client session: the node that opened it, in the upper 6 bits, and 58
	// random bits.
	ClientID = wire.ClientID
	// Time is nanoseconds on a monotonic clock of the caller.
	Time = wire.Time
	// Ballot is a round and the proposer that owns it: round<<16 | proposer.
	Ballot = wire.Ballot
)

// The events.
const (
	EventLeading         = outbox.EventLeading
	EventPreempted       = outbox.EventPreempted
	EventFollowing       = outbox.EventFollowing
	EventStopped         = outbox.EventStopped
	EventAmnesia         = outbox.EventAmnesia
	EventChanging        = outbox.EventChanging
	EventMembers         = outbox.EventMembers
	EventLetIn           = outbox.EventLetIn
	EventStoreFull       = outbox.EventStoreFull
	EventConflict        = outbox.EventConflict
	EventLeaseExpired    = outbox.EventLeaseExpired
	EventRegistered      = outbox.EventRegistered
	EventBehind          = outbox.EventBehind
	EventNoState         = outbox.EventNoState
	EventMissed          = outbox.EventMissed
	EventRestored        = outbox.EventRestored
	EventRoundsUsedUp    = outbox.EventRoundsUsedUp
	EventUnreadableBatch = outbox.EventUnreadableBatch
	EventHeldBack        = outbox.EventHeldBack
	EventLetGo           = outbox.EventLetGo
	EventTakenBack       = outbox.EventTakenBack
	EventResigned        = outbox.EventResigned
	EventHandoverFailed  = outbox.EventHandoverFailed
	EventFewLearners     = outbox.EventFewLearners
	EventWentBack        = outbox.EventWentBack
	EventForgotten       = outbox.EventForgotten
	EventLevel           = outbox.EventLevel
	EventOutdated        = outbox.EventOutdated
	EventForked          = outbox.EventForked
	EventDiverged        = outbox.EventDiverged
	EventDisputed        = outbox.EventDisputed
	EventServing         = outbox.EventServing
	EventGroupsLost      = outbox.EventGroupsLost
	EventForeign         = outbox.EventForeign
	EventFenced          = outbox.EventFenced
	EventCaughtUp        = outbox.EventCaughtUp
	EventPeerLost        = outbox.EventPeerLost
	EventPeerStopped     = outbox.EventPeerStopped
	EventPeerKey         = outbox.EventPeerKey
	EventPeerBack        = outbox.EventPeerBack
	EventPeerRestarted   = outbox.EventPeerRestarted
	EventQuorumLost      = outbox.EventQuorumLost
	EventQuorumBack      = outbox.EventQuorumBack
	EventGivesWay        = outbox.EventGivesWay
	EventPeerRefused     = outbox.EventPeerRefused
	EventRefused         = outbox.EventRefused
)

// CauseGap says that a leader restarted phase 1 for a learner.
const CauseGap = outbox.CauseGap

// ArenaSize is the default number of bytes that an outbox has for the lists inside messages.
const ArenaSize = outbox.ArenaSize

// RecordAccept is the kind of the Record of a vote.
const RecordAccept = outbox.RecordAccept

// ValueOverhead is the maximum size of a value's header in a batch.
const ValueOverhead = wire.ValueOverhead

// The kinds of values.
const (
	ValueData = wire.ValueData
	// ValueOpen opens, resumes or renews a session.
	ValueOpen  = wire.ValueOpen
	ValueClose = wire.ValueClose
	// ValueChange is a change of the membership, by a leader.
	ValueChange = wire.ValueChange
	// ValueTime is a leader's timestamp for the values that follow: see package logclock.
	ValueTime = wire.ValueTime
	// ValueLevel raises the feature level.
	ValueLevel = wire.ValueLevel
	// ValueRoster is the next roster, by a leader.
	ValueRoster = wire.ValueRoster
)

// AcceptOverhead is what a frame with one Accept holds besides the batch: frame header, message
// header and fixed fields.
const AcceptOverhead = wire.AcceptOverhead

// MaxValueBytes is the largest value that a cluster can be configured to take.
const MaxValueBytes = wire.MaxValueBytes

// The frame header.
const (
	// FrameHeaderSize is the number of bytes before the first message of a frame: one cache line.
	FrameHeaderSize = wire.FrameHeaderSize
	// DestinationOffset is where a frame names its destination.
	DestinationOffset = wire.DestinationOffset
	// MaxMTU is the length of the longest frame: lengths have 16 bits.
	MaxMTU = wire.MaxMTU
	// MinMTU is the shortest frame length that the protocol runs on.
	MinMTU = wire.MinMTU
)

// DropNone is the Drop of bytes that are valid.
const DropNone = wire.DropNone

// LibraryLevel is the highest feature level of this library.
const LibraryLevel = wire.LibraryLevel

// AnyLevel, as a component of a Level, means that every feature level is supported.
const AnyLevel = wire.AnyLevel

// Some kinds of messages. WIRE.md has all.
const (
	KindSubmit    = wire.KindSubmit
	KindAccept    = wire.KindAccept
	KindAccepted  = wire.KindAccepted
	KindHeartbeat = wire.KindHeartbeat
	KindReply     = wire.KindReply
	KindTrimmed   = wire.KindTrimmed
	KindSession   = wire.KindSession
)

// The statuses.
const (
	StatusDelivered   = wire.StatusDelivered
	StatusNoRoom      = wire.StatusNoRoom
	StatusUnknown     = wire.StatusUnknown
	StatusOutOfWindow = wire.StatusOutOfWindow
	StatusOpened      = wire.StatusOpened
	StatusTaken       = wire.StatusTaken
	StatusFenced      = wire.StatusFenced
	StatusOld         = wire.StatusOld
	StatusClosed      = wire.StatusClosed
)

// FirstEpoch is the membership that the cluster file names.
const FirstEpoch = wire.FirstEpoch

// The limits are part of the protocol: all nodes of a cluster are built with the same ones.
const (
	MaxNodes     = wire.MaxNodes
	MaxAcceptors = wire.MaxAcceptors
	SessionSpan  = wire.SessionSpan
	MaxSessions  = wire.MaxSessions
	// MaxInstance bounds instances, so that no sum of an instance and a span wraps.
	MaxInstance = wire.MaxInstance
)

// NewOutbox allocates an outbox of the default size.
func NewOutbox() *Outbox { return outbox.NewOutbox() }

// MaxValue returns the size of the largest value that fits a frame of mtu bytes with a timestamp.
func MaxValue(mtu int) int { return wire.MaxValue(mtu) }

// PutValue writes v after the first n bytes of b and returns the new length.
func PutValue(b []byte, n int, v *Value) int { return wire.PutValue(b, n, v) }

// NextValue reads the first value of a batch into v and returns the rest of the batch.
func NextValue(batch []byte, v *Value) (rest []byte, ok bool) { return wire.NextValue(batch, v) }

// EncodedSize returns the number of bytes that m takes in a frame.
func EncodedSize(m *Message) int { return wire.EncodedSize(m) }

// Encode writes m into b, which has exactly EncodedSize(m) bytes.
func Encode(b []byte, m *Message) { wire.Encode(b, m) }

// Decode reads the first message of b into m and returns the rest.
func Decode(b []byte, m *Message) (rest []byte, drop Drop) { return wire.Decode(b, m) }

// NextAcceptedRange reads the first entry of a valid Accepted's Data: n instances from first on. It
// also returns the rest. n is 0 at the end.
func NextAcceptedRange(list []byte) (first Instance, n int, rest []byte) {
	if len(list) < wire.AcceptedEntrySize {
		return 0, 0, nil
	}
	r, _ := wire.AcceptedRangeAt(list)
	return r.First, int(r.Count), list[wire.AcceptedEntrySize:]
}

// NextReplyRange reads the first entry of a Reply's Data and returns the rest.
func NextReplyRange(data []byte) (r wire.ReplyRange, rest []byte, ok bool) {
	return wire.NextReplyRange(data)
}

// ParseFrame checks a received frame, whatever its bytes, against the caller's cluster and group.
func ParseFrame(data []byte, cluster Cluster, group Group) (
	h FrameHeader, messages []byte, drop Drop) {
	return wire.ParseFrame(data, cluster, group)
}

// SetOf returns the set of one node.
func SetOf(id NodeID) NodeSet { return wire.SetOf(id) }

// Quorum returns the size of a quorum of n acceptors: more than half, so that any two quorums share
// one.
func Quorum(n int) int { return wire.Quorum(n) }
