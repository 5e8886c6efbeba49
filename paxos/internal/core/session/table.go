package session

import (
	"math/bits"

	"wirepaxos/paxos/internal/core/wire"
)

// Table holds the client sessions: a pool of entries, a hash index by client, and a heap by last
// use. Its decisions never depend on where an entry is stored, because a table that was loaded from
// a checkpoint has another layout and must decide alike.
type Table struct {
	pool   []session
	free   []int32 // unused indexes of pool
	index  []int32 // linear probing; index in pool plus one, or 0 if free
	order  []int32 // heap of pool indexes by keyClass, key and client
	Len    int
	Opened uint32 // the latest generation issued
	idle   wire.Instance

	hadCommands bool // a session for commands was inserted since Reset

	timed  bool   // wire.LevelEviction is in force
	second uint32 // of the replicated clock; 0 unless timed

	// starts has, by node, a token for which orphan would find nothing, or 0. It only saves time.
	starts [wire.MaxNodes]uint64
}

// EntrySize is the length of a session in a checkpoint: client u64, token u64, base u64, last u64,
// generation u32, second and class u32, bits.
const EntrySize = 40 + wire.SessionSpan/8

// NewTable allocates a table of n sessions. One that is unused for idle instances may be replaced.
func NewTable(n int, idle wire.Instance) Table {
	t := Table{
		pool: make([]session, n), free: make([]int32, 0, n), index: make([]int32, indexSize(n)),
		order: make([]int32, 0, n), idle: idle,
	}
	t.Reset(0)
	return t
}

// indexSize returns the lowest power of two that is at least 2n.
func indexSize(n int) int { return 1 << bits.Len(uint(2*n-1)) }

// Reset removes all sessions, and sets the latest generation issued.
func (t *Table) Reset(opened uint32) {
	clear(t.index)
	t.order, t.free = t.order[:0], t.free[:0]
	for at := range t.pool { // insert initializes an entry: unused ones take no resident memory
		t.free = append(t.free, int32(len(t.pool)-1-at))
	}
	clear(t.starts[:])
	t.Len = 0
	t.Opened = opened
	t.hadCommands = false
	t.timed = false
	t.second = 0
}

// home returns the bucket at which the search for a client begins.
func (t *Table) home(c wire.ClientID) int {
	return int(uint64(c)*0x9e3779b97f4a7c15>>32) & (len(t.index) - 1)
}

// find returns the bucket of a client's session, or the free bucket where it belongs.
func (t *Table) find(c wire.ClientID) int {
	at := t.home(c)
	for t.index[at] != 0 && t.pool[t.index[at]-1].client != c {
		at = (at + 1) & (len(t.index) - 1)
	}
	return at
}

// Of returns a client's session, or nil.
func (t *Table) Of(c wire.ClientID) *session {
	if at := t.index[t.find(c)]; at != 0 {
		return &t.pool[at-1]
	}
	return nil
}

// HadCommands reports whether the table has held a session for commands since it was loaded.
func (t *Table) HadCommands() bool { return t.hadCommands }

// insert adds a session that is last used by instance i. The client has none, and there is room.
// The caller sets its generation.
func (t *Table) insert(c wire.ClientID, i wire.Instance) *session {
	at := t.free[len(t.free)-1]
	t.free = t.free[:len(t.free)-1]
	t.index[t.find(c)] = at + 1
	s := &t.pool[at]
	*s = session{client: c, base: 1, last: i, key: i, heapIndex: int32(t.Len)}
	t.Len++
	t.hadCommands = t.hadCommands || wire.SubmitsCommands(c)
	t.order = append(t.order, at)
	t.up(t.Len - 1)
	return s
}

// remove removes a session. It also moves entries of the index that a search would no longer reach.
func (t *Table) remove(s *session) {
	at := t.find(s.client)
	t.free = append(t.free, t.index[at]-1)
	t.index[at] = 0
	mask := len(t.index) - 1
	for next := (at + 1) & mask; t.index[next] != 0; next = (next + 1) & mask {
		home := t.home(t.pool[t.index[next]-1].client)
		if (next-home)&mask >= (next-at)&mask {
			t.index[at], t.index[next] = t.index[next], 0
			at = next
		}
	}
	t.Len--
	place := int(s.heapIndex)
	t.swap(place, t.Len)
	t.order = t.order[:t.Len]
	if place < t.Len {
		t.up(place)
		t.down(place)
	}
}

