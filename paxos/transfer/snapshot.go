package transfer

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/frozen"
	"wirepaxos/paxos/wal"
)

// snapshot is the state of a learner and its application at one instance, and all that the learner
// has delivered since. Receivers request bytes of its two files.
type snapshot struct {
	token    uint64         // snapshot id
	position paxos.Instance // everything below is in the checkpoint
	learner  paxos.LearnerState
	write    func(io.Writer) error // the application's part; nil: it is not wanted
	files    [2]snapshotFile       // the checkpoint, and the log after it (the tail)
	log      *logPart              // nil: files[0] is a checkpoint
	over     atomic.Bool           // nobody needs it any more
	askedAt  paxos.Time            // last use, plus the next request's transit time
	wantedAt paxos.Time            // when a receiver first asked for the log instead; 0: none has

	// The end of the tail stays in memory, so a receiver that keeps up costs no disk.
	next    paxos.Instance // next instance of the tail
	length  uint64         // of the sender's deliveries in the tail
	filed   uint64         // so much of that is in the file
	recent  [][]byte       // the chunks of the rest
	writing [][]byte       // the first of those, on their way to the file
	view    [][]byte       // recent, as exchange sees it
	spare   [][]byte

	requests []request // not answered yet
	reading  []request // their bytes are being read, or wait in answers
	bytes    int       // how many these are, at most
	answers  []answer  // to be sent
	buffer   []byte    // holds the bytes of answers
}

// request asks for a byte range of a snapshot.
type request struct {
	to   paxos.NodeID
	flag uint8 // wire.FlagTail: of the tail
	from uint64
	n    int
}

type answer struct {
	*request // in reading: what is left of it
	data     []byte
	last     bool // nothing follows, or nothing yet
}

const (
	chunkBytes  = 1 << 16 // of the tail
	keptChunks  = 1 << 8  // stay in memory: more than a receiver's window and backlog
	spillChunks = 1 << 6  // are written at once, at least
	maxChunks   = 1 << 11 // in memory while the disk is late
	burstBytes  = 1 << 20 // maximum size of a request
	maxRequests = 1 << 7

	// The tail may grow to several times the checkpoint's size. A receiver that needs more is not
	// keeping up.
	tailPerCheckpoint = 4
	tailBytes         = 1 << 30

	tailHeader = 16 // instance u64, length u32, CRC32C u32 of both and of the batch
)

var (
	errOver = errors.New("nobody needs the state any more")
	le      = binary.LittleEndian
)

// snapshotFile is a file that grows while others read it.
type snapshotFile struct {
	file   Scratch
	length atomic.Uint64
	whole  atomic.Bool // nothing follows
	over   *atomic.Bool
}

func (f *snapshotFile) open(scratch func() (Scratch, error)) (err error) {
	if f.file == nil {
		f.file, err = scratch()
	}
	return err
}

// Write appends to the file.
func (f *snapshotFile) Write(b []byte) (int, error) {
	if f.over.Load() {
		return 0, errOver
	}
	length := f.length.Load()
	n, err := f.file.WriteAt(b, int64(length))
	f.length.Store(length + uint64(n))
	return n, err
}

// read fills b. It does not touch the file if b is empty.
func (f *snapshotFile) read(b []byte, offset uint64) (err error) {
	if len(b) > 0 {
		_, err = f.file.ReadAt(b, int64(offset))
	}
	return err
}

// store writes the checkpoint, or the first part of the tail. It runs concurrently with exchange.
func (o *snapshot) store(scratch func() (Scratch, error)) error {
	f := &o.files[0]
	err := frozen.Use(o.write, func(write frozen.Write) error {
		if err := f.open(scratch); err != nil {
			return err
		}
		if o.log != nil {
			return o.log.copyTo(f, o.position)
		}
		return wal.WriteCheckpoint(f, &o.learner, write)
	})
	f.whole.Store(err == nil)
	return err
}

// prepareSpill drops the chunks that spill has written, and reports whether it has more to write.
// Neither spill nor exchange may be running.
func (o *snapshot) prepareSpill() bool {
	o.filed += uint64(len(o.writing)) * chunkBytes
	o.spare = append(o.spare, o.writing...)
	o.recent, o.writing = slices.Delete(o.recent, 0, len(o.writing)), o.writing[:0]
	if len(o.recent) >= keptChunks+spillChunks {
		o.writing = append(o.writing, o.recent[:len(o.recent)-keptChunks]...)
	}
	return len(o.writing) > 0
}

// spill appends old chunks of the tail to its file. It runs concurrently with exchange, so that a
// slow disk does not hold up the receivers.
func (o *snapshot) spill(scratch func() (Scratch, error)) error {
	err := o.files[1].open(scratch)
	for k := 0; k < len(o.writing) && err == nil; k++ {
		_, err = o.files[1].Write(o.writing[k])
	}
	return err
}

// exchange reads what others have asked for. It runs on another goroutine if it needs the disk.
func (o *snapshot) exchange() error {
	o.answers = o.answers[:0]
	o.buffer = resize(o.buffer, o.bytes)
	used := 0
	for i := range o.reading {
		r := &o.reading[i]
		n, last, err := o.read(r, o.buffer[used:used+r.n])
		if err != nil {
			return err
		}
		o.answers = append(o.answers, answer{r, o.buffer[used : used+n], last})
		used += n
	}
	return nil
}

