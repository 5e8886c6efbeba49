package main

// The file sweep harms each file of a stopped replica in each way, on one replica and on all. It
// builds one state, and begins each case with a copy of it.

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

func TestDiskFiles(t *testing.T) {
	tier.System(t)
	t.Parallel()
	sweepFiles(t, false, "records/foreign/all", "spare/shorter/all", "current/missing/one")
}

func TestLongDiskFiles(t *testing.T) {
	tier.Long(t)
	if atFullLength(t) {
		sweepFiles(t, true)
		return
	}
	sweepFiles(t, true, "checkpoint/unreadable/all", "checkpoint/shorter/one",
		"current/empty/all", "kept/foreign/all", "kept/missing/one", "end/empty/all")
}

// atFullLength reports whether a test of disks runs as a part of `make soak`.
func atFullLength(t *testing.T) bool {
	if *soakFaults != "" {
		t.Skip("-soak.faults chooses among the faults of TestLongSoak")
	}
	return *soakDisks
}

// stateFile is a kind of file in a state directory.
type stateFile struct {
	name, pattern string
	// The cluster cannot do without the files after these harms on all replicas.
	neededIf string
}

var stateFiles = []stateFile{
	{"checkpoint", "*.checkpoint", "missing empty"}, // parity makes up for one block
	{"current", segments, "missing empty"},
	{"kept", segments, "missing empty shorter"},
	{"spare", segments, ""},
	{"end", "*.end", ""},
	{"record-1", "*.state-1", ""},
	{"record-2", "*.state-2", ""},
	{"records", "*.state-[12]", "missing empty shorter longer"},
	{"format", "*.format-2", ""},
	{"lock", "c*.lock", ""},
	{"founded-lock", "founded.lock", ""},
	{"founded-toml", "founded.toml", ""},
	{"directory", ".", ""},
}

// find returns the paths of the files in a directory.
func (f stateFile) find(t *testing.T, dir string) []string {
	paths, err := filepath.Glob(filepath.Join(dir, f.pattern))
	must(t, err)
	if len(paths) == 0 {
		t.Fatalf("%s has no %s", dir, f.pattern)
	}
	at, isSegment := map[string]int{"spare": 0, "kept": len(paths) - 2,
		"current": len(paths) - 1}[f.name]
	if !isSegment {
		return paths
	}
	slices.SortFunc(paths,
		func(a, b string) int { return cmp.Compare(firstSequence(t, a), firstSequence(t, b)) })
	return paths[at : at+1]
}

// firstSequence returns that of a segment's first group (paxos/wal/FORMAT.md), or 0.
func firstSequence(t *testing.T, path string) uint64 {
	file, err := os.Open(path)
	must(t, err)
	defer file.Close()
	var sequence [8]byte
	_, err = file.ReadAt(sequence[:], 40)
	must(t, err)
	return binary.LittleEndian.Uint64(sequence[:])
}

// harm is something that happens to a file.
type harm struct {
	name string
	do   func(path string, size int64) error
	// For a harm that denies access: what an error must say beside the cause.
	says string
}

var harms = []harm{
	{"missing", func(path string, _ int64) error { return os.Remove(path) }, ""},
	{"empty", func(path string, _ int64) error { return os.Truncate(path, 0) }, ""},
	{"shorter", func(path string, n int64) error {
		return os.Truncate(path, max(n/2, n-4096))
	}, ""},
	{"longer", func(path string, n int64) error { return os.Truncate(path, n+4096) }, ""},
	{"unreadable", func(path string, _ int64) error { return os.Chmod(path, 0) }, "has mode"},
	{"foreign", func(path string, _ int64) error { return os.Chown(path, 0, 0) }, "owned by root"},
}

// fileSweep is a stopped cluster, and a copy of its files.
type fileSweep struct {
	*soak
	saved string
	large bulk // as saved
}

// sweepFiles runs the named cases, or all. Only a large state has a kept segment.
func sweepFiles(t *testing.T, large bool, names ...string) {
	w := newFileSweep(t, large)
	for _, f := range stateFiles {
		for _, h := range harms {
			for _, scope := range []string{"one", "all"} {
				name := f.name + "/" + h.name + "/" + scope
				if names != nil && !slices.Contains(names, name) ||
					f.name == "directory" && h.says == "" { // TestLongSoak wipes directories
					continue
				}
				w.subtest(name, func() { w.try(f, h, scope == "all") })
			}
		}
	}
}

func newFileSweep(t *testing.T, large bool) *fileSweep {
	s := newSoak(t, drawSeed(), 3, "")
	s.supervised, s.unprivileged = true, os.Geteuid() == 0
	root := s.disks
	if s.unprivileged {
		root = smallDisk(t, "2g")
		must(t, errors.Join(os.Chmod(s.logs, 0o711), os.Chown(s.disks, nobody, nobody)))
	}
	for _, m := range s.voters {
		m.dir = filepath.Join(root, filepath.Base(m.dir))
	}
	s.found(setup{noKey: true})
	s.beginBulk(40)
	size := int64(0)
	if large {
		size = bulkBytes
	}
	s.await("each replica has a checkpoint", func() error {
		s.writeBulk(int(size / 1000))
		return unless(!slices.ContainsFunc(s.voters, func(m *machine) bool {
			return m.sizeOf("*.checkpoint") <= size
		}), "one has none")
	})
	if large {
		s.writeBulk(20 << 20 / bulkBytes) // more than a segment
	}
	s.heal()
	s.stop(s.voters...)
	w := &fileSweep{soak: s, saved: filepath.Join(root, "saved"), large: s.bulk}
	must(t, os.Mkdir(w.saved, 0o700))
	for _, m := range s.voters {
		must(t, os.Rename(m.dir, filepath.Join(w.saved, m.String())))
	}
	return w
}

