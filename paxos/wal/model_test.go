package wal

import (
	"bytes"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// smallConfig makes segments of few blocks, so that they are used again all the time.
func smallConfig(largest int) Config {
	memory := 1 << bits.Len(uint(2*outbox.LogSize(largest)))
	return Config{Identity: Identity{Cluster: 7, Group: 1, Node: 2}, Largest: largest,
		Memory: memory, Segment: 8 * max(memory, BlockSize),
		Draw: func() uint64 { return 0xabcdef }}
}

const modelWindow = 32

// model is an acceptor that logs random changes, and knows what a recovery must find.
type model struct {
	t      *testing.T
	cfg    Config
	random *rand.Rand
	disk   *memory
	log    *Log
	now    int64

	state   state
	start   state            // what the last recovery found
	history []change         // since then
	pending []paxos.Record   // of the present step
	room    int              // left for it
	rewrite []paxos.Instance // still to be logged again
	running bool             // a rewrite is
	told    paxos.Instance   // the low watermark that the log was told last
	stalls  bool             // the writer does, while the acceptor goes on

	learner *learnerModel // shares the log; may be nil

	recoveries, torn, cut, rewrites int // how often it happened
}

// state is the state of an acceptor.
type state struct {
	paxos.LogState
	held map[paxos.Instance]paxos.Record
}

// change is a record as it was appended.
type change struct {
	paxos.Record
	end uint64         // position behind it
	low paxos.Instance // after its step
	was paxos.Instance // before its step
}

func (s *state) clone() state { return state{s.LogState, maps.Clone(s.held)} }

func (s *state) apply(r *paxos.Record) {
	if r.Ballot > s.Promised {
		s.Promised, s.PromisedTo = r.Ballot, r.Incarnation
	}
	switch r.Kind {
	case outbox.RecordMembers:
		s.TakeMembers(r.Data)
	case outbox.RecordClock:
		s.Clock, s.Time = paxos.Ballot(le.Uint64(r.Data)), paxos.Time(le.Uint64(r.Data[8:]))
	case outbox.RecordAccept:
		s.held[r.Instance] = *r
	case outbox.RecordAgain:
		old := s.held[r.Instance]
		old.Ballot = r.Ballot
		s.held[r.Instance] = old
	}
}

// equal reports whether both hold the same at and above the low watermark of s.
func (s *state) equal(other *state) bool {
	n := 0
	for i, r := range other.held {
		if i < s.Low {
			continue
		}
		n++
		if own, ok := s.held[i]; !ok || own.Ballot != r.Ballot || !bytes.Equal(own.Data, r.Data) {
			return false
		}
	}
	mine, theirs := s.LogState, other.LogState
	return n == len(s.held) && mine.Promised == theirs.Promised &&
		mine.PromisedTo == theirs.PromisedTo && mine.Clock == theirs.Clock &&
		mine.Time == theirs.Time
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, random: rand.New(rand.NewPCG(seed, 1)), cfg: smallConfig(100 << (seed % 6))}
	m.disk = newMemory(m.cfg.Segment)
	m.start.held = map[paxos.Instance]paxos.Record{}
	m.state = m.start.clone()
	var err error
	if m.log, err = New(m.disk, m.cfg, paxos.LogState{}); err != nil {
		t.Fatal(err)
	}
	return m
}

// step is a step of the acceptor: some changes, and perhaps a higher low watermark.
func (m *model) step() {
	m.pending, m.room = m.pending[:0], m.log.Room()
	if m.random.IntN(20) == 0 {
		m.state.Low += paxos.Instance(m.random.IntN(modelWindow))
	}
	if !m.running && m.log.WantsRewrite() {
		m.log.RewriteBegins()
		m.rewrite, m.running = slices.Sorted(maps.Keys(m.state.held)), true
	}
	for range m.random.IntN(4) {
		m.change()
	}
	for len(m.rewrite) > 0 && m.random.IntN(4) > 0 {
		r := m.state.held[m.rewrite[0]]
		if r.Kind = outbox.RecordAccept; r.Instance >= m.state.Low && !m.add(&r) {
			break
		}
		m.rewrite = m.rewrite[1:]
	}
	m.log.Append(m.pending, m.state.Low)
	for i := range m.pending {
		c := &m.history[len(m.history)-1-i]
		c.low, c.was = m.state.Low, m.told
	}
	m.told = m.state.Low
	if m.running && len(m.rewrite) == 0 {
		m.log.RewriteEnded()
		m.running = false
		m.rewrites++
	}
	if m.learner != nil {
		m.learner.step()
	}
}

