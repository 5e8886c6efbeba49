package wal

import (
	"crypto/subtle"
	"io"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/checkpoint"
	"wirepaxos/paxos/internal/core/wire"
)

// A checkpoint file with parity cuts the stream of checkpoint.go into blocks, each with a checksum.
// The last block of each stripe is the XOR of the others, so a reader can rebuild any one of them
// (checkpoint_repair.go). FORMAT.md, "Parity".
//
// Every block is also a valid chunk, and the first block names the feature level. So an earlier
// release refuses the file for its level. It would set a file aside that it cannot parse.

const (
	stripeBlocks = 48 // with the parity block
	stripeSize   = stripeBlocks * BlockSize

	// offParityMark is in the learner's chunk of the first block. A plain stream has 0 there.
	offParityMark = offGeneration + 4
	parityMark    = 0x42505057 // "WPPB"
)

// Offsets in a block. The parity covers the bytes from chunkHeader up to offBlockKind.
const (
	offBlockUsed   = BlockSize - 12
	offBlockKind   = BlockSize - 10
	offBlockFile   = BlockSize - 8
	offBlockNumber = BlockSize - 4

	blockCapacity = offBlockUsed - chunkHeader
)

// The kinds of blocks.
const (
	dataBlock = iota + 1
	parityBlock
	lastParityBlock
)

// block is BlockSize bytes of a checkpoint file.
type block []byte

func blockAt(stripe []byte, i int) block { return stripe[i*BlockSize:][:BlockSize] }

func (b block) kind() uint16 { return le.Uint16(b[offBlockKind:]) }
func (b block) file() uint32 { return le.Uint32(b[offBlockFile:]) }

// add XORs another block into the part of b that the parity covers.
func (b block) add(other block) {
	sum := b[chunkHeader:offBlockKind]
	subtle.XORBytes(sum, sum, other[chunkHeader:offBlockKind])
}

// finishChunk writes the header of the chunk that fills b.
func finishChunk(b []byte) {
	length := uint32(len(b) - chunkHeader)
	le.PutUint32(b, length)
	le.PutUint32(b[4:], crc32c.Update(length, b[chunkHeader:]))
}

// SaveCheckpoint is WriteCheckpoint for a file that a node starts from. It adds parity if the
// feature level of the state allows that.
func SaveCheckpoint(w io.Writer, s *paxos.LearnerState, application func(io.Writer) error) error {
	head, _, _ := checkpoint.Read(s.Sessions, wire.Membership{})
	if head.Level.Library < wire.LevelParity {
		return WriteCheckpoint(w, s, application)
	}
	stripes := &stripeWriter{w: w, stripe: make([]byte, stripeSize), next: 1,
		parity: make(block, BlockSize), file: uint32(s.Hash) + uint32(s.Instance)}
	if _, err := w.Write(firstBlock(s, head.Level, stripes.file)); err != nil {
		return err
	}
	if err := WriteCheckpoint(stripes, s, application); err != nil {
		return err
	}
	return stripes.close()
}

// firstBlock returns two chunks: a learner's state that has only its level, and padding.
func firstBlock(s *paxos.LearnerState, level wire.Level, file uint32) block {
	head := checkpoint.Head{Members: wire.Membership{Epoch: wire.FirstEpoch}, Level: level}
	stub := *s
	stub.Sessions = head.Append(nil)
	state := encodeState(&stub)
	le.PutUint32(state[offParityMark:], parityMark)

	b := make(block, BlockSize)
	end := chunkHeader + copy(b[chunkHeader:], state)
	le.PutUint32(b[offBlockFile:], file)
	finishChunk(b[:end])
	finishChunk(b[end:])
	return b
}

// stripeWriter writes a stream as stripes, each with one call of w.
type stripeWriter struct {
	w      io.Writer
	file   uint32 // tells this file's blocks from those of an earlier checkpoint
	next   uint32 // the number of the open block in the file
	stripe []byte
	blocks int   // of the stripe that are finished
	used   int   // bytes of the stream in the open block
	parity block // of the finished blocks
}

func (w *stripeWriter) Write(b []byte) (written int, err error) {
	for written < len(b) {
		if w.used == blockCapacity {
			w.finishData()
		}
		if w.blocks == stripeBlocks-1 {
			if err := w.flush(parityBlock); err != nil {
				return written, err
			}
		}
		n := copy(blockAt(w.stripe, w.blocks)[chunkHeader+w.used:offBlockUsed], b[written:])
		w.used += n
		written += n
	}
	return written, nil
}

// close ends the file. Write has left at least one byte in the open block.
func (w *stripeWriter) close() error {
	w.finishData()
	if err := w.flush(lastParityBlock); err != nil {
		return err
	}
	return chunkWriter{w.w}.put(nil)
}

func (w *stripeWriter) finishData() {
	b := blockAt(w.stripe, w.blocks)
	clear(b[chunkHeader+w.used : offBlockUsed])
	le.PutUint16(b[offBlockUsed:], uint16(w.used))
	w.parity.add(b)
	w.finishBlock(dataBlock)
	w.used = 0
}

func (w *stripeWriter) finishBlock(kind uint16) {
	b := blockAt(w.stripe, w.blocks)
	le.PutUint16(b[offBlockKind:], kind)
	le.PutUint32(b[offBlockFile:], w.file)
	le.PutUint32(b[offBlockNumber:], w.next)
	finishChunk(b)
	w.next++
	w.blocks++
}

// flush ends the stripe with a parity block of some kind, and writes it.
func (w *stripeWriter) flush(kind uint16) error {
	copy(blockAt(w.stripe, w.blocks), w.parity)
	clear(w.parity)
	w.finishBlock(kind)
	_, err := w.w.Write(w.stripe[:w.blocks*BlockSize])
	w.blocks = 0
	return err
}
