package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"syscall"
	"testing"

	"wirepaxos/internal/seedtest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/checkpoint"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paced"
)

// saved is a checkpoint file and what it holds.
type saved struct {
	state       paxos.LearnerState
	application []byte
	file        []byte
}

func save(t testing.TB, level uint32, at paxos.Instance, size int) *saved {
	t.Helper()
	head := checkpoint.Head{Members: wire.Membership{Epoch: wire.FirstEpoch},
		Level: wire.Level{Library: level, Application: 4}}
	s := &saved{application: make([]byte, size), state: paxos.LearnerState{Instance: at,
		Values: 20, Hash: 1 << 60, Generation: 3, Sessions: head.Append(nil)}}
	random := seedtest.Rand(t)
	for i := range s.application {
		s.application[i] = byte(random.Uint32())
	}
	var file bytes.Buffer
	if err := SaveCheckpoint(&file, &s.state, s.write); err != nil {
		t.Fatal(err)
	}
	s.file = file.Bytes()
	return s
}

func (s *saved) write(w io.Writer) error {
	_, err := w.Write(s.application)
	return err
}

// read fails the test if a file yields anything but the saved state.
func (s *saved) read(t *testing.T, open func() io.Reader) (Verified, error) {
	t.Helper()
	var application bytes.Buffer
	v, err := VerifyCheckpoint(open(), &application)
	if !bytes.HasPrefix(s.application, application.Bytes()) {
		t.Fatalf("it yields wrong bytes: %v", err)
	}
	if err != nil {
		return v, err
	}
	state, _, err := ReadCheckpoint(open())
	if application.Len() != len(s.application) || !reflect.DeepEqual(state, s.state) {
		t.Fatalf("it yields %+v and %d bytes: %v", state, application.Len(), err)
	}
	return v, err
}

func opens(file []byte) func() io.Reader {
	return func() io.Reader { return bytes.NewReader(file) }
}

// badSectors is a file of which the disk cannot read some blocks.
type badSectors struct {
	file   []byte
	blocks []int
}

func (f badSectors) ReadAt(b []byte, at int64) (int, error) {
	for _, i := range f.blocks {
		if at < int64(i+1)*BlockSize && int64(i)*BlockSize < at+int64(len(b)) {
			return 0, syscall.ENODATA
		}
	}
	return bytes.NewReader(f.file).ReadAt(b, at)
}

func (f badSectors) open() io.Reader { return io.NewSectionReader(f, 0, int64(len(f.file))) }

// fullStripe is the size of an application's state that fills the first stripe exactly.
const fullStripe = (stripeBlocks-1)*blockCapacity - 3*chunkHeader - stateHeader - 168

func TestParityRepairsAnyBlock(t *testing.T) {
	for _, size := range []int{0, 5000, fullStripe, fullStripe + 1} {
		s := save(t, wire.LevelParity, 7, size)
		earlier := save(t, wire.LevelParity, 6, size+BlockSize)
		if size == fullStripe && len(s.file) != BlockSize+stripeSize+chunkHeader {
			t.Fatalf("a full stripe takes %d bytes", len(s.file))
		}
		if v, err := s.read(t, opens(s.file)); err != nil ||
			v != (Verified{Instance: 7, Size: int64(len(s.file)), Offset: v.Offset}) {
			t.Fatalf("size %d: %+v, %v", size, v, err)
		}
		for at := 0; at < len(s.file); at += BlockSize {
			harmed := func(harm func(b []byte)) func() io.Reader {
				file := bytes.Clone(s.file)
				harm(file[at:min(at+BlockSize, len(file))])
				return opens(file)
			}
			for name, open := range map[string]func() io.Reader{
				"noise":      harmed(func(b []byte) { copy(b, earlier.application[100:]) }),
				"lost":       harmed(func(b []byte) { copy(b, earlier.file[at:]) }),
				"misplaced":  harmed(func(b []byte) { copy(b, s.file[at/2&^(BlockSize-1):]) }),
				"unreadable": badSectors{s.file, []int{at / BlockSize}}.open,
			} {
				v, err := s.read(t, open)
				if err != nil || (v.Repaired && v.Offset != int64(at)) {
					t.Fatalf("size %d, %s block at %d: %+v, %v", size, name, at, v, err)
				}
			}
		}
	}
}

// Each flipped bit is repaired and reported, also in the bytes that tell the format.
func TestParityRepairsAnyBit(t *testing.T) {
	s := save(t, wire.LevelParity, 7, 100)
	for bit := range 8 * len(s.file) {
		at := bit / 8
		if inBlock := at % BlockSize; inBlock > 56 && inBlock < offBlockUsed && bit%251 != 0 {
			continue
		}
		s.file[at] ^= 1 << (bit % 8)
		v, err := s.read(t, opens(s.file))
		if err != nil || !v.Repaired || v.Offset != int64(at&^(BlockSize-1)) {
			t.Fatalf("bit %d: %+v, %v", bit, v, err)
		}
		s.file[at] ^= 1 << (bit % 8)
	}
}

