package wire

// Kind is the kind of a message. WIRE.md says what each kind is for.
type Kind uint8

// The kinds of messages.
const (
	// the path of a value
	KindSubmit    Kind = 1 + iota // client → proposer: values to be chosen
	KindBusy                      // proposer → client: values refused, and who leads
	KindPrepare                   // proposer → acceptor: phase 1a
	KindPromise                   // acceptor → proposer: phase 1b, one page
	KindPreempted                 // acceptor → proposer: it promised a higher ballot
	KindAccept                    // proposer → acceptor, learner: phase 2a
	KindAccepted                  // acceptor → learner, proposer: phase 2b, ranges of instances
	KindHeartbeat                 // leader → acceptor, proposer, learner
	KindReply                     // learner → client: the outcome of values

	// registration of a learner with acceptors and proposers, or of a client with learners
	KindHi     // register or renew
	KindOK     // the answer
	KindDelete // unregister

	// repair and state
	KindRepeat  // learner, proposer → acceptor: send again what you accepted
	KindStored  // acceptor → learner, proposer: a value that it accepted
	KindTrimmed // acceptor → learner, proposer: that lies below the low watermark
	KindRefused // acceptor → proposer, learner: it does not vote, and why

	// No role sends or handles these two kinds. Their numbers stay reserved.
	KindCheckpointAsk
	KindCheckpointPage

	// failure detection and elections
	KindHeard    // acceptor → leader: the answer to a heartbeat
	KindProbe    // proposer → acceptor: pre-vote request
	KindProbed   // acceptor → proposer: pre-vote answer
	KindHandover // leader → proposer: take over

	KindSubmitPart // client → proposer: a fragment of a value
	KindSession    // learner → client: the outcome of a session's open or close
	KindMembers    // proposer, acceptor, learner → proposer, acceptor: who votes

	KindStateAsk  // learner → learner: request for snapshot bytes
	KindStatePart // learner → learner: snapshot bytes

	KindRead     // learner → acceptor: read index request
	KindReadMark // acceptor → learner: its high watermark

	KindRecall // acceptor → all: rollback check at startup
	KindWord   // any role → acceptor: its acknowledged WAL position

	// between processes: no role sends or handles these
	KindPath  // a challenge of an address, or its answer
	KindPiece // path-MTU fragment of a message

	// replicas check each other
	KindHash   // learner → learner: what it has delivered
	KindDigest // learner → learner: the digest of its application's state

	KindAck   // between processes: which frames arrived
	KindAdmin // between processes: an operator's request to the leader, or a part of its answer
	NumKinds
)

var KindNames = [NumKinds]string{
	"?", "submit", "busy", "prepare", "promise", "preempted", "accept", "accepted", "heartbeat",
	"reply", "hi", "ok", "delete", "repeat", "stored", "trimmed", "refused", "checkpoint-ask",
	"checkpoint-page", "heard", "probe", "probed", "handover", "submit-part", "session", "members",
	"state-ask", "state-part", "read", "read-mark", "recall", "word", "path", "piece", "hash",
	"digest", "ack", "admin",
}

func (k Kind) String() string {
	if k >= NumKinds {
		return "?"
	}
	return KindNames[k]
}

// Message is a decoded message of any kind. WIRE.md lists the fields of each kind, under the
// same names; the others are zero.
//
// Data is a view of the received frame or of the sending role's memory. It is valid during the Step
// that takes the message.
type Message struct {
	Kind       Kind
	Flags      uint8
	Reason     Reason // Busy, Refused
	From       NodeID
	To         NodeID
	Leader     NodeID // known leader, 0: none; Submit…: the learner that replies
	Status     Status // Session
	Generation uint32 // of the client's session; KindWord: a join epoch

	FromIncarnation Incarnation
	FromSeat        Epoch // join epoch of the sender's acceptor; 0: it has no vote

	Epoch    Epoch // the sender's latest membership, in kinds with a watermark
	Ballot   Ballot
	Instance Instance // the one that the message is about, or the first of a range
	Low      Instance // the sender's low watermark
	Offset   uint32   // of a fragment in its batch
	Total    uint32   // bytes of the whole batch; StateAsk: how many are wanted
	Data     []byte

	Until    Instance // the end of the range, exclusive
	High     Instance // the sender's high watermark: its next instance
	Promised Ballot   // the acceptor's promised ballot; Promise: ballot of the clock in Age
	Client   ClientID
	// Sequence is the sequence of a value of Client. For other kinds see WIRE.md, and in package
	// wire NextSequence, WALPosition, LevelInForce, SnapshotOffset, PathProbe and PieceOf.
	Sequence uint64

	Sent     Time   // send time of a Heartbeat or Probe on its sender's clock; the answer echoes it
	Age      Time   // Probed: time since the acceptor heard a leader; else the log clock
	Question uint32 // a challenge in an OK, which the next lease request echoes; 0: none
	LeaseMs  uint32 // Hi: requested length of the lease

	// Token depends on the kind: see WIRE.md, and in package wire OpenToken, AcceptorIdentity,
	// Recaller, SupportedLevel, ReadID and SnapshotID.
	Token uint64
}

