package session

import "wirepaxos/paxos/internal/core/wire"

// A full table evicts a session for a new one. Below wire.LevelEviction it has no clock, all its
// sessions are ordinary, and only further instances make one expire. PROTOCOL.md, "Expiry".

// class orders sessions for eviction: the lowest goes first.
type class int8

const (
	orphaned class = iota - 1 // its node has started again since its last use
	ordinary
	pinned // a replica's own: time does not end it, since the replica's next command would fail
)

// In a checkpoint, a session's class and the second of its last use share 32 bits.
const (
	secondBits = 30
	secondMask = 1<<secondBits - 1
)

func secondOf(now wire.Time) uint32 { return uint32(now/1e9) & secondMask }

// SetTime gives the table the replicated clock. Call it from wire.LevelEviction on, whenever the
// clock has moved or the table was loaded.
func (t *Table) SetTime(now wire.Time) { t.timed, t.second = true, secondOf(now) }

// Upgrade begins wire.LevelEviction. Earlier uses have no time, so all count as made now.
func (t *Table) Upgrade(now wire.Time) {
	t.SetTime(now)
	for _, at := range t.order {
		s := &t.pool[at]
		s.second, s.class = t.second, t.classInUse(s)
	}
}

func (t *Table) classInUse(s *session) class {
	if t.timed && wire.NamesStart(s.token) && wire.SubmitsCommands(s.client) {
		return pinned
	}
	return ordinary
}

// use records a use of a session in instance i.
func (t *Table) use(s *session, i wire.Instance) {
	s.last, s.second = i, t.second
	if s.class == orphaned {
		t.classify(s)
	}
}

// classify sets the class of a session that has a new token, or is no orphan after all.
func (t *Table) classify(s *session) {
	t.setClass(s, t.classInUse(s))
	if start := &t.starts[s.client.Node()]; wire.NamesStart(s.token) && s.token != *start {
		*start = 0
	}
}

func (t *Table) setClass(s *session, c class) {
	s.class = c
	if c < s.keyClass { // oldest notices only a rise
		s.keyClass = c
		t.up(int(s.heapIndex))
	}
}

// orphan marks the sessions of a node that name another start than a token does.
func (t *Table) orphan(node wire.NodeID, token uint64) {
	if !t.timed || !wire.NamesStart(token) || t.starts[node] == token {
		return
	}
	t.starts[node] = token
	for _, at := range t.order { // setClass moves only entries that were visited
		s := &t.pool[at]
		if s.client.Node() == node && wire.NamesStart(s.token) && s.token != token {
			t.setClass(s, orphaned)
		}
	}
}

// makeRoom reports whether another session fits. In a full table it evicts one that has expired.
func (t *Table) makeRoom(i wire.Instance) bool {
	if !t.hasRoom(i, t.second) {
		return false
	}
	if t.Len == len(t.pool) {
		t.remove(t.oldest())
	}
	return true
}

func (t *Table) hasRoom(i wire.Instance, second uint32) bool {
	if t.Len < len(t.pool) {
		return true
	}
	s := t.oldest()
	isInactive := t.timed && s.class == ordinary &&
		(second-s.second)&secondMask > wire.SessionActiveSeconds
	return s.class == orphaned || i >= s.last+t.idle || isInactive
}

// Refuses reports whether a node without sessions would get none in instance i, at a time of the
// replicated clock.
func (t *Table) Refuses(i wire.Instance, now wire.Time) bool {
	return t.Opened == maxGeneration || !t.hasRoom(i, secondOf(now))
}
