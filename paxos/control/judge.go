package control

import (
	"fmt"
	"slices"

	"wirepaxos/paxos"
)

// Judge returns the verdict that `admin status` gives the answers of one group, and the sentence
// that follows it. The sentence is "" if the verdict is Unknown.
func Judge(group []ProcessAnswer) (Verdict, string) {
	s := worstStatus(group)
	if s == nil {
		return Unknown, ""
	}
	return s.verdict(), s.headlineAmong(group)
}

// worstStatus returns the status with the worst verdict, or nil if none has one.
func worstStatus(group []ProcessAnswer) (s *Status) {
	for _, a := range group {
		if o := a.Status; o != nil && o.Health != nil && (s == nil || o.verdict() > s.verdict()) {
			s = o
		}
	}
	return s
}

// verdict is that of Health, but never Well while the process itself is not ready. A spare acceptor
// never is.
func (s *Status) verdict() Verdict {
	isSpare := func(m MemberHealth) bool { return m.Local && m.Role == "spare" }
	if s.Health.Verdict == Well && len(s.Unready) > 0 &&
		!slices.ContainsFunc(s.Health.Members, isSpare) {
		return Degraded
	}
	return s.Health.Verdict
}

func (s *Status) headline() string {
	h := s.Health
	switch {
	case s.verdict() == Well:
		return fmt.Sprintf("the cluster serves, node %d leads, and all voters are ok", h.Leader)
	case s.verdict() == Degraded:
		return fmt.Sprintf("the cluster serves, and node %d leads", h.Leader)
	case h.IsExcluded():
		return "this node is not a part of the cluster, and serves nothing"
	case h.Working < paxos.Quorum(h.Voters):
		return "there is no quorum, and clients get no answer"
	case h.Leader == 0:
		return "nobody leads, and clients get no answer"
	}
	return fmt.Sprintf("node %d leads, but clients get no answer here", h.Leader)
}

// headlineAmong is headline for the worst status of a group. A node that is cut off must not speak
// for a cluster in which others serve.
func (s *Status) headlineAmong(group []ProcessAnswer) string {
	serves := func(a ProcessAnswer) bool {
		o := a.Status
		return o != nil && o.Health != nil && (o.verdict() == Well || o.verdict() == Degraded)
	}
	if s.verdict() != Down || !slices.ContainsFunc(group, serves) {
		return s.headline()
	}
	for _, m := range s.Health.Members {
		if m.Local {
			return fmt.Sprintf("node %d cannot serve, but others do. It says: %s", m.ID,
				s.headline())
		}
	}
	return s.headline()
}

// IsExcluded reports whether the node that answers is no member, and so hears none.
func (h *ClusterHealth) IsExcluded() bool {
	return slices.ContainsFunc(h.Members,
		func(m MemberHealth) bool { return m.Local && m.State == "excluded" })
}
