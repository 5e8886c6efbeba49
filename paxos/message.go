package paxos

// Kind is the kind of a message. PROTOCOL.md says what each kind is for.
type Kind uint8

// The kinds.
const (
	// the way of a value
	KindSubmit    Kind = 1 + iota // client → proposer: values to be chosen
	KindBusy                      // proposer → client: values refused, and who leads
	KindPrepare                   // proposer → acceptor: phase 1a
	KindPromise                   // acceptor → proposer: phase 1b, one page
	KindPreempted                 // acceptor → proposer: it promised a higher ballot
	KindAccept                    // proposer → acceptor, learner: phase 2a
	KindAccepted                  // acceptor → learner, proposer: phase 2b, ranges of instances
	KindHeartbeat                 // leader → acceptor, proposer, learner
	KindReply                     // learner → client: what became of values

	// registration of a learner with acceptors and proposers, or of a client with learners
	KindHi     // register or renew
	KindOK     // the answer
	KindDelete // unregister

	// repair and state
	KindRepeat  // learner, proposer → acceptor: send again what you accepted
	KindStored  // acceptor → learner, proposer: a value that it accepted
	KindTrimmed // acceptor → learner, proposer: that lies below the low watermark
	KindRefused // acceptor → proposer, learner: it does not vote, and why

	// Deprecated: no role sends or takes this kind. Its number stays reserved.
	KindCheckpointAsk
	// Deprecated: likewise.
	KindCheckpointPage

	// who leads
	KindHeard    // acceptor → leader: the answer to a heartbeat
	KindProbe    // proposer → acceptor: do you hear a leader?
	KindProbed   // acceptor → proposer: the answer
	KindHandover // leader → proposer: take over

	KindSubmitPart // client → proposer: a fragment of a value
	KindSession    // learner → client: what became of the open or close of a session
	KindMembers    // proposer, acceptor, learner → proposer, acceptor: who votes

	KindStateAsk  // learner → learner: send bytes of your state
	KindStatePart // learner → learner: some of them

	KindRead     // learner → acceptor: how far have you accepted?
	KindReadMark // acceptor → learner: the answer

	KindRecall // acceptor → all: what did you hear of me before this start?
	KindWord   // proposer, learner, acceptor → acceptor: the answer

	// between processes: no role sends or takes these
	KindPath  // does a frame of this length arrive? Or the answer
	KindPiece // a part of a message that is too long for the path

	// replicas check each other
	KindHash   // learner → learner: what it has delivered
	KindDigest // learner → learner: the digest of its application's state

	KindAck // between processes: which frames arrived
	numKinds
)

var kindNames = [numKinds]string{
	"?", "submit", "busy", "prepare", "promise", "preempted", "accept", "accepted", "heartbeat",
	"reply", "hi", "ok", "delete", "repeat", "stored", "trimmed", "refused", "checkpoint-ask",
	"checkpoint-page", "heard", "probe", "probed", "handover", "submit-part", "session", "members",
	"state-ask", "state-part", "read", "read-mark", "recall", "word", "path", "piece", "hash",
	"digest", "ack",
}

func (k Kind) String() string {
	if k >= numKinds {
		return "?"
	}
	return kindNames[k]
}

// Message is a decoded message of any kind. PROTOCOL.md lists the fields of each kind, under the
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
	Leader     NodeID // that the sender knows, 0: none; Submit…: the learner that answers it
	Status     Status // Session
	Generation uint32 // of the client's session; Word: a seat

	FromIncarnation Incarnation
	FromSeat        Epoch // in which the sender's acceptor was let in; 0: it has no vote

	Epoch    Epoch // of the latest membership that the sender knows, in kinds with a watermark
	Ballot   Ballot
	Instance Instance // the one that the message is about, or the first of a range
	Low      Instance // the sender's low watermark
	Offset   uint32   // of a fragment in its batch
	Total    uint32   // bytes of the whole batch; StateAsk: how many are wanted
	Data     []byte

	Until    Instance // the end of the range, exclusive
	High     Instance // the sender's high watermark: its next instance
	Promised Ballot   // the highest that the acceptor promised; Promise: whose clock Time is
	Client   ClientID
	// of a value of Client; Session: of its next value; State…: of the first byte; Promise,
	// Accepted, Heard, Word: the group up to which the acceptor's log is on disk; Hi: the Level in
	// force; Path: the length of the question's frame; Piece: the number of its message
	Sequence uint64

	Sent     Time   // when a Heartbeat or Probe left, by its sender's clock; the answer repeats it
	Age      Time   // Probed: since the acceptor heard a leader; else that of the log: its clock
	Question uint32 // OK asks it, the next Hi repeats it; 0: none
	LeaseMs  uint32 // Hi: how long the registration shall last

	// Session: of the open that it answers; StateAsk, StatePart: names the stream; Heard, Refused:
	// the acceptor's identity; Word: the incarnation that asked; Hi: the Level that the learner can
	// apply
	Token uint64

	// Deprecated: no kind has these fields.
	Values, Hash uint64
	Page, Pages  uint32
}

