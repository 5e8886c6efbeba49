package roster

import (
	"errors"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// The first words of the requests that replicas make: "join GOAL ID=ADDRESS" and "move ID=ADDRESS".
const (
	JoinWord = "join"
	MoveWord = "move"
)

// Heeds reports whether a member passes the request of a replica on to the leader. A replica that
// joins without asking for a vote must be in the list of peers, and never have been a member: a
// list that still has a removed node must not bring it back.
func (v *View) Heeds(words []string) bool {
	if len(words) != 3 || words[0] != JoinWord || words[1] == bootstrap.JoinVoter {
		return true
	}
	_, address, _ := strings.Cut(words[2], "=")
	return slices.ContainsFunc(v.seeds,
		func(s seed) bool { return s.given && !s.member && s.Address == address })
}

// leadsWithRoster reports whether this node can change the roster.
func (m *Tracker) leadsWithRoster() bool {
	if m.Roster().Version == 0 {
		return false
	}
	_, leads := m.proposer.Leading()
	return leads
}

// Join advances the request "join GOAL ID=ADDRESS" by one step, if this node leads. The replica
// gets another id if that one is taken.
func (m *Tracker) Join(now paxos.Time, goalWord string, t Target) error {
	if !m.leadsWithRoster() {
		return nil
	}
	goal, voters := wire.GoalNone, m.proposer.Members()
	if goalWord == bootstrap.JoinVoter {
		goal = wire.GoalVote
	}
	if r := m.learner.Roster(); r.Has(t.ID) || r.At(t.Address).Node != 0 || voters.Has(t.ID) {
		t.ID = 0
	}
	if refused, _ := m.enlist(now, t, goal, 0); refused != "" {
		return errors.New(refused)
	}
	return nil
}

// Move executes the request "move ID=ADDRESS", if this node leads.
func (m *Tracker) Move(now paxos.Time, t Target) error {
	r := m.Roster()
	if !m.leadsWithRoster() || !r.Has(t.ID) || r.Of(t.ID).Address == t.Address {
		return nil
	}
	r = r.Moved(t.ID, t.Address)
	anywhere := bootstrap.Status{Charter: m.view.Load().status.Charter}
	if len(anywhere.Adopt(r).Encode()) > bootstrap.MaxStatus {
		return errors.New("the addresses of the members would be too long for a frame")
	}
	m.proposer.ChangeRoster(now, r)
	return nil
}
