package control

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
)

// MembersStatus is a proposer's view of the membership. The leader's is the most recent.
type MembersStatus struct {
	Epoch paxos.Epoch    `json:"epoch"`
	From  paxos.Instance `json:"from"` // the epoch's first instance
	// Changing says that the leader changes the membership. Until that has ended, the machine of an
	// acceptor that leaves must run.
	Changing bool   `json:"changing"`
	Change   string `json:"change,omitempty"` // in words, from when it is chosen until it holds

	// MayFail is how many more machines may fail before the cluster stops. A replica counts only if
	// it votes and has the state. It is nil unless this proposer leads.
	MayFail *int `json:"may_fail,omitempty"`

	Acceptors []MemberStatus `json:"acceptors"` // of the cluster file, and others that vote
}

// MemberStatus is the membership state of one acceptor.
type MemberStatus struct {
	ID    paxos.NodeID `json:"id"`
	Seat  paxos.Epoch  `json:"seat"`  // join epoch; 0: not a member
	Votes bool         `json:"votes"` // the leader hears it in that epoch, and no change runs
	State MemberState  `json:"state"`

	CatchingUp bool `json:"catching_up"` // the leader hears this replica, and it lacks the state

	// These are for a cluster that bootstrapped itself.
	Address string `json:"address,omitempty"`
	Added   bool   `json:"added,omitempty"` // it gets its vote once it has caught up
}

// MemberState is the state of an acceptor in one word.
type MemberState string

// The states of an acceptor.
const (
	MemberVotes  MemberState = "votes"
	MemberLost   MemberState = "lost"   // it restarted without its promises
	MemberSpare  MemberState = "spare"  // it is not in the membership
	MemberSilent MemberState = "silent" // it was not heard lately

	MemberJoining MemberState = "joining" // the change that adds it does not hold yet
	MemberLeaving MemberState = "leaving" // the change that removes it does not hold yet
)

// LostText describes an acceptor that lost its promises.
const LostText = "restarted without its promises: it rejoins automatically while a majority " +
	"stays up"

func (m *MemberStatus) String() string {
	switch {
	case m.State == MemberJoining:
		return "is joining: it counts once the change takes effect"
	case m.State == MemberLeaving:
		return "is leaving: keep it running until the change takes effect"
	case m.CatchingUp && m.State == MemberVotes:
		return "has its vote, but no copy of the state: it is catching up, or its disk is full"
	case m.CatchingUp && m.State == MemberLost:
		return "restarted without its promises, and is catching up: then it rejoins automatically"
	case m.Added && m.State == MemberSilent:
		return "was added, and does not answer yet: start it, or remove it"
	case m.Added:
		return "was added, and is catching up: then it votes"
	case m.State == MemberVotes && m.Seat == paxos.FirstEpoch:
		return "votes"
	case m.State == MemberVotes:
		return fmt.Sprintf("votes, let in by epoch %d", m.Seat)
	case m.State == MemberLost:
		return LostText
	case m.State == MemberSpare:
		return fmt.Sprintf("has no vote: `wirepaxos admin members add %d` lets it in", m.ID)
	case m.Seat == 0:
		return "has no vote, and is silent"
	}
	return "is silent: start it, or replace it with `wirepaxos admin members replace`"
}

// Silence returns a message that explains why the acceptor does not vote.
func (s *AcceptorStatus) Silence() string {
	return fmt.Sprintf("acceptor %d does not vote: %s", s.ID, s.Why)
}

// AllVote reports whether every acceptor of the membership votes, and nothing changes.
func (s *MembersStatus) AllVote() bool {
	return !slices.ContainsFunc(s.Acceptors,
		func(m MemberStatus) bool { return (m.Seat != 0 || m.Added) && !m.Votes })
}

// String says who votes, in one line.
func (s *MembersStatus) String() string {
	const catchingUp = "catching up"
	by := map[MemberState][]string{}
	for _, m := range s.Acceptors {
		by[m.State] = append(by[m.State], fmt.Sprint(m.ID))
		if m.CatchingUp {
			by[catchingUp] = append(by[catchingUp], fmt.Sprint(m.ID))
		}
	}
	text := fmt.Sprintf("epoch %d: acceptors %s vote", s.Epoch, strings.Join(by[MemberVotes], ", "))
	for _, state := range []MemberState{MemberJoining, MemberLeaving, catchingUp, MemberLost,
		MemberSilent, MemberSpare} {
		if ids := by[state]; ids != nil {
			text += fmt.Sprintf("; %s: %s", state, strings.Join(ids, ", "))
		}
	}
	return text
}
