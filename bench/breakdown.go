package bench

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
)

// After a run the client picks some sampled values from its own notes, and asks the servers for
// their notes about those. It subtracts the times for which the servers held a value from its
// latency, and the rest is the wire's. So only differences of one machine's clock are used.

// Breakdown says where the time of sampled values went, on a cluster of any machines.
type Breakdown struct {
	Samples int   `json:"samples"` // the latest sampled values, at most maxSamples
	Median  Parts `json:"median"`  // the samples next to the median
	Slowest Parts `json:"slowest"` // the slowest hundredth of the samples, at most maxPicked
}

// Parts has the means of some values, in microseconds. The parts add up to TotalUs.
type Parts struct {
	Values  int     `json:"values"`
	TotalUs float64 `json:"total_us"`
	LateUs  float64 `json:"late_us"` // of an open loop: from the due time to the submission
	// from the first submission to the last one that can have led to the answer
	ResendUs float64 `json:"resend_us"`
	// all hops, with NICs and kernels, and the waits until a loop reads its port
	WireUs    float64 `json:"wire_us"`
	LeaderUs  float64 `json:"leader_us"`
	DiskUs    float64 `json:"disk_us"` // of the acceptor whose vote completed the quorum
	LearnerUs float64 `json:"learner_us"`
	// in place of WireUs, for values about which a server had no note
	UnknownUs float64 `json:"unknown_us"`
}

const (
	// maxSamples leaves room in a server's ring for its three roles, and for repeated messages.
	maxSamples = stageRing / 4
	// maxPicked values of each of the two kinds make a query that fits one frame.
	maxPicked = 24
	// maxAnswer bounds the notes of an answer.
	maxAnswer = 16 * maxPicked
)

// valueID names a value. A query is a list of them, in little-endian order.
type valueID struct{ Client, Sequence uint64 }

func (n *StageNote) value() valueID { return valueID{n.Client, n.Sequence} }

// sample is a sampled value as its client saw it.
type sample struct {
	id       valueID
	began    paxos.Time   // when it was due, or else first sent
	sent     []paxos.Time // ascending
	answered paxos.Time
	learner  paxos.NodeID // that answered
}

func (s *sample) tookNs() int64 { return s.answered - s.began }

func byLatency(a, b *sample) int { return cmp.Compare(a.tookNs(), b.tookNs()) }

// samplesOf returns the latest answered values that began at or after from, in the order
// of their answers.
func samplesOf(notes []StageNote, from paxos.Time) (all []*sample) {
	byID := map[valueID]*sample{}
	for _, n := range notes {
		s := byID[n.value()]
		switch {
		case n.Point == StageSubmitted && s == nil:
			byID[n.value()] = &sample{id: n.value(), began: n.At - n.HeldNs,
				sent: []paxos.Time{n.At}}
		case s == nil || s.answered != 0:
		case n.Point == StageSubmitted:
			s.sent = append(s.sent, n.At)
		case n.Point == StageAnswered:
			s.answered, s.learner = n.At, n.Peer
			if s.began >= from {
				all = append(all, s)
			}
		}
	}
	return all[max(0, len(all)-maxSamples):]
}

// BreakDown explains the values that a client has submitted since from. own are the notes of its
// loop. ask passes a query to AnswerQuery at all servers, and returns their notes. The result is
// nil if no value was sampled.
func BreakDown(own []StageNote, from paxos.Time, ask func(query []byte) []StageNote) *Breakdown {
	all := samplesOf(own, from)
	n := len(all)
	if n == 0 {
		return nil
	}
	b := &Breakdown{Samples: n}
	slices.SortStableFunc(all, byLatency)
	slow, middle := min((n+99)/100, maxPicked), min((n+9)/10, maxPicked)
	slowest, median := all[n-slow:], all[(n-middle)/2:][:middle]
	var query []byte
	for _, s := range slices.Concat(median, slowest) {
		query, _ = binary.Append(query, binary.LittleEndian, s.id) // it has a fixed size
	}
	notes := ask(query)
	typical := partsOf(median, notes)
	// Any of these values stands for the median, so those with missing notes are not needed.
	if known := slices.DeleteFunc(slices.Clone(typical), hasUnknown); len(known) > 0 {
		typical = known
	}
	b.Median, b.Slowest = meanOf(typical), meanOf(partsOf(slowest, notes))
	return b
}

// AnswerQuery returns a loop's notes about the values that a query of BreakDown names.
func AnswerQuery(notes []StageNote, query []byte) (answer []StageNote) {
	ids := make([]valueID, min(len(query)/binary.Size(valueID{}), 2*maxPicked))
	_, _ = binary.Decode(query, binary.LittleEndian, ids) // the sizes fit
	for _, n := range notes {
		if n.HeldNs > 0 && len(answer) < maxAnswer && slices.Contains(ids, n.value()) {
			answer = append(answer, n)
		}
	}
	return answer
}

func hasUnknown(p Parts) bool { return p.UnknownUs > 0 }

func partsOf(samples []*sample, notes []StageNote) (each []Parts) {
	for _, s := range samples {
		each = append(each, s.parts(notes))
	}
	return each
}

