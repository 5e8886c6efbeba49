package store

import "github.com/tidwall/btree"

// list is the value of a list. The strings that it returns are valid until its next change, except
// those of pop.
type list struct {
	elements *btree.BTreeG[element]
	small    small // while elements is nil
	bytes    int   // of the elements
}

// element is a list item. Its mark is an internal sort key.
type element struct {
	mark int64
	text string
}

// markGap is the distance between the sort keys of two elements, so that others fit in between.
const markGap = 1 << 20

func newList() *list                 { return new(list) }
func (*list) kind() string           { return "list" }
func (*list) packedKind() packedKind { return packedList }
func (l *list) content() []byte      { return l.small }
func (l *list) size() int            { return l.bytes + treeSize + l.len()*itemSize }

func (l *list) len() int {
	if l.elements == nil {
		return l.small.len()
	}
	return l.elements.Len()
}

func (l *list) clone() value {
	if l.elements == nil {
		return &list{small: l.small.clone(), bytes: l.bytes}
	}
	return &list{elements: l.elements.Copy(), bytes: l.bytes}
}

func (l *list) save(w *encoder) {
	w.number(uint64(l.len()))
	l.each(func(text string) bool {
		w.text(text)
		return true
	})
}

func loadList(d *decoder) value {
	l := newList()
	for n := d.number(); n > 0 && !d.failed; n-- {
		l.insert(l.len(), borrowIfShort(d.bytes()))
	}
	return l
}

func (l *list) at(place int) string {
	if l.elements == nil {
		return l.small.at(place)
	}
	e, _ := l.elements.GetAt(place)
	return e.text
}

// each calls fn for all elements, until fn returns false.
func (l *list) each(fn func(text string) bool) { l.visit(0, l.len(), false, fn) }

// visit is like each for the indexes [from, to), backwards if reversed.
func (l *list) visit(from, to int, reversed bool, fn func(text string) bool) {
	if l.elements == nil {
		eachIndex(from, to, reversed, func(place int) bool { return fn(l.small.at(place)) })
	} else {
		visit(l.elements, from, to, reversed, func(e element) bool { return fn(e.text) })
	}
}

// reserve prepares for an element of the given size, and reports whether l is in a tree.
func (l *list) reserve(bytes int) (inTree bool) {
	if l.elements == nil && !l.small.takes(l.len(), bytes) {
		l.elements = newOrdered(func(a, b element) bool { return a.mark < b.mark })
		for i := range l.small.len() {
			l.elements.Load(element{int64(i) * markGap, cloneIfShort(l.small.at(i))})
		}
		l.small = nil
	}
	return l.elements != nil
}

func (l *list) set(place int, text string) {
	l.bytes += len(text) - len(l.at(place))
	if l.reserve(len(text)) {
		old, _ := l.elements.GetAt(place)
		l.elements.Set(element{old.mark, cloneIfShort(text)})
	} else {
		l.small.set(place, text)
	}
}

// insert inserts an element before the given index.
func (l *list) insert(place int, text string) {
	l.bytes += len(text)
	if l.reserve(len(text)) {
		l.elements.Set(element{l.freeMark(place), cloneIfShort(text)})
	} else {
		l.small.insert(place, text)
	}
}

// freeMark returns a sort key for a new element before the given index.
func (l *list) freeMark(place int) (mark int64) {
	before, hasBefore := l.elements.GetAt(place - 1)
	after, hasAfter := l.elements.GetAt(place)
	switch {
	case hasBefore && hasAfter:
		mark = before.mark + (after.mark-before.mark)/2
	case hasBefore:
		mark = before.mark + markGap
	case hasAfter:
		mark = after.mark - markGap
	}
	if (!hasBefore || mark > before.mark) && (!hasAfter || mark < after.mark) {
		return mark
	}
	// A gap is exhausted. LINSERT has passed the elements before it, so it can renumber those too.
	first := after.mark - int64(place+1)*markGap
	if hasBefore && hasAfter && first < after.mark {
		l.renumber(place, first)
	} else { // the marks would overflow
		l.renumber(l.len(), 0)
	}
	return l.freeMark(place)
}

// renumber spreads the sort keys of the first n elements, from mark on. The order must stay.
func (l *list) renumber(n int, mark int64) {
	l.elements.WalkMut(func(run []element) bool {
		for i := 0; i < len(run) && n > 0; i, n = i+1, n-1 {
			run[i].mark = mark
			mark += markGap
		}
		return n > 0
	})
}

// push adds an element at the end, or at the beginning.
func (l *list) push(atEnd bool, text string) {
	if atEnd {
		l.insert(l.len(), text)
	} else {
		l.insert(0, text)
	}
}

// take removes an element and returns it.
func (l *list) take(place int) (text string) {
	if l.elements == nil {
		text = cloneIfShort(l.small.at(place))
		l.small.remove(place)
	} else {
		e, _ := l.elements.DeleteAt(place)
		text = e.text
	}
	l.bytes -= len(text)
	return text
}

// drop removes the last n elements, or the first.
func (l *list) drop(atEnd bool, n int) {
	if l.elements == nil || n < minCut { // as when a capped list grows
		for range n {
			l.pop(atEnd)
		}
		return
	}
	from, to := l.end(atEnd, n)
	if kept := l.len() - n; kept < n {
		l.bytes = l.bytesOf(l.end(!atEnd, kept))
	} else {
		l.bytes -= l.bytesOf(from, to)
	}
	cut(l.elements, from, to)
}

// end returns the indexes [from, to) of the last n elements, or of the first.
func (l *list) end(atEnd bool, n int) (from, to int) {
	if atEnd {
		return l.len() - n, l.len()
	}
	return 0, n
}

// bytesOf returns the total length of the elements at the indexes [from, to).
func (l *list) bytesOf(from, to int) (bytes int) {
	visit(l.elements, from, to, false, func(e element) bool {
		bytes += len(e.text)
		return true
	})
	return bytes
}

// pop removes the last element, or the first.
func (l *list) pop(atEnd bool) string {
	if atEnd {
		return l.take(l.len() - 1)
	}
	return l.take(0)
}

// popTo removes the last element, or the first, and writes it.
func (l *list) popTo(out *Replies, atEnd bool) scored {
	text := l.pop(atEnd)
	out.Text(text)
	return scored{member: text}
}
