package server

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/store"
	"wirepaxos/paxos/cluster"
)

// Servers talk to each other by notes in the log, which no client can send: tell sends them, and
// noted receives them. They announce addresses, and ask about each other's clients:
//
//	__paxoskv__:hello TEXT                  see sentinel.Hellos
//	ask NODE NUMBER WORD...                 a question: see answers.go
//	answer NODE (ASKER NUMBER N ITEM*N)...  answers to some questions
//
// The asker waits for the replicas that it takes for living. One that lets it wait for too long is
// no longer among them, until it answers in time or calls the roll.
//
// An answer to asker 0 says that its replica has no subscriber, as of NUMBER. PUBLISH does not wait
// for that one until it calls the roll, which it does before it confirms a subscription.
const (
	noteAsk    = "ask"
	noteAnswer = "answer"
	// A hello is encoded as a PUBLISH, not as a store.Note: level 0 and release 0.2.0 need that.
	noteHello = "__paxoskv__:hello"
)

// answerTimeout is how long a question waits for its answers, at least.
const answerTimeout = time.Second

// others is what a replica knows of those that it asks.
type others struct {
	inForce atomic.Bool   // the log has reached the level that has notes
	asked   chan request  // by the others, and not answered yet
	doubt   chan struct{} // a replica has started, or one that is not waited for has answered late

	mu      sync.Mutex
	timeout time.Duration
	living  map[uint16]uint64    // by node: when it last showed that, as a question's number
	open    map[uint64]*question // by number
	last    uint64               // the latest number
	quiet   map[uint16]bool      // by node: it has no subscriber
	rolled  map[uint16]uint64    // by node: the number of its latest roll call

	calling sync.Mutex
	called  *reach // the quorum in which this replica last called the roll
}

// question is one of this replica.
type question struct {
	number  uint64 // when it was asked, in nanoseconds since 1970
	heard   bool   // it is heardQuestion
	answers map[uint16][]string
	changed chan struct{} // fewer answers may be missing
}

// hearOthers lets the server take notes. The replica is not open yet.
func (s *Server) hearOthers() {
	o := &s.others
	o.asked, o.doubt = make(chan request, mostAsked), make(chan struct{}, 1)
	o.timeout, o.living, o.open = answerTimeout, map[uint16]uint64{}, map[uint64]*question{}
	o.quiet, o.rolled = map[uint16]bool{}, map[uint16]uint64{}
	s.Store.Noted = s.noted
}

// expectOthers takes the replicas of a cluster file for living. The replica is not open yet.
func (s *Server) expectOthers(f *cluster.File) {
	for _, n := range f.Learners() {
		if n.Roles.Has(cluster.Client) && n.ID != s.Node {
			s.others.living[n.ID] = 0
		}
	}
}

// nextNumber returns the time, and never the same one twice. The caller holds others.mu.
func (s *Server) nextNumber() uint64 {
	s.others.last = max(s.others.last+1, uint64(s.started.UnixNano()+int64(time.Since(s.started))))
	return s.others.last
}

// newQuestion returns a question and the note that asks it. The caller has to forget it.
func (s *Server) newQuestion(words ...[]byte) (q *question, note [][]byte) {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	q = &question{s.nextNumber(), string(words[0]) == heardQuestion, map[uint16][]string{},
		make(chan struct{}, 1)}
	s.others.open[q.number] = q
	return q, append(store.Note([]byte(noteAsk), decimal(s.Node), decimal(q.number)), words...)
}

func (o *others) forget(q *question) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.open, q.number)
}

func decimal[T uint16 | uint64 | int](n T) []byte { return strconv.AppendUint(nil, uint64(n), 10) }

// number reads what decimal wrote.
func number(b []byte) uint64 {
	n, _ := strconv.ParseUint(string(b), 10, 64)
	return n
}

// tell puts notes into the log, and reports whether they were applied.
func (s *Server) tell(notes ...[][]byte) bool {
	s.others.mu.Lock()
	ctx, cancel := context.WithTimeout(s.quorum.state.Load(), s.quorum.atLeast(s.others.timeout))
	s.others.mu.Unlock()
	defer cancel()
	if ctx.Err() != nil || s.disks.stopped.Load() {
		return false
	}
	r := store.Request{Protocol: 2, Commands: notes}
	_, err := s.replica.Submit(ctx, r.Append(nil))
	return err == nil
}

// ask returns the items of the answers of the other replicas. There are none without a quorum, and
// below the level that has notes.
func (s *Server) ask(words ...[]byte) [][]string {
	q, note := s.newQuestion(words...)
	defer s.others.forget(q)
	if !s.tell(note) || !s.others.inForce.Load() {
		return nil
	}
	return s.awaitAnswers(q)
}

