//go:build system || long

package rig

import (
	"bytes"
	"os"
	"testing"
	"time"

	"wirepaxos/paxos/wal"
)

// A write waits while the disk hangs, and then reaches the file, also with a write time of its own.
func TestBrake(t *testing.T) {
	files, err := wal.OpenDir(t.TempDir(), "a", 8*wal.BlockSize)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	store := braked{files, new(brake), time.Millisecond}
	if err := store.Create(1); err != nil {
		t.Fatal(err)
	}
	for _, word := range []string{"burns", diskHangs} {
		if _, err := store.brake.answer([]string{word}); (err == nil) != (word == diskHangs) {
			t.Fatalf("disk %s: %v", word, err)
		}
	}
	block, written := bytes.Repeat([]byte{7}, wal.BlockSize), make(chan error)
	go func() { written <- store.Write(1, 0, block) }()
	select {
	case err := <-written:
		t.Fatalf("a disk that hangs has finished a write: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	if _, err := store.brake.answer([]string{diskWorks}); err != nil || <-written != nil {
		t.Fatalf("no write after the disk works again: %v", err)
	}
	if got, err := os.ReadFile(files.Path(1)); !bytes.HasPrefix(got, block) {
		t.Errorf("the file lacks the block: %v", err)
	}
}
