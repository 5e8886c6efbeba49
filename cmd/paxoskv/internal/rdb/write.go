package rdb

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"time"
)

// Writer writes a file.
type Writer struct {
	w        encoder
	buffer   *bufio.Writer
	out      summed
	database int
}

// summed computes the checksum of what it writes.
type summed struct {
	to  io.Writer
	sum uint64
}

func (s *summed) Write(b []byte) (int, error) {
	s.sum = checksum(s.sum, b)
	return s.to.Write(b)
}

// NewWriter starts a file. Writing streams requires streams to be set, and Redis 7.0 to load it.
func NewWriter(out io.Writer, streams bool, now time.Time) *Writer {
	w := &Writer{out: summed{to: out}, database: -1}
	w.buffer = bufio.NewWriterSize(&w.out, 1<<16)
	w.w = encoder{w.buffer}
	fmt.Fprintf(w.buffer, "REDIS%04d", versionFor(streams))
	w.aux("ctime", now.Unix())
	return w
}

// auxMaxMemory is an auxiliary field. Redis ignores those that it does not know.
const auxMaxMemory = "paxoskv-maxmemory"

// WriteMaxMemory writes Reader.MaxMemory.
func (w *Writer) WriteMaxMemory(bytes int64) { w.aux(auxMaxMemory, bytes) }

func (w *Writer) aux(name string, value int64) {
	w.w.byte(opAux)
	w.w.text(name)
	w.w.text(fmt.Sprint(value))
}

func versionFor(streams bool) int {
	if streams {
		return streamVersion
	}
	return plainVersion
}

// Write writes a key. It returns the first error of the output.
func (w *Writer) Write(k *Key) error {
	if k.Database != w.database {
		w.database = k.Database
		w.w.byte(opDatabase)
		w.w.count(k.Database)
	}
	if k.Deadline != 0 {
		w.w.byte(opDeadlineMs)
		w.w.int64(k.Deadline)
	}
	w.w.byte(plainForms[k.Kind])
	w.w.text(k.Name)
	w.w.value(&k.Value)
	_, err := w.buffer.Write(nil)
	return err
}

// Close ends the file. The output stays open.
func (w *Writer) Close() error {
	w.w.byte(opEnd)
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	w.w.int64(int64(w.out.sum))
	return w.buffer.Flush()
}

// plainForms has the form in which each kind is written.
var plainForms = map[string]byte{"string": formString, "list": formList, "set": formSet,
	"hash": formHash, "zset": formZset, "stream": formStream2}

// encoder writes to a bytes.Buffer, which has no errors, or to a bufio.Writer, which keeps them.
type encoder struct {
	to interface {
		io.Writer
		io.StringWriter
		AvailableBuffer() []byte
	}
}

func (w encoder) budget() []byte { return w.to.AvailableBuffer() }
func (w encoder) put(b []byte)   { _, _ = w.to.Write(b) }
func (w encoder) byte(b byte)    { w.put(append(w.budget(), b)) }
func (w encoder) int64(n int64)  { w.put(binary.LittleEndian.AppendUint64(w.budget(), uint64(n))) }
func (w encoder) count(n int)    { w.number(uint64(n)) }

func (w encoder) number(n uint64) {
	switch {
	case n < 1<<6:
		w.byte(byte(n))
	case n < 1<<14:
		w.put(binary.BigEndian.AppendUint16(w.budget(), 0x4000|uint16(n)))
	case n <= math.MaxUint32:
		w.put(binary.BigEndian.AppendUint32(append(w.budget(), 0x80), uint32(n)))
	default:
		w.put(binary.BigEndian.AppendUint64(append(w.budget(), 0x81), n))
	}
}

func (w encoder) bytes(b []byte) {
	w.count(len(b))
	w.put(b)
}

func (w encoder) text(s string) {
	w.count(len(s))
	_, _ = w.to.WriteString(s)
}

func (w encoder) value(v *Value) {
	switch v.Kind {
	case "string":
		w.bytes(v.Text)
	case "stream":
		w.stream(v.Stream)
	case "hash":
		w.count(len(v.Elements) / 2)
	default:
		w.count(len(v.Elements))
	}
	for i, element := range v.Elements {
		w.text(element)
		if v.Kind == "zset" {
			w.int64(int64(math.Float64bits(v.Scores[i])))
		}
	}
}
