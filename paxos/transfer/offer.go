package transfer

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/crc32c"
	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
	"wirepaxos/paxos/wal"
)

// offer is the state of a learner and its application at one instance, and all that the learner has
// delivered since. Others ask for bytes of its two files.
type offer struct {
	token    uint64         // names it
	position paxos.Instance // everything below is in the checkpoint
	learner  paxos.LearnerState
	write    func(io.Writer) error // the application's part; nil: it is not wanted
	files    [2]offerFile          // the checkpoint and the tail
	over     atomic.Bool           // nobody needs it any more
	askedAt  paxos.Time            // the last use, and the time for the next question to cross

	next    paxos.Instance // that the tail gets
	waiting [][]byte       // of the tail, for the disk
	flushAt paxos.Time     // when they are due
	writing [][]byte       // of the tail, on their way to the disk
	spare   [][]byte

	requests []request // not answered yet
	reading  []request // their bytes are being read, or wait in answers
	bytes    int       // how many these are, at most
	answers  []answer  // to be sent
	buffer   []byte    // holds the bytes of answers
}

// request is a question for bytes of an offer.
type request struct {
	to   paxos.NodeID
	flag uint8 // paxos.FlagTail: of the tail
	from uint64
	n    int
}

type answer struct {
	*request // in reading: what is left of it
	data     []byte
	last     bool // nothing follows, or nothing yet
}

const (
	chunkBytes   = 1 << 16 // of the tail, written at once
	mostChunks   = 1 << 10 // that may wait for the disk
	burstBytes   = 1 << 20 // the most that one question asks for
	mostRequests = 1 << 7
	tailPauseNs  = 1e6 // until less than a chunk is written

	// A tail may be as long as a new checkpoint would be, several times over: whoever needs more
	// does not keep up.
	tailPerCheckpoint = 4
	tailBytes         = 1 << 30

	tailHeader = 16 // instance u64, length u32, CRC32C u32 of both and of the batch
)

var (
	errOver = errors.New("nobody needs the state any more")
	le      = binary.LittleEndian
)

// offerFile is a file that grows while others read it.
type offerFile struct {
	file   Scratch
	length atomic.Uint64
	whole  atomic.Bool // nothing follows
	over   *atomic.Bool
}

func (f *offerFile) open(scratch func() (Scratch, error)) (err error) {
	if f.file == nil {
		f.file, err = scratch()
	}
	return err
}

// Write appends to the file.
func (f *offerFile) Write(b []byte) (int, error) {
	if f.over.Load() {
		return 0, errOver
	}
	length := f.length.Load()
	n, err := f.file.WriteAt(b, int64(length))
	f.length.Store(length + uint64(n))
	return n, err
}

// store writes the checkpoint. It runs on another goroutine, beside exchange.
func (o *offer) store(scratch func() (Scratch, error)) error {
	f := &o.files[0]
	if err := f.open(scratch); err != nil {
		return err
	}
	if err := wal.WriteCheckpoint(f, &o.learner, o.write); err != nil {
		return err
	}
	f.whole.Store(true)
	return nil
}

// exchange appends to the tail and reads what others have asked for. It runs on another goroutine.
func (o *offer) exchange(scratch func() (Scratch, error)) error {
	tail := &o.files[1]
	if err := tail.open(scratch); err != nil {
		return err
	}
	for _, chunk := range o.writing {
		if _, err := tail.Write(chunk); err != nil {
			return err
		}
	}
	o.answers = o.answers[:0]
	o.buffer = withRoom(o.buffer, o.bytes)
	used := 0
	for i := range o.reading {
		r := &o.reading[i]
		f := &o.files[0]
		if r.flag != 0 {
			f = tail
		}
		whole := f.whole.Load() || f == tail
		length := f.length.Load()
		n := min(uint64(r.n), max(length, r.from)-r.from)
		data := o.buffer[used : used+int(n)]
		if n > 0 {
			if _, err := f.file.ReadAt(data, int64(r.from)); err != nil {
				return err
			}
		}
		used += int(n)
		o.answers = append(o.answers, answer{r, data, whole && r.from+n == length})
	}
	return nil
}

// withRoom returns n bytes, those of b if there are enough.
func withRoom(b []byte, n int) []byte {
	if n > cap(b) {
		return make([]byte, n)
	}
	return b[:n]
}

