// Package wire defines the protocol's ids, ballots, messages and frames, and their encoding.
// WIRE.md specifies the format.
//
// A sender appends messages to a frame with a FrameWriter. A receiver calls ParseFrame, then Decode
// for each message, whose Data aliases the frame. Malformed input yields a Drop, never a panic.
//
// Package paxos re-exports most types, so their exported methods and fields are public API.
// Operations for internal use are package functions.
package wire

import (
	"fmt"
	"math/bits"
)

// Cluster identifies a cluster: 64 random bits. Frames of other clusters are dropped.
type Cluster uint64

// Group identifies a group of a cluster. Each group runs its own Paxos.
type Group uint16

// NodeID identifies a node of the cluster file, 1 to MaxNodes-1. A node has one or more roles.
type NodeID uint16

// NodeSet is a set of nodes: bit i is node i.
type NodeSet uint64

// SetOf returns the set of one node. It is empty if the id is out of range.
func SetOf(id NodeID) NodeSet { return 1 << id }

func SetOfAll(ids []NodeID) (s NodeSet) {
	for _, id := range ids {
		s |= SetOf(id)
	}
	return s
}

// Has reports whether a node is in the set.
func (s NodeSet) Has(id NodeID) bool { return s&SetOf(id) != 0 }

// With returns the set with or without a node.
func With(s NodeSet, id NodeID, in bool) NodeSet {
	if in {
		return s | SetOf(id)
	}
	return s &^ SetOf(id)
}

// Least returns the minimum id. The set must not be empty.
func (s NodeSet) Least() NodeID { return NodeID(bits.TrailingZeros64(uint64(s))) }

// Len returns the number of nodes.
func (s NodeSet) Len() int { return bits.OnesCount64(uint64(s)) }

// Incarnation identifies one run of a node: random bits generated at its start.
type Incarnation uint64

// Epoch numbers the memberships of a group.
type Epoch uint32

// FirstEpoch is the membership that the cluster file names.
const FirstEpoch Epoch = 1

// Instance numbers the consensus instances of a group from 0.
type Instance uint64

// ClientID identifies a client session: the node that opened it, in the upper 6 bits, and 58 random
// bits. In a session for commands the next 16 bits are commandsTag.
type ClientID uint64

const (
	commandsTag ClientID = 0xc0de << 42
	tagMask     ClientID = 0xffff << 42
	tagBit      ClientID = 1 << 42
)

// MakeClientID returns the id of a new session of a node, not one for commands.
func MakeClientID(node NodeID, random uint64) ClientID {
	c := ClientID(uint64(node)<<58 | random>>6)
	if SubmitsCommands(c) {
		c ^= tagBit
	}
	return c
}

// ForCommands turns the id of a new session into that of a session for commands.
func ForCommands(c ClientID) ClientID { return c&^tagMask | commandsTag }

// SubmitsCommands reports whether the values of a session are for the state machines of replicas.
func SubmitsCommands(c ClientID) bool { return c&tagMask == commandsTag }

// Node returns the node that opened the session.
func (c ClientID) Node() NodeID { return NodeID(c >> 58) }

// startTag is the upper half of a token that names a start. Other tokens are random.
const startTag = 0x74727473

// StartToken returns the token for all new sessions of one start of a client node.
func StartToken(random uint64) uint64 { return startTag<<32 | random>>32 }

// NamesStart reports whether a token is from StartToken.
func NamesStart(token uint64) bool { return token>>32 == startTag }

// Time is nanoseconds on a monotonic clock of the caller. The core never reads a clock.
type Time = int64

// Tick is the resolution of the replicated clock. PROTOCOL.md, "Time".
const Tick Time = 1e6

// MaxTicks bounds the replicated clock to 139 years, so that the sum of two times does not
// overflow.
const MaxTicks = 1 << 42

// Ballot is a round and the proposer that owns it: round<<16 | proposer. 0 is no ballot.
//
// A ballot names at most one value per instance, for ever: its proposer reserves the round durably
// before the first use, and never uses it again after a restart.
type Ballot uint64

// MakeBallot returns the ballot of a round (1 to MaxRound) and its proposer.
func MakeBallot(round uint64, proposer NodeID) Ballot {
	return Ballot(round<<16 | uint64(proposer))
}

// Round returns the ballot's round.
func (b Ballot) Round() uint64 { return uint64(b) >> 16 }

