package recovery

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
)

// bootstrapped returns a cluster of three that has bootstrapped itself, and the state of replica 1.
func bootstrapped(t *testing.T) (*ended, bootstrap.Status) {
	e := newEnded(t)
	given, err := cluster.FromPeers("10.0.0.1,10.0.0.2,10.0.0.3")
	if err != nil {
		t.Fatal(err)
	}
	given.Window = 1 << 12
	given.ValueBytes = 1 << 22
	given.Sessions = 64
	list, err := config.Charter(given)
	if err != nil {
		t.Fatal(err)
	}
	status := bootstrap.Status{Phase: bootstrap.Begun, ID: 1, Identity: 101, Charter: list}
	status.Cluster, status.Servers = 66, slices.Clone(list.Servers)
	for i := range status.Servers {
		status.Servers[i].Identity = uint64(101 + i)
	}
	if e.file, err = config.Complete(given, list, status); err != nil {
		t.Fatal(err)
	}
	return e, status
}

// recoveredOnce returns the cluster that a recovery has made of replica 1, and the file of the old
// cluster, which had bootstrapped itself. The new cluster begins at instance 10.
func recoveredOnce(t *testing.T) (*ended, *cluster.File) {
	e, status := bootstrapped(t)
	e.pins(status)
	e.leaves(1, cluster.Learner, 0, records(0, 10, 0)...)
	old := *e.file
	if err := e.recover(); err != nil {
		t.Fatal(err)
	}
	e.told.Reset()
	return e, &old
}

// pins writes the bootstrap state of the directory.
func (e *ended) pins(status bootstrap.Status) {
	e.t.Helper()
	state, err := statedir.OpenFounded(e.dir)
	if err != nil {
		e.t.Fatal(err)
	}
	pin, _, err := storage.ReadPin(state)
	if err != nil {
		e.t.Fatal(err)
	}
	defer pin.Close()
	if err := pin.Save(status); err != nil {
		e.t.Fatal(err)
	}
}

// A recovery that is repeated loses no write of a client in silence.
func TestRepeatedRecovery(t *testing.T) {
	for _, c := range []struct {
		name  string
		since func(e *ended)
		loss  string // "": nothing is lost
	}{
		{"no node has run", func(*ended) {}, ""},
		{"only replicas have written",
			func(e *ended) { e.continues(1, restarted(10, 14, "hello")...) }, ""},
		{"clients have written",
			func(e *ended) { e.continues(1, restarted(10, 14, "set")...) }, "at least 3 values"},
		{"only votes have the writes",
			func(e *ended) { e.leaves(1, cluster.Acceptor, 10, restarted(10, 13, "set")...) },
			"at least 2 values"},
		{"only a checkpoint has the writes", func(e *ended) {
			e.checkpoints(1, "state", append(records(0, 10, 0), restarted(10, 14, "set")...)...)
		}, "its log is trimmed"},
		{"the journal lacks what an acceptor has trimmed",
			func(e *ended) { e.leaves(1, cluster.Acceptor, 20, noOps(20, 22)...) },
			"its log is trimmed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			e, old := recoveredOnce(t)
			c.since(e)
			pin := func() []byte {
				data, _ := os.ReadFile(filepath.Join(e.dir, "founded.pin")) // compared below
				return data
			}
			d, before := e.dirs(), pin()
			d.Housekeeping = func(v []byte) bool { return bytes.HasPrefix(v, []byte("hello")) }
			_, err := d.BeginAnew(old, 88, &e.told)
			if c.loss != "" {
				if text := fmt.Sprint(err); !strings.Contains(text, c.loss) ||
					!strings.Contains(text, "with --keep 1;") || !bytes.Equal(pin(), before) {
					t.Fatalf("without --keep the error is %v, and the pin is\n%s", err, pin())
				}
				d.Keep = 1
				_, err = d.BeginAnew(old, 88, &e.told)
			}
			told := e.told.String()
			if err != nil || old.First != 10 || bytes.Equal(pin(), before) ||
				strings.Contains(told, "another cluster") != (c.loss != "") {
				t.Errorf("the error is %v, the file begins at %d, and the report is\n%s", err,
					old.First, told)
			}
		})
	}
}

