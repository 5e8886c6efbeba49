package wal

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
)

// A checkpoint is the state of a learner and its application, as a stream of chunks. FORMAT.md
// describes it. The first chunk is the learner's, the others are the application's.

const (
	checkpointMagic = 0x4b435057 // "WPCK"
	chunkHeader     = 8          // length u32, CRC32C u32
	maxChunk        = 1 << 22    // more than all sessions take
	chunkSize       = 1 << 16    // of the application's state
)

// Offsets in the learner's chunk.
const (
	offStateVersion = 4
	offPosition     = 8
	offValues       = 16
	offHash         = 24
	offGeneration   = 32
	stateHeader     = 40
)

// WriteCheckpoint writes a checkpoint as a plain stream, as a snapshot has it. application writes
// the application's state; nil: there is none.
func WriteCheckpoint(w io.Writer, s *paxos.LearnerState, application func(io.Writer) error) error {
	p := chunkWriter{w}
	if _, err := p.Write(encodeState(s)); err != nil {
		return err
	}
	if application != nil {
		buffer := bufio.NewWriterSize(p, chunkSize)
		if err := cmp.Or(application(buffer), buffer.Flush()); err != nil {
			return err
		}
	}
	return p.put(nil)
}

// encodeState returns the learner's chunk.
func encodeState(s *paxos.LearnerState) []byte {
	b := make([]byte, stateHeader, stateHeader+len(s.Sessions))
	le.PutUint32(b, checkpointMagic)
	le.PutUint32(b[offStateVersion:], version)
	le.PutUint64(b[offPosition:], uint64(s.Instance))
	le.PutUint64(b[offValues:], s.Values)
	le.PutUint64(b[offHash:], s.Hash)
	le.PutUint32(b[offGeneration:], s.Generation)
	return append(b, s.Sessions...)
}

// chunkWriter writes each Write as a chunk.
type chunkWriter struct{ w io.Writer }

func (p chunkWriter) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		chunk := b[n:min(n+maxChunk, len(b))]
		err = p.put(chunk)
		n += len(chunk)
	}
	return n, err
}

// put writes a chunk. An empty one ends the checkpoint.
func (p chunkWriter) put(b []byte) error {
	var h [chunkHeader]byte
	le.PutUint32(h[:], uint32(len(b)))
	le.PutUint32(h[4:], crc32c.Update(uint32(len(b)), b))
	if _, err := p.w.Write(h[:]); err != nil {
		return err
	}
	_, err := p.w.Write(b)
	return err
}

// ErrCheckpoint is the error of a checkpoint whose bytes are wrong or missing. An error of the disk
// is returned as it is: the checkpoint may be intact.
var ErrCheckpoint = errors.New("the checkpoint is damaged")

// ReadCheckpoint reads the learner's state from a checkpoint with or without parity. application is
// the rest, and fails where it is damaged beyond repair. Only an r that is an io.ReaderAt can be
// repaired where the disk cannot read it.
func ReadCheckpoint(r io.Reader) (s paxos.LearnerState, application io.Reader, err error) {
	p := &chunkReader{}
	s, err = p.open(r)
	if err != nil {
		return s, nil, err
	}
	return s, p, nil
}

// open reads the first chunk of a file.
func (p *chunkReader) open(r io.Reader) (s paxos.LearnerState, err error) {
	var plain bool
	p.file, plain, err = openSource(r)
	if err != nil {
		return s, err
	}
	p.r = p.file
	if !plain {
		p.stripes.from = p.file
		p.r = &p.stripes
	}
	if err := p.next(); err != nil && !p.over {
		return s, err
	}
	b := p.rest
	if len(b) < stateHeader || le.Uint32(b) != checkpointMagic ||
		le.Uint32(b[offStateVersion:]) != version {
		return s, fmt.Errorf("%w: it does not begin like one of this version", ErrCheckpoint)
	}
	s = paxos.LearnerState{Instance: paxos.Instance(le.Uint64(b[offPosition:])),
		Values: le.Uint64(b[offValues:]), Hash: le.Uint64(b[offHash:]),
		Generation: le.Uint32(b[offGeneration:]), Sessions: b[stateHeader:]}
	p.rest = nil
	return s, nil
}

// Verified describes a checkpoint that VerifyCheckpoint has read.
type Verified struct {
	Instance paxos.Instance // it has everything below
	Size     int64          // of the file
	Repaired bool           // the file is damaged, but parity makes up for that
	Offset   int64          // of the first damage, if there is any
}

// VerifyCheckpoint reads a checkpoint to its end, and copies the application's state to w. After an
// error only Offset is valid.
func VerifyCheckpoint(r io.Reader, w io.Writer) (Verified, error) {
	var p chunkReader
	s, err := p.open(r)
	if err == nil {
		_, err = io.Copy(w, &p)
	}
	v := Verified{Instance: s.Instance, Size: p.file.offset, Offset: p.chunkAt}
	if p.stripes.damaged {
		v.Repaired, v.Offset = err == nil, p.stripes.damageAt
	}
	return v, err
}

// chunkReader reads the chunks of a checkpoint as one stream.
type chunkReader struct {
	r       io.Reader // file or stripes
	file    *source
	stripes stripeReader
	chunkAt int64  // how much of the file was read before the current chunk
	rest    []byte // unread part of the current chunk
	over    bool
}

func (p *chunkReader) Read(b []byte) (int, error) {
	for len(p.rest) == 0 {
		if err := p.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

// next reads a chunk. An empty one ends the stream; without it the stream is truncated.
func (p *chunkReader) next() error {
	if p.over {
		return io.EOF
	}
	p.chunkAt = p.file.offset
	err := p.readChunk()
	if err != nil {
		p.rest = nil
	}
	return p.file.explain(err)
}

func (p *chunkReader) readChunk() error {
	var h [chunkHeader]byte
	if err := p.fill(h[:]); err != nil {
		return err
	}
	n := le.Uint32(h[:])
	if n > maxChunk {
		return ErrCheckpoint
	}
	p.rest = make([]byte, n)
	if err := p.fill(p.rest); err != nil {
		return err
	}
	if crc32c.Update(n, p.rest) != le.Uint32(h[4:]) {
		return ErrCheckpoint
	}
	if n > 0 {
		return nil
	}
	// Eight zeros are a valid empty chunk, so a block of zeros must not pass for the end.
	if _, err := io.ReadFull(p.r, h[:1]); err != io.EOF {
		return cmp.Or(err, ErrCheckpoint)
	}
	p.over = true
	return io.EOF
}

// fill reads all of b. A file that ends before that is damaged.
func (p *chunkReader) fill(b []byte) error {
	_, err := io.ReadFull(p.r, b)
	if isEnd(err) {
		return fmt.Errorf("%w: %w", ErrCheckpoint, err)
	}
	return err
}
