package recovery

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

func init() { tier.ManyReplicas() }

// ended is a stopped cluster with WALs. Tests write its nodes' files.
type ended struct {
	t          *testing.T
	file       *cluster.File
	dir        string
	sizes      config.Sizes
	told       strings.Builder
	joinEpochs map[paxos.NodeID]paxos.Epoch // of acceptors that were let in
}

const (
	acceptor1 paxos.NodeID = 1
	acceptor2 paxos.NodeID = 2
	acceptor3 paxos.NodeID = 3
	learner5  paxos.NodeID = 5
	client6   paxos.NodeID = 6
	learner7  paxos.NodeID = 7
)

func newFile(t *testing.T) *cluster.File {
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Window = 1 << 12
	f.ValueBytes = 1 << 20
	f.Sessions = 64
	for i, role := range []cluster.Roles{cluster.Acceptor, cluster.Acceptor, cluster.Acceptor,
		cluster.Proposer, cluster.Learner, cluster.Client, cluster.Learner, cluster.Client,
		cluster.Proposer} {
		n := cluster.NewNode(uint16(i+1), role)
		n.Endpoint = fmt.Sprint(n.ID)
		f.Nodes = append(f.Nodes, n)
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	return f
}

func newEnded(t *testing.T) *ended {
	e := &ended{t: t, file: newFile(t), dir: t.TempDir(),
		sizes: config.Sizes{LogMemory: 1 << 18, LogSegment: 1 << 21}}
	e.file.Storage = cluster.StorageWAL
	return e
}

// state opens the files of a node until the test calls Close.
func (e *ended) state(id paxos.NodeID) *statedir.State {
	e.t.Helper()
	s, err := statedir.OpenState(e.dir, e.file.Cluster, e.file.Group, uint16(id))
	if err != nil {
		e.t.Fatal(err)
	}
	return s
}

// leaves writes the log of an acceptor or learner.
func (e *ended) leaves(id paxos.NodeID, role cluster.Roles, low paxos.Instance,
	records ...paxos.Record) {
	e.t.Helper()
	s := e.state(id)
	defer s.Close()
	if role == cluster.Learner {
		if err := s.MarkSessions(e.file); err != nil {
			e.t.Fatal(err)
		}
	}
	files, err := wal.OpenDir(e.dir, storage.LogBase(s, role), e.sizes.LogSegment)
	if err != nil {
		e.t.Fatal(err)
	}
	defer files.Close()
	b := &groupRecovery{dirs: e.dirs()}
	state := paxos.LogState{}
	if members := e.file.Members(); role == cluster.Acceptor {
		state = paxos.LogState{Seat: max(e.joinEpochs[id], paxos.FirstEpoch),
			Members: members.FirstMembership(), Among: e.file.AcceptorsDigest()}
	}
	l, err := wal.New(files, b.logConfig(e.file, uint16(id)), state)
	if err != nil {
		e.t.Fatal(err)
	}
	w := wal.Start(l, files, false, func() {})
	l.Append(records, low)
	w.Stop()
}

// record returns an instance. The first one opens the session of a client, and each later one has a
// value of it.
func record(i paxos.Instance, b paxos.Ballot) paxos.Record {
	v := paxos.Value{Kind: paxos.ValueOpen, Client: 9, Node: client6, Data: make([]byte, 8)}
	if i > 0 {
		v = paxos.Value{Client: 9, Sequence: uint64(i), Oldest: uint64(i), Generation: 1,
			Node: client6, Data: fmt.Appendf(nil, "value %d", i)}
	}
	data := make([]byte, paxos.ValueOverhead+len(v.Data))
	return paxos.Record{Kind: outbox.RecordAccept, Ballot: b, Instance: i,
		Data: data[:paxos.PutValue(data, 0, &v)]}
}

// records returns the instances [from, to).
func records(from, to paxos.Instance, b paxos.Ballot) (list []paxos.Record) {
	for i := from; i < to; i++ {
		list = append(list, record(i, b))
	}
	return list
}

func (e *ended) recover() error {
	_, err := e.dirs().BeginAnew(e.file, 77, &e.told)
	return err
}

func (e *ended) dirs() *StateDirs { return hostDirs([]string{e.dir}, e.sizes) }

// now returns where the learners stand that have state in the new cluster.
func (e *ended) now() map[uint16]string {
	e.t.Helper()
	b := &groupRecovery{old: e.file, output: io.Discard, dirs: e.dirs()}
	defer b.close()
	if err := b.open(e.dir); err != nil {
		e.t.Fatal(err)
	}
	at := map[uint16]string{}
	for _, r := range b.survivors {
		watermark, values, hash := r.learner.Delivered()
		at[r.id] = fmt.Sprintf("%d values below %d, hash %x", values, watermark, hash)
	}
	return at
}

const ballot4, ballot9 = paxos.Ballot(1<<16 | 4), paxos.Ballot(2<<16 | 9)

// A new cluster begins with what the furthest learner delivered, and with what the acceptors
// accepted that are left.
func TestBeginAnew(t *testing.T) {
	again := paxos.Record{Kind: outbox.RecordAgain, Ballot: ballot9, Instance: 22}
	for _, c := range []struct {
		name   string
		leave  func(e *ended)
		first  int64
		values int
		told   string
	}{
		{"no acceptor is left", func(*ended) {}, 20, 19,
			"its acceptors were [1 2 3], and the votes of [1 2 3] are not"},
		{"an acceptor has more, with a hole", func(e *ended) {
			e.leaves(acceptor1, cluster.Acceptor, 5, append(records(5, 23, ballot4),
				record(24, ballot4))...)
		}, 23, 22, "the instances 20 to 22 have what the others had"},
		{"a majority has a hole", func(e *ended) {
			e.leaves(acceptor1, cluster.Acceptor, 5, records(5, 23, ballot4)...)
			e.leaves(acceptor2, cluster.Acceptor, 5, record(24, ballot4))
		}, 25, 23, nothingMissing},
		{"the highest ballot counts", func(e *ended) {
			e.leaves(acceptor1, cluster.Acceptor, 5, append(records(5, 23, ballot4), again)...)
			e.leaves(acceptor2, cluster.Acceptor, 5, paxos.Record{Kind: outbox.RecordAccept,
				Ballot: ballot4 + 1<<16, Instance: 22}) // a no-op
		}, 23, 22, nothingMissing},
		{"one of three has trimmed more", func(e *ended) {
			e.leaves(acceptor1, cluster.Acceptor, 22, records(22, 24, ballot4)...)
			e.leaves(acceptor2, cluster.Acceptor, 15, records(15, 24, ballot4)...)
			e.leaves(acceptor3, cluster.Acceptor, 15, records(15, 24, ballot4)...)
		}, 24, 23, nothingMissing},
		{"two of three are old copies", func(e *ended) {
			e.leaves(acceptor1, cluster.Acceptor, 5, records(5, 18, ballot4)...)
			e.leaves(acceptor2, cluster.Acceptor, 5, records(5, 18, ballot4)...)
			e.leaves(acceptor3, cluster.Acceptor, 40, records(40, 42, ballot4)...)
		}, 20, 19, "the instances 20 to 39 are missing"},
		{"others had delivered more", func(e *ended) {
			e.leaves(acceptor1, cluster.Acceptor, 22, records(22, 24, ballot4)...)
		}, 20, 19, "the instances 20 to 21 are missing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEnded(t)
			e.leaves(learner5, cluster.Learner, 0, records(0, 10, 0)...)
			e.leaves(learner7, cluster.Learner, 0, records(0, 20, 0)...)
			c.leave(e)
			d := e.dirs()
			if strings.HasSuffix(c.told, " are missing") {
				if err := e.recover(); !strings.Contains(fmt.Sprint(err), "with --keep 7") {
					t.Fatalf("a certain loss without --keep: %v", err)
				}
				d.Keep = uint16(learner7)
			}
			if _, err := d.BeginAnew(e.file, 77, &e.told); err != nil {
				t.Fatal(err)
			}
			if e.file.Cluster != 77 || e.file.First != c.first ||
				!strings.Contains(e.told.String(), c.told) {
				t.Errorf("the file begins at %d; told is\n%s", e.file.First, e.told.String())
			}
			for i := range e.file.Nodes { // operators run `acceptor init` where a disk was lost
				e.file.Nodes[i].Identity = uint64(100 + i)
			}
			at := e.now()
			if want := fmt.Sprintf("%d values below %d,", c.values, c.first); at[5] != at[7] ||
				!strings.HasPrefix(at[7], want) {
				t.Errorf("the learners are at %v, want %s", at, want)
			}
		})
	}
}

