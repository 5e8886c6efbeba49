package delivery

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/runs"
)

// The stored form of a range of values, in the archive and in a snapshot. LAYOUT.md, "On disk".

const (
	storedMagic = "wpaxval1"

	blockHeader = 12 // position u64, length u32
	// A block takes values until it has blockBytes.
	blockBytes = 64 << 10
	maxBlock   = 2*blockBytes + paxos.MaxValueBytes
)

var (
	le = binary.LittleEndian

	errStored = errors.New("the stored values are damaged")
)

// writeBlock writes b, which begins with space for the header.
func writeBlock(w io.Writer, position uint64, b []byte) error {
	le.PutUint64(b, position)
	le.PutUint32(b[8:], uint32(len(b)-blockHeader))
	_, err := w.Write(le.AppendUint32(b, crc32c.Update(0, b)))
	return err
}

// readBlock reads a block into b, which has space for any.
func readBlock(r io.Reader, b []byte) (position uint64, body []byte, err error) {
	if _, err := io.ReadFull(r, b[:blockHeader]); err != nil {
		return 0, nil, err
	}
	end := blockHeader + int(le.Uint32(b[8:]))
	if end > maxBlock {
		return 0, nil, errStored
	}
	if _, err := io.ReadFull(r, b[blockHeader:end+crc32.Size]); err != nil {
		return 0, nil, err
	}
	if le.Uint32(b[end:]) != crc32c.Update(0, b[:end]) {
		return 0, nil, errStored
	}
	return le.Uint64(b), b[blockHeader:end], nil
}

func appendStored(b []byte, v *Value) []byte {
	for _, n := range [...]uint64{v.Instance, v.Client, v.Sequence, uint64(v.Generation),
		uint64(v.Node), uint64(len(v.Data))} {
		b = binary.AppendUvarint(b, n)
	}
	return append(b, v.Data...)
}

func cutStored(b []byte, d *paxos.Delivery) (rest []byte, err error) {
	var fields [6]uint64
	for i := range fields {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return nil, errStored
		}
		fields[i] = n
		b = b[size:]
	}
	length := fields[5]
	if length > min(uint64(len(b)), paxos.MaxValueBytes) {
		return nil, errStored
	}
	*d = paxos.Delivery{Instance: paxos.Instance(fields[0]), Client: paxos.ClientID(fields[1]),
		Sequence: fields[2], Generation: uint32(fields[3]), Node: paxos.NodeID(fields[4]),
		Data: b[:length]}
	return b[length:], nil
}

// export writes the values from one position to another, as far as the log still has them. It runs
// beside the writer, on any goroutine.
func (w *Writer) export(out io.Writer, from, until uint64) error {
	b := make([]byte, blockHeader, maxBlock+crc32.Size)
	var head []byte
	err := w.look(func(l *view) { head = w.cache.of(l).Append(b) })
	if err == nil {
		_, err = io.WriteString(out, storedMagic)
	}
	if err == nil {
		err = writeBlock(out, until, head)
	}
	for err == nil && from < until {
		var block []byte
		var next uint64
		err = w.look(func(l *view) { block, from, next = l.fillBlock(b, from, until) })
		if err == nil && next > from {
			err = writeBlock(out, from, block)
		}
		from = next
	}
	if err != nil {
		return err
	}
	return writeBlock(out, until, b)
}

// fillBlock appends consecutive values to b, and returns their range. It passes over lost ones.
func (l *view) fillBlock(b []byte, from, until uint64) (block []byte, first, next uint64) {
	oldest, end := l.bounds()
	first = max(from, oldest)
	if first >= end {
		return b, until, until
	}
	var v Value
	for next = first; next < until && len(b) < blockBytes && l.read(next, &v) == nil; next++ {
		b = appendStored(b, &v)
	}
	return b, first, next
}

// look runs f with the log's mapping, from any goroutine.
func (w *Writer) look(f func(*view)) error {
	w.mapping.RLock()
	defer w.mapping.RUnlock()
	if w.closed {
		return ErrEnded
	}
	f(&w.view)
	return nil
}

// load continues the log with the values that export has written. A nil writer only reads them.
func (w *Writer) load(r io.Reader) error {
	b := make([]byte, maxBlock+crc32.Size)
	until, t, err := readStoredHead(r, b)
	if err != nil {
		return err
	}
	if w != nil && w.history() == 0 { // a cluster in memory
		w.name(t.Base)
	}
	if w != nil && isDurable(w.cluster) && t.Base != w.history() {
		t = runs.Table{Base: w.history()} // they are of the backup that this cluster began with
	}
	takes := w != nil && t.Base == w.history()
	if takes {
		w.dropOtherHistory(&t, until)
	}
	for {
		position, body, err := readBlock(r, b)
		if err != nil || len(body) == 0 {
			return err
		}
		if takes && w.oldest == w.next {
			w.moveEmpty(position)
		}
		for d := new(paxos.Delivery); takes && len(body) > 0; position++ {
			if body, err = cutStored(body, d); err != nil {
				return err
			}
			if position >= w.next {
				w.put(&t, position, d)
			}
		}
	}
}

func readStoredHead(r io.Reader, b []byte) (until uint64, t runs.Table, err error) {
	if _, err := io.ReadFull(r, b[:len(storedMagic)]); err != nil {
		return 0, t, err
	}
	if string(b[:len(storedMagic)]) != storedMagic {
		return 0, t, fmt.Errorf("%w, or of a later release", errStored)
	}
	until, body, err := readBlock(r, b)
	if err == nil {
		t, err = runs.Read(bytes.NewReader(body))
	}
	return until, t, err
}
