package call

import (
	"bytes"
	"io"
	"maps"
	"slices"
)

// A stream may have a name, which one caller owns at a time. The Table applies the calls of a named
// caller only while it owns a name. Each of them ends in a tag, and the name keeps that of the last
// command. PROTOCOL.md, "Names", has the rules.

// These limits decide what the log does, so a change needs a level.
const (
	// MaxNames is the number of names in a Table.
	MaxNames = 1 << 14
	// MaxName is the length of the longest name.
	MaxName = 255
	// TagSize is the length of the tag at the end of each call of a named caller.
	TagSize = 8
)

// The first bytes of the calls that the Table applies itself, if their caller is named.
const (
	recordClaim  = 10 // the name follows, and the tag is the owner that the caller expects
	recordForget = 11 // frees the caller's name
)

// name is the replicated state of a name. It is also the result of a claim, without the text.
type name struct {
	text   string
	owner  uint64 // a caller; 0 in a result: there is no space for the name
	tag    uint64 // of the last command that any owner has applied
	hasTag bool
}

const nameHeader = 17

func (n *name) appendHeader(b []byte) []byte {
	b = le.AppendUint64(le.AppendUint64(b, n.owner), n.tag)
	if n.hasTag {
		return append(b, 1)
	}
	return append(b, 0)
}

func parseNameHeader(b []byte) name {
	return name{owner: le.Uint64(b), tag: le.Uint64(b[8:]), hasTag: b[16] != 0}
}

// names has the names of a Table. It keeps each until its owner frees it.
type names struct {
	byText  map[string]*name
	byOwner map[uint64]*name
}

func (s *names) add(n *name) {
	if s.byText == nil {
		s.byText = map[string]*name{}
		s.byOwner = map[uint64]*name{}
	}
	s.byText[n.text] = n
	s.byOwner[n.owner] = n
}

// claim gives a name to a caller if it has the expected owner, or none. It returns the name as it
// is then. The condition keeps the late claim of a dead caller from ending its successor.
func (s *names) claim(text []byte, caller, expected uint64) name {
	n := s.byText[string(text)]
	switch {
	case s.byOwner[caller] != nil:
		return *s.byOwner[caller]
	case n == nil && (len(s.byText) == MaxNames || len(text) > MaxName):
		return name{}
	case n == nil:
		n = &name{text: string(text)}
	case n.owner != expected:
		return *n
	default:
		delete(s.byOwner, n.owner)
	}
	n.owner = caller
	s.add(n)
	return *n
}

func (s *names) forget(n *name) {
	delete(s.byText, n.text)
	delete(s.byOwner, n.owner)
}

// cutTag splits the data of a named caller's call. It takes any bytes.
func cutTag(data []byte) (rest []byte, tag uint64) {
	at := len(data) - TagSize
	if at < 1 {
		return data, 0
	}
	return data[:at:at], le.Uint64(data[at:])
}

// Data returns what the caller has submitted in a record of the present value, without a tag.
func (t *Table) Data(r Record) []byte {
	data := r.Data()
	if t.head.Named {
		data, _ = cutTag(data)
	}
	return data
}

// Name returns the name of the present value's caller, or "".
func (t *Table) Name() string {
	if t.name == nil {
		return ""
	}
	return t.name.text
}

// ownedBy returns the name that the caller of a value owns, or nil.
func (s *names) ownedBy(h *Head) *name {
	if !h.Named {
		return nil
	}
	return s.byOwner[h.Caller]
}

// isFenced reports whether a new call is skipped for good. own is the name that its caller owns.
func isFenced(h *Head, own *name, r Record) bool {
	return h.Named && own == nil && r.Data()[0] != recordClaim
}

// applyOwn applies a new call of a named caller, if that is the Table's job, and reports whether it
// was.
func (t *Table) applyOwn(r Record, a *Answer) bool {
	var data []byte
	data, t.tag = cutTag(r.Data())
	switch data[0] {
	case recordClaim:
		n := t.names.claim(data[1:], t.head.Caller, t.tag)
		a.Data = n.appendHeader(nil)
	case recordForget:
		t.names.forget(t.name)
		a.Data = nil
	default:
		return false
	}
	t.name = t.names.ownedBy(&t.head)
	a.Status = Result
	a.whole = a.Data
	t.keep(t.current, a)
	return true
}

// noteTag follows a call of a caller that owns a name.
func (t *Table) noteTag(s Status) {
	if s == Result || s == Lost {
		t.name.tag = t.tag
		t.name.hasTag = true
	}
}

// namesMarker begins the names in a checkpoint, as marker does the callers.
const namesMarker = "streams:\xfb\xff\xff\xff"

// append encodes the names. Without any it adds nothing.
func (s *names) append(b []byte) []byte {
	if len(s.byText) == 0 {
		return b
	}
	b = le.AppendUint32(append(b, namesMarker...), uint32(len(s.byText)))
	for _, text := range slices.Sorted(maps.Keys(s.byText)) {
		b = append(append(s.byText[text].appendHeader(b), byte(len(text))), text...)
	}
	return b
}

// restore reads what append has written into empty names, and returns the rest of the checkpoint.
func (s *names) restore(r io.Reader) (rest io.Reader, err error) {
	var b [nameHeader + 1 + MaxName]byte
	if _, err = io.ReadFull(r, b[:len(namesMarker)]); err != nil {
		return nil, err
	}
	if string(b[:len(namesMarker)]) != namesMarker {
		return io.MultiReader(bytes.NewReader(b[:len(namesMarker)]), r), nil
	}
	if _, err = io.ReadFull(r, b[:4]); err != nil {
		return nil, err
	}
	for range le.Uint32(b[:]) {
		if _, err = io.ReadFull(r, b[:nameHeader+1]); err != nil {
			return nil, err
		}
		text := b[nameHeader+1:][:b[nameHeader]]
		if _, err = io.ReadFull(r, text); err != nil {
			return nil, err
		}
		n := parseNameHeader(b[:])
		n.text = string(text)
		if s.byText[n.text] != nil || s.byOwner[n.owner] != nil || len(s.byText) == MaxNames {
			return nil, errDamaged
		}
		s.add(&n)
	}
	return r, nil
}
