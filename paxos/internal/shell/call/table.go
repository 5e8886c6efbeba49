package call

import (
	"bytes"
	"container/list"
	"errors"
	"io"

	"wirepaxos/paxos"
)

const (
	// MaxCallers is the size of a Table. It decides what the log does, so a change needs a level.
	MaxCallers = 1 << 14
	// MaxResults bounds the memory of the results in a Table, in bytes.
	MaxResults = 64 << 20

	maxResult = MaxResults - resultHeader

	resultHeader = 13 // sequence, status and length

	// A caller keeps so much unused memory for its next results. That of a stream holds full
	// windows of short ones, so the replicas allocate nothing for them.
	keptCapacity, keptStreamCapacity = 16 << 10, 1 << 20
)

// Table says which calls were applied, and has their results. The zero value is empty.
//
// All replicas have the same callers, and agree on which calls were applied. They may differ in the
// results that they have lost.
type Table struct {
	byID    map[uint64]*list.Element
	order   list.List      // of *entry, the least recently used first
	horizon paxos.Instance // evicted callers were last used below this instance
	bytes   int            // capacity of all results
	names   names

	head    Head   // of the value that is being applied
	current *entry // its caller; nil: it has expired
	name    *name  // of that caller; may be nil
	tag     uint64 // of its last new call
	skips   bool   // a call of that value was early, or fenced
}

type entry struct {
	id, base uint64 // all sequences below base are acknowledged
	used     paxos.Instance
	applied  [Span / 64]uint64 // a bit for each sequence from base on
	results  []byte            // in the order of application
	dead     int               // acknowledged bytes at the start of results
}

func (e *entry) bit(sequence uint64) (word *uint64, mask uint64) {
	return &e.applied[sequence%Span/64], 1 << (sequence % 64)
}

// isNew reports whether a sequence is neither applied nor acknowledged.
func (e *entry) isNew(sequence uint64) bool {
	word, mask := e.bit(sequence)
	return sequence >= e.base && (sequence-e.base >= Span || *word&mask == 0)
}

// Begin begins a value that was chosen in an instance. Apply gets its records.
func (t *Table) Begin(h Head, i paxos.Instance) {
	t.head, t.current = h, nil
	t.name = t.names.ownedBy(&h)
	t.skips = false
	at := t.byID[h.Caller]
	if at == nil {
		if h.Since < t.horizon {
			return
		}
		at = t.add(&entry{id: h.Caller, base: h.Oldest})
	}
	t.order.MoveToBack(at)
	t.current = at.Value.(*entry)
	t.current.used = i
	t.acknowledge(t.current, h.Oldest)
}

func (t *Table) add(e *entry) *list.Element {
	if t.byID == nil {
		t.byID = map[uint64]*list.Element{}
	}
	if len(t.byID) == MaxCallers {
		old := t.order.Remove(t.order.Front()).(*entry)
		delete(t.byID, old.id)
		t.setResults(old, nil)
		t.horizon = old.used + 1
	}
	t.byID[e.id] = t.order.PushBack(e)
	return t.byID[e.id]
}

// acknowledge forgets the calls below a sequence.
func (t *Table) acknowledge(e *entry, oldest uint64) {
	for s := e.base; s < min(oldest, e.base+Span); s++ {
		word, mask := e.bit(s)
		*word &^= mask
	}
	e.base = max(e.base, oldest)
	for e.dead < len(e.results) && le.Uint64(e.results[e.dead:]) < e.base {
		e.dead += resultSize(e.results[e.dead:])
	}
	kept := keptCapacity
	if t.head.Round != 0 {
		kept = keptStreamCapacity
	}
	switch live := e.results[e.dead:]; {
	case e.dead <= len(live):
	case cap(e.results) > max(kept, 4*len(live)):
		t.setResults(e, append([]byte(nil), live...))
	default:
		t.setResults(e, e.results[:copy(e.results, live)])
	}
}

func resultSize(b []byte) int { return resultHeader + int(le.Uint32(b[9:])) }

func (t *Table) setResults(e *entry, results []byte) {
	t.bytes += cap(results) - cap(e.results)
	e.results, e.dead = results, 0
}

// Head returns the head of the value that is being applied.
func (t *Table) Head() Head { return t.head }

// IsNew reports whether Apply would apply a record, if its value came next. It may err towards no.
func (t *Table) IsNew(h Head, r Record) bool {
	at := t.byID[h.Caller]
	if at == nil || r.Data()[0] == 0 || isFenced(&h, t.names.ownedBy(&h), r) {
		return false
	}
	e, sequence := at.Value.(*entry), r.sequence(&h)
	return e.isNew(sequence) && !e.isEarly(&h, sequence)
}

// Apply calls apply with the data of a new call, and keeps the result. It returns the answer to the
// record, which is valid until the next call of a method. Its Status is 0 if there is none.
// A call for which apply returns Orphaned stays new.
func (t *Table) Apply(r Record, apply func(data []byte) (Status, []byte)) (a Answer) {
	if t.Claim(r, &a) {
		a.Status, a.Data = apply(t.Data(r))
		t.Complete(&a)
	}
	return a
}