// SameContent reports whether m and o differ only in sender and destination. Data is the same if it
// is the same memory.
func (m *Message) SameContent(o *Message) bool {
	if m.Kind != o.Kind || m.Instance != o.Instance || m.Ballot != o.Ballot ||
		m.Flags != o.Flags || m.Reason != o.Reason || m.Leader != o.Leader || m.Epoch != o.Epoch ||
		len(m.Data) != len(o.Data) {
		return false
	}
	if len(m.Data) > 0 && &m.Data[0] != &o.Data[0] {
		return false
	}
	if m.Offset != o.Offset || m.Total != o.Total || m.Low != o.Low || m.Sequence != o.Sequence {
		return false
	}
	if m.Kind == KindAccept || m.Kind == KindAccepted { // they have no other fields
		return true
	}
	return m.sameRest(o)
}

func (m *Message) sameRest(o *Message) bool {
	return m.Until == o.Until && m.High == o.High && m.Promised == o.Promised &&
		m.Client == o.Client && m.Generation == o.Generation &&
		m.Sent == o.Sent && m.Age == o.Age && m.Question == o.Question &&
		m.LeaseMs == o.LeaseMs && m.Status == o.Status && m.Token == o.Token
}

// Destinations returns how many messages at the start of a list have the same content, and where
// they go. The list is not empty.
func Destinations(list []Message) (nodes NodeSet, n int) {
	m := &list[0]
	for nodes, n = SetOf(m.To), 1; n < len(list) && m.SameContent(&list[n]); n++ {
		nodes |= SetOf(list[n].To)
	}
	return nodes, n
}

// OnlyValues reports whether a step's messages are all values or their votes, and there are some.
// Such a step changes no lease and starts no transfer, so those wait until their timers are due.
func OnlyValues(in []Message) bool {
	const kinds = 1<<KindSubmit | 1<<KindAccept | 1<<KindAccepted
	for i := range in {
		if uint64(kinds)>>(in[i].Kind%64)&1 == 0 {
			return false
		}
	}
	return len(in) > 0
}

// The flags of messages. In a Hi (lease request), FlagLast says that the learner cannot install a
// snapshot. In a Hi or Heartbeat, FlagTail says that the learner is catching up: see PROTOCOL.md,
// "Followers". Heartbeat, its response (Heard) and the pre-vote response (Probed) reuse two flags
// as FlagIdle and FlagWake.
const (
	FlagLast   uint8 = 1 << iota // Promise, StatePart: nothing follows; Word: of earlier starts
	FlagValues                   // Repeat: with values; StateAsk, Hi: with the application's state
	FlagUpdate                   // Hi: a renewal that needs no answer
	FlagClient                   // Hi, OK, Delete: the registration is of a client with a learner
	FlagGap                      // Hi: no acceptor that answers has Instance; see Proposer.onGap
	FlagAway                     // Hi: the low watermark need not wait for this learner
	FlagTail                     // StateAsk, StatePart: of the log after the checkpoint
	FlagPlain                    // Hi: this learner cannot send the application's state
)

// Reason is why a Busy or Refused refuses something.
type Reason uint8

// The reasons for a refusal.
const (
	ReasonNone        Reason = iota
	ReasonNotLeader          // Busy: proposer Leader leads
	ReasonNoLeader           // Busy: no proposer leads yet
	ReasonWindowFull         // Busy: backpressure, the queue is full
	ReasonStopped            // Busy: too few acceptors can vote for a quorum
	ReasonMalformed          // Busy: a value cannot be read, or is too large
	ReasonAmnesia            // Refused: the acceptor lost its promises, so it must not vote
	ReasonStoreFull          // Refused: the acceptor has no space for the value
	ReasonConflict           // Refused: the acceptor has another value at this ballot
	ReasonOutOfWindow        // Refused: the instance lies beyond the window
	ReasonTooLarge           // Refused: the value is larger than max_value of the cluster file
	numReasons
)

var ReasonNames = [numReasons]string{
	"none", "not the leader", "no leader yet", "window full", "cluster stopped", "malformed values",
	"restarted without its promises",
	"store full", "another value at an equal ballot", "instance beyond the window",
	"value too large for this cluster",
}

func (r Reason) String() string {
	if r >= numReasons {
		return "?"
	}
	return ReasonNames[r]
}

// Status is the outcome of a value (Reply), or of a session's open or close (Session).
type Status uint16

// The statuses.
const (
	StatusDelivered   Status = iota // now, or earlier if this answers a retry
	StatusNoRoom                    // open: the table is full of sessions in use
	StatusUnknown                   // no session: never opened, closed, or expired
	StatusOutOfWindow               // SessionSpan or more past the oldest unanswered sequence
	StatusOpened                    // open: the client has the session, in this generation
	StatusTaken                     // open: another client has the session
	StatusFenced                    // another client resumed the session in a later generation
	StatusOld                       // the client has already acknowledged this sequence
	StatusClosed                    // close: the session is removed
	NumStatuses
)

var statusNames = [NumStatuses]string{
	"delivered", "no room for another session", "unknown session", "sequence out of window",
	"opened", "client id in use by another client",
	"another client resumed this session", "sequence jumped back", "closed",
}