// awaitAnswers returns the answers to a question that is in the log.
func (s *Server) awaitAnswers(q *question) (answers [][]string) {
	o := &s.others
	o.mu.Lock()
	defer o.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.ended, s.quorum.atLeast(o.timeout))
	defer cancel()
	for len(o.missing(q)) > 0 && ctx.Err() == nil {
		o.mu.Unlock()
		select {
		case <-q.changed:
		case <-ctx.Done():
		}
		o.mu.Lock()
	}
	for _, node := range o.missing(q) {
		if o.living[node] < q.number {
			o.giveUpOn(node)
		}
	}
	for _, items := range q.answers {
		answers = append(answers, items)
	}
	return answers
}

// missing returns the living replicas that have not answered. The caller holds mu.
func (o *others) missing(q *question) (nodes []uint16) {
	for node := range o.living {
		if _, ok := q.answers[node]; !ok && !(q.heard && o.quiet[node]) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// giveUpOn ends the wait of all questions for a replica. The caller holds mu.
func (o *others) giveUpOn(node uint16) {
	delete(o.living, node)
	for _, q := range o.open {
		wake(q.changed)
	}
}

// noted takes a note of any replica. It runs between two requests.
func (s *Server) noted(words [][]byte, heard []int) {
	if len(words) == 2 && string(words[0]) == noteHello {
		if s.sentinel.Hear(string(words[1])) {
			wake(s.others.doubt)
		}
		return
	}
	s.others.inForce.Store(true)
	if len(words) < 3 {
		return
	}
	node := uint16(number(words[1]))
	if node == s.Node {
		s.countOwn(number(words[2]), heard)
		return
	}
	switch string(words[0]) {
	case noteAsk:
		s.takeQuestion(node, number(words[2]), words[3:], heard)
	case noteAnswer:
		quietAt := uint64(0)
		for rest := words[2:]; len(rest) >= 3 && number(rest[2]) <= uint64(len(rest)-3); {
			items := rest[3:][:number(rest[2])]
			switch uint16(number(rest[0])) {
			case 0:
				quietAt = number(rest[1])
			case s.Node:
				s.takeAnswer(node, number(rest[1]), items)
			}
			rest = rest[3+len(items):]
		}
		s.others.mu.Lock()
		s.others.quiet[node] = quietAt > s.others.rolled[node]
		s.others.mu.Unlock()
	}
}

func (s *Server) takeAnswer(node uint16, number uint64, items [][]byte) {
	o := &s.others
	o.mu.Lock()
	defer o.mu.Unlock()
	now, q := s.nextNumber(), o.open[number]
	if q != nil {
		texts := make([]string, len(items))
		for i, item := range items {
			texts[i] = string(item)
		}
		q.answers[node] = texts
		wake(q.changed)
	}
	if q != nil || now-number < uint64(s.quorum.atLeast(o.timeout)) {
		o.living[node] = max(o.living[node], number)
	} else if _, ok := o.living[node]; !ok {
		wake(o.doubt)
	}
}

// rollCall is the question without an answer's items. It shows the others that the asker lives.
const rollCall = "roll"

// callRoll tells the others that this replica is there, once for each time that it has found a
// quorum or has said that it is quiet. They count its subscribers from then on.
func (s *Server) callRoll() {
	o := &s.others
	o.calling.Lock()
	defer o.calling.Unlock()
	if now := s.quorum.state.Load(); s.replica != nil && now != o.called && now.Err() == nil {
		q, note := s.newQuestion([]byte(rollCall))
		s.tell(note)
		o.forget(q) // answers in time count all the same
		o.called = now
	}
}

// helloPause is how often a replica repeats its addresses, in case another one has missed them.
const helloPause = time.Minute

// announce sends hellos and calls the roll when this replica or another one is back, until the
// server ends. The first hello asks for those of the others.
func (s *Server) announce() {
	for first := true; s.ended.Err() == nil; {
		now, hellos := s.quorum.state.Load(), [][][]byte(nil)
		for _, text := range s.sentinel.Hellos(first) {
			hellos = append(hellos, [][]byte{[]byte("publish"), []byte(noteHello), []byte(text)})
		}
		if !s.tell(hellos...) {
			s.awaitQuorum()
			continue
		}
		first = false
		s.callRoll()
		select {
		case <-s.others.doubt:
			s.others.calling.Lock()
			s.others.called = nil
			s.others.calling.Unlock()
		case <-time.After(helloPause):
		case <-now.Done():
		case <-s.ended.Done():
		}
	}
}

// wake signals on a channel with room for one, unless a signal waits there.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
