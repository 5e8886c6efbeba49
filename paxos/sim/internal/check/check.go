// Package check serves only the simulator: it checks the invariants of consensus on a simulated
// cluster.
//
// The simulator reports everything that happens to a Suite: each step of each role with the
// messages that it received and sent, each delivery, and what clients submit and are told. The
// suite passes it on to its checkers. They share only types and a few helpers with the roles.
// The first violated invariant is the suite's Violation; later ones may follow from it and are
// dropped.
package check

import (
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// Cluster is what the checkers must know about the cluster. Times are in nanoseconds.
type Cluster struct {
	Members       paxos.Members
	Plain         paxos.NodeSet // learners without the application, if others run it
	Roster        bool          // a learner that does not vote may be no member
	Window        int
	Distance      paxos.Instance // from a change of the membership to its effect
	Lease         int64          // of learners
	LeaderTimeout int64
	// MaxLeaderTimeout bounds the leader timeout as it adapts to slow links; 0: LeaderTimeout.
	MaxLeaderTimeout int64
	Now              func() int64 // virtual time

	// Acknowledged reports whether a leader's link to an acceptor retransmits, and the latest
	// virtual time at which acknowledged data may have left on it. nil: no link retransmits.
	Acknowledged func(leader, acceptor paxos.NodeID) (at int64, ok bool)

	// The limits of the session table, as in the cluster file. With Sessions 0 sessions are not
	// checked.
	Sessions    int
	SessionIdle paxos.Instance
}

// Actor is one role of one node, from a start of its process to the next.
type Actor struct {
	Node        paxos.NodeID
	Role        cluster.Roles
	Incarnation paxos.Incarnation
	Seat        paxos.Epoch // an acceptor's join epoch after its last step; 0: no vote
	Epoch       paxos.Epoch // of the membership that the acceptor knew after that step
	Asks        bool        // the acceptor ignored that step's messages: see paxos.Acceptor.Asks
	Start       int         // how many starts of this node came before
	Level       paxos.Level // feature level of a learner's program
	DiskLost    bool        // since the start before
	Misled      bool        // its cluster file differs, so others drop what it sends
	Now         int64       // its machine's clock in its last step
	Logged      uint64      // highest group commit number in its machine's WALs at start

	PathTimeout func() int64 // of a learner: see paxos.Learner.PathTimeout; nil: 0
}

func (a *Actor) String() string { return fmt.Sprintf("%v %d", a.Role, a.Node) }

// Submitted is a value that a client sends for the first time, in an open session.
type Submitted struct {
	Client     paxos.ClientID
	Generation uint32 // of the session
	Sequence   uint64
	Data       []byte
}

// Outcome is what a client is told about a value. Generation 0 means that the session was never
// open, so the value was never sent.
type Outcome struct {
	Client     paxos.ClientID
	Generation uint32
	Sequence   uint64
	Status     paxos.Status
}

// End is the final state of a run, long after its faults ended.
type End struct {
	Learners []LearnerEnd
}

// LearnerEnd is how far a learner delivered.
type LearnerEnd struct {
	Node      paxos.NodeID
	Watermark paxos.Instance
	Values    uint64
	Hash      uint64
}

// Violation is a violated invariant.
type Violation struct {
	Rule string `json:"rule"`
	Text string `json:"text"`
}

func (v *Violation) String() string { return v.Rule + ": " + v.Text }

// checker receives what happens. Arguments are valid only during the call.
//
// Steps and messages are frequent, so Stepped and Left call the interested checkers directly.
type checker interface {
	onStart(a *Actor)
	onEvent(a *Actor, e *paxos.Event)
	// onDelivered is called before Stepped for the step that delivers.
	onDelivered(a *Actor, d *paxos.Delivery)
	onSubmitted(s *Submitted)
	onOutcome(o *Outcome)
	onEnd(e *End)
}

// ignore is embedded by checkers for the methods that they do not need.
type ignore struct{}

func (ignore) onStart(*Actor)                      {}
func (ignore) onEvent(*Actor, *paxos.Event)        {}
func (ignore) onDelivered(*Actor, *paxos.Delivery) {}
func (ignore) onSubmitted(*Submitted)              {}
func (ignore) onOutcome(*Outcome)                  {}
func (ignore) onEnd(*End)                          {}

// Suite runs all checkers.
type Suite struct {
	checkers     []checker
	ledger       *ledger
	acceptors    *acceptors
	persistence  *persistence
	ballots      *ballots
	choice       *choice
	registration *registration
	leadership   *leadership
	trim         *trim
	order        *order
	reads        *reads
	recall       *recall
	timeSource   *timeSource
	isolation    *isolation
	sessions     *sessions // nil: they are not checked

	violation *Violation
	counted   paxos.Instance // everything below is chosen: see Counted
}

// NewSuite returns a suite of all checkers. Linearizable is called separately, by whoever knows
// what the values mean.
func NewSuite(c Cluster) *Suite {
	s := &Suite{reads: &reads{}, counted: c.Members.First}
	l := newLedger(s, c) // first: the others ask it what was proposed and chosen
	s.ledger, s.acceptors, s.persistence = l, newAcceptors(s, c, l), &persistence{suite: s}
	s.ballots, s.choice, s.registration = newBallots(s), newChoice(s, c, l), newRegistration(s, c)
	s.leadership, s.trim, s.order = newLeadership(s, c, l), newTrim(s, c, l), newOrder(s, c, l)
	s.recall = &recall{suite: s, ledger: l}
	s.timeSource = &timeSource{suite: s, ledger: l}
	s.isolation = &isolation{suite: s, timeout: c.LeaderTimeout}
	s.checkers = []checker{
		l, s.acceptors, s.persistence, s.ballots, s.choice, s.registration, s.leadership, s.trim,
		s.order, s.reads, s.recall, newClock(s, c), &levels{suite: s, ledger: l},
		s.timeSource, s.isolation,
	}
	if c.Sessions == 0 {
		s.checkers = append(s.checkers, newValues(s, nil))
		return s
	}
	s.sessions = newSessions(s, c, l)
	s.checkers = append(s.checkers, newValues(s, s.sessions), s.sessions)
	return s
}

// Fail records a violation unless there is one already.
func (s *Suite) Fail(rule, format string, args ...any) {
	if s.violation == nil {
		s.violation = &Violation{Rule: rule, Text: fmt.Sprintf(format, args...)}
	}
}

// Violation returns the first violation, or nil.
func (s *Suite) Violation() *Violation { return s.violation }

// Hidden reports whether an instance is chosen, but too few of the acceptors that run voted for it:
// a learner that missed the votes cannot learn it from them.
func (s *Suite) Hidden(i paxos.Instance, runs func(paxos.NodeID) bool) bool {
	_, isChosen := s.ledger.chosen(i)
	return isChosen && !s.ledger.isShown(i, runs)
}

// Differ reports whether two ballots proposed different values in an instance.
func (s *Suite) Differ(i paxos.Instance, a, b paxos.Ballot) bool {
	p, q := s.ledger.find(a, i), s.ledger.find(b, i)
	return p != nil && q != nil && p.digest != q.digest
}

// Counted reports that a leader considers everything below an instance chosen.
func (s *Suite) Counted(leader paxos.NodeID, below paxos.Instance) {
	for ; s.counted < below; s.counted++ {
		if _, isChosen := s.ledger.chosen(s.counted); !isChosen {
			s.Fail("counted", "proposer %d takes instance %d for chosen, and it is not", leader,
				s.counted)
			return
		}
	}
}

// Started reports that a role starts.
func (s *Suite) Started(a *Actor) {
	for _, c := range s.checkers {
		c.onStart(a)
	}
}

// Stepped reports what a role received in a step and what it did. held says that out.After waits
// for an acceptor's log: Left reports it later, or never if the acceptor crashes.
func (s *Suite) Stepped(a *Actor, in []paxos.Message, out *paxos.Outbox, held bool) {
	for i := range out.Events {
		for _, c := range s.checkers {
			c.onEvent(a, &out.Events[i])
		}
	}
	s.checkJoinEpochs(a, in)
	s.ledger.onStep(a, in, out)
	s.acceptors.onStep(a, in, out)
	s.recall.onStep(a, in)
	s.timeSource.onStep(a, in)
	s.isolation.onStep(a, in)
	s.persistence.onStep(a, in, out)
	s.choice.onStep(a, in, out)
	s.registration.onStep(a, in, out)
	s.leadership.onStep(a, in, out)
	s.order.onStep(a, in, out)
	s.Left(a, out.Now)
	if !held {
		s.Left(a, out.After)
	}
}

// Left reports messages that a role sends, whether or not the network loses them.
func (s *Suite) Left(a *Actor, list []paxos.Message) {
	for i := range list {
		m := &list[i]
		s.ledger.onSent(a, m)
		s.acceptors.onSent(a, m)
		s.ballots.onSent(a, m)
		s.choice.onSent(a, m)
		s.registration.onSent(a, m)
		s.leadership.onSent(a, m)
		s.trim.onSent(a, m)
		s.timeSource.onSent(a, m)
		s.isolation.onSent(a, m)
		if s.sessions != nil {
			s.sessions.onSent(a, m)
		}
	}
}

// Delivered reports that a learner delivers a value.
func (s *Suite) Delivered(a *Actor, d *paxos.Delivery) {
	for _, c := range s.checkers {
		c.onDelivered(a, d)
	}
}

// Submitted reports that a client submits a value.
func (s *Suite) Submitted(v *Submitted) {
	for _, c := range s.checkers {
		c.onSubmitted(v)
	}
}

// Completed reports what a client is told about a value.
func (s *Suite) Completed(o *Outcome) {
	for _, c := range s.checkers {
		c.onOutcome(o)
	}
}

// Ended reports the final state.
func (s *Suite) Ended(e *End) {
	for _, c := range s.checkers {
		c.onEnd(e)
	}
}

// indexOf maps each node id to its index in ids, or to -1.
func indexOf(ids []paxos.NodeID) (index [paxos.MaxNodes]int8) {
	for i := range index {
		index[i] = -1
	}
	for i, id := range ids {
		index[id] = int8(i)
	}
	return index
}
