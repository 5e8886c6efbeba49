package store

import (
	"bufio"
	"encoding/binary"
	"io"

	"wirepaxos/cmd/paxoskv/internal/garbage"
)

// One key may hold all of the store's data. Its record in a checkpoint is therefore written and
// read in parts, and never held whole.

// recordPart is about how many bytes of a record are in memory.
const recordPart = 256 << 10

// encoder builds a record.
type encoder struct {
	data []byte
	// spill, if not nil, takes the beginning of a long record, which data then no longer has.
	spill func(part []byte)
}

func (w *encoder) number(n uint64) {
	w.data = binary.AppendUvarint(w.data, n)
	if len(w.data) > recordPart && w.spill != nil {
		w.spill(w.data)
		w.data = w.data[:0]
	}
}

func (w *encoder) text(s string) { w.bytes(bytesOf(s)) }

func (w *encoder) bytes(b []byte) {
	w.number(uint64(len(b)))
	if len(b) <= recordPart || w.spill == nil {
		w.data = append(w.data, b...)
		return
	}
	w.spill(w.data)
	w.spill(b)
	w.data = w.data[:0]
}

// recordWriter writes records, each after its length.
type recordWriter struct {
	encoder
	out     *bufio.Writer // keeps the first error
	spilled int           // bytes of the current record
	count   func(part []byte)
}

func newRecordWriter(out io.Writer) *recordWriter {
	w := &recordWriter{out: bufio.NewWriterSize(out, 1<<16)}
	w.count = func(part []byte) { w.spilled += len(part) }
	return w
}

// flush writes the record that the encoder has built, and reports whether there is no error so far.
func (w *recordWriter) flush() bool {
	w.writeLength(len(w.data))
	return w.writeRest()
}

// write writes the record that encode builds, and reports whether there is no error so far. It
// calls encode twice for a long record: for its length, and for its bytes.
func (w *recordWriter) write(encode func()) bool {
	w.spill, w.spilled = w.count, 0
	encode()
	w.writeLength(w.spilled + len(w.data))
	if w.spilled > 0 {
		w.data = w.data[:0]
		w.spill = func(part []byte) { _, _ = w.out.Write(part) }
		encode()
	}
	w.spill = nil
	return w.writeRest()
}

func (w *recordWriter) writeLength(n int) {
	_, _ = w.out.Write(binary.AppendUvarint(w.out.AvailableBuffer(), uint64(n)))
}

func (w *recordWriter) writeRest() bool {
	_, err := w.out.Write(w.data)
	w.data = w.data[:0]
	return err == nil
}

// recordReader reads records for a decoder.
type recordReader struct {
	in     *bufio.Reader
	buffer []byte // for the first part of each record
	unread uint64 // bytes of the current record
	err    error
	pacer  garbage.Pacer
}

// next makes d decode the next record. It reports false after the last one, or after an error.
func (r *recordReader) next(d *decoder) bool {
	if r.unread > 0 && r.err == nil {
		_, r.err = io.CopyN(io.Discard, r.in, int64(r.unread))
	}
	if r.err == nil {
		r.unread, r.err = binary.ReadUvarint(r.in)
	}
	if r.err != nil || r.unread == 0 {
		return false
	}
	n := min(r.unread, recordPart)
	if uint64(cap(r.buffer)) < n {
		r.buffer = make([]byte, min(2*n, recordPart))
	}
	*d = decoder{data: r.buffer[:n], rest: r}
	return r.read(d.data)
}

func (r *recordReader) read(b []byte) bool {
	r.unread -= uint64(len(b))
	_, r.err = io.ReadFull(r.in, b)
	return r.err == nil
}

// hasMore reports whether any of the record is left.
func (d *decoder) hasMore() bool { return len(d.data) > 0 || d.extend(1) }

// extend reads more of a record, until d has n bytes or all the rest. It reports whether it has
// read any. The strings that d has returned stay valid.
func (d *decoder) extend(n uint64) bool {
	r := d.rest
	if r == nil || r.unread == 0 || r.err != nil || d.failed {
		return false
	}
	have := len(d.data)
	size := int(min(max(n, recordPart), uint64(have)+r.unread))
	r.pacer.Allocate(2 * size) // the value copies it
	data := make([]byte, size)
	copy(data, d.data)
	d.data = data
	return r.read(data[have:])
}
