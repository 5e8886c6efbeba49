package wal

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"wirepaxos/paxos"
	"wirepaxos/paxos/crc32c"
)

// A checkpoint is the state of a learner and its application, as a stream of pieces. FORMAT.md
// describes it. The first piece is the learner's, the others are the application's.

const (
	checkpointMagic = 0x4b435057 // "WPCK"
	pieceHeader     = 8          // length u32, CRC32C u32
	largestPiece    = 1 << 22    // more than all sessions take
	pieceSize       = 1 << 16    // of the application's state
)

// Offsets in the learner's piece.
const (
	offStateVersion = 4
	offPosition     = 8
	offValues       = 16
	offHash         = 24
	offGeneration   = 32
	stateHeader     = 40
)

// WriteCheckpoint writes a checkpoint. application writes the application's state; nil: there is
// none.
func WriteCheckpoint(w io.Writer, s *paxos.LearnerState, application func(io.Writer) error) error {
	b := make([]byte, stateHeader, stateHeader+len(s.Sessions))
	le.PutUint32(b, checkpointMagic)
	le.PutUint32(b[offStateVersion:], version)
	le.PutUint64(b[offPosition:], uint64(s.Instance))
	le.PutUint64(b[offValues:], s.Values)
	le.PutUint64(b[offHash:], s.Hash)
	le.PutUint32(b[offGeneration:], s.Generation)
	p := pieces{w}
	if _, err := p.Write(append(b, s.Sessions...)); err != nil {
		return err
	}
	if application != nil {
		buffer := bufio.NewWriterSize(p, pieceSize)
		if err := cmp.Or(application(buffer), buffer.Flush()); err != nil {
			return err
		}
	}
	return p.put(nil)
}

// pieces writes each Write as a piece.
type pieces struct{ w io.Writer }

func (p pieces) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		piece := b[n:min(n+largestPiece, len(b))]
		err = p.put(piece)
		n += len(piece)
	}
	return n, err
}

// put writes a piece. An empty one ends the checkpoint.
func (p pieces) put(b []byte) error {
	var h [pieceHeader]byte
	le.PutUint32(h[:], uint32(len(b)))
	le.PutUint32(h[4:], crc32c.Update(uint32(len(b)), b))
	if _, err := p.w.Write(h[:]); err != nil {
		return err
	}
	_, err := p.w.Write(b)
	return err
}

// ErrCheckpoint is the error of a checkpoint that cannot be read.
var ErrCheckpoint = errors.New("the checkpoint is damaged")

// ReadCheckpoint reads the learner's state. application is the rest, and fails where it is damaged.
func ReadCheckpoint(r io.Reader) (s paxos.LearnerState, application io.Reader, err error) {
	p := &pieceReader{r: r}
	if err := p.next(); err != nil {
		return s, nil, err
	}
	b := p.rest
	if len(b) < stateHeader || le.Uint32(b) != checkpointMagic ||
		le.Uint32(b[offStateVersion:]) != version {
		return s, nil, fmt.Errorf("%w: it does not begin like one of this version", ErrCheckpoint)
	}
	s = paxos.LearnerState{Instance: paxos.Instance(le.Uint64(b[offPosition:])),
		Values: le.Uint64(b[offValues:]), Hash: le.Uint64(b[offHash:]),
		Generation: le.Uint32(b[offGeneration:]), Sessions: b[stateHeader:]}
	p.rest = nil
	return s, p, nil
}

// VerifyCheckpoint reads a checkpoint to its end and returns the first damage.
func VerifyCheckpoint(r io.Reader) error {
	_, application, err := ReadCheckpoint(r)
	if err == nil {
		_, err = io.Copy(io.Discard, application)
	}
	return err
}

// pieceReader reads the pieces of a checkpoint as one stream.
type pieceReader struct {
	r    io.Reader
	rest []byte // of the present piece
	over bool
}

func (p *pieceReader) Read(b []byte) (int, error) {
	for len(p.rest) == 0 {
		if err := p.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

// next reads a piece. The last, empty one is the end of the stream; without it the stream is cut.
func (p *pieceReader) next() error {
	if p.over {
		return io.EOF
	}
	var h [pieceHeader]byte
	if _, err := io.ReadFull(p.r, h[:]); err != nil {
		return fmt.Errorf("%w: %w", ErrCheckpoint, err)
	}
	n := le.Uint32(h[:])
	if n > largestPiece {
		return ErrCheckpoint
	}
	p.rest = make([]byte, n)
	if _, err := io.ReadFull(p.r, p.rest); err != nil {
		return fmt.Errorf("%w: %w", ErrCheckpoint, err)
	}
	if crc32c.Update(n, p.rest) != le.Uint32(h[4:]) {
		return ErrCheckpoint
	}
	if p.over = n == 0; p.over {
		return io.EOF
	}
	return nil
}
