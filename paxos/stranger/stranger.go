// Package stranger serves only wirepaxos's simulator and demo: it models an attacker without a key
// on the cluster's network segment. The attacker sees every frame, and forges, alters and replays
// frames.
//
// The life of a hostile frame:
//
//  1. The caller passes each frame that goes by to Hear, which reads ids, ballots and watermarks
//     from it, and keeps some frames (hear.go).
//  2. Next chooses an attack and writes its frames, one a call (tricks.go).
//  3. The caller sends the frame from the link address of the node that it names as its sender.
//
// The simulator and the demo send these frames to clusters with and without authentication. The
// package does no I/O, and uses the random source that it is given.
package stranger

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/seal"
)

// Trick is a kind of attack.
type Trick uint8

// The attacks.
const (
	Prepare   Trick = iota // a Prepare by the highest ballot: no round is left for anybody
	Heartbeat              // a Heartbeat with the highest low watermark: nothing is left to choose
	Votes                  // no-ops, and a quorum's votes for them, where a learner delivers next
	Delete                 // the end of a learner's registration, in its name
	Open                   // a client's session, opened for somebody else
	Alter                  // a captured frame or a packet of a long one, modified
	Repeat                 // a captured frame, replayed
	NumTricks
)

var trickNames = [NumTricks]string{"prepare", "heartbeat", "votes", "delete", "open", "alter",
	"repeat"}

func (t Trick) String() string { return trickNames[t] }

// Frame is a hostile frame.
type Frame struct {
	Data     []byte // in the caller's buffer
	Trick    Trick
	From, To paxos.NodeID // the sender that it names, and a node of the process to send it to
}

// Stranger is a simulated attacker. Create it with New.
type Stranger struct {
	draw    func() uint64
	tricks  []Trick
	nodes   [paxos.MaxNodes]heard
	ballot  paxos.Ballot   // the highest
	epoch   paxos.Epoch    // the latest
	next    paxos.Instance // above all that was proposed
	session paxos.Value    // the last value of a client, without its data
	sealed  bool           // the last frame had a tag
	client  paxos.NodeID   // whose key it has; 0: nobody's
	keys    seal.Keys
	kept    [keptFrames]kept
	joiner  *longframe.Joiner
	planned []forgery // of the current attack
	written int       // how many of them
}

// heard is what is known of a node.
type heard struct {
	header  paxos.FrameHeader      // of its last frame; Sender 0: there was none
	roles   cluster.Roles          // that its messages showed
	stream  uint32                 // id of the stream to its process; 0: unknown
	numbers [paxos.MaxNodes]uint64 // its next frame number, by stream
}

// forgery is a message in another's name.
type forgery struct {
	trick    Trick
	from, to paxos.NodeID
	message  paxos.Message
}

// New returns an attacker that has seen nothing yet. draw is its random source. It uses the given
// attacks, or all if there are none.
func New(draw func() uint64, tricks ...Trick) *Stranger {
	if len(tricks) == 0 {
		for t := range NumTricks {
			tricks = append(tricks, t)
		}
	}
	return &Stranger{draw: draw, tricks: tricks,
		joiner: longframe.NewJoiner(paxos.MaxAcceptors, 2, nil)}
}

// Next writes a hostile frame into buf, which must hold the longest frame of the cluster. It
// reports false if the attacker has not seen enough for the attack that it chose.
func (s *Stranger) Next(buf []byte) (f Frame, ok bool) {
	if s.written == len(s.planned) {
		trick := s.tricks[s.below(len(s.tricks))]
		if trick == Alter || trick == Repeat {
			return s.reuse(buf, trick)
		}
		s.planned, s.written = s.planned[:0], 0
		s.forge(trick)
		if len(s.planned) == 0 {
			return f, false
		}
	}
	g := &s.planned[s.written]
	s.written++
	return Frame{Data: s.write(buf, g), Trick: g.trick, From: g.from, To: g.to}, true
}

// below returns a random number from 0 to n-1.
func (s *Stranger) below(n int) int { return int(s.draw() % uint64(n)) }
