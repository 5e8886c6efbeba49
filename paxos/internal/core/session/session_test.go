package session

import (
	"bytes"
	"math/rand"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// sessionModel does what sessions promise in the simplest way: it remembers every value for ever.
type sessionModel struct {
	room   int
	idle   wire.Instance
	opened uint32
	live   map[wire.ClientID]*modelSession
}

type modelSession struct {
	generation uint32
	token      uint64
	last       wire.Instance
	below      uint64 // the highest oldest that its client named
	delivered  map[uint64]bool
}

func newSessionModel(room int, idle wire.Instance) *sessionModel {
	return &sessionModel{room: room, idle: idle, live: map[wire.ClientID]*modelSession{}}
}

func (m *sessionModel) value(v *wire.Value, i wire.Instance) (bool, wire.Status) {
	s := m.live[v.Client]
	if s == nil || v.Generation > s.generation {
		return false, wire.StatusUnknown
	}
	if v.Generation < s.generation {
		return false, wire.StatusFenced
	}
	s.last, s.below = i, max(s.below, v.Oldest)
	if v.Sequence < s.below {
		return false, wire.StatusOld
	}
	if s.delivered[v.Sequence] {
		return false, wire.StatusDelivered
	}
	s.delivered[v.Sequence] = true
	return true, wire.StatusDelivered
}

func (m *sessionModel) change(v *wire.Value, i wire.Instance) Answer {
	if v.Kind == wire.ValueOpen {
		return m.open(v, i)
	}
	return m.close(v)
}

func (m *sessionModel) open(v *wire.Value, i wire.Instance) Answer {
	token := le.Uint64(v.Data)
	s := m.live[v.Client]
	a := Answer{Token: token}
	switch {
	case s != nil && s.token == token:
	case s != nil && s.generation != v.Generation:
		a.Status, a.Generation = wire.StatusTaken, s.generation
		return a
	case s == nil && v.Generation != 0:
		a.Status = wire.StatusUnknown
		return a
	case s == nil && !m.makeRoom(i):
		a.Status = wire.StatusNoRoom
		return a
	default:
		if s == nil {
			s = &modelSession{below: 1, delivered: map[uint64]bool{}}
			m.live[v.Client] = s
		}
		m.opened++
		s.token = token
		s.generation = m.opened
		a.Fresh = true
	}
	s.last = i
	a.Status = wire.StatusOpened
	a.Generation = s.generation
	a.Next = 1
	for q := range s.delivered {
		a.Next = max(a.Next, q+1)
	}
	return a
}

func (m *sessionModel) makeRoom(i wire.Instance) bool {
	if len(m.live) < m.room {
		return true
	}
	var oldest wire.ClientID
	var least *modelSession
	for c, s := range m.live {
		winsTie := least != nil && s.last == least.last && c < oldest
		if least == nil || s.last < least.last || winsTie {
			oldest, least = c, s
		}
	}
	if i < least.last+m.idle {
		return false
	}
	delete(m.live, oldest)
	return true
}

func (m *sessionModel) close(v *wire.Value) Answer {
	a := Answer{Status: wire.StatusClosed, Generation: v.Generation}
	s := m.live[v.Client]
	switch {
	case s == nil || v.Generation > s.generation:
		a.Status = wire.StatusUnknown
	case v.Generation < s.generation:
		a.Status = wire.StatusFenced
	default:
		delete(m.live, v.Client)
	}
	return a
}

// walk generates the values, opens and closes of clients on a network that delays and duplicates.
type walk struct {
	rng     *rand.Rand
	clients int
	sent    []wire.Value
	known   map[wire.ClientID]uint32 // the latest generation of each client
	highest map[wire.ClientID]uint64
}

func (w *walk) next(i wire.Instance) wire.Value {
	if len(w.sent) > 0 && w.rng.Intn(3) == 0 {
		return w.sent[w.rng.Intn(len(w.sent))] // a copy of anything that was ever sent
	}
	c := wire.ClientID(1+w.rng.Intn(w.clients)) * 0x8000000001
	v := wire.Value{Client: c, Generation: w.known[c], Node: 50}
	switch n := w.rng.Intn(20); {
	case n < 3:
		if w.rng.Intn(3) == 0 {
			v.Generation = uint32(w.rng.Intn(int(w.known[c]) + 2))
		}
		v.Kind, v.Data = wire.ValueOpen, le.AppendUint64(nil, uint64(w.rng.Intn(40)))
	case n == 3:
		v.Kind, v.Generation = wire.ValueClose, max(1, v.Generation)
	default:
		v.Generation = max(1, v.Generation)
		if w.rng.Intn(50) == 0 {
			v.Generation++ // nobody has it yet, or another client
		}
		v.Oldest = 1 + w.highest[c] - min(w.highest[c], uint64(w.rng.Intn(25)))
		if w.rng.Intn(2000) == 0 {
			v.Oldest += 5 * wire.SessionSpan
		}
		v.Sequence = v.Oldest + uint64(w.rng.Intn(20))
		if w.rng.Intn(30) == 0 {
			v.Sequence = v.Oldest + wire.SessionSpan - 1
		}
		w.highest[c] = max(w.highest[c], v.Sequence)
	}
	w.sent = append(w.sent, v)
	if len(w.sent) > 2000 {
		w.sent = w.sent[1000:]
	}
	return v
}

// learn takes an answer as a client does: it goes on in the generation that the answer names.
func (w *walk) learn(v *wire.Value, a Answer) {
	wasForgotten := v.Kind == wire.ValueOpen && a.Status == wire.StatusUnknown
	if a.Status == wire.StatusOpened || a.Status == wire.StatusTaken || wasForgotten {
		w.known[v.Client] = a.Generation
	}
}

// The session table answers random opens, values, closes and late copies like the model. So does a
// second table that is loaded from checkpoints of the first now and then.
func TestSessionsMatchModel(t *testing.T) {
	for seed := range int64(6) {
		const room = 12
		idle := wire.Instance(1) << (2 * seed)
		w := &walk{rng: rand.New(rand.NewSource(seed)), clients: room + 1 + int(seed)*3,
			known: map[wire.ClientID]uint32{}, highest: map[wire.ClientID]uint64{}}
		model := newSessionModel(room, idle)
		a := NewTable(room, idle)
		b := NewTable(room, idle)
		saved := make([]byte, room*EntrySize)
		statuses := map[wire.Status]int{}
		for n := range wire.Instance(40_000) {
			i := n / 3 // a few in each batch
			if n%1000 == 500 {
				b.Reset(0)
				b.Opened = a.Opened
				if !b.Load(saved[:a.Save(saved)]) {
					t.Fatal("the checkpoint cannot be loaded")
				}
			}
			v := w.next(i)
			if v.Kind == wire.ValueData {
				fresh, status := a.Apply(&v, i)
				wantFresh, want := model.value(&v, i)
				otherFresh, other := b.Apply(&v, i)
				if fresh != wantFresh || status != want || otherFresh != wantFresh ||
					other != want {
					t.Fatalf("seed %d, instance %d, %+v: %v %v, the copy %v %v, want %v %v", seed,
						i, v, fresh, status, otherFresh, other, wantFresh, want)
				}
				statuses[status]++
				continue
			}
			want := model.change(&v, i)
			got, other := a.Change(&v, i), b.Change(&v, i)
			if got != want || other != want {
				t.Fatalf("seed %d, instance %d, %+v: %+v, the copy %+v, want %+v", seed, i, v,
					got, other, want)
			}
			w.learn(&v, got)
			statuses[got.Status]++
		}
		if a.Len != len(model.live) || a.Opened != model.opened {
			t.Errorf("seed %d: %d sessions and %d generations, want %d and %d", seed, a.Len,
				a.Opened, len(model.live), model.opened)
		}
		for s := range wire.NumStatuses {
			if statuses[s] == 0 && s != wire.StatusOutOfWindow &&
				(s != wire.StatusNoRoom || seed > 2) {
				t.Errorf("seed %d: no answer was %v", seed, s)
			}
		}
	}
}

// No sequence of a generation is delivered twice, and no value of an earlier generation after one
// of a later, whatever is chosen again.
func TestNoSequenceTwiceInAGeneration(t *testing.T) {
	w := &walk{rng: rand.New(rand.NewSource(7)), clients: 6, known: map[wire.ClientID]uint32{},
		highest: map[wire.ClientID]uint64{}}
	table := NewTable(4, 30)
	type name struct {
		client     wire.ClientID
		generation uint32
		sequence   uint64
	}
	delivered, latest := map[name]bool{}, map[wire.ClientID]uint32{}
	for i := range wire.Instance(200_000) {
		v := w.next(i)
		if v.Kind != wire.ValueData {
			w.learn(&v, table.Change(&v, i))
			continue
		}
		fresh, _ := table.Apply(&v, i)
		n := name{v.Client, v.Generation, v.Sequence}
		if fresh && (delivered[n] || v.Generation < latest[v.Client]) {
			t.Fatalf("instance %d delivers %+v; generation %d was seen", i, v, latest[v.Client])
		}
		if fresh {
			delivered[n], latest[v.Client] = true, v.Generation
		}
	}
	if len(delivered) < 5_000 {
		t.Errorf("%d values delivered only", len(delivered))
	}
}

// After the last generation no session is opened any more. Generations are never given again.
func TestGenerationsDoNotWrap(t *testing.T) {
	table := NewTable(4, 8)
	table.Opened = maxGeneration - 1
	open := func(c wire.ClientID, expected uint32, token uint64) Answer {
		return table.Change(&wire.Value{Client: c, Generation: expected, Kind: wire.ValueOpen,
			Data: le.AppendUint64(nil, token)}, 1)
	}
	if a := open(1, 0, 1); a.Status != wire.StatusOpened || a.Generation != maxGeneration {
		t.Errorf("the last generation: %+v", a)
	}
	if a := open(2, 0, 2); a.Status != wire.StatusNoRoom {
		t.Errorf("one more: %+v", a)
	}
	if a := open(1, maxGeneration, 2); a.Status != wire.StatusNoRoom {
		t.Errorf("one more of a session that is there: %+v", a)
	}
	if a := open(1, maxGeneration, 1); a.Status != wire.StatusOpened || a.Fresh {
		t.Errorf("the same attempt: %+v", a)
	}
}

// load refuses sessions that no table can have.
func TestInvalidSessionsAreNotLoaded(t *testing.T) {
	full := NewTable(2, 8)
	for c := range wire.ClientID(2) {
		full.Change(&wire.Value{Client: 8 + c, Kind: wire.ValueOpen,
			Data: make([]byte, wire.TokenSize)}, 1)
	}
	second := EntrySize
	good := make([]byte, 2*second)
	full.Save(good)
	for _, c := range []struct {
		name  string
		room  int
		spoil func(b []byte)
	}{
		{"a client twice", 8, func(b []byte) { copy(b[second:], b[:8]) }},
		{"a base of 0", 8, func(b []byte) { le.PutUint64(b[16:], 0) }},
		{"a base too high", 8, func(b []byte) { le.PutUint64(b[16:], wire.MaxSequence+1) }},
		{"an instance too high", 8,
			func(b []byte) { le.PutUint64(b[24:], uint64(wire.MaxInstance)+1) }},
		{"no generation", 8, func(b []byte) { le.PutUint32(b[32:], 0) }},
		{"a generation never given", 8, func(b []byte) { le.PutUint32(b[32:], 3) }},
		{"more than there is room for", 1, func([]byte) {}},
	} {
		table := NewTable(c.room, 8)
		table.Opened = 2
		b := bytes.Clone(good)
		c.spoil(b)
		if table.Load(b) {
			t.Errorf("%s: loaded", c.name)
		}
	}
	table := NewTable(8, 8)
	table.Opened = 2
	if !table.Load(good) || table.Len != 2 {
		t.Error("valid sessions were not loaded")
	}
}