// oldest returns the least recently used session of the lowest class; ties go to the lowest id.
//
// The heap is updated lazily, so that values cost nothing here. The top is re-sorted until its key
// equals its last use. No key is above its last use, so that session is the oldest.
func (t *Table) oldest() *session {
	for {
		s := &t.pool[t.order[0]]
		if s.key == s.last && s.keyClass == s.class {
			return s
		}
		s.key, s.keyClass = s.last, s.class
		t.down(0)
	}
}

func (t *Table) before(a, b int) bool {
	x, y := &t.pool[t.order[a]], &t.pool[t.order[b]]
	if x.keyClass != y.keyClass {
		return x.keyClass < y.keyClass
	}
	if x.key != y.key {
		return x.key < y.key
	}
	return x.client < y.client
}

func (t *Table) swap(a, b int) {
	t.order[a], t.order[b] = t.order[b], t.order[a]
	t.pool[t.order[a]].heapIndex, t.pool[t.order[b]].heapIndex = int32(a), int32(b)
}

func (t *Table) up(at int) {
	for at > 0 && t.before(at, (at-1)/2) {
		t.swap(at, (at-1)/2)
		at = (at - 1) / 2
	}
}

func (t *Table) down(at int) {
	for {
		minimum := at
		for child := 2*at + 1; child <= 2*at+2 && child < t.Len; child++ {
			if t.before(child, minimum) {
				minimum = child
			}
		}
		if minimum == at {
			return
		}
		t.swap(at, minimum)
		at = minimum
	}
}

// Save writes all sessions to b, which has room for them, and returns their length.
func (t *Table) Save(b []byte) int {
	n := 0
	for _, at := range t.order {
		s := &t.pool[at]
		e := b[n : n+EntrySize]
		wire.Put3(e, uint64(s.client), s.token, s.base)
		le.PutUint64(e[24:], uint64(s.last))
		wire.PutPair(e[32:], s.generation, s.second|uint32(s.class)<<secondBits)
		for w, word := range s.bits {
			le.PutUint64(e[40+8*w:], word)
		}
		n += EntrySize
	}
	return n
}

// Load adds the sessions of a checkpoint after Reset. It reports false if one is invalid or the
// table is full.
func (t *Table) Load(b []byte) bool {
	for ; len(b) >= EntrySize; b = b[EntrySize:] {
		client := wire.ClientID(le.Uint64(b))
		base := le.Uint64(b[16:])
		last := wire.Instance(le.Uint64(b[24:]))
		generation, use := le.Uint32(b[32:]), le.Uint32(b[36:])
		c := class(int32(use) >> secondBits)
		if t.Len == len(t.pool) || t.Of(client) != nil || base == 0 || base > wire.MaxSequence ||
			last > wire.MaxInstance {
			return false
		}
		if generation == 0 || generation > t.Opened || c < orphaned {
			return false
		}
		s := t.insert(client, last)
		s.token = le.Uint64(b[8:])
		s.base = base
		s.generation = generation
		s.second = use & secondMask
		t.setClass(s, c)
		for w := range s.bits {
			s.bits[w] = le.Uint64(b[40+8*w:])
		}
	}
	return true
}

// Contradicts reports whether a later table differs in a session that was last used below next.
func (t *Table) Contradicts(later *Table, next wire.Instance) bool {
	for _, at := range later.order {
		s := &later.pool[at]
		if s.last < next && !s.equals(t.Of(s.client)) {
			return true
		}
	}
	return false
}

// Expects reports whether a value can still be delivered.
func (t *Table) Expects(client wire.ClientID, generation uint32, sequence uint64) bool {
	s := t.Of(client)
	return s != nil && s.generation == generation && s.expects(sequence)
}
