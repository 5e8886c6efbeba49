package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// Latency breakdown: each process records a timestamp (StageNote) when a sampled value passes one
// of its roles, and JoinStages joins them. That needs one host, with one clock.
// BreakDown uses the same notes on several hosts.
//
// A server's note has the time at which its role's step ended. A client's has the time at which
// the step began, as its latencies do.

// StagePoint is a point on a value's way, in order.
type StagePoint uint8

// The trace points.
const (
	StageSubmitted StagePoint = iota // the client sent it
	StageProposed                    // the proposer sent its Accept
	StageAccepted                    // an acceptor got the Accept
	StageDelivered                   // the learner that serves the client replied
	StageAnswered                    // the client got the reply
	numStagePoints
)

// stageNames are the roles at the points.
var stageNames = [numStagePoints]string{"client", "proposer", "acceptor", "learner", "client"}

// StageNote is a trace record: the time at which a value passed a StagePoint.
type StageNote struct {
	Client   uint64       `json:"client,string"`
	Sequence uint64       `json:"sequence"`
	At       paxos.Time   `json:"at"`
	Node     paxos.NodeID `json:"node"`
	Point    StagePoint   `json:"point"`
	// Peer is the learner that answered, or at a learner the acceptor that completed the quorum.
	Peer paxos.NodeID `json:"peer,omitempty"`
	// HeldNs is how long the role held the value (holds.go); 0: unknown.
	HeldNs int64 `json:"held_ns,omitempty"`
}

// StageNotes has the latest trace records of one loop. Only that loop may use it.
type StageNotes struct {
	every uint64
	n     uint64 // so far
	ring  []StageNote

	quorum int
	holds  []hold
}

const stageRing = 1 << 16

// NewStageNotes samples the values whose sequence is a multiple of every. Nothing is allocated
// afterwards.
func NewStageNotes(every, quorum int) (*StageNotes, error) {
	if every < 1 {
		return nil, fmt.Errorf("bench: one value in %d cannot be sampled", every)
	}
	return &StageNotes{every: uint64(every), ring: make([]StageNote, stageRing), quorum: quorum,
		holds: make([]hold, holdTable)}, nil
}

// Step is a step of a role.
type Step struct {
	Began, Ended paxos.Time
	Node         paxos.NodeID
	Role         cluster.Roles
	In           []paxos.Message
	Out          *paxos.Outbox
	Held         bool // Out.After waits for the acceptor's log: see Voted
}

// Observe notes the sampled values in the messages that a role got and sent in a step. Values in
// fragments are not sampled.
func (s *StageNotes) Observe(t *Step) {
	switch t.Role {
	case cluster.Client:
		s.eachReplied(t.In, func(m *paxos.Message, id valueID) {
			s.note(t, StageAnswered, id).Peer = m.From
		})
		s.eachSampled(paxos.KindSubmit, t.Out.Now, func(_ *paxos.Message, id valueID) {
			s.passedOn(s.note(t, StageSubmitted, id), 0, t.Role)
		})
	case cluster.Proposer:
		s.arrive(t, paxos.KindSubmit)
		s.eachSampled(paxos.KindAccept, t.Out.Now, func(_ *paxos.Message, id valueID) {
			s.passedOn(s.note(t, StageProposed, id), t.Node, t.Role)
		})
	case cluster.Acceptor:
		s.eachSampled(paxos.KindAccept, t.In, func(m *paxos.Message, id valueID) {
			s.note(t, StageAccepted, id)
			s.awaitVote(t, m.Instance)
		})
		if !t.Held {
			s.Voted(t.Ended, t.Node, t.Out.After)
		}
	case cluster.Learner:
		s.arrive(t, paxos.KindAccept)
		s.countVotes(t)
		s.eachReplied(t.Out.Now, func(_ *paxos.Message, id valueID) {
			s.delivered(s.note(t, StageDelivered, id))
		})
	}
}

// eachSampled visits the sampled values in messages of one kind. If a proposer sends the same
// Accept to several acceptors, only the first copy counts.
func (s *StageNotes) eachSampled(kind paxos.Kind, messages []paxos.Message,
	visit func(*paxos.Message, valueID)) {
	last, noted := paxos.Instance(0), false
	for i := range messages {
		m := &messages[i]
		if m.Kind != kind {
			continue
		}
		if kind == paxos.KindAccept {
			if noted && m.Instance == last || m.Offset != 0 || int(m.Total) != len(m.Data) {
				continue
			}
			last, noted = m.Instance, true
		}
		var v paxos.Value
		for rest, ok := paxos.NextValue(m.Data, &v); ok; rest, ok = paxos.NextValue(rest, &v) {
			if v.Kind == paxos.ValueData && v.Sequence%s.every == 0 {
				visit(m, valueID{uint64(v.Client), v.Sequence})
			}
		}
	}
}

