package paxos

import (
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// The public names of the internal packages; structs.go has the structs. Their methods are at the
// definitions, for example `go doc wirepaxos/paxos/internal/core/wire.Ballot`.

type (
	// EventKind is the kind of an Event.
	EventKind = outbox.EventKind
	// Cause says why leadership changed.
	Cause = outbox.Cause
	// RecordKind is the kind of a Record.
	RecordKind = outbox.RecordKind
	// Times is a histogram of durations with power-of-two buckets.
	Times = window.Times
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
	// Reason is why a Busy or Refused refuses something.
	Reason = wire.Reason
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

// LeastProbe is the minimum probe timeout, in nanoseconds, of a leader, client or learner.
const LeastProbe = group.LeastProbe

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
	NumEvents            = outbox.NumEvents
)

// The causes of a leadership change.
const (
	CauseNone       = outbox.CauseNone
	CauseFirst      = outbox.CauseFirst
	CauseSilence    = outbox.CauseSilence
	CauseAsked      = outbox.CauseAsked
	CauseHeard      = outbox.CauseHeard
	CauseTold       = outbox.CauseTold
	CausePreempted  = outbox.CausePreempted
	CauseHandedOver = outbox.CauseHandedOver
	CauseCutOff     = outbox.CauseCutOff
	CauseAway       = outbox.CauseAway
	CauseStuck      = outbox.CauseStuck
	CauseUnanswered = outbox.CauseUnanswered
	CauseGap        = outbox.CauseGap
	CauseRecovery   = outbox.CauseRecovery
	CauseMembers    = outbox.CauseMembers
	CauseForgotten  = outbox.CauseForgotten
	AllCauses       = outbox.AllCauses
)

// The default sizes of an outbox: messages per list, and bytes for the lists inside messages.
const (
	OutboxSize = outbox.OutboxSize
	ArenaSize  = outbox.ArenaSize
)

// The kinds of records.
const (
	RecordPromise = outbox.RecordPromise
	RecordAccept  = outbox.RecordAccept
	RecordAgain   = outbox.RecordAgain
	RecordMembers = outbox.RecordMembers
	RecordClock   = outbox.RecordClock
)

// RecordOverhead is what a record takes in a log besides Data, rounded up to a multiple of 8.
const RecordOverhead = outbox.RecordOverhead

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
	// ValueRoster is the next Roster, by a leader.
	ValueRoster = wire.ValueRoster
)

// TokenSize is the length of a ValueOpen's data: 64 random bits that name the attempt.
const TokenSize = wire.TokenSize

// AcceptOverhead is what a frame with one Accept holds besides the batch: frame header, message
// header and fixed fields.
const AcceptOverhead = wire.AcceptOverhead

const (
	// MaxValueBytes is the largest value that a cluster can be configured to take.
	MaxValueBytes = wire.MaxValueBytes
	// FragmentUnit divides the offset of every fragment, and the length of all but a value's last.
	FragmentUnit = wire.FragmentUnit
)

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
	// Magic begins every frame: "WP" on the wire.
	Magic = wire.Magic
	// Version is that of the wire format.
	Version = wire.Version
	// FrameMessages is a frame with a header and messages back to back.
	FrameMessages = wire.FrameMessages
	// FrameSealed is an authenticated frame: a tag (MAC) replaces the checksum.
	FrameSealed = wire.FrameSealed
	// FrameEncrypted is an authenticated frame whose messages are encrypted.
	FrameEncrypted = wire.FrameEncrypted
)

// The reasons for a drop, in the order in which a frame is checked.
const (
	DropNone        = wire.DropNone
	DropShort       = wire.DropShort
	DropMagic       = wire.DropMagic
	DropVersion     = wire.DropVersion
	DropFrameKind   = wire.DropFrameKind
	DropCluster     = wire.DropCluster
	DropGroup       = wire.DropGroup
	DropCheck       = wire.DropCheck
	DropSettings    = wire.DropSettings
	DropSource      = wire.DropSource
	DropSender      = wire.DropSender
	DropDestination = wire.DropDestination
	DropSeal        = wire.DropSeal
	DropPlain       = wire.DropPlain
	DropReplay      = wire.DropReplay
	DropKind        = wire.DropKind
	DropMessage     = wire.DropMessage
	DropRole        = wire.DropRole
	NumDrops        = wire.NumDrops
)