// change is a random promise or vote.
func (m *model) change() {
	r := paxos.Record{Kind: outbox.RecordAccept, Ballot: max(1, m.state.Promised),
		Incarnation: m.state.PromisedTo,
		Instance:    m.state.Low + paxos.Instance(m.random.IntN(modelWindow))}
	if m.random.IntN(10) == 0 {
		r.Ballot, r.Incarnation = r.Ballot+1, paxos.Incarnation(m.random.Uint64())
	}
	_, isHeld := m.state.held[r.Instance]
	switch {
	case m.random.IntN(10) == 0:
		r.Kind, r.Instance = outbox.RecordPromise, 0
	case m.random.IntN(40) == 0:
		r.Kind = outbox.RecordMembers
		r.Instance = 0
		r.Data = m.membership()
	case m.random.IntN(20) == 0:
		r.Kind, r.Instance = outbox.RecordClock, 0
		r.Data = le.AppendUint64(le.AppendUint64(nil, m.random.Uint64()), m.random.Uint64())
	case isHeld && m.random.IntN(2) == 0:
		r.Kind = outbox.RecordAgain
	default:
		r.Data = make([]byte, m.random.IntN(m.cfg.Largest+1))
		for i := range r.Data {
			r.Data[i] = byte(len(m.history) + i)
		}
	}
	m.add(&r)
}

// membership is the data of a RecordMembers: a join epoch, random acceptors and an identity.
func (m *model) membership() []byte {
	members := paxos.Members{}
	for id := range paxos.NodeID(1 + m.random.IntN(paxos.MaxAcceptors)) {
		members.Acceptors = append(members.Acceptors, id+1)
	}
	b := make([]byte, 16+wire.MembershipBytes)
	first := members.FirstMembership()
	end := 8 + first.Encode(b[8:])
	b[0], b[end] = byte(m.random.Uint32()), byte(m.random.Uint32())
	return b[:end+8]
}

// add adds a record to the step if there is room. As an acceptor does, it leaves a reserve to
// promises and to the instance at the low watermark.
func (m *model) add(r *paxos.Record) bool {
	size := outbox.LogSize(len(r.Data))
	reserve := 0
	if r.Kind.IsVote() && r.Instance != m.state.Low {
		reserve = outbox.LogSize(m.cfg.Largest)
	}
	if size+reserve > m.room {
		return false
	}
	m.room -= size
	m.pending = append(m.pending, *r)
	m.state.apply(r)
	end := m.log.Appended() + uint64(size)
	if len(m.pending) > 1 {
		end = m.history[len(m.history)-1].end + uint64(size)
	}
	m.history = append(m.history, change{Record: *r, end: end})
	return true
}

// settle lets the writer do all that it wants to do within half a second.
func (m *model) settle() {
	for range 1000 {
		if m.write() {
			continue
		}
		at := m.log.IdleAt()
		if at > m.now+createAgainNs/2 {
			return
		}
		m.now = at
	}
	m.t.Fatal("the writer does not come to an end")
}

// until lets acceptor and writer go on until something has happened, which must not take for ever.
func (m *model) until(happened func() bool) {
	for range 100_000 {
		if happened() {
			return
		}
		m.step()
		m.write()
	}
	m.t.Fatalf("the log stands still: %+v", m.log.Stats(m.now))
}

// next returns the next operation of the writer, if there is one.
func (m *model) next() (Op, bool) {
	if m.stalls {
		m.log.stalls = func() {
			for range max(0, m.random.IntN(12)-8) {
				m.step()
			}
		}
	}
	return m.log.Next(m.now)
}

// write lets the writer do its next operation, and reports whether there was one.
func (m *model) write() bool {
	m.now += int64(m.random.IntN(3e6))
	op, ok := m.next()
	if !ok {
		return false
	}
	err := op.Do(m.disk)
	m.now += int64(m.random.IntN(1e6))
	m.log.Finish(op, m.now, err)
	return true
}

// lastOps returns the operations that a crash interrupts. Sometimes they overlap: see Log.overlap.
func (m *model) lastOps() []Op {
	op, ok := m.next()
	if !ok {
		return nil
	}
	ops, flight := []Op{op}, []write{m.log.write}
	for ok = op.data != nil && m.log.write.againAt == 0 && m.random.IntN(4) > 0; ok; {
		m.step()
		if flight, ok = m.log.overlap(flight); ok {
			ops = append(ops, m.log.op)
		}
	}
	return ops
}