func (s Status) String() string {
	if s >= NumStatuses {
		return "?"
	}
	return statusNames[s]
}

// The flags for an idle leader's heartbeat pauses. PROTOCOL.md, "An idle cluster".
const (
	FlagIdle = FlagAway // Heartbeat: a pause may follow. Heard: always set, for release 0.10.0
	FlagWake = FlagGap  // Heard: end the pause. Probed: the acceptor is waking the leader
)

// The flags of a transfer from the sender's log on disk. PROTOCOL.md, "State".
const (
	FlagLog = FlagGap  // StateAsk: the log will do. StatePart: there is only a tail
	FlagEnd = FlagAway // StatePart, with FlagLast: the tail will not grow
)

// The flags of an acceptor with a WAL that has not seen the cluster run since its start, and of the
// first leader. PROTOCOL.md, "A restart of all".
const (
	FlagRestarted = FlagUpdate // Promise, ReadMark: it had promised before. Heartbeat: in recovery
	FlagNew       = FlagValues // Promise, ReadMark: it had promised nothing
)

// FlagCandidate, in a Probed, says that the ballot is in a long phase 1, and has not led yet.
const FlagCandidate = FlagTail

// FlagDoubt, in a Promise or ReadMark, says that the acceptor's WAL may lack its last votes.
// PROTOCOL.md, "A doubtful log".
const FlagDoubt = FlagGap

// FlagPing, in a Read, says that no state is read, so the answer needs no disk lease. PROTOCOL.md,
// "The disk lease".
const FlagPing = FlagUpdate

// The flags of the rollback check. PROTOCOL.md, W6 and D3.
const (
	FlagRecorded = FlagValues // Recall: such an answer is welcome. Word: it is from the disk
	FlagDiverged = FlagGap    // Word: the asker's log has gone on without that position
)

// IsRolledBack reports whether m is a Promise or ReadMark in which an acceptor of release 0.11.0
// says that its WAL ends before a recorded position. Such an answer does not count.
func IsRolledBack(m *Message) bool {
	const flags = FlagDoubt | FlagAway
	return m.Flags&flags == flags && (m.Kind == KindPromise || m.Kind == KindReadMark)
}

// Message.Sequence and Message.Token mean different things in different kinds. Each meaning has an
// accessor here, except the sequence of a client's value, which the field is named for.

// WALPosition returns the last group commit that the acceptor has on disk, from a Promise,
// Accepted, heartbeat response (Heard) or rollback-check answer (Word). It is 0 if the message did
// not wait for the disk.
func WALPosition(m *Message) uint64       { return m.Sequence }
func SetWALPosition(m *Message, v uint64) { m.Sequence = v }

// NextSequence returns the sequence of the client's next value, from a Session.
func NextSequence(m *Message) uint64       { return m.Sequence }
func SetNextSequence(m *Message, v uint64) { m.Sequence = v }

// LevelInForce returns the feature level in force at the learner, from a lease request (Hi).
func LevelInForce(m *Message) Level       { return LevelOf(m.Sequence) }
func SetLevelInForce(m *Message, v Level) { m.Sequence = LevelBits(v) }

// SnapshotOffset returns the stream offset of the first byte, from a StateAsk or StatePart.
func SnapshotOffset(m *Message) uint64       { return m.Sequence }
func SetSnapshotOffset(m *Message, v uint64) { m.Sequence = v }

// PathProbe returns the frame length of an MTU probe, or an address challenge, from a Path.
func PathProbe(m *Message) uint64 { return m.Sequence }

// PieceOf returns the number of the message that a Piece is a part of.
func PieceOf(m *Message) uint64 { return m.Sequence }

// AcceptorIdentity returns the sender's identity, from a heartbeat response or a refusal.
func AcceptorIdentity(m *Message) Incarnation       { return Incarnation(m.Token) }
func SetAcceptorIdentity(m *Message, v Incarnation) { m.Token = uint64(v) }

// Recaller returns the incarnation that started a rollback check, from the answer (Word).
func Recaller(m *Message) Incarnation       { return Incarnation(m.Token) }
func SetRecaller(m *Message, v Incarnation) { m.Token = uint64(v) }

// SupportedLevel returns the highest feature level that the learner can apply, from its lease
// request.
func SupportedLevel(m *Message) Level       { return LevelOf(m.Token) }
func SetSupportedLevel(m *Message, v Level) { m.Token = LevelBits(v) }

// OpenToken returns the token of the ValueOpen that a Session answers.
func OpenToken(m *Message) uint64       { return m.Token }
func SetOpenToken(m *Message, v uint64) { m.Token = v }

// ReadID returns the id of a read index request, from a Read or ReadMark.
func ReadID(m *Message) uint64       { return m.Token }
func SetReadID(m *Message, v uint64) { m.Token = v }

// SnapshotID returns the id of the snapshot stream, from a StateAsk or StatePart.
func SnapshotID(m *Message) uint64       { return m.Token }
func SetSnapshotID(m *Message, v uint64) { m.Token = v }
