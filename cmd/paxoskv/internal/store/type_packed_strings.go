package store

import "slices"

// Small strings are packed (slot.go), transparently to commands: call.entry returns a view of a
// packed string, own unpacks it, and settle packs it again. findText and setText are the fast path,
// and do not allocate for an existing key.

// view shows a packed value as an entry, until the end of the command.
type view struct {
	entry
	text text
	list list
	set  set
	hash hash
	zset zset
}

// valueOf returns the value of a slot that exists. It may only be read, until v is used again.
func (v *view) valueOf(s slot) value {
	switch p := s.packed(); {
	case p == nil:
		return s.entry().value
	case p.kind() == packedString:
		v.text.bytes = p.content()
		return &v.text
	default:
		return v.showCollection(p)
	}
}

// view returns a slot's entry, or one that shows its packed value.
func (c *call) view(s slot) *entry {
	p := s.packed()
	if p == nil {
		return s.entry()
	}
	var v *view
	if c.viewed < len(c.views) {
		v = &c.views[c.viewed]
		c.viewed++
	} else {
		v = new(view)
	}
	v.entry = entry{key: p.key(), value: v.valueOf(s), expiry: p.expiry(), version: p.version(),
		counted: p.counted(), saving: uint16(p.saving()), isView: true}
	return &v.entry
}

// findText returns the bytes of a string, or nil if there is none. They may only be read, and are
// valid until the key changes.
func (c *call) findText(key []byte) ([]byte, error) { return textOf(c.slot(key)) }

func textOf(s slot) ([]byte, error) {
	if !s.exists() {
		return nil, nil
	}
	if p := s.packed(); p != nil {
		if p.kind() == packedString {
			return p.content(), nil
		}
	} else if t, ok := s.entry().value.(*text); ok {
		return t.bytes, nil
	}
	return nil, errType
}

// setText gives a key a string and an expiry. It copies content.
func (c *call) setText(key, content []byte, ends expiry) {
	d, name := &c.databases[c.database], borrow(key)
	s, size := d.keys.get(name), packedSize(name, content, ends)
	c.changing = true
	if c.undo.number != 0 && (!s.exists() || s.version() <= c.undo.since) {
		c.retain(0, recordBytes)
		c.undo.retained += max(size, len(key)) // the record holds the key
	}
	switch {
	case s.exists() && !c.mayKeep(content) && c.overwrite(d, s, size, content, ends):
	case size == 0:
		c.setExpiry(key, c.install(&entry{key: string(key), value: c.textFrom(content)}), ends)
		return
	default:
		s = newPacked(packedString, name, content, ends, 0)
		c.replaced(c.database, s.key(), d.put(s))
	}
	c.changed = append(c.changed, place{slot: s, database: c.database})
}

// mayKeep reports whether the store may retain the request's buffer, and content fills most of it.
func (c *call) mayKeep(content []byte) bool {
	return c.given > 0 && len(content) > c.given/8*7 && !c.inScript
}

// textFrom is newText without the copy, if content is an argument that the store may keep.
func (c *call) textFrom(content []byte) *text {
	same := func(arg []byte) bool { return len(arg) == len(content) && &arg[0] == &content[0] }
	if c.mayKeep(content) && slices.ContainsFunc(c.args, same) {
		return &text{c.args[slices.IndexFunc(c.args, same)]} // so that content does not escape
	}
	return newText(content)
}

// overwrite changes a string in place. It reports false if a checkpoint or the undo log may need
// the old value, or if the new one does not suit the capacity. size is the new packedSize.
//
// The version is 0 from then on until settle. So a key that one command sets twice gets a new slot,
// and settle counts one change.
func (c *call) overwrite(d *database, s slot, size int, content []byte, ends expiry) bool {
	if s.version() <= c.frozenVersion || c.undo.recordsSlot(s) || !c.alive(s) {
		return false
	}
	old := s.expiry()
	if p := s.packed(); p != nil {
		if p.kind() != packedString || !suits(size, len(p)) {
			return false
		}
		d.bytes += len(content) - len(p.content())
		p.fill(packedString, content, ends)
		p.setVersion(0)
	} else {
		e := s.entry()
		t, ok := e.value.(*text)
		if !ok || size != 0 || e.epoch != c.epoch || c.undo.shared[t] ||
			!suits(len(content), cap(t.bytes)) {
			return false
		}
		t.bytes, e.expiry, e.version = append(t.bytes[:0], content...), ends, 0
	}
	d.moveDeadline(s.key(), old, ends)
	return true
}

// suits reports whether size fits in capacity and uses more than half of it.
func suits(size, capacity int) bool { return size <= capacity && size > capacity/2 }

// pack replaces a settled entry by a packed string, if it is a small string.
func (d *database) pack(s slot) {
	e := s.entry()
	if t, ok := e.value.(*text); ok && packedSize(e.key, t.bytes, e.expiry) != 0 && d.keys.has(s) {
		d.put(newPacked(packedString, e.key, t.bytes, e.expiry, e.version))
	}
}
