package recovery

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// This file reconstructs what the old cluster chose after the state of the base learner.
//
// The membership of an instance depends on the instances below it (M1). So follow proceeds in
// order, like a learner, and consults a majority of each instance's acceptors, like a new leader.

// History says how much of the old cluster's log the new cluster has.
type History struct {
	First paxos.Instance // the new cluster's first instance; it inherits all below
	Known paxos.Instance // all instances below certainly have the chosen values
	Whole bool           // nothing that was delivered is missing, as far as the directories show

	// Uncompared says that a learner ends before the journals of the others begin. If a directory
	// is a restored copy, that learner may have another history.
	Uncompared bool
}

// timeline is the history of a branch, reconstructed from the state of one learner, the base.
type timeline struct {
	History
	base    *survivor
	more    []paxos.Record // the instances after the base's journal
	learner *paxos.Learner // has delivered all of it
	gaps    []string       // messages about what may be missing at its end

	delivered paxos.Instance // the files show that all below was delivered
	stuckAt   paxos.Instance // 1 + the instance in which it ends at a command that never ends
}

func (h *timeline) values() uint64 {
	_, values, _ := h.learner.Delivered()
	return values
}

// nothingMissing is the message for a complete history.
const nothingMissing = "nothing that was delivered is missing"

// logTail is the content of all logs beyond the base learner.
type logTail struct {
	votes     map[paxos.Instance]vote
	end       paxos.Instance // above all votes
	delivered paxos.Instance // some learner has delivered everything below
}

type vote struct {
	ballot paxos.Ballot
	value  []byte
	began  paxos.Incarnation // of a journal's record: an earlier cluster began here
}

// certain is the pseudo-ballot of a delivered value. It outranks every vote.
const certain = ^paxos.Ballot(0)

// extend returns the history below limit that follows from the state of a learner.
func (s *branch) extend(base *survivor, limit paxos.Instance) (h *timeline, err error) {
	h = &timeline{base: base}
	h.learner, err = s.learnerAt(base, limit)
	if err != nil {
		return nil, err
	}
	t, err := s.readTail(min(base.end, limit))
	if err != nil {
		return nil, err
	}
	s.follow(h, t, limit)
	if err := h.learner.Outdated(); err != nil {
		return nil, fmt.Errorf("learner %d: %w", base.id, err)
	}
	return h, nil
}

// readTail merges the branch's journals, starting at from, with its acceptors' votes. In each
// instance the highest ballot wins.
func (s *branch) readTail(from paxos.Instance) (*logTail, error) {
	t := &logTail{votes: map[paxos.Instance]vote{},
		delivered: max(paxos.Instance(s.old.First), s.learners[0].end)}
	add := func(i paxos.Instance, v vote) {
		t.end = max(t.end, i+1)
		if v.ballot > t.votes[i].ballot {
			t.votes[i] = v
		}
	}
	for _, r := range s.nodes {
		t.delivered = max(t.delivered, r.reached)
		if r.votes != nil {
			log := r.votes.State()
			t.delivered = max(t.delivered, log.Low, s.deliveredBefore(&log.Members))
		}
		for i, v := range r.accepted {
			add(i, vote{ballot: v.ballot, value: v.value})
		}
		own, err := votesIn(r.replay, max(from, r.oldest))
		if err != nil {
			return nil, fmt.Errorf("node %d in %s: %w", r.id, r.dir, err)
		}
		for i, v := range own {
			v.ballot, t.delivered = certain, max(t.delivered, i+1)
			add(i, v)
		}
	}
	return t, nil
}

// deliveredBefore returns a delivered watermark that the existence of m proves: a membership change
// becomes known only when a learner delivers it.
func (g *groupRecovery) deliveredBefore(m *paxos.Membership) paxos.Instance {
	if m.Epoch <= paxos.FirstEpoch {
		return 0
	}
	return m.From - paxos.Instance(cmp.Or(g.old.Distance, g.old.Window)) + 1
}

// votesIn returns a log's last vote in each instance at or above from.
func votesIn(replay func(func(*paxos.Record) error) error, from paxos.Instance) (
	map[paxos.Instance]vote, error) {
	votes := map[paxos.Instance]vote{}
	return votes, replay(func(record *paxos.Record) error {
		if i := record.Instance; i >= from {
			v := votes[i]
			v.ballot = record.Ballot
			if record.Kind == outbox.RecordAccept {
				v.value, v.began = bytes.Clone(record.Data), record.Incarnation
			}
			votes[i] = v
		}
		return nil
	})
}

