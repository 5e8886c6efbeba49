package wal

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/crc32c"
	"wirepaxos/internal/sys"
)

// This file reads the format of checkpoint_parity.go, and rebuilds one bad block of each stripe.

// source reads a checkpoint file from its beginning.
type source struct {
	file   io.Reader
	next   io.Reader // file, behind the bytes that were read to tell its format
	offset int64     // of the next byte

	// From the first block that the disk cannot read, fill reads by offsets.
	badBlock error
	blocks   io.ReaderAt
}

// openSource reports whether a file is a plain stream. One whose first bytes are damaged is not.
func openSource(file io.Reader) (s *source, plain bool, err error) {
	head := make([]byte, chunkHeader+stateHeader)
	n, err := io.ReadFull(file, head)
	s = &source{file: file, next: io.MultiReader(bytes.NewReader(head[:n]), file)}
	if err != nil && !isEnd(err) {
		return s, false, s.skipBadBlocks(err)
	}
	state := head[chunkHeader:]
	return s, le.Uint32(state) == checkpointMagic && le.Uint32(state[offParityMark:]) == 0, nil
}

func isEnd(err error) bool { return err == io.EOF || err == io.ErrUnexpectedEOF }

func (s *source) Read(b []byte) (int, error) {
	n, err := s.next.Read(b)
	s.offset += int64(n)
	return n, err
}

// skipBadBlocks returns the error of a read, unless fill can go on after it.
func (s *source) skipBadBlocks(err error) error {
	if sys.IsBadBlock(err) {
		s.blocks = BlockReader(s.file)
	}
	if s.blocks == nil {
		return err
	}
	s.badBlock = err
	return nil
}

// fill reads whole blocks into an aligned buffer, which it fills unless the file ends. A block that
// the disk cannot read becomes zeros.
func (s *source) fill(b []byte) (n int, err error) {
	if s.blocks == nil {
		n, err = io.ReadFull(s.next, b)
		if err == nil || isEnd(err) {
			s.offset += int64(n)
			return n, nil
		}
		if err := s.skipBadBlocks(err); err != nil {
			return 0, err
		}
	}
	return s.salvage(b)
}

// salvage is fill for a file with bad blocks.
func (s *source) salvage(b []byte) (int, error) {
	n, err := s.blocks.ReadAt(b, s.offset)
	switch {
	case err == nil, err == io.EOF:
	case !sys.IsBadBlock(err):
		return 0, s.badBlock
	case len(b) == BlockSize:
		clear(b)
		n = len(b)
	default:
		return s.salvageEach(b)
	}
	s.offset += int64(n)
	return n, nil
}

func (s *source) salvageEach(b []byte) (read int, err error) {
	for one := range slices.Chunk(b, BlockSize) {
		n, err := s.salvage(one)
		read += n
		if n < len(one) {
			return read, err
		}
	}
	return read, nil
}

// BlockReader returns a reader of the single blocks of a file, or nil if it has only Read. An
// os.File bypasses the page cache from then on, where one bad sector fails a whole folio. Offsets,
// lengths and buffers should be aligned to BlockSize.
func BlockReader(file io.Reader) io.ReaderAt {
	f, ok := file.(*os.File)
	if !ok {
		blocks, _ := file.(io.ReaderAt)
		return blocks
	}
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags|unix.O_DIRECT) // else the cache must do
	}
	return direct{f}
}

// stripeReader yields the stream of a file with parity.
type stripeReader struct {
	from   *source
	file   uint32 // as in stripeWriter
	stripe []byte
	data   []byte // the unread data blocks of the stripe
	rest   []byte // the unread part of the current block
	last   bool   // no stripe follows

	damaged  bool
	damageAt int64 // of the first bad block
}

