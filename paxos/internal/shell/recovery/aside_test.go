package recovery

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

func (e *ended) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

// path returns the path of a node's file.
func (e *ended) path(id paxos.NodeID, ending string) string {
	s := statedir.NewState(nil, e.dir, e.file.Cluster, e.file.Group, uint16(id))
	return filepath.Join(e.dir, s.Base()+"."+ending)
}

// setsAside appends a suffix to the names of the node's files that match a pattern.
func (e *ended) setsAside(id paxos.NodeID, pattern, suffix string) {
	paths, _ := filepath.Glob(e.path(id, pattern))
	if len(paths) == 0 {
		e.t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		e.must(os.Rename(path, path+suffix))
	}
}

func (e *ended) flips(id paxos.NodeID, ending string, at int) {
	data, err := os.ReadFile(e.path(id, ending))
	e.must(err)
	data[(at+len(data))%len(data)]++
	e.must(os.WriteFile(e.path(id, ending), data, 0o600))
}

// shares writes a log of version 2, with a group commit for each instance that the node voted for
// and delivered. The first of them is in the second block of segment 2.
func (e *ended) shares(id paxos.NodeID, list []paxos.Record) {
	e.leaves(id, cluster.Acceptor, 0)
	s := e.state(id)
	defer s.Close()
	e.must(s.MarkSessions(e.file))
	files, err := wal.OpenDir(e.dir, s.Base(), e.sizes.LogSegment)
	e.must(err)
	defer files.Close()
	r, err := wal.Recover(files, (&groupRecovery{dirs: e.dirs()}).logConfig(e.file, uint16(id)))
	e.must(err)
	l, now := r.Log(), int64(0)
	flush := func() {
		now += 3e6
		for op, ok := l.Next(now); ok; op, ok = l.Next(now) {
			l.Done(now, op.Do(files))
		}
	}
	l.Rotate()
	flush()
	for i := range list {
		l.Append(list[i:i+1], 0)
		l.AppendDelivered(list[i:i+1], func(*paxos.Record) bool { return true })
		flush()
	}
	now += 1e9
	flush()
}

// What starts have set aside is read, and what is certainly lost takes --keep.
func TestBeginAnewReadsWhatWasSetAside(t *testing.T) {
	original := records(0, 30, ballot4)
	short := func(e *ended) { // an earlier release set the whole log aside for that
		e.shares(learner7, original)
		e.must(os.Truncate(e.path(learner7, "log-1"), int64(e.sizes.LogSegment-wal.BlockSize)))
		e.setsAside(learner7, "log-?", ".damaged")
	}
	hole := func(e *ended) {
		e.shares(learner7, original)
		e.flips(learner7, "log-2", 21*wal.BlockSize+400)
		e.setsAside(learner7, "log-?", ".damaged")
		e.holds(learner7, nil, 0, 0)
	}
	checkpoint := func(e *ended) {
		e.holds(learner7, original[:25], 25, 25)
		e.setsAside(learner7, "checkpoint", ".damaged-2")
	}
	for _, c := range tier.Variants(t, 5, []recovery{
		{name: "a whole log, and none in use", leave: short, want: original,
			told: []string{"has 30 delivered instances"}},
		{name: "a hole", leave: hole, told: []string{"below instance 30", "has instance 20"}},
		{name: "an intact checkpoint", leave: checkpoint, want: original[:25], state: "state of 7"},
		{name: "a damaged checkpoint", leave: func(e *ended) {
			checkpoint(e)
			e.flips(learner7, "checkpoint.damaged-2", -10)
		}, told: []string{"damaged-2 is left out", "all below instance 25 was delivered"}},
		{name: "two logs", leave: func(e *ended) {
			e.holds(learner7, original[:20], 8, 0)
			e.setsAside(learner7, "learner.log-?", ".damaged-1")
			e.holds(learner7, original, 20, 0)
			e.setsAside(learner7, "learner.log-?", ".damaged")
			e.holds(learner7, nil, 0, 0)
		}, want: original},
		{name: "votes, which make no majority", leave: func(e *ended) {
			e.holds(learner7, nil, 0, 0)
			for _, id := range []paxos.NodeID{acceptor1, acceptor2} {
				e.leaves(id, cluster.Acceptor, 5, original[5:]...)
				e.setsAside(id, "log-?", ".damaged")
			}
		}, want: original, told: []string{"from instance 10 on may be missing"}},
		{name: "a hole is accepted", leave: hole, keep: 5, want: original[:20],
			told: []string{"the instances 20 to 29 are missing"}},
		{name: "a hole behind the cut", leave: hole, before: 15, want: original[:15],
			told: []string{"the instances 20 to 29 are missing"}},
		{name: "the files of a lost record", leave: func(e *ended) {
			e.shares(learner7, original)
			for _, ending := range []string{"log-1", "log-2"} {
				path := e.path(learner7, ending)
				e.must(os.Rename(path, filepath.Join(e.dir, "lost-"+filepath.Base(path)+".first")))
			}
		}, want: original},
		{name: "no log at all", leave: func(e *ended) {
			e.holds(learner7, nil, 0, 0)
			e.must(os.WriteFile(e.path(learner7, "log-3.damaged"), []byte("rubbish"), 0o600))
		}, want: original[:10], told: []string{"log-3.damaged is left out"}},
	}...) {
		leave := c.leave
		c.leave = func(e *ended) {
			e.holds(learner5, original[:10], 0, 0)
			leave(e)
		}
		t.Run(c.name, c.run)
	}
}

