package statedir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statefile"
)

const (
	testIdentity = 0xabc
	testBase     = "dir/c0000000000000007-g1-n3."
	lostLog      = "dir/lost-c0000000000000007-g1-n3.log-1."
	testVerify   = "health=2\n"
)

var testPin = pinOf(7, bootstrap.Origin{Root: 7, Born: 100})

// pinOf returns the pin of node 3, which has founded a cluster alone.
func pinOf(cluster uint64, o bootstrap.Origin) string {
	own := bootstrap.Server{ID: 3, Identity: testIdentity, Address: "here"}
	s := bootstrap.Status{Phase: bootstrap.Begun, ID: 3, Identity: testIdentity,
		Charter: bootstrap.Charter{Cluster: cluster, Servers: []bootstrap.Server{own}, Origin: o}}
	return string(s.Encode())
}

// recordFile is the cluster of node 3, a replica that has bootstrapped it.
func recordFile(storage cluster.Storage) *cluster.File {
	return &cluster.File{Cluster: 7, Group: 1, Storage: storage, Charter: []byte(testPin),
		Nodes: []cluster.Node{{ID: 3, Roles: cluster.Replica, Identity: testIdentity}}}
}

func nodeOn(d statefile.Disk) *State    { return NewState(d, "dir", 7, 1, 3) }
func foundedOn(d statefile.Disk) *State { return &State{disk: d, dir: "dir", base: foundedBase} }

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// format1Disk returns the directory of a node of f that has used every small file.
func format1Disk(t *testing.T, f *cluster.File) *crashDisk {
	d := newCrashDisk()
	s := nodeOn(d)
	_, _, roundsErr := s.ReserveRounds(1, 10)
	_, startErr := CountStartTicks([]*State{s}, 1000)
	noErrors(t, roundsErr, startErr, s.Mark(), s.MarkSessions(f),
		statefile.KeepIdentity(d, "dir", testIdentity),
		s.Replace(keyVerify, statefile.Writes([]byte(testVerify))),
		s.Replace("log-1", statefile.Writes([]byte("votes"))),
		foundedOn(d).Replace(keyPin, statefile.Writes(withSum(f.Charter))))
	return d.after(keepsAll)
}

func format2Disk(t *testing.T, f *cluster.File) *crashDisk {
	d := format1Disk(t, f)
	noErrors(t, nodeOn(d).Upgrade(f))
	return d.after(keepsSynced)
}

// repaired starts node 3, and returns what it warns of.
func repaired(t *testing.T, d statefile.Disk, f *cluster.File) (s *State, said string) {
	t.Helper()
	s = nodeOn(d)
	noErrors(t, s.Repair(f,
		func(format string, args ...any) { said += fmt.Sprintf(format+"\n", args...) }))
	return s, said
}

func textOf(s *State, ending string) string {
	file, err := s.Open(ending)
	if err != nil {
		return err.Error()
	}
	text, _ := io.ReadAll(file)
	return string(text)
}

// contents returns all that a start reads of the small state of node 3.
func contents(d statefile.Disk) string {
	s := nodeOn(d)
	text := fmt.Sprintln(holds(d, "dir", testIdentity), textOf(s, keyVerify),
		textOf(foundedOn(d), keyPin), s.Lost())
	for _, key := range append([]string{keySessions}, counters...) {
		text += fmt.Sprintln(s.number(key, "", ""))
	}
	return text
}