// crash ends the acceptor, perhaps during operations of the writer, and starts it again.
func (m *model) crash() {
	for range m.random.IntN(8) {
		m.step()
	}
	for _, op := range m.lastOps() {
		if m.random.IntN(4) > 1 {
			m.disk.crash(&op, m.random)
		} else {
			_ = op.Do(m.disk) // but nobody is told
		}
	}
	r, err := Recover(m.disk, m.cfg)
	if err != nil {
		m.t.Fatal(err)
	}
	if r.Torn() != "" {
		m.torn++
		if r.torn.confirmed > r.newest().sequence {
			m.t.Errorf("group %d is torn, behind %d", r.torn.sequence, r.newest().sequence)
		}
	}
	if r.cutIntact {
		m.cut++
	}
	found := state{r.State(), map[paxos.Instance]paxos.Record{}}
	err = r.Replay(func(r *paxos.Record) error {
		if r.Instance >= found.Low+modelWindow {
			m.t.Errorf("instance %d, the low watermark is %d", r.Instance, found.Low)
		}
		if _, ok := found.held[r.Instance]; !ok && r.Kind == outbox.RecordAgain {
			m.t.Errorf("%v, and no value before it", r)
		}
		if kept := *r; r.Kind != outbox.RecordMembers {
			kept.Data = bytes.Clone(r.Data)
			found.apply(&kept)
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	m.check(&found)
	m.recoveries++
	if r.lastRecords() < m.log.Newest() {
		m.t.Errorf("the log ends at group %d, and %d was on disk", r.lastRecords(), m.log.Newest())
	}
	m.log = r.Log()
	m.state = found
	m.start = found.clone()
	m.history = nil
	m.rewrite = nil
	m.running = false
	m.told = found.Low
	if m.learner != nil {
		m.learner.restart(r)
	}
}

// check compares what a recovery found with what was appended up to some record that is not before
// Written.
func (m *model) check(found *state) {
	written, want := m.log.Written(), m.start.clone()
	for i := 0; ; i++ {
		if (i == len(m.history) || m.history[i].end > written) && found.equal(&want) {
			if found.Low >= want.Low && found.Low <= m.state.Low && m.knows(found, i) {
				return
			}
		}
		if i == len(m.history) {
			m.t.Fatalf("recovered %+v, not a state of the acceptor after position %d: %+v",
				found, written, want)
		}
		want.apply(&m.history[i].Record)
		want.Low = m.history[i].low
	}
}

// knows reports whether a recovery that found the first n records found a membership that fits: not
// an older one, nor one that is older than the low watermark (PROTOCOL.md, M3).
func (m *model) knows(found *state, n int) bool {
	had := m.start.clone()
	for i := 0; ; i++ {
		isNext := i < len(m.history) && m.history[i].Kind == outbox.RecordMembers
		if (isNext || i == len(m.history)) && i >= n && had.Seat == found.Seat &&
			had.Identity == found.Identity && had.Members == found.Members &&
			(!isNext || found.Low <= m.history[i].was) {
			return true
		}
		if i == len(m.history) {
			return false
		}
		had.apply(&m.history[i].Record)
	}
}

// Whenever the power fails, a recovery finds all that was written, and no more than was appended.
// In most runs the log changes to version 2, and a learner shares it.
func TestCrashes(t *testing.T) {
	total := model{}
	for seed := range uint64(40) {
		m := newModel(t, seed)
		m.stalls, m.disk.copies = true, seed%2 == 0
		if seed%4 > 0 {
			m.learner = &learnerModel{m: m, chosen: map[paxos.Instance][]byte{}}
		}
		for range 40 {
			pace := m.random.IntN(4) // steps and writes: who is ahead
			for range m.random.IntN(100) {
				m.disk.full = m.random.IntN(10) < pace
				for range m.random.IntN(4) {
					m.step()
				}
				for range m.random.IntN(pace + 2) {
					m.write()
				}
			}
			m.crash()
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		total.recoveries += m.recoveries
		total.torn += m.torn
		total.cut += m.cut
		total.rewrites += m.rewrites
	}
	t.Logf("%d recoveries, %d torn, %d rewrites", total.recoveries, total.torn, total.rewrites)
	if total.cut < 10 {
		t.Errorf("only %d recoveries found an intact group behind a torn one", total.cut)
	}
}
