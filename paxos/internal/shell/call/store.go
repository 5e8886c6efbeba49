package call

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

const (
	// MaxQuery is the length of the longest query, without the first byte of Call.Data.
	MaxQuery = 1 << maxClass

	// A replica holds at most so many long queries of all callers, and so many bytes of them.
	maxUploads, maxUploadBytes = 1024, 64 << 20

	// maxShort is the length of the longest result that fits a packet.
	maxShort = MaxValue - answerHeader
	// maxDirect is the length of the longest result that fits a frame.
	maxDirect = MaxLongValue - answerHeader

	// minStored is the length from which a congested caller gets a result within its window.
	minStored = 256

	// A buffer of class k has 1<<k bytes, and one more. Longer ones are not reused.
	minClass, maxClass = 11, 20
)

// Store passes long results from the applier to the loop, and long queries the other way. So the
// loop exchanges their parts with callers while the state machine is busy. The two share nothing
// else of this package, and take no lock.
type Store struct {
	// Crowded reports whether many answers wait for the loop. Results that exceed a packet are then
	// stored, so that none is dropped on the way. It runs on the applier.
	Crowded func() bool

	fresh   atomic.Pointer[item] // a stack of the results that the loop has not collected
	running atomic.Uint64        // the key of the query that runs; 0: none

	commandBytes, queryBytes, uploadBytes atomic.Int64

	uploads [maxUploads]upload
}

// item is a long result or a long query.
type item struct {
	caller, sequence uint64
	data             []byte
	account          *atomic.Int64 // counts its capacity
	next             *item         // in Store.fresh

	// Only results use these.
	run       uint32 // tells it from another result of the same call
	announced bool

	// Only queries use these.
	upload        *upload
	have          []uint64 // a bit for each part
	size, missing int      // the length of a part, and how many have not arrived
}

// upload is the place of a long query. The loop sets key when the query is whole. Whoever changes
// key from that value owns the item: the applier to read it, or the loop to free it.
type upload struct {
	key  atomic.Uint64
	item *item // nil: the place is free
}

// inUse is upload.key while the query runs.
const inUse = 1

// keyOf names a call. Ids are random, so the keys of two callers differ.
func keyOf(caller, sequence uint64) uint64 { return (caller + sequence) | 1<<63 }

var items [maxClass + 1]sync.Pool

func classOf(length int) int { return max(minClass, bits.Len(uint(max(length-2, 0)))) }

func capacityFor(length int) int {
	if class := classOf(length); class <= maxClass {
		return 1<<class + 1
	}
	return length
}

// newItem returns an item whose data has a length, and any content.
func newItem(caller, sequence uint64, length int, account *atomic.Int64) (it *item) {
	if class := classOf(length); class <= maxClass {
		it, _ = items[class].Get().(*item)
	}
	if it == nil {
		it = &item{data: make([]byte, capacityFor(length))}
	}
	*it = item{caller: caller, sequence: sequence, data: it.data[:length], account: account,
		have: it.have[:0]}
	account.Add(int64(cap(it.data)))
	return it
}

// free releases an item on the loop. It reports false for a query that is running.
func (it *item) free() bool {
	if u := it.upload; u != nil {
		if it.missing == 0 && !u.key.CompareAndSwap(keyOf(it.caller, it.sequence), 0) {
			return false
		}
		u.item = nil
	}
	it.account.Add(-int64(cap(it.data)))
	it.account = nil
	it.upload = nil
	it.next = nil
	if class := classOf(len(it.data)); class <= maxClass {
		items[class].Put(it)
	}
	return true
}

func (s *Store) accountOf(sequence uint64) *atomic.Int64 {
	if kindOf(sequence) == Command {
		return &s.commandBytes
	}
	return &s.queryBytes
}

// hasSpace reports whether a query may run. The length of its result is not known in advance, so
// the last one may exceed the limit.
func (s *Store) hasSpace() bool { return s.queryBytes.Load() < MaxResults }

// put copies a result for the loop.
func (s *Store) put(caller, sequence uint64, result []byte, account *atomic.Int64) {
	it := newItem(caller, sequence, len(result), account)
	copy(it.data, result)
	for it.next = s.fresh.Load(); !s.fresh.CompareAndSwap(it.next, it); {
		it.next = s.fresh.Load()
	}
}

// Offer stores the long result of a command, and changes its answer to say so. If there is no
// space, the answer stays as Table.Apply has made it, and the caller fetches through the log.
func (s *Store) Offer(a *Answer) {
	if s.keeps(a.whole) && len(a.whole) <= maxResult {
		s.offer(a, a.whole)
	}
}

// keeps reports whether the applier stores a result. Otherwise the Server decides.
func (s *Store) keeps(result []byte) bool {
	return len(result) > maxShort && (len(result) > maxDirect || s.Crowded())
}

func (s *Store) offer(a *Answer, result []byte) {
	if int(s.accountOf(a.Sequence).Load())+capacityFor(len(result)) <= MaxResults {
		s.put(a.Caller, a.Sequence, result, s.accountOf(a.Sequence))
		a.Status, a.Data = stored, nil
	}
}

// newUpload reserves the space for a whole query, on the loop. It returns nil if there is none.
func (s *Store) newUpload(caller, sequence uint64, length, size int) *item {
	if int(s.uploadBytes.Load())+capacityFor(length) > maxUploadBytes {
		return nil
	}
	for i := range s.uploads {
		if u := &s.uploads[i]; u.item == nil {
			it := newItem(caller, sequence, length, &s.uploadBytes)
			u.item = it
			it.upload = u
			it.size = size
			it.missing = partsOf(length, size)
			for range partsOf(it.missing, 64) {
				it.have = append(it.have, 0)
			}
			return it
		}
	}
	return nil
}

// borrow returns a whole query to the applier, or nil. The applier sets the key again afterwards.
func (s *Store) borrow(key uint64) *upload {
	for i := range s.uploads {
		if u := &s.uploads[i]; u.key.Load() == key && u.key.CompareAndSwap(key, inUse) {
			return u
		}
	}
	return nil
}
