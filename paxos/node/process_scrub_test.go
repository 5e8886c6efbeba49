package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// solo is a running cluster in one process, with one acceptor and one learner. No peer can help it.
type solo struct {
	*Process
	t       *testing.T
	spec    Spec
	diary   *diary
	stop    func()
	toDo    int // values to submit; belongs to the loop
	written int

	mu   sync.Mutex
	said []string
}

const soloValue = "a value that the test looks for"

func newSolo(t *testing.T, roles ...cluster.Roles) *solo {
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Storage = cluster.StorageWAL
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	x := &solo{t: t}
	x.spec = Spec{File: f, StateDir: t.TempDir(), Core: dataplane.NoCore, Preemptible: true,
		Client: &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 64, Source: x},
		Deliver: func(_ paxos.NodeID, v *paxos.Delivery) {
			x.diary.entries = append(x.diary.entries, v.Sequence)
		},
		States: func(paxos.NodeID) State { return x.diary },
		Warn: func(format string, args ...any) {
			x.mu.Lock()
			defer x.mu.Unlock()
			x.said = append(x.said, fmt.Sprintf(format, args...))
		}}
	for i, r := range roles {
		n := cluster.NewNode(uint16(i+1), r)
		n.Endpoint = "solo"
		f.Nodes, x.spec.Nodes = append(f.Nodes, n), append(x.spec.Nodes, n.ID)
	}
	x.must(f.Validate())
	x.start()
	x.await("the checkpoint of the new level",
		func(*control.Status) bool { return len(x.files(checkpointFile)) > 0 })
	return x
}

func (x *solo) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *solo) Done(paxos.Time, *client.Outcome) {}
func (x *solo) Deadline() paxos.Time             { return 1<<63 - 1 }

func (x *solo) Fill(_ paxos.Time, c *client.Client) {
	if x.toDo > 0 && c.Submit(0, []byte(soloValue)) {
		x.toDo--
	}
}

func (x *solo) start() {
	x.diary, x.said = &diary{}, nil
	p, err := Open(x.spec)
	x.must(err)
	x.run(p)
}

func (x *solo) run(p *Process) {
	go func() { _ = p.Run() }()
	x.Process, x.stop = p, sync.OnceFunc(func() { p.Stop(); <-p.ended; p.Close() })
	x.t.Cleanup(x.stop)
}

func (x *solo) await(what string, happened func(*control.Status) bool) (s *control.Status) {
	x.t.Helper()
	stalltest.Await(x.t, what, func() bool {
		var err error
		s, err = x.Status()
		x.must(err)
		return happened(s)
	}, func() string { return fmt.Sprintf("%q\n%+v\n%s", s.Trouble, s.Disks, x.log()) })
	return s
}

func (x *solo) log() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return strings.Join(x.said, "\n")
}

// write returns when n more values are delivered and on disk.
func (x *solo) write(n int) {
	x.t.Helper()
	x.written += n
	x.Inspect(func() { x.toDo = n })
	x.Prompt()
	x.await("the values", func(s *control.Status) (done bool) {
		x.Inspect(func() { done = len(x.diary.entries) == x.written })
		return done
	})
	x.await("the disk", func(s *control.Status) bool {
		return s.Learners[0].Log.Saved == s.Learners[0].Watermark
	})
}

func (x *solo) checkpoint() {
	j := x.node.roles.learners[0].journal
	x.Inspect(j.RequestCheckpoint)
	x.await("a checkpoint", func(*control.Status) (done bool) {
		x.Inspect(func() { done = !j.CheckpointPending() })
		return done
	})
}

func (x *solo) scrub() *control.Status {
	x.t.Helper()
	_, err := x.AnswerVerify(nil)
	x.must(err)
	return x.await("the scrub", func(s *control.Status) bool {
		return !slices.ContainsFunc(s.Disks, func(d control.DiskStatus) bool { return d.Scrubbing })
	})
}

func (x *solo) files(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(x.spec.StateDir, pattern))
	x.must(err)
	return paths
}

// find returns the first file with a text, and the offset of that.
func (x *solo) find(pattern, text string) (path string, at int64) {
	x.t.Helper()
	for _, path := range x.files(pattern) {
		data, err := os.ReadFile(path)
		x.must(err)
		if at := bytes.Index(data, []byte(text)); at >= 0 {
			return path, int64(at)
		}
	}
	x.t.Fatalf("no file %s has %q", pattern, text)
	return "", 0
}

func overwrite(path string, at int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{0xa5}, at)
	return errors.Join(err, file.Close())
}