// Proposer returns the node that owns the ballot.
func (b Ballot) Proposer() NodeID { return NodeID(b & 0xffff) }

func (b Ballot) String() string { return fmt.Sprintf("%d.%d", b.Round(), b.Proposer()) }

// The limits are part of the protocol: all nodes of a cluster are built with the same ones.
const (
	MaxNodes     = 64        // node ids are below this
	MaxAcceptors = 7         // of one group
	MaxRound     = 1<<48 - 1 // of a ballot
	SessionSpan  = 1024      // a client runs at most this far past its oldest unanswered sequence
	MaxSessions  = 1 << 14   // maximum size of a learner's session table
	MaxSequence  = 1<<48 - 1 // of a client's values

	// SessionIdle is the default number of instances after which an unused session may be replaced.
	SessionIdle = 1 << 20
	// SessionActiveSeconds is how long a session counts as active after a use: see LevelEviction.
	SessionActiveSeconds = 10

	// MaxInstance bounds instances, so that no sum of an instance and a span wraps.
	MaxInstance Instance = 1<<62 - 1
)

// The compiler checks that the first two are powers of two, and that a node id fits into 6 bits.
const (
	_ = uint(-(MaxNodes & (MaxNodes - 1)))
	_ = uint(-(SessionSpan & (SessionSpan - 1)))
	_ = uint(1<<6 - MaxNodes)
)

// Quorum returns the size of a quorum of n acceptors: more than half, so that any two quorums share
// one. ("Paxos Made Simple", section 2.2)
func Quorum(n int) int { return n/2 + 1 }

// NoInstance is above every instance.
const NoInstance = ^Instance(0)

// Members lists the nodes of a group by role, from the cluster file or the Roster. Membership says
// which of the acceptors currently vote.
type Members struct {
	Acceptors []NodeID
	Spares    NodeSet // the acceptors that are not in the first membership
	Retired   NodeSet // the nodes of the first membership that are not listed any more
	Proposers []NodeID
	Learners  []NodeID

	// Durable says that acceptors keep promises and votes in a log on disk, and so across restarts.
	Durable bool

	// First is the instance at which the group begins. Everything below is trimmed from the start:
	// learners have it from an earlier cluster.
	First Instance
}

// Copies returns how many learners must have an instance before it is trimmed, under the first
// membership and if all of them run the application. PROTOCOL.md, "Copies".
func (m *Members) Copies() int {
	voters := SetOfAll(m.Acceptors) &^ m.Spares
	if voters != 0 && voters&^SetOfAll(m.Learners) == 0 {
		return Quorum(voters.Len())
	}
	return CopiesAmong(len(m.Learners), m.Durable)
}

// FirstMembership returns the first membership: all acceptors but the spares, and the retired
// nodes.
func (m *Members) FirstMembership() Membership {
	first := Membership{Epoch: FirstEpoch}
	for rest := SetOfAll(m.Acceptors)&^m.Spares | m.Retired; rest != 0; rest &= rest - 1 {
		AddVoter(&first, Voter{Node: rest.Least(), Seat: FirstEpoch, Before: true, Now: true})
	}
	return first
}

// Check returns an error that says what is wrong with the members.
func (m Members) Check() error {
	if len(m.Acceptors) == 0 || len(m.Acceptors) > MaxAcceptors {
		return fmt.Errorf("paxos: %d acceptors, want 1 to %d", len(m.Acceptors), MaxAcceptors)
	}
	if first := m.FirstMembership(); first.n == 0 {
		return fmt.Errorf("paxos: all acceptors are spares")
	}
	if len(m.Proposers) == 0 {
		return fmt.Errorf("paxos: no proposer")
	}
	for _, role := range [][]NodeID{m.Acceptors, m.Proposers, m.Learners} {
		var seen [MaxNodes]bool
		for _, id := range role {
			if id == 0 || id >= MaxNodes {
				return fmt.Errorf("paxos: node id %d, want 1 to %d", id, MaxNodes-1)
			}
			if seen[id] {
				return fmt.Errorf("paxos: node %d is named twice in one role", id)
			}
			seen[id] = true
		}
	}
	return nil
}

// Never is later than every time.
const Never Time = 1<<63 - 1

// CopiesAmong returns how many of so many learners must have an instance before it is trimmed,
// where the voters are not replicas. Among fewer than three, one failure would stop a majority.
func CopiesAmong(learners int, durable bool) int {
	if durable && learners >= 3 {
		return Quorum(learners)
	}
	return 1
}
