package check

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// sessions keeps its own table of client sessions (PROTOCOL.md, "Sessions"), from the chosen
// batches alone, and compares learners with it:
//
//	sessions  learners deliver exactly the values that the table lets pass, and answer clients as the table says
//
// The values checker asks it whether a client was refused for a reason.
type sessions struct {
	ignore
	suite  *Suite
	ledger *ledger
	size   int
	idle   paxos.Instance

	next        paxos.Instance // all below are applied
	leader      paxos.Ballot   // of the last timestamp; batches stamped by a lower ballot are void
	second      uint64         // of the replicated clock
	evicts      bool           // library level 6 is in force
	generations uint32         // given so far
	table       map[paxos.ClientID]*session
	passed      []passedValue      // by position
	statuses    map[valueID]uint16 // bit k: status k is an answer that a learner may give
	grants      map[uint32]grant   // by generation; also of sessions that ended
	histories   map[paxos.ClientID]*history
}

// session is an entry of the table.
type session struct {
	generation uint32
	token      uint64
	base       uint64 // all below are answered
	top        uint64 // above all that were delivered
	lastUse    paxos.Instance
	usedSecond uint64
	isOrphan   bool // its node has started again since its last use
	done       map[uint64]bool
}

type passedValue struct {
	id       valueID
	instance paxos.Instance
}

// grant records the holder of a generation.
type grant struct {
	client paxos.ClientID
	token  uint64
	next   uint64 // the sequence from which it goes on
	ended  bool
}

// history is what happened to the sessions of a client id.
type history struct {
	latest  uint32   // generation
	ended   uint32   // generation of the last session that expired or was closed
	refused [16]bool // by status: a session-open request was refused with it
}

func newSessions(s *Suite, c Cluster, l *ledger) *sessions {
	return &sessions{
		suite: s, ledger: l, size: c.Sessions, idle: c.SessionIdle,
		table: map[paxos.ClientID]*session{}, statuses: map[valueID]uint16{},
		grants: map[uint32]grant{}, histories: map[paxos.ClientID]*history{},
	}
}

func (c *sessions) historyOf(id paxos.ClientID) *history {
	h := c.histories[id]
	if h == nil {
		h = &history{}
		c.histories[id] = h
	}
	return h
}

// catchUp applies all batches that are chosen by now.
func (c *sessions) catchUp() {
	for {
		batch, ok := c.ledger.chosen(c.next)
		if !ok {
			return
		}
		if level, ok := riseIn(batch); ok && level.Library >= 6 && !c.evicts {
			c.evicts = true
			for _, e := range c.table {
				e.usedSecond = c.second
			}
		}
		if ms, leader, _, ok := timeIn(batch); !ok || leader >= c.leader {
			c.leader, c.second = max(c.leader, leader), max(c.second, ms/1000)
			for v, rest, ok := valueAt(batch, value{}); ok; v, rest, ok = valueAt(rest, v) {
				c.apply(&v)
			}
		}
		c.next++
	}
}

func (c *sessions) apply(v *value) {
	switch v.kind {
	case paxos.ValueData:
		id := valueID{v.client, v.generation, v.sequence}
		status, isNew := c.use(v)
		c.statuses[id] |= 1 << status
		if isNew {
			c.passed = append(c.passed, passedValue{id, c.next})
		}
	case paxos.ValueOpen:
		c.open(v)
	case paxos.ValueClose:
		if e := c.table[v.client]; e != nil && e.generation == v.generation {
			c.remove(v.client)
		}
	}
}

// use returns the status of a value, and whether it is delivered here for the first time.
func (c *sessions) use(v *value) (status paxos.Status, isNew bool) {
	e := c.table[v.client]
	switch {
	case e == nil || v.generation > e.generation:
		return paxos.StatusUnknown, false
	case v.generation < e.generation:
		return paxos.StatusFenced, false
	}
	c.touch(e)
	e.base = max(e.base, v.oldest)
	switch {
	case v.sequence < e.base:
		return paxos.StatusOld, false
	case e.done[v.sequence]:
		return paxos.StatusDelivered, false
	case v.sequence-e.base >= paxos.SessionSpan:
		return paxos.StatusOutOfWindow, false
	}
	e.done[v.sequence], e.top = true, max(e.top, v.sequence+1)
	return paxos.StatusDelivered, true
}

