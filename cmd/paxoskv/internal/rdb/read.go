package rdb

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// Reader reads the keys of a file. It never reads past the file's end, so give it buffered input.
type Reader struct {
	// Modules lists the modules whose auxiliary data was skipped.
	Modules []string
	// Selected is the database in which the replication stream after the file begins.
	Selected int
	// MaxMemory is the limit of the paxoskv that wrote the file, or 0.
	MaxMemory int64

	d    decoder
	last Key // without its value
	keys int
}

// Begins reports whether the first bytes of some data are those of a file.
func Begins(first []byte) bool {
	return strings.HasPrefix(string(first), "REDIS") || strings.HasPrefix(string(first), "VALKEY")
}

// NewReader reads the header of a file of any version.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{d: decoder{in: in, importing: true, summing: true}}
	header := r.d.fixed(9)
	if !r.d.ok() {
		return nil, r.d.err
	}
	version, err := strconv.Atoi(strings.TrimLeft(string(header), "REDISVALKY"))
	if !Begins(header) || err != nil || version < 1 {
		return nil, errors.New("the data is no RDB file")
	}
	r.d.version = version
	return r, nil
}

// Offset returns how many bytes were read.
func (r *Reader) Offset() int64 { return r.d.offset }

// Next returns the next key, or io.EOF after the checksum is verified. An error names the key. Only
// an Unsupported error is recoverable.
func (r *Reader) Next() (Key, error) {
	d, k := &r.d, Key{Database: r.last.Database}
	for d.ok() {
		d.budget, d.unsupported = math.MaxInt64, ""
		switch op := d.byte(); {
		case !d.ok():
		case op == opEnd:
			r.end()
		case op == opFunctions:
			if first, _, _ := strings.Cut(d.text(), "\n"); d.ok() {
				return Key{}, fmt.Errorf("library %.100q: %w", first, Unsupported{"functions"})
			}
		case op >= lowestOp:
			r.between(op, &k)
		default:
			if err := r.key(op, &k); err != nil || !k.isEmpty() {
				return k, err
			}
			k = Key{Database: k.Database} // Redis too drops it
		}
	}
	switch {
	case d.err == io.EOF:
		return Key{}, io.EOF
	case r.keys == 0:
		return Key{}, fmt.Errorf("at byte %d: %w", d.offset, d.err)
	}
	return Key{}, fmt.Errorf("at byte %d, after %s: %w", d.offset, r.last.Where(), d.err)
}

// between reads an opcode that precedes a key.
func (r *Reader) between(op byte, k *Key) {
	d := &r.d
	switch op {
	case opDatabase:
		k.Database = int(min(d.number(), math.MaxInt32))
	case opDeadlineMs:
		k.Deadline = max(d.int64(), 1)
	case opDeadline:
		k.Deadline = max(signed(d.fixed(4))*1000, 1)
	case opAux:
		name, value := d.text(), d.text()
		switch name {
		case "repl-stream-db":
			r.Selected, _ = strconv.Atoi(value)
		case auxMaxMemory:
			r.MaxMemory, _ = strconv.ParseInt(value, 10, 64)
		}
	case opSlot:
		d.number()
		fallthrough
	case opSizes:
		d.number()
		fallthrough
	case opIdle:
		d.number()
	case opFrequency:
		d.byte()
	case opModule:
		r.Modules = append(r.Modules, d.module())
	default:
		d.unknown("records", op)
	}
}

// key reads a name and a value. An error within the name is left to the decoder.
func (r *Reader) key(form byte, k *Key) error {
	d := &r.d
	k.Name = d.text()
	if !d.ok() {
		return nil
	}
	r.last = *k
	r.keys++
	if form == formZipmap { // older than DUMP, so no payload has it
		k.Value = Value{Kind: "hash", Elements: d.zipmap()}
	} else {
		k.Value = d.value(form)
	}
	switch {
	case !d.ok():
		return fmt.Errorf("at byte %d, in %s: %w", d.offset, k.Where(), d.err)
	case d.unsupported != "":
		return fmt.Errorf("%s: %w", k.Where(), Unsupported{d.unsupported})
	}
	return nil
}

// end checks the sum, which files have from version 5 on. A server that computes none writes 0.
func (r *Reader) end() {
	if d, want := &r.d, r.d.sum; d.version >= 5 {
		got := uint64(d.int64())
		d.expect(got == want || got == 0, "the checksum is wrong")
	}
	r.d.fail(io.EOF)
}
