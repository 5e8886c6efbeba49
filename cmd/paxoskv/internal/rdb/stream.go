package rdb

import (
	"encoding/binary"
	"slices"
	"strconv"
)

// A stream is nodes, its counters, and its groups. A node is an id and a listpack:
//
//	head:  entries, deleted entries, n, n names of fields, 0
//	entry: flags, the two differences to the node's id, [m], fields, how many elements these were
//
// The fields of an entry are m names and values in turn, or only values if it has sameFields.
const (
	isDeleted  = 1
	sameFields = 2
)

const (
	malformedStream = "a stream is malformed"
	malformedGroup  = "a consumer group is malformed"
	noConsumer      = -1
)

func (d *decoder) id() ID { return ID{d.number(), d.number()} }

func rawID(b []byte) ID { return ID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])} }

func (d *decoder) stream(form byte) *Stream {
	s := &Stream{}
	d.repeat(func() {
		if base := d.bytes(); d.expect(len(base) == 16, malformedStream) {
			n := node{d, d.listpack(nil)}
			n.read(s, rawID(base))
		}
	})
	length := d.number()
	s.Last, s.Added = d.id(), length
	if form >= formStream2 {
		d.id() // of the first entry
		s.MaxDeleted, s.Added = d.id(), d.number()
	}
	// The counters are not checked: clients can set them, and make them overflow.
	d.expect(length == uint64(len(s.Entries)) && s.top().Compare(s.Last) <= 0, malformedStream)
	names := map[string]bool{}
	d.repeat(func() {
		d.spend(groupBytes)
		g := d.group(form)
		d.expect(!names[g.Name], malformedGroup)
		s.Groups, names[g.Name] = append(s.Groups, g), true
	})
	if form >= formStream4 {
		d.producers()
	}
	return s
}

// groupBytes is about what an empty group takes in a store.
const groupBytes = 600

// top returns the id of the last entry, or 0-0.
func (s *Stream) top() ID {
	if len(s.Entries) == 0 {
		return ID{}
	}
	return s.Entries[len(s.Entries)-1].ID
}

// node has the elements of a node that were not read yet.
type node struct {
	d    *decoder
	rest []string
}

func (n *node) take(count int64) (taken []string) {
	if n.d.expect(0 <= count && count <= int64(len(n.rest)), malformedStream) {
		taken, n.rest = n.rest[:count:count], n.rest[count:]
	}
	return taken
}

func (n *node) integer() int64 {
	taken := n.take(1)
	if taken == nil {
		return 0
	}
	i, err := strconv.ParseInt(taken[0], 10, 64)
	n.d.expect(err == nil, malformedStream)
	return i
}

// read appends the node's entries to a stream.
func (n *node) read(s *Stream, base ID) {
	alive, _ := n.integer(), n.integer()
	names := n.take(n.integer())
	n.d.expect(n.integer() == 0, malformedStream)
	for len(n.rest) > 0 && n.d.ok() {
		flags := n.integer()
		e := Entry{ID: ID{base.Ms + uint64(n.integer()), base.Seq + uint64(n.integer())}}
		if flags&sameFields == 0 {
			e.Fields = n.take(2 * n.integer())
		} else {
			e.Fields = make([]string, 0, 2*len(names))
			for i, value := range n.take(int64(len(names))) {
				n.d.spend(uint64(len(names[i]))) // the entry may get its own copy
				e.Fields = append(e.Fields, names[i], value)
			}
		}
		n.integer()
		if flags&isDeleted == 0 {
			n.d.expect(len(e.Fields) > 0 && s.top().Compare(e.ID) < 0, malformedStream)
			s.Entries, alive = append(s.Entries, e), alive-1
		}
	}
	n.d.expect(alive == 0, malformedStream)
}

func (d *decoder) group(form byte) Group {
	g := Group{Name: d.text(), Last: d.id(), Read: -1}
	if form >= formStream2 {
		g.Read = int64(d.number())
	}
	d.repeat(func() {
		p := Pending{rawID(d.fixed(16)), noConsumer, d.int64(), d.number()}
		last := len(g.Pending) - 1
		d.expect(last < 0 || g.Pending[last].ID.Compare(p.ID) < 0, malformedGroup)
		g.Pending = append(g.Pending, p)
	})
	names, unowned := map[string]bool{}, len(g.Pending)
	own := func(consumer int) {
		i, found := slices.BinarySearchFunc(g.Pending, rawID(d.fixed(16)),
			func(p Pending, id ID) int { return p.ID.Compare(id) })
		if d.expect(found && g.Pending[i].Consumer == noConsumer, malformedGroup) {
			g.Pending[i].Consumer, unowned = consumer, unowned-1
		}
	}
	d.repeat(func() {
		c := Consumer{d.text(), d.int64()}
		if form >= formStream3 {
			d.int64() // when it last got an entry
		}
		d.expect(!names[c.Name], malformedGroup)
		d.repeat(func() { own(len(g.Consumers)) })
		g.Consumers, names[c.Name] = append(g.Consumers, c), true
	})
	if form >= formStream5 {
		d.repeat(func() {
			own(noConsumer)
			d.unsupported = "entries of streams that XNACK has given back"
		})
	}
	d.expect(unowned == 0, malformedGroup)
	return g
}