// parts splits the latency of a value.
func (s *sample) parts(notes []StageNote) Parts {
	first := func(point StagePoint, isNode func(paxos.NodeID) bool) StageNote {
		for _, n := range notes {
			if n.value() == s.id && n.Point == point && isNode(n.Node) {
				return n
			}
		}
		return StageNote{}
	}
	leader := first(StageProposed, func(paxos.NodeID) bool { return true })
	learner := first(StageDelivered, func(id paxos.NodeID) bool { return id == s.learner })
	acceptor := first(StageAccepted, func(id paxos.NodeID) bool { return id == learner.Peer })
	// A loop may read its clock before a frame arrives, so two holds can overlap a little.
	restNs := s.tookNs()
	take := func(ns int64) float64 {
		ns = min(ns, restNs)
		restNs -= ns
		return float64(ns) / 1e3
	}
	p := Parts{Values: 1, TotalUs: float64(restNs) / 1e3}
	p.LateUs = take(s.sent[0] - s.began)
	p.DiskUs = take(acceptor.HeldNs)
	p.LeaderUs = take(leader.HeldNs)
	p.LearnerUs = take(learner.HeldNs)
	for _, sent := range slices.Backward(s.sent) {
		if sent-s.sent[0] <= restNs {
			p.ResendUs = take(sent - s.sent[0])
			break
		}
	}
	if min(leader.HeldNs, acceptor.HeldNs, learner.HeldNs) > 0 {
		p.WireUs = take(restNs)
	}
	p.UnknownUs = take(restNs)
	return p
}

// part is a field of Parts.
type part struct {
	name       string
	us         *float64
	occasional bool // it is shown only if it is not 0
}

func (p *Parts) list() []part {
	return []part{{"wire", &p.WireUs, false}, {"leader", &p.LeaderUs, false},
		{"acceptor and disk", &p.DiskUs, false}, {"learner", &p.LearnerUs, false},
		{"until the client sent", &p.LateUs, true},
		{"until the client resent", &p.ResendUs, true}, {"unknown", &p.UnknownUs, true},
		{"the whole way", &p.TotalUs, false}}
}

func meanOf(each []Parts) Parts {
	mean := Parts{Values: len(each)}
	for k, to := range mean.list() {
		sumUs := 0.0
		for i := range each {
			sumUs += *each[i].list()[k].us
		}
		*to.us = microseconds(1e3 * sumUs / float64(len(each)))
	}
	return mean
}

// rows returns a table with a row for each part.
func (b *Breakdown) rows(title string) [][]string {
	rows := [][]string{{title, "at the median", fmt.Sprint("slowest ", b.Slowest.Values)}}
	slowest := b.Slowest.list()
	for k, p := range b.Median.list() {
		if !p.occasional || *p.us+*slowest[k].us > 0 {
			rows = append(rows, []string{p.name, hundredths(*p.us), hundredths(*slowest[k].us)})
		}
	}
	return rows
}

// remarks returns what a reader of the table has to know.
func (b *Breakdown) remarks() (lines []string) {
	if b.Samples == maxSamples {
		lines = append(lines, fmt.Sprintf("The stages are of the last %s sampled values: raise "+
			"--stages to cover the whole run.", grouped(maxSamples)))
	}
	if hasUnknown(b.Median) || hasUnknown(b.Slowest) {
		lines = append(lines, "A stage is unknown if a node has failed, lacks the client's "+
			"--stages, or got the value in fragments or by repair.")
	}
	return lines
}

// text writes the table and its remarks. b may be nil.
func (b *Breakdown) text(to *strings.Builder) {
	if b == nil {
		return
	}
	fmt.Fprintf(to, "stages, of %s sampled values\n", grouped(float64(b.Samples)))
	writeTable(to, b.rows("µs"))
	for _, line := range b.remarks() {
		to.WriteString(wrapped("  ", line, screenWidth))
	}
	to.WriteByte('\n')
}

// breakdown returns that of the point's last run, or nil.
func (p *Point) breakdown() *Breakdown {
	if len(p.Runs) == 0 {
		return nil
	}
	return p.Runs[len(p.Runs)-1].Breakdown
}

// BreakdownText returns for each set-up where the time went, under the lightest load and at the
// highest rate. It is "" without --stages.
func (s *Scenario) BreakdownText() string {
	var b strings.Builder
	for _, table := range s.breakdownTables() {
		b.WriteByte('\n')
		writeTable(&b, table)
	}
	return b.String()
}

func (s *Scenario) breakdownTables() (tables [][][]string) {
	s.eachBreakdown(func(p *Point, b *Breakdown) {
		tables = append(tables,
			b.rows(fmt.Sprintf("stages (µs): %s, %s", p.Series, p.Config.LoadText())))
	})
	return tables
}

func (s *Scenario) breakdownRemarks() (lines []string) {
	s.eachBreakdown(func(_ *Point, b *Breakdown) {
		for _, line := range b.remarks() {
			lines = addNew(lines, line)
		}
	})
	return lines
}

func (s *Scenario) eachBreakdown(visit func(*Point, *Breakdown)) {
	for _, u := range s.Setups() {
		for _, p := range slices.Compact([]*Point{u.First, u.Peak}) {
			if b := p.breakdown(); b != nil {
				visit(p, b)
			}
		}
	}
}