// follow feeds the timeline's learner, up to limit or to the first instance that no log has.
//
// If a majority survives, its highest vote is the chosen value, if any was chosen. If it has no
// vote, nothing was chosen, so no learner delivered this instance or a later one. Later votes are
// kept anyway, with a no-op in each hole. Without a majority the highest vote is the best guess.
// A log with a doubtful end counts towards the majority only if every voter is there.
func (s *branch) follow(h *timeline, t *logTail, limit paxos.Instance) {
	open, doubt := false, "" // open: an instance was not chosen
	out := outbox.NewOutboxOf(0, 0)
	i, _, _ := h.learner.Delivered()
	for ; i < limit; i++ {
		v, voted := t.votes[i]
		if h.learner.IsNextEmpty() {
			v, voted = vote{ballot: certain}, true
		}
		if v.ballot != certain && !open {
			members := h.learner.Members()
			voters, absent := s.votersOf(&members, i)
			unsure := len(absent)
			if unsure > 0 {
				unsure += s.doubtful(voters, absent)
			}
			isMajority := len(voters)-unsure >= paxos.Quorum(len(voters))
			if !isMajority && doubt == "" {
				h.Known = i
				doubt = fmt.Sprintf("writes from instance %d on may be missing: its acceptors "+
					"were %v, and the votes of %v are not here", i, voters, absent)
			}
			if !voted && (!isMajority || i < t.delivered) {
				break
			}
			open = !voted
		}
		if i >= t.end && v.ballot != certain {
			break
		}
		record := paxos.Record{Kind: outbox.RecordAccept, Instance: i, Data: v.value,
			Incarnation: v.began}
		h.more = append(h.more, record)
		h.learner.Redeliver(&record, out)
	}
	h.First = i
	h.Whole = open && doubt == ""
	h.delivered = t.delivered
	if doubt == "" {
		h.Known = i
	}
	h.noteGaps(t, open || i == limit, doubt)
}

// votersOf returns the acceptors of an instance, and those whose votes in it are unavailable
// because their WAL is lost, reinitialized or trimmed.
func (s *branch) votersOf(m *paxos.Membership, i paxos.Instance) (all, absent []paxos.NodeID) {
	for _, v := range m.Voters() {
		isVoter := v.Now
		if i < m.From {
			isVoter = v.Before
		}
		if !isVoter {
			continue
		}
		all = append(all, v.Node)
		hasVotes := func(r *survivor) bool { return r.hasVotes(&v, i) }
		if i < paxos.Instance(s.old.First) || !slices.ContainsFunc(s.nodes, hasVotes) {
			absent = append(absent, v.Node)
		}
	}
	slices.Sort(all)
	slices.Sort(absent)
	return all, absent
}

// doubtful counts the voters that are not absent, but may have lost their last votes.
func (s *branch) doubtful(voters, absent []paxos.NodeID) (n int) {
	for _, id := range voters {
		doubts := func(r *survivor) bool {
			return paxos.NodeID(r.id) == id && r.votes != nil && r.votes.Doubt() != nil
		}
		if !slices.Contains(absent, id) && slices.ContainsFunc(s.nodes, doubts) {
			n++
		}
	}
	return n
}

// hasVotes reports whether r's WAL has all votes that v cast in its join epoch from instance i on
// (M6). A new member may not know its join epoch yet: then it has cast none.
func (r *survivor) hasVotes(v *wire.Voter, i paxos.Instance) bool {
	if r.votes == nil || paxos.NodeID(r.id) != v.Node {
		return false
	}
	log := r.votes.State()
	sameIdentity := v.Identity != 0 && log.Identity == v.Identity
	return i >= log.Low && (log.Seat == v.Seat || sameIdentity)
}

// noteGaps records what may be missing at the end of a timeline, and why. ended says that the
// timeline reached its expected end.
func (h *timeline) noteGaps(t *logTail, ended bool, doubt string) {
	if doubt != "" {
		h.gaps = append(h.gaps, doubt)
	}
	if doubt != "" && h.First > h.Known {
		h.gaps = append(h.gaps, fmt.Sprintf("the instances %d to %d have what the others had accepted "+
			"last: that is likely, not certain", h.Known, h.First-1))
	}
	if !ended && h.First < t.delivered {
		line := fmt.Sprintf("the instances %d to %d are missing: a learner had delivered them",
			h.First, t.delivered-1)
		if doubt == "" {
			line += ", and a majority of the acceptors lacks them, so their logs are old copies"
		}
		h.gaps = append(h.gaps, line)
	}
}

// report prints the certain and the possible data loss, with advice.
func (s *branch) report(h *timeline) {
	for _, line := range slices.Concat(s.losses, h.gaps) {
		s.printf("%s", line)
	}
	for _, r := range s.uncompared {
		s.printf("learner %d ends at instance %d, too early to be compared with the others: if a "+
			"directory is a restored copy, values that only this learner delivered may be missing",
			r.id, r.end)
	}
	switch lost := s.lost(); {
	case len(h.gaps) > 0:
		lost = slices.DeleteFunc(lost, func(id uint16) bool {
			return slices.ContainsFunc(s.survivors, func(r *survivor) bool { return r.id == id })
		})
		if len(lost) > 0 {
			s.printf("if a state directory of the nodes %v is left, name it with --state too", lost)
		}
	case !h.Whole:
	case h.Uncompared:
		s.printf("otherwise the new cluster has all that was delivered")
	case len(lost) > 0:
		s.printf("%s, unless these directories are restored copies: those of the nodes %v would show "+
			"that", nothingMissing, lost)
	default:
		s.printf(nothingMissing)
	}
}

// lost returns the acceptors and learners with a missing log.
func (g *groupRecovery) lost() (nodes []uint16) {
	for _, n := range g.old.Nodes {
		isHere := func(r *survivor) bool {
			hasJournal := r.learner != nil && !r.isPart
			lacksJournal := n.Roles.Has(cluster.Learner) && !hasJournal
			lacksVotes := n.Roles.Has(cluster.Acceptor) && r.votes == nil
			return r.id == n.ID && !lacksVotes && !lacksJournal
		}
		if n.Roles&(cluster.Acceptor|cluster.Learner) != 0 &&
			!slices.ContainsFunc(g.survivors, isHere) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}