func (r *stripeReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		if len(r.data) > 0 {
			used := min(le.Uint16(r.data[offBlockUsed:]), blockCapacity)
			r.rest = r.data[chunkHeader:][:used]
			r.data = r.data[BlockSize:]
		} else if r.last {
			return 0, io.EOF
		} else if err := r.nextStripe(); err != nil {
			return 0, err
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *stripeReader) nextStripe() error {
	if r.stripe == nil {
		return r.firstStripe()
	}
	at := r.from.offset
	n, err := r.from.fill(r.stripe)
	if err != nil {
		return err
	}
	return r.check(r.stripe[:n], at)
}

// firstStripe reads the file's first block too. Any one block may be left over from another file,
// so two of the first three decide which file this is.
func (r *stripeReader) firstStripe() error {
	buf := alignedBytes(BlockSize + stripeSize)
	n, err := r.from.fill(buf)
	if err != nil {
		return err
	}
	r.stripe = buf[BlockSize:]
	first := blockAt(buf, 0)
	second, third := blockAt(buf, 1), blockAt(buf, 2)
	switch {
	case second.isIntact(1) && third.isIntact(2) && second.file() == third.file():
		r.file = second.file()
	case isChunks(first):
		r.file = first.file()
	case second.isIntact(1):
		r.file = second.file()
	default:
		r.file = third.file()
	}
	if !isChunks(first) || first.file() != r.file {
		r.noteDamage(0)
	}
	return r.check(buf[BlockSize:max(n, BlockSize)], BlockSize)
}

// isChunks reports whether b consists of intact chunks that are not empty.
func isChunks(b []byte) bool {
	for len(b) > chunkHeader {
		length := le.Uint32(b)
		if length == 0 || int64(length) > int64(len(b)-chunkHeader) ||
			crc32c.Update(length, b[chunkHeader:][:length]) != le.Uint32(b[4:]) {
			return false
		}
		b = b[chunkHeader+length:]
	}
	return len(b) == 0
}

// isIntact reports whether a block is as some checkpoint had it under this number.
func (b block) isIntact(number uint32) bool {
	return le.Uint32(b[offBlockNumber:]) == number && le.Uint32(b) == BlockSize-chunkHeader &&
		isChunks(b)
}

// check makes the data of a stripe readable. b has the bytes of the file from an offset on.
func (r *stripeReader) check(b []byte, at int64) error {
	blocks, bad := 0, -1
	end := uint16(dataBlock) // the kind of the last intact block
	for ; end == dataBlock && blocks < len(b)/BlockSize; blocks++ {
		one, offset := blockAt(b, blocks), at+int64(blocks)*BlockSize
		if one.isIntact(uint32(offset/BlockSize)) && one.file() == r.file {
			end = one.kind()
			continue
		}
		r.noteDamage(offset)
		if bad >= 0 {
			return ErrCheckpoint
		}
		bad = blocks
	}
	r.last = end == lastParityBlock || len(b) < stripeSize
	r.data = b[:blocks*BlockSize]
	switch {
	case end != dataBlock:
		rebuild(r.data, bad)
		r.data = r.data[:len(r.data)-BlockSize]
	case bad == blocks-1 && bad >= 0: // the parity block; if not, the stream will be too short
		r.data = r.data[:len(r.data)-BlockSize]
	case bad >= 0:
		return ErrCheckpoint
	default:
		r.noteDamage(at + int64(len(r.data))) // the file ends without a parity block
	}
	if end == lastParityBlock {
		return r.checkEnd(b[blocks*BlockSize:], at+int64(blocks)*BlockSize)
	}
	return nil
}

// rebuild replaces a block of a stripe by the XOR of the others, unless bad is negative.
func rebuild(stripe []byte, bad int) {
	if bad < 0 {
		return
	}
	sum := blockAt(stripe, bad)
	clear(sum)
	for i := range len(stripe) / BlockSize {
		if i != bad {
			sum.add(blockAt(stripe, i))
		}
	}
}

// checkEnd notes it if the last stripe is not followed by just an empty chunk. b has what was read
// of the file from an offset on.
func (r *stripeReader) checkEnd(b []byte, at int64) error {
	if len(b) == 0 {
		b = alignedBytes(BlockSize)
		n, err := r.from.fill(b)
		if err != nil {
			return err
		}
		b = b[:n]
	}
	if !bytes.Equal(b, make([]byte, chunkHeader)) {
		r.noteDamage(at)
	}
	return nil
}

func (r *stripeReader) noteDamage(at int64) {
	if !r.damaged {
		r.damaged, r.damageAt = true, at
	}
}

// explain returns the error of the disk in place of damage if a block could not be read, since the
// file may be intact.
func (s *source) explain(err error) error {
	if errors.Is(err, ErrCheckpoint) {
		return cmp.Or(s.badBlock, err)
	}
	return err
}