// read fills b with the requested bytes that exist. last says that nothing follows, or nothing yet.
func (o *snapshot) read(r *request, b []byte) (n int, last bool, err error) {
	end := uint64(0)
	// next returns the requested bytes among the next size bytes, and their offset in those.
	next := func(size uint64) (part []byte, offset uint64) {
		at, begin := r.from+uint64(n), end
		end += size
		if at >= end || n == len(b) {
			return nil, 0
		}
		part = b[n:][:min(uint64(len(b)-n), end-at)]
		n += len(part)
		return part, at - begin
	}
	if first := &o.files[0]; o.log != nil || r.flag == 0 {
		whole := first.whole.Load()
		err := first.read(next(first.length.Load()))
		if err != nil || !whole || o.log == nil || !o.follows() {
			return n, whole && r.from+uint64(n) == end, err
		}
	}
	err = o.files[1].read(next(o.filed))
	for _, chunk := range o.view {
		part, offset := next(uint64(len(chunk)))
		copy(part, chunk[offset:])
	}
	return n, r.from+uint64(n) == end, err
}

// resize returns n bytes, those of b if there are enough.
func resize(b []byte, n int) []byte {
	if n > cap(b) {
		return make([]byte, n)
	}
	return b[:n]
}

// keep adds delivered batches to the tail. It abandons the snapshot if the disk is too slow.
func (o *snapshot) keep(records []paxos.Record) {
	for i := range records {
		r := &records[i]
		if r.Instance < o.next {
			continue
		}
		if r.Instance != o.next || len(o.recent) > maxChunks {
			o.over.Store(true)
			return
		}
		o.next++
		var h [tailHeader]byte
		putTailHeader(&h, r)
		o.put(h[:])
		o.put(r.Data)
	}
}

func putTailHeader(h *[tailHeader]byte, r *paxos.Record) {
	le.PutUint64(h[:], uint64(r.Instance))
	le.PutUint32(h[8:], uint32(len(r.Data)))
	le.PutUint32(h[12:], crc32c.Update(crc32c.Update(0, h[:12]), r.Data))
}

// put appends bytes to the tail.
func (o *snapshot) put(b []byte) {
	o.length += uint64(len(b))
	for len(b) > 0 {
		last := len(o.recent) - 1
		if last < 0 || len(o.recent[last]) == chunkBytes {
			o.recent = append(o.recent, o.chunk())
			last++
		}
		c := o.recent[last]
		n := copy(c[len(c):chunkBytes], b)
		o.recent[last] = c[:len(c)+n]
		b = b[n:]
	}
}

func (o *snapshot) chunk() []byte {
	if last := len(o.spare) - 1; last >= 0 {
		c := o.spare[last]
		o.spare = o.spare[:last]
		return c[:0]
	}
	return make([]byte, 0, chunkBytes)
}

// prepare sets up the next exchange. It reports whether that has work, and whether it needs the
// disk.
func (o *snapshot) prepare() (work, disk bool) {
	if len(o.requests) == 0 || len(o.answers) > 0 { // answers are in the buffer
		return false, false
	}
	o.view = append(o.view[:0], o.recent...)
	disk = slices.ContainsFunc(o.requests, o.needsDisk)
	n := 0
	for o.bytes = 0; n < len(o.requests) && o.bytes+o.requests[n].n <= burstBytes; n++ {
		o.bytes += o.requests[n].n
	}
	o.reading = append(o.reading[:0], o.requests[:n]...)
	o.requests = o.requests[:copy(o.requests, o.requests[n:])]
	return true, disk
}

// needsDisk reports whether some of the requested bytes may be in a file.
func (o *snapshot) needsDisk(r request) bool {
	if o.log == nil {
		return r.flag == 0 || r.from < o.filed
	}
	return !o.files[0].whole.Load() || r.from < o.files[0].length.Load()+o.filed
}

// use records that a receiver is fetching the snapshot over link l.
func (o *snapshot) use(now paxos.Time, l *link.State) {
	o.askedAt = max(o.askedAt, now+3*l.FarPTO())
}

// owes reports whether r overlaps a pending request of the same receiver.
func (o *snapshot) owes(r request) bool {
	overlaps := func(w request) bool {
		return w.to == r.to && w.flag == r.flag && w.n > 0 && w.from < r.from+uint64(r.n) &&
			r.from < w.from+uint64(w.n)
	}
	return slices.ContainsFunc(o.requests, overlaps) || slices.ContainsFunc(o.reading, overlaps)
}

// sendPart sends the next bytes of an answer.
func (o *snapshot) sendPart(a *answer, size int, out *paxos.Outbox) {
	n := min(len(a.data), size)
	m := out.Send(wire.KindStatePart, a.to)
	wire.SetSnapshotID(m, o.token)
	wire.SetSnapshotOffset(m, a.from)
	m.Instance = max(o.position, 1) // 0: there is none
	m.Flags = a.flag
	m.Data = a.data[:n]
	a.from += uint64(n)
	a.n -= n
	a.data = a.data[n:]
	if len(a.data) == 0 {
		a.n = 0
		if a.last {
			m.Flags |= wire.FlagLast
		}
		if a.last && !o.follows() {
			m.Flags |= wire.FlagEnd
		}
	}
}

// isLong reports whether the tail is longer than a new checkpoint would be.
func (o *snapshot) isLong() bool {
	return o.files[0].whole.Load() && o.length > o.files[0].length.Load()
}

// tooLong reports whether the receivers do not keep up.
func (o *snapshot) tooLong() bool {
	return o.files[0].whole.Load() &&
		o.length > tailPerCheckpoint*o.files[0].length.Load()+tailBytes
}

// unlessOver returns err, or nil if the snapshot was abandoned.
func (o *snapshot) unlessOver(err error) error {
	if o.over.Load() {
		return nil
	}
	return err
}

// close closes the files. Nobody uses them any more.
func (o *snapshot) close() error {
	for i := range o.files {
		if f := o.files[i].file; f != nil {
			f.Close()
		}
	}
	return nil
}
