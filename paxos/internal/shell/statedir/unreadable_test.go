package statedir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/disktest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statefile"
)

// flakyDisk fails its reads from number from on, and before number to.
type flakyDisk struct {
	*crashDisk
	from, to, reads int
	errno           unix.Errno
}

func (d *flakyDisk) fault(path string) error {
	d.reads++
	if d.reads <= d.from || d.reads > d.to {
		return nil
	}
	return &fs.PathError{Op: "open", Path: path, Err: d.errno}
}

func (d *flakyDisk) Open(path string) (io.ReadCloser, error) {
	if err := d.fault(path); err != nil {
		return nil, err
	}
	return d.crashDisk.Open(path)
}

func (d *flakyDisk) List(dir string) ([]string, error) {
	if err := d.fault(dir); err != nil {
		return nil, err
	}
	return d.crashDisk.List(dir)
}

// decisions returns what a start of node 3 concludes from its small files.
func decisions(d statefile.Disk, f *cluster.File) (string, error) {
	founded, s := foundedOn(d), nodeOn(d)
	pin, err := founded.readPin()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text := fmt.Sprintln(string(pin), err == nil, founded.Lost())
	if err := s.Repair(f, func(string, ...any) {}); err != nil {
		return "", err
	}
	objection, err := s.Objection(f, f.Nodes[0])
	if err != nil {
		return "", err
	}
	first, _, err := s.ReserveRounds(1, 1)
	return text + fmt.Sprintln(objection, first), err
}

// directories returns state directories from all stages of a node's life.
func directories(t *testing.T, f *cluster.File) map[string]*crashDisk {
	fresh, lost, raised := newCrashDisk(), format2Disk(t, f), format2Disk(t, f)
	noErrors(t, statefile.KeepIdentity(fresh, "dir", testIdentity), nodeOn(fresh).Upgrade(f),
		nodeOn(raised).replaceFile(keyRounds,
			statefile.Writes(nodeOn(raised).encode(keyRounds, 500))))
	delete(lost.cached, testBase+"state-1")
	delete(lost.cached, testBase+"state-2")
	return map[string]*crashDisk{"format 1": format1Disk(t, f), "format 2": format2Disk(t, f),
		"before its first vote": fresh, "lost record": lost, "after an older program": raised}
}

// A start whose reads fail concludes the same as any other, or ends with the cause.
func TestFailedReadsDecideNothing(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	for name, start := range directories(t, f) {
		counter := &flakyDisk{crashDisk: start.after(keepsAll)}
		want, err := decisions(counter, f)
		noErrors(t, err)
		for from := range counter.reads {
			for length, errno := range map[int]unix.Errno{1: unix.EIO, 2: unix.EACCES,
				4: unix.EIO, 1000: unix.EMFILE} {
				d := &flakyDisk{start.after(keepsAll), from, from + length, 0, errno}
				got, err := decisions(d, f)
				if err == nil && got != want || err != nil && !errors.Is(err, errno) {
					t.Fatalf("%s, %d reads fail from %d on: %q, %v; want %q", name, length, from,
						got, err, want)
				}
				for _, wrong := range []string{"empty", "lost", "space", "failing"} {
					if strings.Contains(fmt.Sprint(err), wrong) && name != "lost record" {
						t.Errorf("%s: %v", name, err)
					}
				}
			}
		}
	}
}

// Nodes of several users may share a directory.
func TestUnreadableRecordOfAnotherNode(t *testing.T) {
	f, d := recordFile(cluster.StorageWAL), newCrashDisk()
	f.Charter = nil
	other := NewState(d, "dir", 7, 1, 4)
	noErrors(t, other.replaceFile("state-1", statefile.Writes(nil)))
	s := nodeOn(unreadableDisk{d, other.path("state-1")})
	if _, err := s.Objection(f, f.Nodes[0]); !errors.Is(err, unix.EACCES) {
		t.Errorf("the record may have the identity, and the error is %v", err)
	}
	noErrors(t, statefile.KeepIdentity(d, "dir", testIdentity), s.Upgrade(f))
	if objection, err := s.Objection(f, f.Nodes[0]); objection != "" || err != nil {
		t.Errorf("%q, %v", objection, err)
	}
}

func TestRepairRemovesTemporaries(t *testing.T) {
	f := recordFile(cluster.StorageWAL)
	d := format2Disk(t, f)
	want := listing(d)
	d.cached[testBase+"checkpoint.new"] = &inode{}
	if repaired(t, d, f); listing(d) != want {
		t.Error(listing(d))
	}
}

// A start removes the temporary files of all nodes that do not run.
func TestAbandonedTemporaries(t *testing.T) {
	dir := t.TempDir()
	stopped, running := open(t, dir, 7, 2, 3), open(t, dir, 7, 1, 4)
	founded, err := OpenFounded(dir)
	noErrors(t, err, founded.Close(), stopped.Close())
	stays := map[string]bool{stopped.path("checkpoint.new"): false, stopped.path("log-1"): true,
		running.path("checkpoint.new"): true, founded.path("toml.new"): true,
		filepath.Join(dir, "app.new"): true, filepath.Join(dir, "app.lock"): true}
	for path := range stays {
		noErrors(t, os.WriteFile(path, nil, 0o600))
	}
	open(t, dir, 7, 1, 3).removeTemporaries()
	for path, want := range stays {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: %v, want it to stay: %v", path, err, want)
		}
	}
}

func TestRecordOnADiskWithoutAFreeBlock(t *testing.T) {
	tier.System(t)
	dir, f := t.TempDir(), recordFile(cluster.StorageWAL)
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("needs to mount a tmpfs: %v", err)
	}
	t.Cleanup(func() { noErrors(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	s := open(t, dir, 7, 1, 3)
	noErrors(t, s.Upgrade(f), s.Close())
	disktest.Fill(t, filepath.Join(dir, "fill"))
	for range 2 {
		s = open(t, dir, 7, 1, 3)
		_, _, err := s.ReserveRounds(1, 1)
		noErrors(t, err, s.Close())
	}
}