// What a learner delivered behind a gap in its journal was chosen all the same.
func TestBeginAnewBehindAGap(t *testing.T) {
	e := newEnded(t)
	e.leaves(learner5, cluster.Learner, 0, append(records(0, 10, 0), records(15, 30, 0)...)...)
	e.leaves(learner7, cluster.Learner, 0, records(0, 20, 0)...)
	if err := e.recover(); err != nil {
		t.Fatal(err)
	}
	if at := e.now(); e.file.First != 30 || !strings.HasPrefix(at[7], "29 values below 30,") {
		t.Errorf("the file begins at %d, the learners are at %v; told is\n%s", e.file.First, at,
			e.told.String())
	}
}

// The application's state comes along in the checkpoint. A learner whose journal ends before that
// of the best one begins gets it too.
func TestBeginAnewFromACheckpoint(t *testing.T) {
	e := newEnded(t)
	e.leaves(learner5, cluster.Learner, 0, records(0, 10, 0)...)
	e.checkpoints(learner7, "4711", records(0, 15, 0)...)
	e.leaves(learner7, cluster.Learner, 0, records(12, 20, 0)...)

	if err := e.recover(); err != nil {
		t.Fatal(err)
	}
	at := e.now()
	if e.file.First != 20 || at[5] != at[7] || !strings.HasPrefix(at[7], "19 values below 20,") {
		t.Errorf("it begins at %d, the learners are at %v; told is\n%s", e.file.First, at,
			e.told.String())
	}
	if got := e.application(learner5) + e.application(learner7); got != "47114711" {
		t.Errorf("the application's states are %q", got)
	}
}