func remove(path string, _ int64) error { return os.Remove(path) }

// replaceByCopy leaves the node writing to a file that has no name.
func replaceByCopy(path string, _ int64) error {
	data, err := os.ReadFile(path)
	return errors.Join(err, os.Remove(path), os.WriteFile(path, data, 0o600))
}

// restart fails unless the node comes back with its vote and all values.
func (x *solo) restart() {
	x.t.Helper()
	x.stop()
	x.start()
	s := x.await("the vote", func(s *control.Status) bool {
		return s.Acceptors[0].Votes || s.Disks[0].DamagesFound > 0
	})
	for _, d := range s.Disks {
		if d.DamagesFound > 0 || !x.Resumed() {
			x.t.Fatalf("the start has lost something: %+v", s.Disks)
		}
	}
	x.write(1)
}

var (
	oneReplica = []cluster.Roles{cluster.Replica | cluster.Client}
	loneRoles  = []cluster.Roles{cluster.Acceptor,
		cluster.Proposer | cluster.Learner | cluster.Client}
)

const logFiles, checkpointFile = "*n1.log-?", "*.checkpoint"

// healCase damages the first file of a pattern that has a text.
type healCase struct {
	name       string
	roles      []cluster.Roles
	file, text string
	damage     func(path string, at int64) error
}

func TestScrubHeals(t *testing.T) {
	testHealing(t, []healCase{
		{"bit in a segment", oneReplica, logFiles, soloValue, overwrite},
		{"deleted free segment", oneReplica, "*.log-1", "", remove},
		{"bit in the checkpoint", oneReplica, checkpointFile, "WPCK", overwrite},
	})
}

func TestLongScrubHeals(t *testing.T) {
	tier.Long(t)
	testHealing(t, []healCase{
		{"deleted segment", oneReplica, logFiles, soloValue, remove},
		{"truncated segment", oneReplica, logFiles, soloValue, os.Truncate},
		{"replaced segment", oneReplica, logFiles, soloValue, replaceByCopy},
		{"deleted checkpoint", oneReplica, checkpointFile, "", remove},
		{"lone acceptor", loneRoles, logFiles, soloValue, remove},
		{"lone learner", loneRoles, "*n2.log-?", soloValue, overwrite},
	})
}

// testHealing damages a running node, scrubs it, and starts it again.
func testHealing(t *testing.T, cases []healCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			x := newSolo(t, c.roles...)
			x.write(2)
			x.checkpoint()
			x.write(3)
			path, at := x.find(c.file, c.text)
			x.must(c.damage(path, at))
			s := x.scrub()
			d := s.Disks[0]
			if d.DamagesFound == 0 {
				d = s.Disks[len(s.Disks)-1]
			}
			if d.DamagesFound != 1 || d.DamagesHealed != 1 || d.Scrubs != 1 ||
				d.ScrubbedBytes == 0 || !strings.HasPrefix(d.Damages[0].What, path) ||
				d.Damages[0].Healed == "" {
				t.Fatalf("%+v\n%s", s.Disks, x.log())
			}
			text := x.log()
			if strings.Count(text, path) != 2 || !strings.Contains(text, "is healed") ||
				strings.Contains(fmt.Sprint(s.Trouble), path) {
				t.Errorf("warnings: %q; log:\n%s", s.Trouble, text)
			}
			x.restart()
			for _, d := range x.scrub().Disks {
				if d.DamagesFound > 0 {
					t.Errorf("after the restart: %+v", d)
				}
			}
		})
	}
}

// The segment with a vote that is not trimmed yet is free only after a rewrite.
func TestScrubKeepsUntrimmedVotes(t *testing.T) {
	t.Parallel()
	r := newRestored(t)
	r.answerRecall()
	r.receive("p", r.frame(proposer9, acceptor1, r.walPosition(0)))
	r.receive("p", r.frame(proposer9, acceptor1, paxos.Message{Kind: wire.KindAccept,
		Ballot: leaderBallot, Total: uint32(len(soloValue)), Data: []byte(soloValue)}))
	r.writeLogs()
	r.node.disk.wakeWriter = r.logs.Wake
	x := &solo{t: t, spec: r.spec}
	x.run(r.Process)
	path, at := x.find("*n1.log-?", soloValue)
	x.must(overwrite(path, at))
	if d := x.scrub().Disks[0]; d.DamagesHealed != 1 {
		t.Errorf("%+v", d)
	}
	x.stop()
	report, err := wal.Inspect(x.spec.StateDir, x.states[0].Base())
	if err != nil || report.Damage != nil || report.Instances != 1 {
		t.Errorf("%+v: %v", report, err)
	}
}