// A log whose last write is bad shows that nothing is missing only together with all others.
func TestBeginAnewWithADoubtfulLog(t *testing.T) {
	original := records(0, 11, ballot4)
	leave := func(others ...paxos.NodeID) func(e *ended) {
		return func(e *ended) {
			e.holds(learner5, original[:10], 0, 0)
			e.holds(learner7, original[:10], 0, 0)
			e.leaves(acceptor1, cluster.Acceptor, 10, original[10])
			e.flips(acceptor1, "log-1", wal.BlockSize+400)
			e.flips(acceptor1, "log-1", 2*wal.BlockSize) // no later group commit confirms it
			e.must(os.RemoveAll(e.path(acceptor1, "end")))
			for _, id := range others {
				e.leaves(id, cluster.Acceptor, 10)
			}
		}
	}
	for _, c := range []recovery{
		{name: "a bare majority", leave: leave(acceptor2),
			told: []string{"acceptor 1 may have lost its last votes", "10 on may be missing"}},
		{name: "all", leave: leave(acceptor2, acceptor3), whole: true},
	} {
		c.want = original[:10]
		t.Run(c.name, c.run)
	}
}

// faultyDisk fails the reads of some files after their first bytes, and the creation of others.
type faultyDisk struct {
	statefile.Disk
	reads, creates string // suffixes of paths
	err            error
}

func (d faultyDisk) Open(path string) (io.ReadCloser, error) {
	file, err := d.Disk.Open(path)
	if err != nil || d.reads == "" || !strings.HasSuffix(path, d.reads) {
		return file, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(io.LimitReader(file, 50), iotest.ErrReader(d.err)), file}, nil
}

func (d faultyDisk) Create(path string) (statefile.DiskFile, error) {
	if d.creates != "" && strings.HasSuffix(path, d.creates) {
		return nil, d.err
	}
	return d.Disk.Create(path)
}

// dirsOn returns the directories with a faulty disk in front.
func (e *ended) dirsOn(disk faultyDisk) *StateDirs {
	s, d := e.state(learner5), e.dirs()
	disk.Disk = s.Disk()
	s.Close()
	d.State = func(dir string, id uint64, group, node uint16) (*statedir.State, error) {
		return statedir.NewState(disk, dir, id, group, node), nil
	}
	return d
}

// A file that cannot be read ends the recovery with the cause. --keep goes on after a bad block.
func TestBeginAnewWithAnUnreadableFile(t *testing.T) {
	t.Parallel()
	e, original := newEnded(t), records(0, 30, 0)
	e.holds(learner5, original, 0, 10)
	e.holds(learner7, original, 20, 20)
	e.leaves(acceptor1, cluster.Acceptor, 30)
	e.must(os.WriteFile(e.path(learner7, "log-1.damaged"), make([]byte, 99), 0o600))
	e.must(os.WriteFile(e.path(learner7, "learner-loss"), []byte("resolved\n"), 0o600))
	for _, ending := range []string{"n7.checkpoint", "n7.learner.log-2", "n1.log-1", ".damaged",
		"n7.learner-loss"} {
		for _, cause := range []error{syscall.EIO, syscall.EACCES, syscall.EMFILE,
			syscall.ENOLINK} {
			d := e.dirsOn(faultyDisk{reads: ending, err: cause})
			if cause != syscall.EIO {
				d.Keep = uint16(learner7)
			}
			_, err := d.BeginAnew(e.file, 77, &e.told)
			_, made := e.files(e.file.Cluster)
			if text := fmt.Sprint(err); !errors.Is(err, cause) || made != nil ||
				!strings.Contains(text, ending+" cannot be read: "+cause.Error()) {
				t.Fatalf("%s, %v: the error is %v; new files are %q", ending, cause, err, made)
			}
		}
	}
	d := e.dirsOn(faultyDisk{reads: "n7.checkpoint", err: syscall.ENODATA})
	d.Keep = uint16(learner7)
	_, err := d.BeginAnew(e.file, 77, &e.told)
	e.must(err)
	(&recovery{want: original, state: "state of 5"}).check(e)
}

