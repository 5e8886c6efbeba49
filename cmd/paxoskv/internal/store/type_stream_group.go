package store

import "github.com/tidwall/btree"

// group is a consumer group. It delivers each entry to one consumer, and keeps it pending until it
// is acknowledged. Only a group returned by addGroup or editGroup is writable.
type group struct {
	name   string
	lastID streamID // of the last entry that it has handed out
	read   int64    // entries ever added up to lastID, or unknownCount

	consumers *btree.BTreeG[consumer] // by name
	pending   *btree.BTreeG[pending]  // by id
	held      *btree.BTreeG[holding]  // the same, by consumer and id
	bytes     int
	owner     *groupOwner
}

const unknownCount = -1

// groupOwner marks the groups that a stream may change in place, until a copy shares them.
type groupOwner struct {
	bytes  int // of all groups of the stream
	shared bool
}

type consumer struct {
	name    string
	seen    int64 // when it last read or claimed, in milliseconds since 1970
	pending int   // how many entries it holds
}

// pending is a delivered, unacknowledged entry. It may have been deleted from the stream.
type pending struct {
	id         streamID
	consumer   string
	delivered  int64 // time of the last delivery, in Unix milliseconds
	deliveries int64
}

type holding struct {
	consumer string
	id       streamID
}

// group returns a group to be read, or nil.
func (s *stream) group(name string) *group {
	g, _ := s.groups.Get(&group{name: name})
	return g
}

// ownGroups gives the stream an unshared groupOwner.
func (s *stream) ownGroups() {
	if s.owner.shared {
		s.owner = &groupOwner{bytes: s.owner.bytes}
	}
}

// editGroup returns a group to be changed, or nil.
func (s *stream) editGroup(name string) *group {
	s.ownGroups()
	g := s.group(name)
	if g != nil && g.owner != s.owner {
		g = &group{g.name, g.lastID, g.read, g.consumers.Copy(), g.pending.Copy(), g.held.Copy(),
			g.bytes, s.owner}
		s.groups.Set(g)
	}
	return g
}

// addGroup adds a group under a name that none has.
func (s *stream) addGroup(name string, lastID streamID, read int64) *group {
	s.ownGroups()
	g := &group{name: name, lastID: lastID, read: read, owner: s.owner,
		consumers: newOrdered(func(a, b consumer) bool { return a.name < b.name }),
		pending:   newOrdered(func(a, b pending) bool { return a.id.less(b.id) }),
		held: newOrdered(func(a, b holding) bool {
			return a.consumer < b.consumer || a.consumer == b.consumer && a.id.less(b.id)
		})}
	g.grow(len(name) + 3*treeSize)
	s.groups.Set(g)
	return g
}

func (s *stream) removeGroup(g *group) {
	s.ownGroups()
	s.groups.Delete(g)
	s.owner.bytes -= g.bytes
}

func (g *group) grow(bytes int) {
	g.bytes += bytes
	g.owner.bytes += bytes
}

func (g *group) consumer(name string) (consumer, bool) {
	return g.consumers.Get(consumer{name: name})
}

// touch updates a consumer's seen time, and reports whether it had to create the consumer.
func (g *group) touch(name string, at int64) (isNew bool) {
	c, had := g.consumer(name)
	if !had {
		c.name = name
		g.grow(len(name) + itemSize)
	}
	c.seen = at
	g.consumers.Set(c)
	return !had
}

// removeConsumer removes a consumer of the group, and its pending entries.
func (g *group) removeConsumer(name string) {
	var ids []streamID
	g.eachHeld(name, streamID{}, func(p pending) bool {
		ids = append(ids, p.id)
		return true
	})
	for _, id := range ids {
		g.acknowledge(id)
	}
	g.consumers.Delete(consumer{name: name})
	g.grow(-len(name) - itemSize)
}

// setPending adds or replaces a pending entry. Its consumer must exist: see touch.
func (g *group) setPending(p pending) {
	c, _ := g.consumer(p.consumer)
	p.consumer = c.name // all share its bytes
	if old, had := g.pending.Set(p); had && old.consumer == c.name {
		return
	} else if had {
		g.unassign(old)
	}
	c.pending++
	g.consumers.Set(c)
	g.held.Set(holding{c.name, p.id})
	g.grow(2 * itemSize)
}

// acknowledge removes a pending entry, and reports whether it was there.
func (g *group) acknowledge(id streamID) bool {
	p, had := g.pending.Delete(pending{id: id})
	if had {
		g.unassign(p)
	}
	return had
}

// unassign removes a pending entry from its consumer.
func (g *group) unassign(p pending) {
	c, _ := g.consumer(p.consumer)
	c.pending--
	g.consumers.Set(c)
	g.held.Delete(holding{p.consumer, p.id})
	g.grow(-2 * itemSize)
}

// eachHeld calls fn for the pending entries of a consumer from an id on, until fn returns false.
func (g *group) eachHeld(name string, first streamID, fn func(pending) bool) {
	g.held.Ascend(holding{name, first}, func(h holding) bool {
		p, _ := g.pending.Get(pending{id: h.id})
		return h.consumer == name && fn(p)
	})
}

func (g *group) save(w *encoder) {
	w.text(g.name)
	w.id(g.lastID)
	w.number(uint64(g.read))
	w.number(uint64(g.consumers.Len()))
	g.consumers.Scan(func(c consumer) bool {
		w.text(c.name)
		w.number(uint64(c.seen))
		w.number(uint64(c.pending))
		g.eachHeld(c.name, streamID{}, func(p pending) bool {
			w.id(p.id)
			w.number(uint64(p.delivered))
			w.number(uint64(p.deliveries))
			return true
		})
		return true
	})
}

func (s *stream) loadGroup(d *decoder) {
	g := s.addGroup(string(d.bytes()), d.id(), int64(d.number()))
	for n := d.number(); n > 0 && !d.failed; n-- {
		name := string(d.bytes())
		g.touch(name, int64(d.number()))
		for n := d.number(); n > 0 && !d.failed; n-- {
			g.setPending(pending{d.id(), name, int64(d.number()), int64(d.number())})
		}
	}
}