// sizeOf returns the total size of a machine's files that match a pattern.
func (m *machine) sizeOf(pattern string) (size int64) {
	paths, _ := filepath.Glob(filepath.Join(m.dir, pattern))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return size
}

// restore gives each replica its saved files.
func (w *fileSweep) restore() {
	for _, m := range w.voters {
		_ = os.Chmod(m.dir, 0o700) // a failed case may have left it unreadable
		must(w.t, os.RemoveAll(m.dir))
		must(w.t, os.CopyFS(m.dir, os.DirFS(filepath.Join(w.saved, m.String()))))
		w.grantAccess(m)
		m.exits = nil
	}
	w.bulk = w.large
	w.bulk.t, w.bulk.has = w.t, slices.Clone(w.large.has)
	w.bulk.pending = slices.Clone(w.large.pending)
}

// grantAccess gives a machine's files to its user alone.
func (w *fileSweep) grantAccess(m *machine) {
	must(w.t, filepath.WalkDir(m.dir, func(path string, _ fs.DirEntry, err error) error {
		err = cmp.Or(err, os.Chmod(path, 0o700))
		if w.unprivileged {
			err = cmp.Or(err, os.Chown(path, nobody, nobody))
		}
		if errors.Is(err, fs.ErrNotExist) { // the replica runs
			return nil
		}
		return err
	}))
}

func (w *fileSweep) try(f stateFile, h harm, onAll bool) {
	if h.name == "foreign" && !w.unprivileged {
		w.t.Skip("needs root to give a file to another user")
	}
	w.restore()
	victims, paths := w.voters, map[*machine][]string{}
	if !onAll {
		victims = []*machine{w.oneOf(w.voters)}
	}
	for _, m := range victims {
		paths[m] = f.find(w.t, m.dir)
		for _, path := range paths[m] {
			info, err := os.Stat(path)
			must(w.t, err)
			must(w.t, h.do(path, info.Size()))
		}
	}
	w.start(w.voters...)
	if onAll && strings.Contains(f.neededIf, h.name) {
		w.expectNoDenial()
		return
	}
	if h.says != "" {
		w.expectDenied(paths, h)
	}
	w.heal()
	w.writeBulk(1)
	for _, m := range w.voters {
		w.readBulk(m)
		if h.says != "" && m.sizeOf("*.damaged*")+m.sizeOf("lost-*") > 0 {
			w.t.Errorf("node %v has set intact files aside", m)
		}
	}
}

// expectDenied waits until the cluster does without some files, or their replicas name them. Then
// it restores the access.
func (w *fileSweep) expectDenied(paths map[*machine][]string, h harm) {
	explains := func(m *machine, line string) bool {
		return strings.Contains(line, "permission denied") && strings.Contains(line, h.says) &&
			slices.ContainsFunc(paths[m],
				func(path string) bool { return strings.Contains(line, filepath.Base(path)) })
	}
	w.await("the cluster is healthy, or the replicas name the files", func() error {
		silent := those(w.voters, func(m *machine) bool {
			return paths[m] != nil && len(m.exits) == 0 &&
				!slices.ContainsFunc(strings.Split(m.process.Said(), "\n"),
					func(line string) bool { return explains(m, line) })
		})
		if len(silent) == 0 {
			return nil
		}
		return w.health()
	})
	for _, m := range w.voters {
		for _, line := range m.exits {
			if !explains(m, line) || advisesLoss(line) {
				w.t.Errorf("node %v ends with %q", m, line)
			}
		}
		w.grantAccess(m)
	}
}

// advisesLoss reports whether an error advises to give up a state directory.
func advisesLoss(line string) bool {
	return strings.Contains(line, "empty") || strings.Contains(line, "another directory")
}

// expectNoDenial reads for a while from a cluster that has lost data. It need not answer.
func (w *fileSweep) expectNoDenial() {
	w.await("each replica has started or refused to", func() error {
		for _, m := range w.voters {
			if m.process.Said() == "" && len(m.exits) == 0 {
				return fmt.Errorf("node %v has not", m)
			}
		}
		return nil
	})
	key := w.bulk.last % len(w.bulk.has) // the last write is the first to be lost
	var reads sync.WaitGroup
	end := time.Now().Add(absence)
	for _, m := range w.voters {
		c, b := w.client(m), w.bulk
		b.has, b.pending = slices.Clone(b.has), slices.Clone(b.pending)
		reads.Go(func() {
			defer c.close()
			for ; time.Now().Before(end) && !w.t.Failed(); time.Sleep(20 * time.Millisecond) {
				b.read(c, key)
			}
		})
	}
	time.Sleep(absence)
	w.kill(w.machines...) // ends the calls that wait
	reads.Wait()
}

// nobody is the user and the group of unprivileged replicas.
const nobody = 65534

// asNobody makes a replica give up root. That user may have no path to the state directory, so the
// process inherits the directory above. The caller closes that after the start.
func asNobody(t *testing.T, c *exec.Cmd, dir string) *os.File {
	parent, err := os.Open(filepath.Dir(dir))
	must(t, err)
	c.Env, c.ExtraFiles = append(c.Env, "TEST_AS_NOBODY=1"), []*os.File{parent}
	c.Args[slices.Index(c.Args, dir)] = "/proc/self/fd/3/" + filepath.Base(dir)
	return parent
}

// dropRoot is the other half of asNobody. A change of user resets the two flags of the process.
func dropRoot() {
	if os.Getenv("TEST_AS_NOBODY") == "" {
		return
	}
	err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(nobody), syscall.Setuid(nobody),
		unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0),
		unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0))
	if err != nil {
		panic(err)
	}
}