// forgetfulStore reads zeros while it forgets.
type forgetfulStore struct {
	wal.Store
	forgets *bool
}

func (s forgetfulStore) Read(segment int, b []byte) error {
	if *s.forgets {
		clear(b)
		return nil
	}
	return s.Store.Read(segment, b)
}

// tightStore is on a disk with space for the new files, but not for a start.
type tightStore struct{ *wal.Files }

func (tightStore) Free() (int64, error) { return 1000, nil }

// A recovery that fails half way leaves no file of the new cluster, and can be run again.
func TestBeginAnewFailsHalfWay(t *testing.T) {
	t.Parallel()
	e, original := newEnded(t), records(0, 30, ballot4)
	e.holds(learner5, original[:20], 0, 10)
	e.checkpoints(learner7, "state of 7", original[:15]...)
	e.shares(learner7, original)
	full := e.dirsOn(faultyDisk{creates: "n7.checkpoint.new", err: syscall.ENOSPC})

	// The old log yields less once the writing has begun.
	flaky := e.dirs()
	forgets := false
	open := e.dirs().Store
	flaky.Store = func(s *statedir.State, role cluster.Roles) (wal.Store, error) {
		store, err := open(s, role)
		e.t.Cleanup(func() { closeStore(store) })
		if forgets = strings.HasPrefix(s.Base(), "c000000000000004d"); forgets {
			return store, err
		}
		return forgetfulStore{store, &forgets}, err
	}
	tight := e.dirs()
	tight.Store = func(s *statedir.State, role cluster.Roles) (wal.Store, error) {
		store, err := open(s, role)
		e.must(err)
		return tightStore{store.(*wal.Files)}, nil
	}
	for want, d := range map[string]*StateDirs{"no space left": full, "instead of 30": flaky,
		"MB to start": tight} {
		_, err := d.BeginAnew(e.file, 77, &e.told)
		_, made := e.files(e.file.Cluster)
		if !strings.Contains(fmt.Sprint(err), want) || made != nil {
			t.Fatalf("the error is %v, want %q; the new files are %q", err, want, made)
		}
	}
	e.must(e.recover())
	(&recovery{want: original, state: "state of 7"}).check(e)
}

// If a pin cannot be written, the new files make way, and all directories keep the old cluster.
func TestRepinFailsHalfWay(t *testing.T) {
	e := newEnded(t)
	f, err := cluster.FromPeers("1=127.0.0.1:7001,2=127.0.0.1:7002")
	e.must(err)
	s := e.state(learner5)
	defer s.Close()
	old := bootstrap.Charter{Cluster: 5, Servers: []bootstrap.Server{
		{ID: 1, Identity: 1, Address: "127.0.0.1:7001"},
		{ID: 2, Identity: 2, Address: "127.0.0.1:7002"}}}
	disks := []*faultyDisk{{Disk: s.Disk()}, {Disk: s.Disk(), err: syscall.ENOSPC}}
	var all pins
	for i, disk := range disks {
		file, _, err := storage.ReadPin(statedir.NewState(disk, t.TempDir(), 5, 1, 1).Founded())
		e.must(err)
		status := bootstrap.Status{Phase: bootstrap.Begun, ID: uint16(i + 1),
			Identity: uint64(i + 1),
			Charter:  old}
		e.must(file.Save(status))
		all = append(all, pin{file: file, Status: status})
	}
	disks[1].creates, f.Cluster = "founded.pin.new", 77
	next, pinned := *f, func(p pin) uint64 {
		_, status, err := storage.ReadPin(p.file.State)
		e.must(err)
		return status.Cluster
	}
	discarded := false
	_, err = new(StateDirs).repin(all, f, &next, wire.Roster{}, paxos.SetOf(1)|paxos.SetOf(2),
		func() { discarded = pinned(all[0]) == 77 })
	if !errors.Is(err, syscall.ENOSPC) || !discarded || pinned(all[0]) != 5 || pinned(all[1]) != 5 {
		t.Errorf("the error is %v; discarded first: %v; the first pin is %d", err, discarded,
			pinned(all[0]))
	}
}
