package delivery

import (
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
)

// tray is one submitter's array of submission slots, called cells. Each cell has a state, and holds
// a value and later its answer.
type tray struct {
	memory   memory
	layout   *layout
	answered bell
}

// States of a cell. A submitter changes free to asked, and answered to free. It may cancel a
// request until the learner has changed its state to taken.
const (
	cellFree = iota
	cellAsked
	cellTaken
	cellAnswered
)

// tray returns a tray of the shared part.
func (m memory) tray(f *layout, i int) tray {
	part := m[sharedHeader+i*f.trayBytes():][:f.trayBytes()]
	return tray{part, f, part.bell(atAnswered)}
}

func (t *tray) state(cell int) *atomic.Uint32 { return t.memory.word32(atStates + 4*cell) }

func (t *tray) cell(cell int) memory {
	return t.memory[trayHeader+cell*t.layout.cellBytes():][:t.layout.cellBytes()]
}

// answer gives the submitter the outcome of a value.
func (t *tray) answer(cell int, status Status, position uint64) {
	c := t.cell(cell)
	c.word32(atCellStatus).Store(uint32(status))
	c.word64(atCellPosition).Store(position)
	t.state(cell).Swap(cellAnswered)
	t.answered.ring()
}

// Status is the outcome of a submitted value.
type Status uint32

const (
	Applied    Status = 1 + iota // it is in the log
	NotApplied                   // it is not, and never will be
	Unknown                      // it may be in the log, or may still get there
)

func (s Status) Error() string {
	return [...]string{"no answer", "it was applied", "it was not applied",
		"it may have been applied"}[min(s, Unknown)]
}

// NoPosition is returned for a delivered value whose position this learner does not know.
const NoPosition = 1<<64 - 1

const (
	outstanding = 512
	slots       = 2 * paxos.SessionSpan

	fillAgainNs = 1e6
	// positionNs is how long to wait for local delivery of a value that another learner has
	// confirmed. After that the submitter gets NoPosition.
	positionNs = 1e9
	// pollNs is the polling interval for submissions on a spinning loop.
	pollNs = 2000
)

// submissions is a node.Source that submits the values in shared memory. It belongs to the loop.
type submissions struct {
	shared    memory
	trays     []tray
	client    *client.Client // the first of the process
	submitted *atomic.Uint32 // counts submissions
	seen      uint32         // last value read from submitted
	first     int            // tray that is served first
	waiting   bool           // a submission is held up by backpressure
	sent      [slots]sent    // by sequence
	late      int            // values answered, but not delivered here
	again     paxos.Time     // when to check late and waiting values
	polls     bool           // the loop spins, and polls for submissions itself
	now       paxos.Time

	// hasService reports whether the cluster runs a state machine, which ignores these values.
	hasService func() bool

	ended atomic.Bool // wakeOnSubmit has to return
}

// sent is a value that has no answer yet. Sequence 0: there is none.
type sent struct {
	sequence uint64
	session  client.SessionID
	tray     *tray
	cell     int
	due      paxos.Time // when to answer with NoPosition; 0: not delivered anywhere yet
}

func newSubmissions(shared memory, f *layout) *submissions {
	s := &submissions{again: 1<<63 - 1, hasService: func() bool { return false }}
	s.attach(shared, f)
	return s
}

// attach takes further submissions from a file. Earlier ones are answered where they were made.
func (s *submissions) attach(shared memory, f *layout) {
	s.shared, s.submitted, s.trays, s.waiting = shared, shared.word32(atSubmitted), nil, true
	for i := range f.trays {
		t := shared.tray(f, i)
		s.trays = append(s.trays, t)
		for cell := range f.cells {
			if t.state(cell).Load() == cellTaken { // by a learner that was killed
				t.answer(cell, Unknown, NoPosition)
			}
		}
	}
}

// wakeOnSubmit wakes the loop for new submissions, until close.
func (s *submissions) wakeOnSubmit(prompt func()) {
	asked := s.shared.bell(atAsked)
	seen := s.submitted.Load()
	prompt()
	for !s.ended.Load() {
		if now := s.submitted.Load(); now != seen {
			seen = now
			prompt()
			continue
		}
		asked.sleep(func() bool { return s.submitted.Load() != seen || s.ended.Load() }, 0)
	}
}