// producers skips the state of XADD IDMP: two settings, IDs, and two counters.
func (d *decoder) producers() {
	d.number()
	d.number()
	d.repeat(func() {
		d.bytes()
		d.repeat(func() {
			d.bytes()
			d.id()
			d.unsupported = "idempotent producers of streams"
		})
	})
	d.number()
	d.number()
}

// Disputed returns an entry that only some versions of Redis can read, however it is written: one
// with a field of 16,378 or 2,097,146 bytes. It is written as Redis 7.0 does.
//
// No listpack suits both kinds of readers. Redis 7.0 expects a length of one more byte after such a
// field, and checks that its last byte is 0xff. For Redis 8.8 that byte ends the listpack.
func (s *Stream) Disputed() (id ID, found bool) {
	for _, e := range s.Entries {
		if slices.ContainsFunc(e.Fields, func(f string) bool { return isDisputed(5 + len(f)) }) {
			return e.ID, true
		}
	}
	return ID{}, false
}

// Node limits, as in Redis's defaults.
const (
	nodeEntries = 100
	nodeBytes   = 4096
)

// nodes yields the entries of each node. A slice is valid until the next one.
func (s *Stream) nodes(yield func([]Entry) bool) {
	entries := s.Source
	if entries == nil {
		entries = slices.Values(s.Entries)
	}
	var node []Entry
	size := 0
	for e := range entries {
		if len(node) == nodeEntries || size >= nodeBytes {
			if !yield(node) {
				return
			}
			node, size = node[:0], 0
		}
		node = append(node, e)
		for _, field := range e.Fields {
			size += len(field) + 2
		}
	}
	if len(node) > 0 {
		yield(node)
	}
}

func (w encoder) id(id ID) {
	w.number(id.Ms)
	w.number(id.Seq)
}

func (w encoder) rawID(id ID) {
	w.put(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(w.budget(), id.Ms), id.Seq))
}

func (w encoder) stream(s *Stream) {
	var first ID
	nodes, length := 0, 0
	for entries := range s.nodes {
		if nodes == 0 {
			first = entries[0].ID
		}
		nodes++
		length += len(entries)
	}
	w.count(nodes)
	for entries := range s.nodes {
		w.count(16)
		w.rawID(entries[0].ID)
		w.bytes(packNode(entries))
	}
	w.count(length)
	w.id(s.Last)
	w.id(first)
	w.id(s.MaxDeleted)
	w.number(s.Added)
	w.count(len(s.Groups))
	for i := range s.Groups {
		w.group(&s.Groups[i])
	}
}

func packNode(entries []Entry) []byte {
	var p packer
	first := entries[0]
	p.integer(int64(len(entries)))
	p.integer(0)
	p.integer(int64(len(first.Fields) / 2))
	for i := 0; i < len(first.Fields); i += 2 {
		p.text(first.Fields[i])
	}
	p.integer(0)
	for _, e := range entries {
		before, same := p.count, len(e.Fields) == len(first.Fields)
		for i := 0; same && i < len(e.Fields); i += 2 {
			same = e.Fields[i] == first.Fields[i]
		}
		flags, from, step := int64(0), 0, 1
		if same {
			flags, from, step = sameFields, 1, 2
		}
		p.integer(flags)
		p.integer(int64(e.ID.Ms - first.ID.Ms))
		p.integer(int64(e.ID.Seq - first.ID.Seq))
		if !same {
			p.integer(int64(len(e.Fields) / 2))
		}
		for i := from; i < len(e.Fields); i += step {
			p.text(e.Fields[i])
		}
		p.integer(int64(p.count - before))
	}
	return p.pack()
}

func (w encoder) group(g *Group) {
	w.text(g.Name)
	w.id(g.Last)
	w.number(uint64(g.Read))
	w.count(len(g.Pending))
	owned := make([][]ID, len(g.Consumers))
	for _, p := range g.Pending {
		w.rawID(p.ID)
		w.int64(p.Delivered)
		w.number(p.Deliveries)
		owned[p.Consumer] = append(owned[p.Consumer], p.ID)
	}
	w.count(len(g.Consumers))
	for i, c := range g.Consumers {
		w.text(c.Name)
		w.int64(c.Seen)
		w.count(len(owned[i]))
		for _, id := range owned[i] {
			w.rawID(id)
		}
	}
}