// checkpoints writes the checkpoint of a learner that has delivered some records.
func (e *ended) checkpoints(id paxos.NodeID, application string, records ...paxos.Record) {
	e.t.Helper()
	state, s := e.deliver(records).State(nil), e.state(id)
	defer s.Close()
	if err := s.Replace(storage.CheckpointFile, func(w io.Writer) error {
		return wal.WriteCheckpoint(w, &state, func(w io.Writer) error {
			_, err := io.WriteString(w, application)
			return err
		})
	}); err != nil {
		e.t.Fatal(err)
	}
}

// deliver returns a learner that has delivered some records.
func (e *ended) deliver(records []paxos.Record) *paxos.Learner {
	c := config.Learner(e.file, uint16(learner7), config.MTU(e.file))
	c.Members.First = 0
	l, out := paxos.NewLearner(c, 0), outbox.NewOutboxOf(0, 0)
	for i := range records {
		l.Redeliver(&records[i], out)
	}
	return l
}

// application returns the application's state in the checkpoint of a learner; "": it has none.
func (e *ended) application(id paxos.NodeID) string {
	e.t.Helper()
	s := e.state(id)
	defer s.Close()
	file, err := s.Open(storage.CheckpointFile)
	if err != nil {
		return ""
	}
	defer file.Close()
	var state []byte
	_, application, err := wal.ReadCheckpoint(file)
	if err == nil {
		state, err = io.ReadAll(application)
	}
	if err != nil {
		e.t.Fatal(err)
	}
	return string(state)
}