// Damage that cannot be healed stays a warning, and does not keep the process from stopping.
func TestScrubThatCannotHeal(t *testing.T) {
	t.Parallel()
	x := newSolo(t, oneReplica...)
	x.write(1)
	path, _ := x.find("*.checkpoint", "")
	x.must(errors.Join(overwrite(path, 2<<20), os.MkdirAll(path+".new/in-the-way", 0o700)))
	x.scrubbers[0].request()
	s := x.await("a failed checkpoint", func(s *control.Status) bool {
		return strings.Contains(fmt.Sprint(s.Trouble), "cannot shorten")
	})
	var offset int
	_, text, _ := strings.Cut(fmt.Sprint(s.Trouble), path+" is damaged at offset ")
	_, _ = fmt.Sscanf(text, "%d", &offset)
	data, err := os.ReadFile(path)
	x.must(err)
	if d := s.Disks[0]; d.DamagesHealed != 0 || !d.Scrubbing || offset == 0 || offset > 2<<20 ||
		offset+8+int(binary.LittleEndian.Uint32(data[offset:])) <= 2<<20 {
		t.Errorf("%+v: %q", d, s.Trouble)
	}
	x.stop()
	if strings.Contains(x.log(), "is healed") {
		t.Error(x.log())
	}
}

// A start that has lost its checkpoint says so, and says when the state is safe again.
func TestLossAtAStartIsReported(t *testing.T) {
	t.Parallel()
	x := newSolo(t, oneReplica...)
	x.write(3)
	x.checkpoint()
	x.stop()
	path, at := x.find("*.checkpoint", "WPCK")
	x.must(errors.Join(overwrite(path, at+wal.BlockSize), overwrite(path, at+2*wal.BlockSize)))
	x.start()
	s := x.await("the end of the loss", func(s *control.Status) bool {
		return s.Disks[0].DamagesHealed == 1
	})
	if d := s.Disks[0].Damages[0]; !d.AtStart || !strings.Contains(d.What, path) ||
		!strings.Contains(x.log(), "is healed: "+d.Healed) ||
		strings.Contains(fmt.Sprint(s.Trouble), path) {
		t.Errorf("%+v: %q\n%s", d, s.Trouble, x.log())
	}
}

// A node without peers starts from a checkpoint with a bad block, and replaces the file.
func TestStartRepairsCheckpoint(t *testing.T) {
	t.Parallel()
	x := newSolo(t, oneReplica...)
	x.write(3)
	x.checkpoint()
	x.stop()
	path, _ := x.find("*.checkpoint", "")
	x.must(overwrite(path, 2<<20))
	report, err := wal.Inspect(x.spec.StateDir, x.states[0].Base())
	if err != nil || report.Damage == nil || report.Checkpoint == 0 {
		t.Errorf("%+v: %v", report, err)
	}
	x.start()
	s := x.await("the repair",
		func(s *control.Status) bool { return s.Disks[0].DamagesHealed == 1 })
	if d := s.Disks[0].Damages[0]; !x.Resumed() || !strings.Contains(d.Healed, "parity") {
		t.Errorf("%+v\n%s", d, x.log())
	}
	x.stop()
	_, err = wal.ScrubCheckpoint(path, func(int) error { return nil })
	x.must(err)
}

// A start that passes a damaged place scrubs without being asked.
func TestScrubFollowsAStartWithAHole(t *testing.T) {
	t.Parallel()
	x := newSolo(t, oneReplica...)
	x.write(3)
	x.checkpoint()
	x.write(20)
	x.await("the trim", func(s *control.Status) bool {
		return s.Acceptors[0].Low == s.Learners[0].Watermark
	})
	x.write(1)
	x.stop()
	x.must(overwrite(x.find("*.log-?", soloValue)))
	x.start()
	s := x.await("a scrub", func(s *control.Status) bool { return s.Disks[0].Scrubs == 1 })
	if d := s.Disks[0]; d.DamagesFound != 1 || d.DamagesHealed != 1 || d.Damages[0].AtStart {
		t.Errorf("%+v", d)
	}
}

func TestScrubEndsWithTheProcess(t *testing.T) {
	t.Parallel()
	x := newSolo(t, oneReplica...)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := x.scrubbers[0].read(ctx)
	if n := x.diskStatus()[0].ScrubbedBytes; err == nil || n > uint64(UsualSizes().LogSegment) {
		t.Errorf("it has read %d bytes: %v", n, err)
	}
}