// eachReplied visits the sampled values that replies report as delivered.
func (s *StageNotes) eachReplied(messages []paxos.Message, visit func(*paxos.Message, valueID)) {
	for i := range messages {
		m := &messages[i]
		if m.Kind != paxos.KindReply {
			continue
		}
		r, rest, ok := paxos.NextReplyRange(m.Data)
		for ; ok; r, rest, ok = paxos.NextReplyRange(rest) {
			if r.Status != paxos.StatusDelivered {
				continue
			}
			first, end := (r.First+s.every-1)/s.every*s.every, r.First+uint64(r.Count)
			for sequence := first; sequence < end; sequence += s.every {
				visit(m, valueID{uint64(r.Client), sequence})
			}
		}
	}
}

// note adds a note, and returns its place in the ring.
func (s *StageNotes) note(t *Step, point StagePoint, id valueID) *StageNote {
	n := &s.ring[s.n%stageRing]
	*n = StageNote{Client: id.Client, Sequence: id.Sequence, At: t.Ended, Node: t.Node,
		Point: point}
	s.n++
	return n
}

// Notes returns a copy of the notes, by time. It allocates. Call it in Inspect or after the loop's
// end.
func (s *StageNotes) Notes() []StageNote {
	kept := make([]StageNote, 0, min(s.n, stageRing))
	for i := s.n - uint64(cap(kept)); i < s.n; i++ {
		kept = append(kept, s.ring[i%stageRing])
	}
	return kept
}

// JoinStages joins the trace records of all processes. For values submitted at or after from, it
// returns the latency of each stage, followed by the end-to-end latency. A value has passed the
// acceptors when a quorum has it. Values with a missing record do not count.
func JoinStages(notes []StageNote, quorum int, from paxos.Time) []Stage {
	notes = slices.Clone(notes)
	slices.SortFunc(notes, func(a, b StageNote) int {
		return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.Sequence, b.Sequence),
			cmp.Compare(a.Point, b.Point), cmp.Compare(a.At, b.At))
	})
	var took [numStagePoints]*hdrhistogram.Histogram // the last is end to end
	for i := range took {
		took[i] = newHistogram()
	}
	add := func(p StagePoint, ns int64) { record(took[p], min(max(ns, 0), highestNs), 1) }
	for len(notes) > 0 {
		n := 1
		for n < len(notes) && notes[n].Client == notes[0].Client &&
			notes[n].Sequence == notes[0].Sequence {
			n++
		}
		if at, ok := pointsOf(notes[:n], quorum); ok && at[StageSubmitted] >= from {
			for p := StageSubmitted; p < StageAnswered; p++ {
				add(p, at[p+1]-at[p])
			}
			add(StageAnswered, at[StageAnswered]-at[StageSubmitted])
		}
		notes = notes[n:]
	}
	stages := make([]Stage, 0, numStagePoints)
	for p, h := range took {
		s := Stage{From: stageNames[p], To: stageNames[min(p+1, len(took)-1)],
			LatencyUs: latencyOf(h), Samples: uint64(h.TotalCount())}
		stages = append(stages, s)
	}
	return stages
}

// pointsOf returns when one value first passed each point, from its notes in order; false if a note
// is missing.
func pointsOf(notes []StageNote, quorum int) (at [numStagePoints]paxos.Time, ok bool) {
	var seen [numStagePoints]bool
	var acceptors []paxos.NodeID
	for _, n := range notes {
		if n.Point >= numStagePoints || seen[n.Point] {
			continue
		}
		if n.Point == StageAccepted {
			if slices.Contains(acceptors, n.Node) {
				continue
			}
			acceptors = append(acceptors, n.Node)
			if len(acceptors) < quorum {
				continue
			}
		}
		at[n.Point], seen[n.Point] = n.At, true
	}
	return at, !slices.Contains(seen[:], false)
}

// stagesText writes the stages as a table.
func stagesText(b *strings.Builder, stages []Stage) {
	if len(stages) == 0 {
		return
	}
	samples := stages[len(stages)-1].Samples
	fmt.Fprintf(b, "%-32s %12s %12s %12s\n", fmt.Sprintf("stages (µs), of %s values",
		grouped(float64(samples))), "p50", "p99", "mean")
	for i, s := range stages {
		name := s.From + " to " + s.To
		if i == len(stages)-1 {
			name = "the whole way"
		}
		l := &s.LatencyUs
		fmt.Fprintf(b, "  %-30s %12s %12s %12s\n", name, hundredths(l.P50), hundredths(l.P99),
			hundredths(l.Mean))
	}
	if samples == 0 {
		b.WriteString(
			"  no sampled value was seen all its way; values in fragments are not followed\n")
	}
	b.WriteString("  a stage ends when the second role has handled the value\n\n")
}
