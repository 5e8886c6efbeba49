package paced

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// meter measures the most bytes that were written or freed between two syncs.
type meter struct {
	*os.File
	pending, longest int64
	failSync         error
}

func (m *meter) add(n int64) { m.pending += n; m.longest = max(m.longest, m.pending) }

func (m *meter) size() int64 {
	info, _ := m.Stat()
	return info.Size()
}

func (m *meter) WriteAt(b []byte, at int64) (int, error) {
	m.add(int64(len(b)))
	return m.File.WriteAt(b, at)
}

func (m *meter) Truncate(size int64) error { m.add(m.size() - size); return m.File.Truncate(size) }
func (m *meter) Sync() error               { m.pending = 0; return m.failSync }
func (m *meter) Close() error              { m.add(m.size()); return m.File.Close() }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func metered(t *testing.T, size int64) (*File, *meter) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	must(t, err)
	must(t, file.Truncate(size))
	t.Cleanup(func() { file.Close() })
	f, m := New(file), &meter{File: file}
	f.file = m
	return f, m
}

func TestWritesInSteps(t *testing.T) {
	f, m := metered(t, 0)
	want := make([]byte, 5*Step)
	rand.NewChaCha8([32]byte{}).Read(want)
	rest := want
	for _, n := range []int{1, Step - 2, 3, 0, 3 * Step, Step - 2} {
		if written, err := f.Write(rest[:n]); written != n || err != nil {
			t.Fatalf("wrote %d of %d bytes: %v", written, n, err)
		}
		rest = rest[n:]
	}
	got, err := os.ReadFile(m.Name())
	if !bytes.Equal(got, want) || m.longest != Step {
		t.Errorf("read %d bytes (%v); the longest step had %d", len(got), err, m.longest)
	}
	// The kernel reports a lost write to one sync only.
	m.failSync = errors.New("lost")
	if _, err := f.Write(want); err != m.failSync {
		t.Errorf("a failed sync gives %v", err)
	}
}

const large = 3*freeStep + 1

func TestFreesInSteps(t *testing.T) {
	f, m := metered(t, large)
	must(t, os.Remove(m.Name()))
	must(t, f.Close())
	if m.longest != freeStep {
		t.Errorf("freed %d bytes at once, want %d", m.longest, freeStep)
	}
}

// A backup keeps a whole file, whether it is still copying it or has made a hard link.
func TestUnlinkSparesBackups(t *testing.T) {
	for _, linked := range []bool{false, true} {
		_, m := metered(t, large)
		path, stat := m.Name(), m.Stat
		if linked {
			must(t, errors.Join(os.Link(path, path+".backup"), m.File.Close()))
			stat = func() (os.FileInfo, error) { return os.Stat(path + ".backup") }
		}
		must(t, Unlink(path, func() error { return os.Remove(path) }, func() error { return nil }))
		info, err := stat()
		must(t, err)
		if info.Size() != large {
			t.Errorf("hard link %v: the backup has %d of %d bytes", linked, info.Size(), large)
		}
	}
}