// A recovery of two directories is repeated with only one, before any start (N8).
func TestRecoveryFromFewerDirectories(t *testing.T) {
	hello := restarted(10, 14, "hello")
	for _, c := range []struct {
		name        string
		one, two    []paxos.Record // the instances from 10 on in each directory
		keep        uint16         // of the first run
		before      paxos.Instance // of the second run
		checkpoints bool           // node 2 has no journal
		loss        string         // "": nothing is lost
	}{
		{name: "as long", one: records(10, 14, 0), two: records(10, 14, 0)},
		{name: "shorter by what replicas have written", two: hello},
		{name: "cut on purpose", two: records(10, 14, 0), before: 8},
		{name: "shorter", two: records(10, 14, 0), loss: "at least 4 values"},
		{name: "shorter than a checkpoint", two: records(10, 14, 0), checkpoints: true,
			loss: "its log is trimmed"},
		{name: "longer, but another branch", one: restarted(10, 20, "set"), two: records(10, 14, 0),
			keep: 2, loss: "at least 4 values"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			e, status := bootstrapped(t)
			first, old := e.dir, *e.file
			e.pins(status)
			e.leaves(1, cluster.Learner, 0, append(records(0, 10, 0), c.one...)...)
			status.ID = 2
			status.Identity = 102
			e.dir = t.TempDir()
			e.pins(status)
			if all := append(records(0, 10, 0), c.two...); c.checkpoints {
				e.leaves(2, cluster.Learner, 14)
				e.checkpoints(2, "state", all...)
			} else {
				e.leaves(2, cluster.Learner, 0, all...)
			}
			d := e.dirs()
			d.Names = []string{first, e.dir}
			d.Keep = c.keep
			_, err := d.BeginAnew(e.file, 77, &e.told)
			e.must(err)

			e.dir = first
			d = e.dirs()
			d.Before = c.before
			d.Housekeeping = func(v []byte) bool { return bytes.HasPrefix(v, []byte("hello")) }
			_, err = d.BeginAnew(&old, 88, &e.told)
			if c.loss == "" {
				e.must(err)
				e.wantTold("this run replaces an earlier recovery")
				return
			}
			text := fmt.Sprint(err)
			isNamed := strings.Contains(text, "an earlier run") && strings.Contains(text, c.loss)
			if !isNamed || e.pinned().Cluster != 77 {
				t.Fatalf("the error is %v, and cluster %d is pinned", err, e.pinned().Cluster)
			}
			d.Keep = 1
			_, err = d.BeginAnew(&old, 88, &e.told)
			e.must(err)
			e.wantTold("they are dropped")
		})
	}
}

func (e *ended) wantTold(text string) {
	e.t.Helper()
	if !strings.Contains(e.told.String(), text) {
		e.t.Errorf("want %q in the report:\n%s", text, &e.told)
	}
}

// A recovery of a recovered cluster says so, and the first cluster can still be recovered.
func TestRecoveryOfARecoveredCluster(t *testing.T) {
	e, old := recoveredOnce(t)
	_, err := e.dirs().BeginAnew(e.file, 88, &e.told)
	e.must(err)
	e.wantTold("came from an earlier recovery")
	name := fmt.Sprintf("founded.old-%016x.toml", old.Cluster)
	kept, _, err := cluster.Load(filepath.Join(e.dir, name))
	e.must(err)
	_, err = e.dirs().BeginAnew(kept, 99, &e.told)
	e.must(err)
	if kept.First != 10 {
		t.Errorf("the new cluster begins at %d, and the report is\n%s", kept.First, &e.told)
	}
}