func (c *sessions) touch(e *session) {
	e.lastUse, e.usedSecond, e.isOrphan = c.next, c.second, false
}

func namesStart(token uint64) bool { return token>>32 == 0x74727473 }

func (c *sessions) open(v *value) {
	e, h := c.table[v.client], c.historyOf(v.client)
	if c.evicts && e == nil && v.generation == 0 && namesStart(v.token) {
		for id, o := range c.table {
			if id.Node() == v.client.Node() && namesStart(o.token) && o.token != v.token {
				o.isOrphan = true
			}
		}
	}
	switch {
	case e != nil && e.token == v.token:
		c.touch(e)
		return
	case e == nil && v.generation != 0:
		h.refused[paxos.StatusUnknown] = true
		return
	case e != nil && e.generation != v.generation:
		h.refused[paxos.StatusTaken] = true
		return
	case e == nil && !c.freeSlot():
		h.refused[paxos.StatusNoRoom] = true
		return
	case e == nil:
		e = &session{base: 1, top: 1, done: map[uint64]bool{}}
		c.table[v.client] = e
	}
	c.generations++
	e.token, e.generation = v.token, c.generations
	c.touch(e)
	e.top = max(e.top, e.base)
	h.latest = c.generations
	c.grants[c.generations] = grant{client: v.client, token: v.token, next: e.top}
}

// rank is -1 for a session of an earlier start, 1 for a replica's present one, and else 0.
func (c *sessions) rank(id paxos.ClientID) int {
	switch e := c.table[id]; {
	case e.isOrphan:
		return -1
	case c.evicts && namesStart(e.token) && uint16(id>>42) == 0xc0de:
		return 1
	}
	return 0
}

// freeSlot removes the idlest session of the lowest rank from a full table, if it has expired. It
// reports whether a slot is free.
func (c *sessions) freeSlot() bool {
	if len(c.table) < c.size {
		return true
	}
	oldest := slices.MinFunc(slices.Collect(maps.Keys(c.table)), func(a, b paxos.ClientID) int {
		return cmp.Or(c.rank(a)-c.rank(b), cmp.Compare(c.table[a].lastUse, c.table[b].lastUse),
			cmp.Compare(a, b))
	})
	e := c.table[oldest]
	timedOut := c.evicts && c.rank(oldest) == 0 && c.second > e.usedSecond+10
	if !e.isOrphan && !timedOut && c.next < e.lastUse+c.idle {
		return false
	}
	c.remove(oldest)
	return true
}

func (c *sessions) remove(id paxos.ClientID) {
	generation := c.table[id].generation
	g := c.grants[generation]
	g.ended = true
	c.grants[generation] = g
	c.historyOf(id).ended = generation
	delete(c.table, id)
}

func (c *sessions) onDelivered(a *Actor, d *paxos.Delivery) {
	c.catchUp()
	id, want := valueID{d.Client, d.Generation, d.Sequence}, "nothing yet"
	if d.Position < uint64(len(c.passed)) {
		p := c.passed[d.Position]
		if p == (passedValue{id, d.Instance}) {
			return
		}
		want = p.id.String()
	}
	c.suite.Fail("sessions",
		"%v delivered %v of instance %d at position %d; the sessions let pass %s",
		a, id, d.Instance, d.Position, want)
}

func (c *sessions) onSent(a *Actor, m *paxos.Message) {
	if a.Role != cluster.Learner {
		return
	}
	switch m.Kind {
	case wire.KindReply:
		c.catchUp()
		eachReply(m.Data, func(client paxos.ClientID, first uint64, count uint16,
			status paxos.Status, generation uint32) {
			for sequence := first; sequence < first+uint64(count); sequence++ {
				id := valueID{client, generation, sequence}
				if c.statuses[id]&(1<<status) == 0 {
					c.suite.Fail("sessions", "%v wrongly answers %q for %v", a, status, id)
				}
			}
		})
	case wire.KindSession:
		c.catchUp()
		c.checkSession(a, m)
	}
}