// LibraryLevel is the highest feature level of this library.
const LibraryLevel = wire.LibraryLevel

// AnyLevel, as a component of a Level, means that every feature level is supported.
const AnyLevel = wire.AnyLevel

const (
	MembershipBytes = wire.MembershipBytes
)

// The kinds of messages.
const (
	KindSubmit     = wire.KindSubmit
	KindBusy       = wire.KindBusy
	KindPrepare    = wire.KindPrepare
	KindPromise    = wire.KindPromise
	KindPreempted  = wire.KindPreempted
	KindAccept     = wire.KindAccept
	KindAccepted   = wire.KindAccepted
	KindHeartbeat  = wire.KindHeartbeat
	KindReply      = wire.KindReply
	KindHi         = wire.KindHi
	KindOK         = wire.KindOK
	KindDelete     = wire.KindDelete
	KindRepeat     = wire.KindRepeat
	KindStored     = wire.KindStored
	KindTrimmed    = wire.KindTrimmed
	KindRefused    = wire.KindRefused
	KindHeard      = wire.KindHeard
	KindProbe      = wire.KindProbe
	KindProbed     = wire.KindProbed
	KindHandover   = wire.KindHandover
	KindSubmitPart = wire.KindSubmitPart
	KindSession    = wire.KindSession
	KindMembers    = wire.KindMembers
	KindStateAsk   = wire.KindStateAsk
	KindStatePart  = wire.KindStatePart
	KindRead       = wire.KindRead
	KindReadMark   = wire.KindReadMark
	KindRecall     = wire.KindRecall
	KindWord       = wire.KindWord
	KindPath       = wire.KindPath
	KindPiece      = wire.KindPiece
	KindHash       = wire.KindHash
	KindDigest     = wire.KindDigest
	KindAck        = wire.KindAck
	KindAdmin      = wire.KindAdmin
)

// The flags of messages.
const (
	FlagLast   = wire.FlagLast
	FlagValues = wire.FlagValues
	FlagUpdate = wire.FlagUpdate
	FlagClient = wire.FlagClient
	FlagGap    = wire.FlagGap
	FlagAway   = wire.FlagAway
	FlagTail   = wire.FlagTail
	FlagPlain  = wire.FlagPlain
)