// keep adds what was delivered to the tail. It ends the offer if the disk is too slow.
func (o *offer) keep(records []paxos.Record, now paxos.Time) {
	for i := range records {
		r := &records[i]
		if r.Instance < o.position {
			continue
		}
		if r.Instance != o.next || len(o.waiting) > mostChunks {
			o.over.Store(true)
			return
		}
		o.next++
		var h [tailHeader]byte
		putTailHeader(&h, r)
		if len(o.waiting) == 0 {
			o.flushAt = now + tailPauseNs
		}
		o.put(h[:])
		o.put(r.Data)
	}
}

func putTailHeader(h *[tailHeader]byte, r *paxos.Record) {
	le.PutUint64(h[:], uint64(r.Instance))
	le.PutUint32(h[8:], uint32(len(r.Data)))
	le.PutUint32(h[12:], crc32c.Update(crc32c.Update(0, h[:12]), r.Data))
}

// put appends bytes to the chunks that wait.
func (o *offer) put(b []byte) {
	for len(b) > 0 {
		last := len(o.waiting) - 1
		if last < 0 || len(o.waiting[last]) == chunkBytes {
			o.waiting = append(o.waiting, o.chunk())
			last++
		}
		c := o.waiting[last]
		n := copy(c[len(c):chunkBytes], b)
		o.waiting[last] = c[:len(c)+n]
		b = b[n:]
	}
}

func (o *offer) chunk() []byte {
	if last := len(o.spare) - 1; last >= 0 {
		c := o.spare[last]
		o.spare = o.spare[:last]
		return c[:0]
	}
	return make([]byte, 0, chunkBytes)
}

// prepare gives exchange something to do, and reports whether there is anything.
func (o *offer) prepare(now paxos.Time) bool {
	if len(o.answers) > 0 {
		return false // the buffer is in use
	}
	if len(o.requests) == 0 && len(o.waiting) < 2 && (len(o.waiting) == 0 || now < o.flushAt) {
		return false
	}
	o.spare = append(o.spare, o.writing...)
	o.writing, o.waiting = o.waiting, o.writing[:0]
	n := 0
	for o.bytes = 0; n < len(o.requests) && o.bytes+o.requests[n].n <= burstBytes; n++ {
		o.bytes += o.requests[n].n
	}
	o.reading = append(o.reading[:0], o.requests[:n]...)
	o.requests = o.requests[:copy(o.requests, o.requests[n:])]
	return true
}

// use notes that a learner takes the offer over a link.
func (o *offer) use(now paxos.Time, l *link.State) { o.askedAt = max(o.askedAt, now+3*l.FarPTO()) }

// owes reports whether some of the bytes that r asks for wait to be sent to its learner anyway.
func (o *offer) owes(r request) bool {
	overlaps := func(w request) bool {
		return w.to == r.to && w.flag == r.flag && w.n > 0 && w.from < r.from+uint64(r.n) &&
			r.from < w.from+uint64(w.n)
	}
	return slices.ContainsFunc(o.requests, overlaps) || slices.ContainsFunc(o.reading, overlaps)
}

// sendPart sends the next bytes of an answer.
func (o *offer) sendPart(a *answer, size int, out *paxos.Outbox) {
	n := min(len(a.data), size)
	m := out.Send(paxos.KindStatePart, a.to)
	wire.SetSnapshotID(m, o.token)
	wire.SetSnapshotOffset(m, a.from)
	m.Instance, m.Flags, m.Data = o.position, a.flag, a.data[:n]
	a.from, a.n, a.data = a.from+uint64(n), a.n-n, a.data[n:]
	if len(a.data) == 0 {
		a.n = 0
		if a.last {
			m.Flags |= paxos.FlagLast
		}
	}
}

// isLong reports whether the tail is longer than a new checkpoint would be.
func (o *offer) isLong() bool {
	return o.files[0].whole.Load() && o.files[1].length.Load() > o.files[0].length.Load()
}

// tooLong reports whether those who take the offer do not keep up.
func (o *offer) tooLong() bool {
	return o.files[0].whole.Load() &&
		o.files[1].length.Load() > tailPerCheckpoint*o.files[0].length.Load()+tailBytes
}

// unlessOver returns the error of work that somebody still needed.
func (o *offer) unlessOver(err error) error {
	if o.over.Load() {
		return nil
	}
	return err
}

// close closes the files. Nobody uses them any more.
func (o *offer) close() error {
	for i := range o.files {
		if f := o.files[i].file; f != nil {
			f.Close()
		}
	}
	return nil
}
