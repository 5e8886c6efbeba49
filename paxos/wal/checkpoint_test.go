package wal

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"

	"wirepaxos/paxos"
)

// A checkpoint comes back as it was written. Any flipped bit and any cut is an error: of the
// learner's part at once, of the application's where it is read.
func TestCheckpoint(t *testing.T) {
	state := paxos.LearnerState{Instance: 7, Values: 20, Hash: 1 << 60, Generation: 3,
		Sessions: bytes.Repeat([]byte("session "), 50)}
	application := bytes.Repeat([]byte("application"), 10_000)
	var file bytes.Buffer
	err := WriteCheckpoint(&file, &state, func(w io.Writer) error {
		_, err := w.Write(application)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	read := func(b []byte) error {
		s, rest, err := ReadCheckpoint(bytes.NewReader(b))
		if err != nil {
			return err
		}
		a, err := io.ReadAll(rest)
		if err == nil && (!bytes.Equal(a, application) || !reflect.DeepEqual(s, state)) {
			t.Errorf("read %+v and %d bytes of the application", s, len(a))
		}
		return err
	}
	if err := read(file.Bytes()); err != nil {
		t.Fatal(err)
	}
	for at := 0; at < file.Len(); at += 97 {
		file.Bytes()[at] ^= 1
		if err := read(file.Bytes()); !errors.Is(err, ErrCheckpoint) {
			t.Errorf("a bit flipped at %d: %v", at, err)
		}
		file.Bytes()[at] ^= 1
		if err := read(file.Bytes()[:at]); !errors.Is(err, ErrCheckpoint) {
			t.Errorf("cut at %d: %v", at, err)
		}
	}
	if WriteCheckpoint(&file, &state, func(io.Writer) error { return io.ErrShortWrite }) == nil {
		t.Error("an error of the application was ignored")
	}
}

// A lost write leaves zeros. They are damage wherever they begin, also in a chunk's header.
func TestZerosInCheckpoint(t *testing.T) {
	var file bytes.Buffer
	err := WriteCheckpoint(&file, &paxos.LearnerState{Instance: 7}, func(w io.Writer) error {
		_, err := io.WriteString(w, "application")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for at := range file.Len() - chunkHeader {
		b := bytes.Clone(file.Bytes())
		clear(b[at:])
		_, err := VerifyCheckpoint(bytes.NewReader(b), io.Discard)
		if !errors.Is(err, ErrCheckpoint) {
			t.Errorf("zeros from offset %d on: %v", at, err)
		}
	}
	only := bytes.NewReader(make([]byte, chunkHeader))
	if _, err := VerifyCheckpoint(only, io.Discard); !errors.Is(err, ErrCheckpoint) {
		t.Errorf("only an empty chunk: %v", err)
	}
}

// A log that nobody waits for gathers records for a while after each group commit.
func TestPause(t *testing.T) {
	c := largeConfig
	c.PauseNs = 1000
	disk := newMemory(c.Segment)
	l, err := New(disk, c, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	for now := int64(1e6); now < 1.1e6; now += 1000 {
		l.Append(vote(1, nil), 0)
		if now > 1e6 {
			if _, ok := l.Next(now - 1); ok || l.IdleAt() != now {
				t.Fatalf("at %d it writes again, or does not say when: %d", now-1, l.IdleAt())
			}
		}
		op, ok := l.Next(now)
		if !ok {
			t.Fatalf("at %d it does not write", now)
		}
		l.Done(now, op.Do(disk))
	}
}
