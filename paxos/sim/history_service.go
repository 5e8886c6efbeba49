package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// The checks "serves" and "status" watch a history all the time, from the side of the clients:
// whenever a majority with the state runs and is connected, a client gets answers without an
// operator, and the status of every member says truly whether it does. docs/operations.md, "When a
// cluster serves", lists the exceptions. An event that meets one sets service.excused.

// service is what the clients of the members have seen.
type service struct {
	excused    bool
	owedSince  int64 // since when a majority with the state has run
	answeredAt int64 // when a member last answered a call
	serves     bool  // answers have come lately
	since      int64 // when that changed
}

const (
	serviceTickNs = 100 * ms
	answerGapNs   = 1 * s  // a cluster that serves has no longer gap between two answers
	owedNs        = 25 * s // covers the wait after a restart of all, and several elections
	untrueNs      = 2 * s  // how long a verdict may be wrong, once a member can know better
)

// watchService runs both checks, and the check "split".
func (h *history) watchService() {
	w, c := h.w, &h.service
	w.events.Add(w.now+serviceTickNs, h.watchService)
	if c.excused || w.quiet || len(h.withState()) < paxos.Quorum(len(h.members)) {
		c.owedSince = w.now
	}
	waitedNs := w.now - max(c.owedSince, c.answeredAt)
	if waitedNs > owedNs/2 {
		h.trustLastSurvivors()
	}
	if waitedNs > owedNs {
		w.suite.Fail("serves", "%v of %v run with their state, and no client has had an answer "+
			"for %d s: %s", h.withState(), h.members, owedNs/s, w.describe())
	}
	if serves := w.now-c.answeredAt < answerGapNs; serves != c.serves || w.quiet {
		c.serves, c.since = serves, w.now
	}
	h.checkSplit()
	for _, v := range h.members {
		if v.up() && !v.astray && !slices.Contains(h.cut, v) {
			h.checkVerdict(v)
		}
	}
}

// withState returns the members that run, and have kept their disks since they last voted.
func (h *history) withState() []*server {
	return slices.DeleteFunc(slices.Clone(h.members),
		func(v *server) bool { return v.isOff() || v.votedWith != v.disk })
}

// trustLastSurvivors is the operator in the one exception that no start can end: a write of a bare
// majority was torn, and all other members have lost their disks.
func (h *history) trustLastSurvivors() {
	survivors := h.withState()
	lost := except(h.members, survivors...)
	if len(survivors) != len(lost)+1 ||
		slices.ContainsFunc(lost, func(v *server) bool { return v.votedWith == v.disk }) {
		return
	}
	for _, v := range survivors {
		if v.up() && v.doubts() {
			h.note("doubtful logs that an operator trusts", v)
			roleOf[*paxos.Acceptor](v.machine, v.replicaID()).Trust()
		}
	}
}

// checkVerdict compares what `admin status` says at a member with what the clients get.
func (h *history) checkVerdict(v *server) {
	c, l, now := &h.service, v.app, h.w.now
	// Reports take a second to show service. An outage shows once a leader has missed its quorum,
	// and then the others have missed the leader.
	noticeNs := 2 * s
	if !c.serves {
		noticeNs = 2 * max(2*s, 4*int64(h.w.plan.file.Timing.LeaderTimeout))
	}
	if now-max(c.since, l.startedAt) < noticeNs {
		l.untrueNs = 0
		return
	}
	health := v.node.Health(v.clock.local(now))
	h.w.features[verdictsChecked[c.serves]]++
	if (health.Verdict != control.Down) != c.serves {
		l.untrueNs += serviceTickNs
	} else if c.serves { // "down" was right during a gap; "serves" is never right in an outage
		l.untrueNs = 0
	}
	if l.untrueNs > untrueNs {
		h.w.suite.Fail("status", "%v says %q; clients get answers: %v, since %d ms: %+v%s", v,
			health.Verdict, c.serves, (now-c.since)/ms, *health, h.w.describe())
	}
}

var verdictsChecked = map[bool]string{true: "verdicts in service", false: "verdicts in an outage"}