// Each stripe may have a bad block. Two in one stripe are damage, unless the disk may yet read one.
func TestLimitsOfParity(t *testing.T) {
	s := save(t, wire.LevelParity, 7, 2*stripeSize)
	last := len(s.file)/BlockSize - 1
	for _, c := range []struct {
		zeros, unreadable []int
		want              error
	}{
		{zeros: []int{0, 1, stripeBlocks + 1, last}},
		{zeros: []int{stripeBlocks}, unreadable: []int{0, stripeBlocks + 1, last - 1}},
		{zeros: []int{1, 2}, want: ErrCheckpoint},
		{zeros: []int{5, stripeBlocks}, want: ErrCheckpoint},
		{zeros: []int{last - 1, last}, want: ErrCheckpoint},
		{zeros: []int{5}, unreadable: []int{6}, want: syscall.ENODATA},
	} {
		file := bytes.Clone(s.file)
		for _, i := range c.zeros {
			clear(blockAt(file, i))
		}
		if _, err := s.read(t, badSectors{file, c.unreadable}.open); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for size := 0; size < len(s.file); size += 4093 {
		v, err := s.read(t, opens(s.file[:size]))
		hasData := size >= last*BlockSize
		if v.Repaired != hasData || errors.Is(err, ErrCheckpoint) == hasData {
			t.Errorf("cut at %d: %+v, %v", size, v, err)
		}
	}
	longer := slices.Concat(s.file, make([]byte, 2*BlockSize))
	if v, err := s.read(t, opens(longer)); err != nil || !v.Repaired {
		t.Errorf("a longer file: %+v, %v", v, err)
	}
}

func TestHeldLevelHasNoParity(t *testing.T) {
	s := save(t, wire.LevelParity-1, 7, 5000)
	var plain bytes.Buffer
	if err := WriteCheckpoint(&plain, &s.state, s.write); err != nil ||
		!bytes.Equal(s.file, plain.Bytes()) {
		t.Errorf("the file is no plain stream: %v", err)
	}
}

// A release without parity reads chunks. It must find them intact, and stop at the level: it would
// set a damaged file aside.
func TestEarlierReleaseSeesTheLevel(t *testing.T) {
	s := save(t, wire.LevelParity, 7, stripeSize)
	old := &source{next: bytes.NewReader(s.file)}
	chunks := &chunkReader{r: old, file: old}
	if err := chunks.next(); err != nil {
		t.Fatal(err)
	}
	l := newLearner() // of level 0
	err := l.Restore(&paxos.LearnerState{Instance: 7, Sessions: chunks.rest[stateHeader:]})
	if l.Outdated() == nil || le.Uint32(chunks.rest[offStateVersion:]) != version {
		t.Errorf("the learner is not outdated: %v", err)
	}
	if _, err := io.Copy(io.Discard, chunks); err != nil {
		t.Error(err)
	}
}

func TestSpaceOfParity(t *testing.T) {
	const size = 4 << 20
	plain := len(save(t, wire.LevelParity-1, 7, size).file)
	if with := len(save(t, wire.LevelParity, 7, size).file); with > plain+plain*3/100 {
		t.Errorf("%d bytes with parity, and %d without", with, plain)
	}
}

func FuzzParity(f *testing.F) {
	f.Add(save(f, wire.LevelParity, 7, 100).file)
	f.Fuzz(func(_ *testing.T, file []byte) {
		for at := BlockSize; at+BlockSize <= len(file); at += BlockSize {
			if file[at]&1 == 0 {
				finishChunk(file[at:][:BlockSize])
			}
		}
		_, _ = VerifyCheckpoint(bytes.NewReader(file), io.Discard)
	})
}

// BenchmarkCheckpoint writes a state of small values to a synced file, and verifies it in memory.
func BenchmarkCheckpoint(b *testing.B) {
	for _, level := range []uint32{wire.LevelParity - 1, wire.LevelParity} {
		s := save(b, level, 7, 64<<20)
		path := filepath.Join(b.TempDir(), "checkpoint")
		b.Run(fmt.Sprint("write/level=", level), func(b *testing.B) {
			b.SetBytes(int64(len(s.application)))
			for b.Loop() {
				file, err := os.Create(path)
				if err == nil {
					err = errors.Join(SaveCheckpoint(paced.New(file), &s.state, s.writeValues),
						file.Sync(), file.Close())
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(fmt.Sprint("read/level=", level), func(b *testing.B) {
			b.SetBytes(int64(len(s.application)))
			for b.Loop() {
				if _, err := VerifyCheckpoint(bytes.NewReader(s.file), io.Discard); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func (s *saved) writeValues(w io.Writer) error {
	for value := range slices.Chunk(s.application, 1000) {
		if _, err := w.Write(value); err != nil {
			return err
		}
	}
	return nil
}