// checkSession checks the answer to a request to open or close a session.
func (c *sessions) checkSession(a *Actor, m *paxos.Message) {
	h := c.historyOf(m.Client)
	switch status := m.Status; status {
	case paxos.StatusOpened:
		g := c.grants[m.Generation]
		if g.client != m.Client || g.token != m.Token || m.Sequence < g.next {
			c.suite.Fail("sessions",
				"%v gives client %x generation %d with token %x from value %d on; that generation is client %x's, with token %x, from %d on",
				a, uint64(m.Client), m.Generation, m.Token, m.Sequence, uint64(g.client), g.token,
				g.next)
		}
	case paxos.StatusClosed:
		if !c.grants[m.Generation].ended {
			c.suite.Fail("sessions",
				"%v says that generation %d of client %x is closed, but it is open",
				a, m.Generation, uint64(m.Client))
		}
	case paxos.StatusFenced: // another client resumed the session that was to be closed
		if h.latest <= m.Generation {
			c.suite.Fail("sessions",
				"%v says that the session of client %x was resumed after generation %d, but it was not",
				a, uint64(m.Client), m.Generation)
		}
	default:
		if !h.refused[status&15] && (status != paxos.StatusUnknown || h.ended == 0) {
			c.suite.Fail("sessions", "%v wrongly answers %q to client %x", a, status,
				uint64(m.Client))
		}
	}
}

// justifies reports whether there is a reason to tell a client this status of a value.
func (c *sessions) justifies(o *Outcome) bool {
	c.catchUp()
	h := c.historyOf(o.Client)
	switch {
	case o.Generation == 0: // the session was never open, or only briefly
		return h.refused[o.Status&15] || o.Status == paxos.StatusUnknown && h.ended != 0 ||
			o.Status == paxos.StatusFenced && h.refused[paxos.StatusTaken]
	case o.Status == paxos.StatusFenced:
		return h.latest > o.Generation
	case o.Status == paxos.StatusUnknown: // its own session ended, or the one that replaced it
		return h.ended >= o.Generation
	}
	return false
}

// value is a value of a batch (PROTOCOL.md, "Batch").
type value struct {
	client           paxos.ClientID
	sequence, oldest uint64
	generation       uint32
	kind             paxos.ValueKind
	token            uint64 // of a session-open request
}

// valueAt decodes the first value of a batch: length u24, node u6, kind u2, generation u32, client
// u64, sequence u48, sequence less oldest u16, and the bytes. Kind 3 has only length, node and
// kind: it is the next value of the client of the value before, or a time.
func valueAt(batch []byte, before value) (v value, rest []byte, ok bool) {
	const header, short = 24, 4
	le := binary.LittleEndian
	if _, _, rest, ok := timeIn(batch); ok {
		return value{kind: paxos.ValueTime}, rest, true
	}
	if len(batch) >= short && batch[3] == 3<<6 {
		size := short + int(le.Uint32(batch)&(1<<24-1))
		if size > len(batch) {
			return v, nil, false
		}
		before.sequence++
		return before, batch[size:], true
	}
	if len(batch) < header {
		return v, nil, false
	}
	sequence, last := le.Uint64(batch[16:]), le.Uint32(batch)
	size := header + int(last&(1<<24-1))
	if size > len(batch) {
		return v, nil, false
	}
	v = value{client: paxos.ClientID(le.Uint64(batch[8:])), sequence: sequence & (1<<48 - 1),
		generation: le.Uint32(batch[4:]), kind: paxos.ValueKind(last >> 30)}
	v.oldest = v.sequence - sequence>>48
	if v.kind == paxos.ValueOpen {
		if size != header+8 {
			return v, nil, false
		}
		v.token = le.Uint64(batch[header:])
	}
	return v, batch[size:], true
}

// eachReply decodes the entries of a Reply: client u64, first sequence u64, count u16, status u16,
// generation u32.
func eachReply(data []byte, visit func(client paxos.ClientID, first uint64, count uint16,
	status paxos.Status, generation uint32)) {
	le := binary.LittleEndian
	for ; len(data) >= 24; data = data[24:] {
		visit(paxos.ClientID(le.Uint64(data)), le.Uint64(data[8:]), le.Uint16(data[16:]),
			paxos.Status(le.Uint16(data[18:])), le.Uint32(data[20:]))
	}
}