// listing returns the files of a disk. Empty ones are in brackets.
func listing(d *crashDisk) string {
	var names []string
	for _, path := range slices.Sorted(maps.Keys(d.cached)) {
		name := strings.TrimPrefix(strings.TrimPrefix(path, testBase), "dir/")
		if len(d.cached[path].cached) == 0 {
			name = "(" + name + ")"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

// atEveryCut cuts the power at each operation of do, with each outcome, and checks what is left.
func atEveryCut(start *crashDisk, do func(*crashDisk), check func(d *crashDisk, done bool)) {
	for at, done := 0, false; !done; at++ {
		d := start.after(keepsAll)
		d.failAt = at
		func() {
			defer func() {
				if p := recover(); p != nil && p != any(crash{}) {
					panic(p)
				}
			}()
			do(d)
			done = true
		}()
		for outcome := range outcomes {
			check(d.after(outcome), done)
		}
	}
}

func TestUpgradeAtEveryCut(t *testing.T) {
	const files = "(format-2) log-1 state-1 state-2"
	for _, storage := range []cluster.Storage{cluster.StorageWAL, cluster.StorageMemory} {
		f := recordFile(storage)
		start := format1Disk(t, f)
		want := contents(start)
		atEveryCut(start, func(d *crashDisk) { noErrors(t, nodeOn(d).Upgrade(f)) },
			func(d *crashDisk, _ bool) {
				if got := contents(d); got != want {
					t.Fatalf("%s has\n%s\nwant\n%s", listing(d), got, want)
				}
				s, _ := repaired(t, d, f)
				noErrors(t, s.Upgrade(f))
				if got := contents(d); got != want || listing(d) != files {
					t.Fatalf("in the end %s has\n%s", listing(d), got)
				}
			})
	}
}

// Up to release 0.10.0, a node without a log has left three empty files beside its record.
func TestEmptyOldFilesAreAccepted(t *testing.T) {
	f := recordFile(cluster.StorageMemory)
	d := format2Disk(t, f)
	want, files := contents(d), listing(d)
	noErrors(t, nodeOn(d).ensureEmpty(keyMarker), nodeOn(d).ensureEmpty(keyRounds),
		foundedOn(d).ensureEmpty(keyPin))
	s, said := repaired(t, d, f)
	if got := contents(d); got != want || said != "" {
		t.Errorf("it says %q, and has\n%s\nwant\n%s", said, got, want)
	}
	noErrors(t, s.Upgrade(f))
	if got := contents(d); got != want || listing(d) != files {
		t.Errorf("in the end %s has\n%s", listing(d), got)
	}
}

func TestRepairLeavesFormat1(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	d := format1Disk(t, f)
	if _, said := repaired(t, d, f); said != "" || len(d.ops) > 0 {
		t.Errorf("it says %q, and does %v", said, d.ops)
	}
}

// An older program may run between a crash of Upgrade and the next start.
func TestOldFilesRaiseTheRecord(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	d := format2Disk(t, f)
	noErrors(t, nodeOn(d).replaceFile(keyRounds,
		statefile.Writes(nodeOn(d).encode(keyRounds, 500))))
	repaired(t, d, f)
	if first, _, err := nodeOn(d).ReserveRounds(1, 1); first != 500 {
		t.Errorf("round %d, %v, in %s", first, err, listing(d))
	}
}

// A failed Upgrade may have left a copy, which the next start prefers to the old files.
func TestChangesAfterAFailedUpgrade(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	for at := range 12 {
		d := format1Disk(t, f)
		d.failAt, d.err = at, unix.ENOSPC
		s := nodeOn(d)
		if err := s.Upgrade(f); !errors.Is(err, unix.ENOSPC) {
			t.Fatalf("step %d: %v", at, err)
		}
		noErrors(t, s.Replace(keyVerify, statefile.Writes([]byte("later"))))
		if got := textOf(nodeOn(d.after(keepsSynced)), keyVerify); got != "later" {
			t.Errorf("step %d: %q", at, got)
		}
	}
}

// Either copy alone has every change that was acted on.
func TestBothCopiesAtEveryCut(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	var used uint64
	atEveryCut(format2Disk(t, f), func(d *crashDisk) {
		used = 11
		for s := nodeOn(d); used < 31; {
			_, used, _ = s.ReserveRounds(1, 10)
		}
	}, func(d *crashDisk, _ bool) {
		for _, ending := range copyEndings {
			d := d.after(keepsAll)
			delete(d.cached, testBase+ending)
			if first, _, err := nodeOn(d).ReserveRounds(1, 1); first < used {
				t.Fatalf("without %s round %d is used again: %v", ending, first, err)
			}
		}
	})
}

func TestOneCopyIsRepaired(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	start := format2Disk(t, f)
	older := start.cached[testBase+"state-1"].cached
	_, _, err := nodeOn(start).ReserveRounds(1, 10)
	noErrors(t, err)
	want, whole := contents(start), start.cached[testBase+"state-1"].cached
	type harm struct {
		content []byte // nil: no file
		says    string
	}
	harms := []harm{{nil, "is missing"}, {older, "is older"},
		{encodeRecord("c0000000000000007-g1-n4", 99, nil), "is damaged"}}
	for i := range whole {
		bent := bytes.Clone(whole)
		bent[i] ^= 1 << (i % 8)
		harms = append(harms, harm{bent, "is damaged"}, harm{whole[:i], "is damaged"})
	}
	for _, ending := range copyEndings {
		for _, h := range harms {
			d := start.after(keepsAll)
			d.cached[testBase+ending].cached = h.content
			if h.content == nil {
				delete(d.cached, testBase+ending)
			}
			_, said := repaired(t, d, f)
			if !strings.Contains(said, ending+" "+h.says) || contents(d) != want {
				t.Fatalf("%s with %q: it says %q, and has\n%s", ending, h.content, said,
					contents(d))
			}
			d = d.after(keepsSynced)
			if _, said := repaired(t, d, f); said != "" || len(d.ops) > 0 {
				t.Fatalf("the next start says %q, and does %v", said, d.ops)
			}
		}
	}
}

func TestOneCopyIsEnoughOnAFullDisk(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	d := format2Disk(t, f)
	delete(d.cached, testBase+"state-1")
	d.failAt, d.err = 0, unix.ENOSPC
	s, said := repaired(t, d, f)
	ops := len(d.ops)
	marked, err := s.Marked()
	noErrors(t, err, s.MarkSessions(f))
	if !marked || len(d.ops) > ops || !strings.Contains(said, "free some space") {
		t.Errorf("marked: %v, after %v; it says %q", marked, d.ops, said)
	}
	noErrors(t, s.Upgrade(f))
	if _, said := repaired(t, d, f); said != "" {
		t.Errorf("with space again: %s", said)
	}
}

func TestBothCopiesAreLost(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	f.Charter = nil
	for name, harm := range map[string]func(*crashDisk, string){
		"deleted": func(d *crashDisk, path string) { delete(d.cached, path) },
		"damaged": func(d *crashDisk, path string) {
			d.cached[path].cached[0]++
			delete(d.cached, testBase+formatEnding)
		},
	} {
		start := format2Disk(t, f)
		noErrors(t, statefile.KeepIdentity(start, "dir", testIdentity)) // another group may hold it
		harm(start, testBase+"state-1")
		harm(start, testBase+"state-2")
		if _, _, err := nodeOn(start).ReserveRounds(1, 1); err == nil || !foundedOn(start).Lost() {
			t.Fatalf("%s: the loss is not noticed", name)
		}
		atEveryCut(start, func(d *crashDisk) { repaired(t, d, f) }, func(d *crashDisk, _ bool) {
			s, _ := repaired(t, d, f)
			objection, err := s.Objection(f, f.Nodes[0])
			kept := d.cached[lostLog+"first"]
			if objection == "" || d.cached[testBase+"log-1"] != nil || kept == nil {
				t.Fatalf("%s: objection %q, %v, in %s", name, objection, err, listing(d))
			}
		})
	}
}

func TestLostFilesAreBounded(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	d := format2Disk(t, f)
	for i := range 5 {
		delete(d.cached, testBase+"state-1")
		delete(d.cached, testBase+"state-2")
		s, said := repaired(t, d, f)
		if !strings.Contains(said, "rejoins as an empty node") {
			t.Errorf("it says %q", said)
		}
		noErrors(t, s.Replace("log-1", statefile.Writes(fmt.Append(nil, i))))
	}
	first, _ := d.read(lostLog + "first")
	latest, _ := d.read(lostLog + "latest")
	if len(d.cached) != 6 || string(first) != "votes" || string(latest) != "3" {
		t.Error(listing(d))
	}
}

// unreadableDisk cannot open one file.
type unreadableDisk struct {
	*crashDisk
	path string
}

func (d unreadableDisk) Open(path string) (io.ReadCloser, error) {
	if path == d.path {
		return nil, &fs.PathError{Op: "open", Path: path, Err: unix.EACCES}
	}
	return d.crashDisk.Open(path)
}

// A record that may be intact is not lost: the node does not start, and changes nothing.
func TestRecordsThatAreNotLost(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	d, later := format2Disk(t, f), format2Disk(t, f)
	delete(d.cached, testBase+"state-1")
	later.cached[testBase+"state-1"].cached = withSum([]byte("wirepaxos state version=3 x\n"))
	for want, disk := range map[string]statefile.Disk{"of a later release": later,
		"cannot be read": unreadableDisk{d, testBase + "state-2"}} {
		if err := nodeOn(disk).Repair(f, t.Errorf); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if len(d.ops)+len(later.ops) > 0 {
		t.Error(d.ops, later.ops)
	}
}

// After a disaster recovery no loss takes a node back to its old cluster.
func TestPinOfAnEndedCluster(t *testing.T) {
	f, next := recordFile(cluster.StorageWAL), recordFile(cluster.StorageWAL)
	next.Cluster, next.Charter = 9, []byte(pinOf(9,
		bootstrap.Origin{Root: 7, Parent: 7, Born: 200}))
	pin := withSum(next.Charter)
	atEveryCut(format2Disk(t, f),
		func(d *crashDisk) {
			noErrors(t, foundedOn(d).Replace("old.toml", statefile.Writes(f.Encode())),
				foundedOn(d).Replace(keyPin, statefile.Writes(pin)))
		},
		func(d *crashDisk, done bool) {
			if done && !pinIsGone(d.after(keepsAll), "dir/founded.pin") {
				t.Fatal("without founded.pin the old pin counts")
			}
			if textOf(foundedOn(d), keyPin) != string(pin) {
				return // the recovery is repeated
			}
			s := NewState(d, "dir", 9, 1, 3)
			noErrors(t, s.Upgrade(next))
			if got := textOf(foundedOn(d), keyPin); got != string(pin) ||
				!strings.Contains(textOf(s, "state-2"), "abc") {
				t.Fatalf("pin %q, record %q", got, textOf(s, "state-2"))
			}
			if !pinIsGone(d, s.path("state-1"), s.path("state-2")) {
				t.Fatal("without the new record the old pin counts")
			}
		})
}

func pinIsGone(d *crashDisk, deleted ...string) bool {
	for _, path := range deleted {
		delete(d.cached, path)
	}
	_, err := foundedOn(d).Open(keyPin)
	return errors.Is(err, fs.ErrNotExist)
}

// Nodes and groups share a directory, and upgrade while their roles write.
func TestRecordsInOneDirectory(t *testing.T) {
	dir, f := t.TempDir(), recordFile(cluster.StorageMemory)
	f.Charter, f.Groups = nil, []uint16{1, 2}
	f.Nodes = append(f.Nodes, cluster.Node{ID: 4, Roles: cluster.Replica},
		cluster.Node{ID: 5, Roles: cluster.Replica})
	noErrors(t, f.KeepIdentities(dir))
	var all sync.WaitGroup
	for _, g := range f.Split() {
		for _, n := range g.Nodes[:2] {
			s := NewState(statefile.HostDisk{}, dir, 7, g.Group, n.ID)
			for _, do := range []func() error{s.Mark, func() error { return s.Upgrade(g) },
				func() error { _, _, err := s.ReserveRounds(1, 10); return err }} {
				all.Go(func() {
					if err := do(); err != nil {
						t.Error(err)
					}
				})
			}
		}
	}
	all.Wait()
	for _, g := range f.Split() {
		for _, n := range g.Nodes[:2] {
			r, _ := readRecord(statefile.HostDisk{}, dir, NewState(nil, dir, 7, g.Group, n.ID).base)
			if want := map[string]string{keyMarker: "1", keyRounds: "11",
				keyIdentity: fmt.Sprintf("%016x", n.Identity)}; !maps.Equal(r.values, want) {
				t.Errorf("node %d of group %d has %v", n.ID, g.Group, r.values)
			}
		}
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.identity"))
	if len(files) != 1 || !holds(statefile.HostDisk{}, dir, f.Nodes[2].Identity) {
		t.Errorf("node 5 has not upgraded, and these are left: %v", files)
	}
}

func TestCheckLock(t *testing.T) {
	for want, harm := range map[string]func(s *State) error{
		"deleted":  func(s *State) error { return os.RemoveAll(s.dir) },
		"replaced": func(s *State) error { return s.replaceFile("lock", statefile.Writes(nil)) },
	} {
		s, err := OpenState(filepath.Join(t.TempDir(), "state"), 7, 1, 3)
		noErrors(t, err)
		noErrors(t, s.CheckLock(), harm(s))
		for _, err := range []error{s.CheckLock(), s.Mark()} {
			if !strings.Contains(fmt.Sprint(err), "was "+want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		s.Close()
	}
}
