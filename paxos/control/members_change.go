package control

import (
	"errors"
	"fmt"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/election"
)

// A request names the desired membership, not the next step, so it is idempotent. The caller may
// repeat it to a new leader at any time.

// MembersAnswer is the answer to "members LEAVES JOINS".
type MembersAnswer struct {
	Node   paxos.NodeID `json:"node"` // the proposer that answers
	Leads  bool         `json:"leads"`
	Leader paxos.NodeID `json:"leader"` // 0: it knows of none
	MembersStatus

	Refused string `json:"refused,omitempty"` // why there can be no such change
	Waits   string `json:"waits,omitempty"`   // what the change waits for; "": it is complete

	// Added is the id of a replica that was named by its address, and is a member now. Peers is a
	// list of peers for its start.
	Added paxos.NodeID `json:"added,omitempty"`
	Peers string       `json:"peers,omitempty"`
	// NoMember says that the change is refused because no member has the address that is to leave.
	NoMember bool `json:"no_member,omitempty"`
	// Removed says that Node is the one that was to leave, and has left. It knows no leader then.
	Removed bool `json:"removed,omitempty"`
}

const (
	membersPoll = 20 * time.Millisecond
	membersTell = time.Second     // interval between progress messages
	membersWait = 5 * time.Second // how long a change waits while no leader pursues it
)

// AskMembers asks the leader, through any of these processes, for the acceptors that vote. Where
// nobody leads, it returns what another proposer knows.
func AskMembers(sockets []string, group uint16) (*MembersAnswer, error) {
	a, elsewhere, err := askLeader(sockets, ForGroup("members 0 0", group))
	if a != nil && !elsewhere {
		return a, nil
	}
	return nil, err
}

// ChangeMembers asks the leader to remove one acceptor and add another; "0" is none, and both may
// be the same. It returns when the change is complete, and the removed machine may be switched off.
// A replica that joins by its address need not run yet: the change is complete once it is listed.
// ChangeMembers follows a change of leader, and reports progress to tell: each text once, and at
// most one a second. It retries after an error for some seconds, in silence.
func ChangeMembers(sockets []string, group uint16, leaves, joins string,
	tell func(string)) (*MembersAnswer, error) {
	request := ForGroup("members "+leaves+" "+joins, group)
	told, led, said := time.Now(), time.Now(), map[string]bool{}
	for begun := false; ; time.Sleep(membersPoll) {
		a, _, err := askLeader(sockets, request)
		switch {
		case err == nil && a.NoMember && begun && joins == "0":
			// The node has left, and the leader has restarted since and forgotten it.
			return a, nil
		case err == nil && a.Refused != "":
			// In the minutes that a replica may take to catch up, some acceptor will answer late.
			if !begun || time.Since(led) > membersWait {
				return nil, errors.New(a.Refused)
			}
			continue
		case err == nil && a.Waits == "":
			return a, nil
		case err == nil:
			begun = begun || a.Waits != election.WakingText
			led = time.Now()
		case !begun && a == nil || time.Since(led) > membersWait:
			return nil, err
		default:
			continue
		}
		if time.Since(told) < membersTell {
			continue
		}
		told = time.Now()
		if text := a.Waits + snapshotProgress(sockets, group); !said[text] {
			said[text] = true
			tell(text)
		}
	}
}

// snapshotProgress describes the snapshots that the learners of these processes are fetching.
func snapshotProgress(sockets []string, group uint16) (text string) {
	for _, socket := range sockets {
		var s Status
		_ = Ask(socket, ForGroup("status", group), &s) // a process that is down fetches none
		for _, l := range s.Learners {
			if l.Taken > 0 {
				text += fmt.Sprintf("; node %d has fetched %.1f MB", l.ID, float64(l.Taken)/1e6)
			}
		}
	}
	return text
}

// askLeader returns the answer of the proposer that leads. With an error it returns the answer of
// another one, if there is any, and whether the leader runs elsewhere.
func askLeader(sockets []string, request string) (a *MembersAnswer, elsewhere bool, err error) {
	var here paxos.NodeSet
	for _, socket := range sockets {
		next := &MembersAnswer{}
		if failed := Ask(socket, request, next); failed != nil {
			err = failed
			continue
		}
		if next.Leads || next.Removed {
			return next, false, nil
		}
		here |= paxos.SetOf(next.Node)
		if a == nil || a.Leader == 0 {
			a = next
		}
	}
	switch {
	case a == nil || err != nil: // the leader may be in a process that does not answer
		return a, false, err
	case a.Leader == 0 || here.Has(a.Leader):
		return a, false, fmt.Errorf("node %d knows no leader: `wirepaxos admin status` says "+
			"whether the cluster has a quorum", a.Node)
	}
	return a, true, fmt.Errorf("node %d gets no answer from node %d, the last leader that it "+
		"knows: `wirepaxos admin status` says whether the cluster has a quorum", a.Node, a.Leader)
}
