package store

import (
	"cmp"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// A blocked XREAD consumes nothing, so it waits only on its client's replica, and needs no log
// entry. It is served when a pop would be: after the command, script or transaction that gives one
// of its streams a later entry. Serving only keeps the blocks with those entries, which all readers
// share. Each client's own goroutine writes the reply.

// Reader is a blocked XREAD.
type Reader struct {
	Served <-chan struct{} // closed once Reply may be called
	Reply  func() []byte
	// Cancel ends the wait. It is safe for concurrent use, and does not need the store's lock.
	Cancel func()
}

// reader is the store's side of a Reader.
type reader struct {
	served chan struct{}
	places []readerPlace // one for each stream, in the order of the arguments
	found  []*stream     // likewise, and only with the new entries; nil until it is served
	err    error         // the reply in place of entries
}

// readerPlace is a reader's place among those of a key, which are ordered by the id that they have.
type readerPlace struct {
	databaseKey
	after  streamID
	serial uint64 // makes it unique
	reader *reader
	index  int // in reader.places
}

func (a readerPlace) less(b readerPlace) bool {
	return cmp.Or(cmp.Compare(a.database, b.database), strings.Compare(a.key, b.key),
		cmp.Compare(a.after.ms, b.after.ms), cmp.Compare(a.after.seq, b.after.seq),
		cmp.Compare(a.serial, b.serial)) < 0
}

// readers has this replica's blocked XREAD commands. It is not replicated.
type readers struct {
	count atomic.Int64 // of places

	mu     sync.Mutex
	places *btree.BTreeG[readerPlace]
	serial uint64

	// The store's lock guards these.
	changed  map[databaseKey]bool // keys with readers that have changed since serveReaders
	replaced bool                 // any key may have changed
}

func newReaders() *readers {
	return &readers{places: newOrdered(readerPlace.less), changed: map[databaseKey]bool{}}
}

// Follow is Read for a request with one XREAD that may block. If there are no entries, it returns a
// Reader in place of the replies. The caller has ruled out MayHaveExpired for the keys.
//
//go:noinline
func (store *Store) Follow(r *Request) (replies []byte, blocked *Reader) {
	s := datasetOf(store)
	if replies, _ := s.read(nil, r); !IsNull(replies) {
		return replies, nil
	}
	o, _ := parseStreamRead(r.Commands[0], false)
	one := &reader{served: make(chan struct{})}
	for i, key := range o.keys {
		p := readerPlace{databaseKey: databaseKey{r.Database, string(key)}, reader: one, index: i}
		if string(o.ids[i]) != "$" {
			p.after, _ = parseID(o.ids[i])
		} else if found := s.stream(p.database, p.key); found != nil {
			p.after = found.lastID
		}
		one.places = append(one.places, p)
	}
	q, out := s.readers, Replies{Protocol: r.Protocol, limit: min(s.maxReplies, s.granted.maxBytes)}
	tooLarge := error(errReplies)
	if out.limit < s.maxReplies {
		tooLarge = errSized
	}
	q.add(one)
	return nil, &Reader{
		Served: one.served,
		Reply:  func() []byte { return one.reply(out, o.count, tooLarge) },
		Cancel: func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			q.remove(one)
		},
	}
}

func (q *readers) add(r *reader) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range r.places {
		q.serial++
		r.places[i].serial = q.serial
		q.places.Set(r.places[i])
	}
	q.count.Store(int64(q.places.Len()))
}

// remove takes a reader from its places, if it has them. The caller holds mu.
func (q *readers) remove(r *reader) {
	for _, p := range r.places {
		q.places.Delete(p)
	}
	q.count.Store(int64(q.places.Len()))
}

// signal notes that a key has changed.
func (q *readers) signal(database int, key string) {
	if q.count.Load() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	at := databaseKey{database, key}
	q.places.Ascend(readerPlace{databaseKey: at}, func(p readerPlace) bool {
		if p.databaseKey == at {
			q.changed[p.databaseKey] = true
		}
		return false
	})
}

// serveReaders serves the readers whose streams have later entries now. It runs between two
// commands, and changes nothing that is replicated.
func (s *dataset) serveReaders() {
	if q := s.readers; len(q.changed) > 0 || q.replaced {
		q.serve(s)
	}
}

func (q *readers) serve(s *dataset) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.replaced {
		q.places.Scan(func(p readerPlace) bool {
			q.changed[p.databaseKey] = true
			return true
		})
	}
	var served []*reader
	for at := range q.changed {
		if found := s.stream(at.database, at.key); found != nil {
			served = q.offer(at, found, served)
		}
	}
	clear(q.changed)
	q.replaced = false
	for _, r := range served {
		q.remove(r)
		close(r.served)
	}
}

var errSkipped = errors.New("UNBLOCKED this replica fell behind and installed a snapshot, which " +
	"may lack entries that were deleted meanwhile: read again from the last id that you have")

// failAll ends all waits with an error, after a snapshot. The skipped part of the log may have had
// entries for any reader, even if its stream is missing both before and after.
func (q *readers) failAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for p, ok := q.places.Min(); ok; p, ok = q.places.Min() {
		q.remove(p.reader)
		p.reader.err = errSkipped
		close(p.reader.served)
	}
}

// offer gives a stream's entries to the readers of its key that lack them. It appends those readers
// to served, unless another stream has put them there.
func (q *readers) offer(at databaseKey, s *stream, served []*reader) []*reader {
	var tail *stream
	last := s.lastEntry().id
	q.places.Ascend(readerPlace{databaseKey: at}, func(p readerPlace) bool {
		if p.databaseKey != at || !p.after.less(last) {
			return false
		}
		if tail == nil { // the first reader has the lowest id
			tail = s.tail(p.after)
		}
		if p.reader.found == nil {
			p.reader.found = make([]*stream, len(p.reader.places))
			served = append(served, p.reader)
		}
		p.reader.found[p.index] = tail
		return true
	})
	return served
}

// tail returns a stream with at least the entries that follow an id. It shares only immutable bytes
// with s, so any goroutine may read it.
func (s *stream) tail(after streamID) *stream {
	tail := newStream()
	first, _ := s.blockOf(after)
	s.blocks.Ascend(first, func(b block) bool {
		tail.put(b)
		return true
	})
	return tail
}

// reply returns the reply of a reader that is served, with up to count entries of each stream.
func (r *reader) reply(out Replies, count int64, tooLarge error) []byte {
	if r.err != nil {
		out.Error(r.err.Error())
		return out.Buffer
	}
	streams := 0
	for i, found := range r.found {
		if found != nil {
			streams++
			out.beginStream([]byte(r.places[i].key))
			found.writeEntries(&out, r.places[i].after.next(), highestID, false, count)
		}
	}
	out.endStreams(0, streams)
	if out.isFull {
		out.Buffer = nil
		out.Error(tooLarge.Error())
	}
	return out.Buffer
}
