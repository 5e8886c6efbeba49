package delivery

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/internal/tier"
)

// releasedLog puts the log that a killed learner of a build before 0.1.0 left into a directory. It
// has the positions 100 to 109, and a value that was not submitted yet.
func releasedLog(t *testing.T) (dir string, f layout) {
	t.Helper()
	from, err := os.Open("testdata/log-1.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	in, err := gzip.NewReader(from)
	if err != nil {
		t.Fatal(err)
	}
	log, err := io.ReadAll(in)
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "wirepaxos-log-test"), log, 0o600); err != nil {
		t.Fatal(err)
	}
	f = newLayout(minBytes, 100)
	f.cluster, f.group, f.settings = 7, 8, 9
	return dir, f
}

// A program of one version and a learner of another one share a log: a reader finds all values, and
// a learner goes on with the log and takes what was submitted.
func TestReleasedLog(t *testing.T) {
	dir, layout := releasedLog(t)
	l := mustOpen(t, dir)
	oldest, next := l.Bounds()
	if l.file.layout != layout || oldest != 100 || next != 110 || l.Starts() != 1 || l.Ended() {
		t.Errorf("%+v, want %+v; positions %d to %d, starts %d, ended %v", l.file.layout, layout,
			oldest, next, l.Starts(), l.Ended())
	}
	checkRange(t, l, 100, 110)

	w := &Writer{learner: 1}
	if err := w.open(l.file.path, layout); err != nil {
		t.Fatal(err)
	}
	tray := l.shared.tray(&layout, 0)
	cell := tray.cell(0)
	text := cell[cellHeader:][:cell.word32(atCellLength).Load()]
	if l.shared.word32(atSubmitted).Load() != 1 || tray.state(0).Load() != cellAsked ||
		string(text) != "left behind" {
		t.Errorf("the first cell has state %d and %q", tray.state(0).Load(), text)
	}
	deliver(w, 110, 120)
	checkRange(t, l, 100, 120)
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	if l.Starts() != 2 || !l.Ended() {
		t.Errorf("starts %d, ended %v", l.Starts(), l.Ended())
	}
}

// A program in C reads that log too, and what a learner of today adds to it.
func TestReleasedLogInC(t *testing.T) {
	tier.System(t)
	program := compileReader(t, "gcc", "-std=c11")
	dir, layout := releasedLog(t)
	w := &Writer{learner: 1}
	if err := w.open(filepath.Join(dir, "wirepaxos-log-test"), layout); err != nil {
		t.Fatal(err)
	}
	r := startReader(t, dir, program)
	awaitReader(t, r)
	deliver(w, 110, 120)
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	checkReader(t, r, 20, false)
}