func (s *submissions) close() {
	s.ended.Store(true)
	s.shared.bell(atAsked).wake()
}

// Fill implements node.Source.
func (s *submissions) Fill(now paxos.Time, c *client.Client) {
	if s.client == nil {
		s.client = c
	}
	if c != s.client {
		return
	}
	s.now = now
	if now >= s.again {
		s.again = 1<<63 - 1
		s.giveUpPositions(now)
	}
	if submitted := s.submitted.Load(); submitted != s.seen || s.waiting {
		s.seen = submitted
		s.waiting = !s.submitAll()
	}
	if s.waiting || s.late > 0 {
		s.again = min(s.again, now+fillAgainNs)
	}
}

// abandon answers all cells, for a learner that stops. s may be nil.
func (s *submissions) abandon() {
	for i := 0; s != nil && i < len(s.trays); i++ {
		t := &s.trays[i]
		for cell := range t.layout.cells {
			if t.state(cell).CompareAndSwap(cellAsked, cellTaken) {
				t.answer(cell, NotApplied, NoPosition)
			} else if t.state(cell).Load() == cellTaken {
				t.answer(cell, Unknown, NoPosition)
			}
		}
	}
}

// Deadline implements node.Source.
func (s *submissions) Deadline() paxos.Time {
	if s.polls {
		return min(s.again, s.now+pollNs)
	}
	return s.again
}

// submitAll submits the values in all trays. It returns false under backpressure.
func (s *submissions) submitAll() bool {
	s.first++
	for i := range s.trays {
		t := &s.trays[(s.first+i)%len(s.trays)]
		for cell := range t.layout.cells {
			if t.state(cell).Load() == cellAsked && !s.submit(t, cell) {
				return false
			}
		}
	}
	return true
}

// submit submits the value in a submission slot. It returns false under backpressure.
func (s *submissions) submit(t *tray, cell int) bool {
	id, sequence := s.client.Next(0)
	slot := &s.sent[sequence%slots]
	if id.Generation == 0 || slot.sequence != 0 || s.client.Open(0) >= outstanding {
		return false
	}
	if !t.state(cell).CompareAndSwap(cellAsked, cellTaken) {
		return true // canceled by its submitter
	}
	if s.hasService() {
		t.answer(cell, NotApplied, NoPosition)
		return true
	}
	c := t.cell(cell)
	length := min(int(c.word32(atCellLength).Load()), t.layout.largest)
	if !s.client.Submit(0, c[cellHeader:][:length]) {
		t.state(cell).Swap(cellAsked)
		return false
	}
	*slot = sent{sequence: sequence, session: id, tray: t, cell: cell}
	return true
}

// delivered answers a value of ours with its position.
func (s *submissions) delivered(d *paxos.Delivery) {
	slot := &s.sent[d.Sequence%slots]
	if slot.sequence == d.Sequence && slot.session.Client == d.Client &&
		slot.session.Generation == d.Generation {
		s.finish(slot, Applied, d.Position)
	}
}

func (s *submissions) finish(slot *sent, status Status, position uint64) {
	if slot.due != 0 {
		s.late--
	}
	if s.hasService() { // the learner was behind when it took the value
		status, position = NotApplied, NoPosition
	}
	slot.sequence = 0
	slot.tray.answer(slot.cell, status, position)
}

// Done implements node.Source. A delivered value gets its position from the learner of this
// process, unless that missed it.
func (s *submissions) Done(now paxos.Time, o *client.Outcome) {
	slot := &s.sent[o.Sequence%slots]
	switch {
	case slot.sequence != o.Sequence:
	case o.Status != paxos.StatusDelivered:
		s.finish(slot, Unknown, NoPosition)
	default:
		slot.due = now + positionNs
		s.late++
		s.again = min(s.again, slot.due)
	}
}

// giveUpPositions answers values that were delivered a while ago, but not here.
func (s *submissions) giveUpPositions(now paxos.Time) {
	if s.late == 0 {
		return
	}
	for i := range s.sent {
		if slot := &s.sent[i]; slot.sequence != 0 && slot.due != 0 && now >= slot.due {
			s.finish(slot, Applied, NoPosition)
		}
	}
}