// SameContent reports whether m and o differ only in sender and destination. Data is the same if it
// is the same memory.
func (m *Message) SameContent(o *Message) bool {
	return m.Instance == o.Instance && m.Kind == o.Kind && m.Offset == o.Offset &&
		len(m.Data) == len(o.Data) && (len(m.Data) == 0 || &m.Data[0] == &o.Data[0]) &&
		m.Ballot == o.Ballot && m.Epoch == o.Epoch && m.Total == o.Total && m.Low == o.Low &&
		m.Flags == o.Flags && m.Reason == o.Reason && m.Leader == o.Leader &&
		(m.Kind == KindAccept || m.sameRest(o)) // an Accept has no other fields
}

func (m *Message) sameRest(o *Message) bool {
	return m.Until == o.Until && m.High == o.High && m.Promised == o.Promised &&
		m.Client == o.Client && m.Sequence == o.Sequence && m.Generation == o.Generation &&
		m.Sent == o.Sent && m.Age == o.Age && m.Question == o.Question &&
		m.LeaseMs == o.LeaseMs && m.Status == o.Status && m.Token == o.Token
}

// The flags of messages. In a Hi, FlagLast says that the learner cannot go on from a snapshot. In a
// Hi or Heartbeat, FlagTail says that the learner is catching up: see PROTOCOL.md, "Followers".
// Heartbeat, Heard and Probed use FlagAway and FlagGap for pauses: see "An idle cluster" there.
const (
	FlagLast   uint8 = 1 << iota // Promise, StatePart: nothing follows; Word: of earlier starts
	FlagValues                   // Repeat: with values; StateAsk, Hi: with the application's state
	FlagUpdate                   // Hi: a renewal that needs no answer
	FlagClient                   // Hi, OK, Delete: the registration is of a client with a learner
	FlagGap                      // Hi: no acceptor that answers has Instance; see Proposer.onGap
	FlagAway                     // Hi: the low watermark need not wait for this learner
	FlagTail                     // StateAsk, StatePart: of the tail, not of the checkpoint
	FlagPlain                    // Hi: this learner cannot give the application's state to others
)

// Reason is why a Busy or Refused refuses something.
type Reason uint8

// The reasons.
const (
	ReasonNone        Reason = iota
	ReasonNotLeader          // Busy: proposer Leader leads
	ReasonNoLeader           // Busy: no proposer leads yet
	ReasonWindowFull         // Busy: the queue has no room
	ReasonStopped            // Busy: so many acceptors may not vote that no quorum is left
	ReasonMalformed          // Busy: a value cannot be read, or is too large
	ReasonAmnesia            // Refused: the acceptor lost its promises, so it must not vote
	ReasonStoreFull          // Refused: the acceptor has no room for the value
	ReasonConflict           // Refused: the acceptor has another value at this ballot
	ReasonOutOfWindow        // Refused: the instance lies beyond the window
	ReasonTooLarge           // Refused: the value is larger than max_value of the cluster file
	numReasons
)

var reasonNames = [numReasons]string{
	"none", "not the leader", "no leader yet", "window full", "cluster stopped", "malformed values",
	"restarted without its promises",
	"store full", "another value at an equal ballot", "instance beyond the window",
	"value too large for this cluster",
}

func (r Reason) String() string {
	if r >= numReasons {
		return "?"
	}
	return reasonNames[r]
}

// Status is what became of a value (Reply), or of the open or close of a session (Session).
type Status uint16

// The statuses.
const (
	StatusDelivered   Status = iota // now, or before: then this answers a retry
	StatusNoRoom                    // open: the table is full of sessions in use
	StatusUnknown                   // no session: never opened, closed, or expired
	StatusOutOfWindow               // SessionSpan or more past the oldest unanswered sequence
	StatusOpened                    // open: the client has the session, in this generation
	StatusTaken                     // open: another client has the session
	StatusFenced                    // another client resumed the session in a later generation
	StatusOld                       // the client itself said that this sequence was answered
	StatusClosed                    // close: the session is removed
	numStatuses
)

var statusNames = [numStatuses]string{
	"delivered", "no room for another session", "unknown session", "sequence out of window",
	"opened", "client id in use by another client",
	"another client resumed this session", "sequence jumped back", "closed",
}

func (s Status) String() string {
	if s >= numStatuses {
		return "?"
	}
	return statusNames[s]
}