// Claim is the first half of Apply, and reports whether the call is new. The owner then sets the
// answer's Status and Data, and calls Complete. Otherwise the answer is complete.
func (t *Table) Claim(r Record, a *Answer) (isNew bool) {
	e, data := t.current, r.Data()
	a.Caller = t.head.Caller
	a.Sequence = r.sequence(&t.head)
	a.Offset = 0
	fetch := data[0] == 0
	isNew = e != nil && e.isNew(a.Sequence)
	isEarly := isNew && e.isEarly(&t.head, a.Sequence)
	fenced := isNew && isFenced(&t.head, t.name, r)
	if isNew && !isEarly && !fenced && !fetch {
		word, mask := e.bit(a.Sequence)
		*word |= mask
		return !t.head.Named || !t.applyOwn(r, a)
	}
	*a = Answer{Caller: a.Caller, Sequence: a.Sequence}
	switch {
	case e == nil:
		a.Status = Expired
	case fenced:
		*a = t.skip(Fenced)
		return false
	case isEarly:
		*a = t.skip(missing)
		return false
	case !isNew && a.Sequence >= e.base:
		a.Status, a.Data = e.find(a.Sequence)
	}
	if fetch {
		a.Offset = le.Uint32(data[1:])
		a.Data = a.Data[min(int(a.Offset), len(a.Data)):]
	} else {
		a.whole = a.Data
	}
	a.cutToBurst()
	return false
}

// Complete is the second half of Apply.
func (t *Table) Complete(a *Answer) {
	a.whole = a.Data
	if a.Status == Orphaned {
		word, mask := t.current.bit(a.Sequence)
		*word &^= mask
		return
	}
	if t.name != nil {
		t.noteTag(a.Status)
	}
	t.keep(t.current, a)
	a.cutToBurst()
}

// keep stores a result. Beyond MaxResults it drops those of the least recently used callers.
func (t *Table) keep(e *entry, a *Answer) {
	size := resultHeader + len(a.Data)
	if a.Status == Lost || len(e.results)-e.dead+size > MaxResults {
		return
	}
	if need := len(e.results) + size; need > cap(e.results) { // append might exceed MaxResults
		grown := make([]byte, 0, min(need+len(e.results)/4, MaxResults))
		t.setResults(e, append(grown, e.results[e.dead:]...))
	}
	at := len(e.results)
	e.results = e.results[:at+size]
	b := e.results[at:]
	le.PutUint32(b[9:], uint32(len(a.Data)))
	b[8] = byte(a.Status)
	le.PutUint64(b, a.Sequence)
	copy(b[resultHeader:], a.Data)
	if t.bytes > MaxResults {
		t.dropOldResults()
	}
}

func (t *Table) dropOldResults() {
	for at := t.order.Front(); t.bytes > MaxResults; at = at.Next() {
		t.setResults(at.Value.(*entry), nil)
	}
}

func (e *entry) find(sequence uint64) (Status, []byte) {
	for b := e.results[e.dead:]; len(b) > 0; b = b[resultSize(b):] {
		if le.Uint64(b) == sequence {
			return Status(b[8]), b[resultHeader:resultSize(b)]
		}
	}
	return Lost, nil
}

// marker begins a table in a checkpoint. A checkpoint without one has a part of a command here, and
// no part has the length in the last four bytes.
const marker = "callers:\xff\xff\xff\xff"

// Freeze returns a function that writes the present table for a checkpoint or, without results,
// for a digest. A table that was never used has no bytes.
func (t *Table) Freeze(results bool) (write func(io.Writer) error) {
	b := t.encode(results)
	return func(w io.Writer) (err error) {
		if b != nil {
			_, err = w.Write(b)
		}
		return err
	}
}

func (t *Table) encode(results bool) (b []byte) {
	if len(t.byID) == 0 {
		return nil
	}
	b = append(t.names.append(nil), marker...)
	b = le.AppendUint64(le.AppendUint64(b, uint64(t.horizon)), uint64(len(t.byID)))
	for at := t.order.Front(); at != nil; at = at.Next() {
		e := at.Value.(*entry)
		b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b, e.id), e.base), uint64(e.used))
		for _, word := range e.applied {
			b = le.AppendUint64(b, word)
		}
		var kept []byte
		if results {
			kept = e.results[e.dead:]
		}
		b = append(le.AppendUint32(b, uint32(len(kept))), kept...)
	}
	return b
}

var errDamaged = errors.New("the table of callers is damaged")

// Restore reads what Freeze has written, and returns the rest of the checkpoint.
func (t *Table) Restore(r io.Reader) (rest io.Reader, err error) {
	*t = Table{}
	r, err = t.names.restore(r)
	if err != nil {
		return nil, err
	}
	var b [24 + Span/8 + 4]byte
	if _, err = io.ReadFull(r, b[:len(marker)]); err != nil {
		return nil, err
	}
	if string(b[:len(marker)]) != marker {
		return io.MultiReader(bytes.NewReader(b[:len(marker)]), r), nil
	}
	if _, err = io.ReadFull(r, b[:16]); err != nil {
		return nil, err
	}
	t.horizon = paxos.Instance(le.Uint64(b[:]))
	for range le.Uint64(b[8:]) {
		if _, err = io.ReadFull(r, b[:]); err != nil {
			return nil, err
		}
		e := &entry{id: le.Uint64(b[:]), base: le.Uint64(b[8:]),
			used: paxos.Instance(le.Uint64(b[16:]))}
		for i := range e.applied {
			e.applied[i] = le.Uint64(b[24+8*i:])
		}
		n := int(le.Uint32(b[len(b)-4:]))
		if t.byID[e.id] != nil || len(t.byID) == MaxCallers || t.bytes+n > MaxResults {
			return nil, errDamaged
		}
		t.setResults(e, make([]byte, n))
		if _, err = io.ReadFull(r, e.results); err != nil {
			return nil, err
		}
		for left := e.results; len(left) > 0; left = left[resultSize(left):] {
			if len(left) < resultHeader || len(left) < resultSize(left) {
				return nil, errDamaged
			}
		}
		t.add(e)
	}
	return r, nil
}