// Node 2 has joined the recovered cluster with an empty disk, and then its old disk turns up. The
// vote goes to the directory that gets the state, in whichever order the two are named.
func TestTwoDirectoriesOfANode(t *testing.T) {
	for _, foundAt := range []int{1, 2} {
		e, old := recoveredOnce(t)
		first := e.dir
		refilled := t.TempDir()
		turnedUp := t.TempDir()
		status := e.pinned()
		status.ID = 2
		status.Identity = 202
		e.dir = refilled
		e.pins(status)
		status.Cluster = old.Cluster
		status.Identity = 102
		e.dir = turnedUp
		e.file = old
		e.pins(status)
		e.leaves(2, cluster.Learner, 0, records(0, 12, 0)...)

		d := e.dirs()
		d.Names = slices.Insert([]string{first, refilled}, foundAt, turnedUp)
		_, err := d.BeginAnew(old, 88, &e.told)
		e.must(err)
		if voter := e.pinned().Node(2).Identity; voter != 102 || old.First != 12 {
			t.Errorf("node 2 votes with the identity %d from instance %d on", voter, old.First)
		}
		want := fmt.Sprintf("Start node 2 from %s, and never from %s.", turnedUp, refilled)
		if told := e.told.String(); !strings.Contains(told, want) ||
			strings.Count(told, "never from") != 1 {
			t.Errorf("the report is\n%s", told)
		}
	}
}

// Node 4 has joined after the file was written, and only its directory has the last values (N5).
func TestDirectoryThatTheFileDoesNotName(t *testing.T) {
	e, status := bootstrapped(t)
	first := e.dir
	e.pins(status)
	e.leaves(1, cluster.Learner, 0, records(0, 10, 0)...)

	joined := status.Servers[2]
	joined.ID = 4
	joined.Identity = 104
	joined.Address = "10.0.0.4:7471"
	status.Servers = append(status.Servers, joined)
	status.ID = joined.ID
	status.Identity = joined.Identity
	e.dir = t.TempDir()
	e.pins(status)
	e.leaves(4, cluster.Learner, 0, records(0, 12, 0)...)

	d := e.dirs()
	d.Names = []string{first, e.dir}
	_, err := d.BeginAnew(e.file, 88, &e.told)
	e.must(err)
	if e.file.First != 12 {
		t.Errorf("the new cluster begins at %d, and the report is\n%s", e.file.First, &e.told)
	}
}

// pinned reads the bootstrap state of the directory.
func (e *ended) pinned() bootstrap.Status {
	e.t.Helper()
	all, err := e.dirs().openPins()
	defer all.close()
	e.must(err)
	return all[0].Status
}

// With a cluster file, no pin leads to the cluster of an earlier run (N8).
func TestRepeatedRecoveryWithAFile(t *testing.T) {
	for value, loss := range map[string]string{"hello": "", "set": "at least 3 values"} {
		e := newEnded(t)
		e.leaves(1, cluster.Learner, 0, records(0, 10, 0)...)
		old := *e.file
		if err := e.recover(); err != nil {
			t.Fatal(err)
		}
		e.continues(1, restarted(10, 14, value)...)
		d := e.dirs()
		d.Housekeeping = func(v []byte) bool { return bytes.HasPrefix(v, []byte("hello")) }
		_, err := d.BeginAnew(&old, 88, &e.told)
		if loss != "" {
			if text := fmt.Sprint(err); !strings.Contains(text, loss) ||
				!strings.Contains(text, "with --keep 1;") {
				t.Fatalf("without --keep the error is %v", err)
			}
			d.Keep = 1
			_, err = d.BeginAnew(&old, 88, &e.told)
		}
		if err != nil || strings.Contains(e.told.String(), "are dropped") != (loss != "") {
			t.Errorf("the error is %v, and the report is\n%s", err, &e.told)
		}
	}
}