// What cannot be done is refused in one line that says what to do. The file and the directory stay
// as they are.
func TestBeginAnewRefuses(t *testing.T) {
	for want, spoil := range map[string]func(e *ended){
		`storage = "memory"`: func(e *ended) { e.file.Storage = cluster.StorageMemory },
		"no learner of cluster 0x": func(e *ended) {
			e.file.SetGroups(1, 2) // the second one has left nothing
		},
		"node 7: is run by pid": func(e *ended) {
			s := e.state(learner7)
			e.t.Cleanup(func() { s.Close() })
		},
		"other sessions, session_idle": func(e *ended) { e.file.Sessions-- },
		"no such file or directory":    func(e *ended) { e.dir += "/none" },
	} {
		e := newEnded(t)
		e.leaves(learner7, cluster.Learner, 0, records(0, 20, 0)...)
		spoil(e)
		names := func() string {
			files, _ := filepath.Glob(filepath.Join(e.dir, "*"))
			return strings.Join(files, " ")
		}
		id, before := e.file.Cluster, names()
		err := e.recover()
		if err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("the error is %v, want %q", err, want)
		}
		if after := names(); e.file.Cluster != id || e.file.First != 0 || after != before {
			t.Errorf("%s: the file is of cluster %x; files were %s, and are %s", want,
				e.file.Cluster, before, after)
		}
	}
}

// A corrupt journal is ignored and reported.
func TestBeginAnewWithADamagedJournal(t *testing.T) {
	e := newEnded(t)
	e.leaves(learner5, cluster.Learner, 0, records(0, 10, 0)...)
	e.leaves(learner7, cluster.Learner, 0, records(0, 20, 0)...)
	s := statedir.NewState(nil, e.dir, e.file.Cluster, e.file.Group, uint16(learner7))
	path := filepath.Join(e.dir, storage.LogBase(s, cluster.Learner)+".log-1")
	data, err := os.ReadFile(path)
	if err == nil {
		data[wal.BlockSize+20]++ // in the group commit with the records
		err = os.WriteFile(path, data, 0o600)
	}
	if err == nil {
		err = e.recover()
	}
	if err != nil || e.file.First != 10 ||
		!strings.Contains(e.told.String(), "the log of learner 7 is not whole") {
		t.Errorf("%v, it begins at %d; told is\n%s", err, e.file.First, e.told.String())
	}
}

// Each cluster's clock starts at 0 and its ballots at round 1. A second recovery must restart the
// clock where the first one did, or it would treat the second cluster's batches as stale.
func TestBeginAnewTwice(t *testing.T) {
	e := newEnded(t)
	timed := func(ticks uint64, b paxos.Ballot, list []paxos.Record) []paxos.Record {
		for i := range list {
			head := binary.LittleEndian.AppendUint32(nil, 16|1<<24|3<<30)
			head = binary.LittleEndian.AppendUint64(head, ticks)
			head = binary.LittleEndian.AppendUint64(head, uint64(b))
			list[i].Data = append(head, list[i].Data...)
		}
		return list
	}
	all := timed(500, ballot9, records(0, 10, 0))
	e.leaves(learner7, cluster.Learner, 0, all...)
	for id := uint64(77); id < 80; id++ {
		if _, err := e.dirs().BeginAnew(e.file, id, &e.told); err != nil {
			t.Fatal(err)
		}
		for i := range e.file.Nodes {
			e.file.Nodes[i].Identity = uint64(100 + i)
		}
		want := fmt.Sprintf("%d values below %d,", len(all)-1, len(all))
		if at := e.now(); !strings.HasPrefix(at[7], want) {
			t.Errorf("cluster %d begins with %v, want %s", id, at, want)
		}
		next := paxos.Instance(len(all))
		more := timed(3, ballot4, records(next, next+5, 0))
		all = append(all, more...)
		e.continues(learner7, more...)
	}
}

// continues adds to the journal of a learner.
func (e *ended) continues(id paxos.NodeID, records ...paxos.Record) {
	e.t.Helper()
	s := e.state(id)
	defer s.Close()
	files, err := wal.OpenDir(e.dir, storage.LogBase(s, cluster.Learner), e.sizes.LogSegment)
	if err != nil {
		e.t.Fatal(err)
	}
	defer files.Close()
	r, err := wal.Recover(files, (&groupRecovery{dirs: e.dirs()}).logConfig(e.file, uint16(id)))
	if err != nil {
		e.t.Fatal(err)
	}
	l := r.Log()
	w := wal.Start(l, files, false, func() {})
	l.Append(records, 0)
	w.Stop()
}