// The reasons for a refusal.
const (
	ReasonNone        = wire.ReasonNone
	ReasonNotLeader   = wire.ReasonNotLeader
	ReasonNoLeader    = wire.ReasonNoLeader
	ReasonWindowFull  = wire.ReasonWindowFull
	ReasonStopped     = wire.ReasonStopped
	ReasonMalformed   = wire.ReasonMalformed
	ReasonAmnesia     = wire.ReasonAmnesia
	ReasonStoreFull   = wire.ReasonStoreFull
	ReasonConflict    = wire.ReasonConflict
	ReasonOutOfWindow = wire.ReasonOutOfWindow
	ReasonTooLarge    = wire.ReasonTooLarge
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

// Tick is the resolution of the replicated clock.
const Tick = wire.Tick

// The limits are part of the protocol: all nodes of a cluster are built with the same ones.
const (
	MaxNodes     = wire.MaxNodes
	MaxAcceptors = wire.MaxAcceptors
	MaxRound     = wire.MaxRound
	SessionSpan  = wire.SessionSpan
	MaxSessions  = wire.MaxSessions
	MaxSequence  = wire.MaxSequence
	// SessionIdle is the default number of instances after which an unused session may be replaced.
	SessionIdle = wire.SessionIdle
	// MaxInstance bounds instances, so that no sum of an instance and a span wraps.
	MaxInstance = wire.MaxInstance
)

// IdlePause returns for how long an idle leader pauses its heartbeats.
func IdlePause(leaderTimeout Time) Time { return election.IdlePause(leaderTimeout) }

// NewOutbox allocates an outbox of the default size.
func NewOutbox() *Outbox { return outbox.NewOutbox() }

// NewOutboxOf allocates an outbox for that many messages in each list, and bytes of arena.
func NewOutboxOf(messages, arena int) *Outbox { return outbox.NewOutboxOf(messages, arena) }

// LogSize returns the bytes that a record with n bytes of Data takes in a log.
func LogSize(n int) int { return outbox.LogSize(n) }

// MaxValue returns the size of the largest value that fits a frame of mtu bytes with a timestamp.
func MaxValue(mtu int) int { return wire.MaxValue(mtu) }

// PutValue writes v after the first n bytes of b and returns the new length.
func PutValue(b []byte, n int, v *Value) int { return wire.PutValue(b, n, v) }

// PutNext is PutValue with a short header, for a value that Follows the one before it.
func PutNext(b []byte, n int, data []byte) int { return wire.PutNext(b, n, data) }

// NextValue reads the first value of a batch into v and returns the rest of the batch.
func NextValue(batch []byte, v *Value) (rest []byte, ok bool) { return wire.NextValue(batch, v) }

// EncodedSize returns the number of bytes that m takes in a frame.
func EncodedSize(m *Message) int { return wire.EncodedSize(m) }

// StatePartSize returns how many snapshot bytes a StatePart carries in a frame of mtu bytes.
func StatePartSize(mtu int) int { return wire.StatePartSize(mtu) }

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
func NextReplyRange(data []byte) (r ReplyRange, rest []byte, ok bool) {
	return wire.NextReplyRange(data)
}

// LargestValue is the size of the largest value of a cluster.
func LargestValue(mtu, maxValue int) int { return wire.LargestValue(mtu, maxValue) }

// AcceptFrames is the number of frames that carry a value of size bytes to each acceptor and
// learner, if it is alone in its instance.
func AcceptFrames(mtu, size int) int { return wire.AcceptFrames(mtu, size) }

// SubmitFrames is the number of frames that carry a value of size bytes to a proposer.
func SubmitFrames(mtu, size int) int { return wire.SubmitFrames(mtu, size) }

// ParseFrame checks a received frame, whatever its bytes, against the caller's cluster and group.
func ParseFrame(data []byte, cluster Cluster, group Group) (
	h FrameHeader, messages []byte, drop Drop) {
	return wire.ParseFrame(data, cluster, group)
}

// ParseSealed is ParseFrame for an authenticated frame.
func ParseSealed(data []byte, cluster Cluster, group Group) (
	h FrameHeader, messages []byte, drop Drop) {
	return wire.ParseSealed(data, cluster, group)
}

// IsSealed reports whether a valid frame has an authentication tag.
func IsSealed(frame []byte) bool { return wire.IsSealed(frame) }

// IsEncrypted reports whether a valid frame was sent with encrypted messages.
func IsEncrypted(frame []byte) bool { return wire.IsEncrypted(frame) }

// SealParts returns the authentication tag, the nonce and the authenticated bytes of a frame.
func SealParts(frame []byte) (seal, number, covered []byte) { return wire.SealParts(frame) }

// Readdress changes the destinations of a frame, which must be valid and have no padding.
func Readdress(frame []byte, nodes NodeSet) { wire.Readdress(frame, nodes) }

// DecodeMembership reads what Encode has written; zeros may follow it.
func DecodeMembership(b []byte) (m Membership, ok bool) { return wire.DecodeMembership(b) }

// SetOf returns the set of one node.
func SetOf(id NodeID) NodeSet { return wire.SetOf(id) }

// MakeClientID returns the id of a new session of a node.
func MakeClientID(node NodeID, random uint64) ClientID { return wire.MakeClientID(node, random) }

// MakeBallot returns the ballot of a round (1 to MaxRound) and its proposer.
func MakeBallot(round uint64, proposer NodeID) Ballot { return wire.MakeBallot(round, proposer) }

// Quorum returns the size of a quorum of n acceptors: more than half, so that any two quorums share
// one.
func Quorum(n int) int { return wire.Quorum(n) }
