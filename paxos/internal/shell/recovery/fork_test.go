package recovery

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
)

// restarted returns the instances [from, to) of a cluster that was restored at from: another client
// opens a session, and submits values that begin with a word.
func restarted(from, to paxos.Instance, word string) (list []paxos.Record) {
	for i := from; i < to; i++ {
		v := paxos.Value{Kind: paxos.ValueOpen, Client: 8, Node: client6, Data: make([]byte, 8)}
		if n := uint64(i - from); n > 0 {
			v = paxos.Value{Client: 8, Sequence: n, Oldest: n, Generation: 2, Node: client6,
				Data: fmt.Appendf(nil, "%s %d", word, i)}
		}
		data := make([]byte, paxos.ValueOverhead+len(v.Data))
		list = append(list, paxos.Record{Kind: outbox.RecordAccept, Ballot: ballot9, Instance: i,
			Data: data[:paxos.PutValue(data, 0, &v)]})
	}
	return list
}

func noOps(from, to paxos.Instance) (list []paxos.Record) {
	for i := from; i < to; i++ {
		list = append(list, paxos.Record{Kind: outbox.RecordAccept, Ballot: ballot9, Instance: i})
	}
	return list
}

// forked returns the first ten instances of the original history, and others behind them.
func forked(others ...paxos.Record) []paxos.Record {
	return append(records(0, 10, ballot4), others...)
}

// holds writes the files of a learner that has delivered a history. Its checkpoint is at an
// instance unless that is 0, and its journal begins at oldest.
func (e *ended) holds(id paxos.NodeID, history []paxos.Record, oldest, checkpoint int) {
	e.t.Helper()
	if checkpoint > 0 {
		e.checkpoints(id, fmt.Sprint("state of ", id), history[:checkpoint]...)
	}
	e.leaves(id, cluster.Learner, 0, history[oldest:]...)
}

// files returns the names and contents of the old cluster's files, and the names of all others.
func (e *ended) files(old uint64) (contents string, others []string) {
	paths, _ := filepath.Glob(filepath.Join(e.dir, "*"))
	for _, path := range paths {
		if !strings.Contains(path, fmt.Sprintf("c%016x", old)) {
			others = append(others, path)
		} else if !strings.HasSuffix(path, ".lock") {
			contents += fmt.Sprintln(path, checksum(path))
		}
	}
	return contents, others
}

// checksum covers what can be read of a file: some tests make one unreadable.
func checksum(path string) uint32 {
	sum := crc32.NewIEEE()
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		_, _ = io.Copy(sum, f)
	}
	return sum.Sum32()
}

// recovery is a run of BeginAnew, and what must come of it.
type recovery struct {
	name   string
	leave  func(e *ended)
	keep   paxos.NodeID
	before paxos.Instance
	want   []paxos.Record // the history of learners 5 and 7; nil: the command refuses
	state  string         // of their application
	told   []string
	whole  bool
}

func (c *recovery) run(t *testing.T) {
	t.Parallel()
	e := newEnded(t)
	c.leave(e)
	d, old := e.dirs(), e.file.Cluster
	d.Keep, d.Before = uint16(c.keep), c.before
	d.Housekeeping = func(value []byte) bool { return bytes.HasPrefix(value, []byte("hello")) }
	contents, _ := e.files(old)
	_, err := d.BeginAnew(e.file, 77, &e.told)
	told := fmt.Sprintln(e.told.String(), err)
	for _, want := range c.told {
		if !strings.Contains(told, want) {
			t.Errorf("%q is not told", want)
		}
	}
	if strings.Contains(told, nothingMissing) != c.whole {
		t.Errorf("it is not told rightly whether something is missing")
	}
	after, others := e.files(old)
	if after != contents {
		t.Error("the old cluster's files have changed")
	}
	if c.want != nil && err == nil {
		c.check(e)
	} else if c.want != nil || err == nil || e.file.Cluster != old || others != nil {
		t.Errorf("the error is %v, and the new files are %q", err, others)
	}
	if t.Failed() {
		t.Log(told)
	}
}

func (c *recovery) check(e *ended) {
	for i := range e.file.Nodes {
		e.file.Nodes[i].Identity = uint64(100 + i)
	}
	watermark, values, hash := e.deliver(c.want).Delivered()
	want, at := fmt.Sprintf("%d values below %d, hash %x", values, watermark, hash), e.now()
	if at[5] != want || at[7] != want || e.file.First != int64(watermark) {
		e.t.Errorf("the file begins at %d, and the learners have %v, want %s", e.file.First, at,
			want)
	}
	if five, seven := e.application(learner5), e.application(learner7); five != c.state ||
		seven != c.state {
		e.t.Errorf("the applications have %q and %q, want %q", five, seven, c.state)
	}
}

// restoredMajority leaves learner 7 and acceptor 3 with the original history, and the others with
// another one. The acceptors have the last instance of each, which the journals lack.
func restoredMajority(other []paxos.Record) func(e *ended) {
	return func(e *ended) {
		e.holds(learner7, records(0, 29, 0), 0, 0)
		e.leaves(acceptor3, cluster.Acceptor, 12, records(12, 30, ballot4)...)
		e.holds(learner5, other[:len(other)-1], 0, 0)
		e.leaves(acceptor1, cluster.Acceptor, 11, other[11:]...)
		e.leaves(acceptor2, cluster.Acceptor, 11, other[11:]...)
	}
}

// After a fork all learners get one history and nothing of the other. The operator chooses it,
// unless only one branch has client values since the fork.
func TestBeginAnewAfterAFork(t *testing.T) {
	original, written := records(0, 30, 0), forked(restarted(10, 15, "set")...)
	overwritten := func(e *ended) {
		e.holds(learner7, original, 0, 0)
		e.checkpoints(learner5, "taken", original[:20]...)
		e.leaves(learner5, cluster.Learner, 0, slices.Concat(written, original[20:])...)
		e.leaves(acceptor1, cluster.Acceptor, 30)
		e.leaves(acceptor2, cluster.Acceptor, 30)
	}
	for _, c := range []recovery{
		{name: "both have answered", leave: restoredMajority(written), told: []string{
			"fork at instance 10", "choose the one that goes on with --keep",
			"--keep 7: that of learner 7, ends at instance 30, and has 20 values since the fork",
			"--keep 5: that of learner 5, ends at instance 15, and has 4 values since the fork"}},
		{name: "the longer is kept", leave: restoredMajority(written), keep: 7, want: original,
			told: []string{"the history of learner 5 is dropped, with 4 values"}},
		{name: "the shorter is kept", leave: restoredMajority(written), keep: 5, want: written,
			told: []string{"the history of learner 7 is dropped, with 20 values"}},
		{name: "no such learner", leave: restoredMajority(written), keep: 1,
			told: []string{"--keep 1: no learner"}},
		{name: "only no-ops, and further", leave: restoredMajority(forked(noOps(10, 40)...)),
			want: original, told: []string{"fork at instance 10", "history of learner 7 goes on"}},
		{name: "only housekeeping", leave: restoredMajority(forked(restarted(10, 40, "hello")...)),
			want: original, told: []string{"29 values since the fork, 0 of them from clients"}},
		{name: "only acceptors have the client's value",
			leave: restoredMajority(forked(append(noOps(10, 13), restarted(13, 15, "set")...)...)),
			told:  []string{"1 values since the fork, 1 of them from clients"}},
		{name: "its acceptor has voted for the other side", keep: 7, leave: func(e *ended) {
			longer := forked(restarted(10, 40, "set")...)
			restoredMajority(longer)(e)
			e.leaves(learner7, cluster.Acceptor, 25,
				append(records(25, 30, ballot4), longer[30:]...)...)
		}, want: original},
		{name: "acceptors without a learner", leave: func(e *ended) {
			restoredMajority(written)(e)
			e.holds(learner5, original[:8], 0, 0)
		}, told: []string{"at or before instance 11, where acceptors [1 2] chose", "--keep 7"}},
		{name: "acceptors without a learner are dropped", keep: 7, leave: func(e *ended) {
			restoredMajority(forked(restarted(10, 40, "set")...))(e)
			e.holds(learner5, original[:8], 0, 0)
		}, want: original, told: []string{"the history of acceptors [1 2] is dropped"}},
		{name: "a snapshot has overwritten one side", leave: overwritten,
			told: []string{"4 of them from clients: accept that with --keep 5"}},
		{name: "that loss is accepted", leave: overwritten, keep: 5, want: original, state: "taken",
			told: []string{
				"learner 5 once delivered another history, from instance 10 on", "with 4 values"}},
	} {
		t.Run(c.name, c.run)
	}
}

// A fork is found also where no journal has it, and where the running hashes are the same.
func TestBeginAnewForkBelowACheckpoint(t *testing.T) {
	tick := binary.LittleEndian.AppendUint32(nil, 16|1<<24|3<<30)
	tick = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(tick, 500), 1)
	rise := make([]byte, paxos.ValueOverhead+8)
	paxos.PutValue(rise, 0, &paxos.Value{Data: []byte{0, 0, 0, 0, 1, 0, 0, 0}})
	idle := forked(noOps(10, 30)...)
	for name, batch := range map[string][]byte{
		"a value": record(10, 0).Data, "a session": restarted(10, 11, "")[0].Data, "the time": tick,
		"the level": rise, "the membership": replaces(10, 2, acceptor2, spare10).Data,
	} {
		other := slices.Clone(idle[:25])
		other[10].Data = batch
		c := recovery{leave: func(e *ended) {
			*e = *newEndedWithSpares(e.t)
			e.holds(learner7, idle, 20, 20)
			e.holds(learner5, other, 15, 15)
		}, told: []string{"fork between the instances 0 and 19", "perhaps more in its checkpoint"}}
		t.Run(name, c.run)
	}
	original, written := records(0, 30, 0), forked(restarted(10, 40, "set")...)
	for _, c := range []recovery{
		{name: "the journal reaches below the checkpoint", keep: 5, leave: func(e *ended) {
			e.holds(learner7, original, 5, 25)
			e.holds(learner5, written, 8, 20)
		}, want: written, state: "state of 5", told: []string{"fork at instance 10"}},
		{name: "only the sessions tell", leave: func(e *ended) {
			e.holds(learner7, original[:15], 0, 0)
			e.holds(learner5, written, 35, 35)
		}, told: []string{"fork between the instances 0 and 14"}},
		{name: "nothing tells", leave: func(e *ended) {
			e.holds(learner7, original[:15], 0, 0)
			e.holds(learner5, original, 25, 25)
			e.leaves(acceptor1, cluster.Acceptor, 30)
			e.leaves(acceptor2, cluster.Acceptor, 30)
		}, want: original, state: "state of 5",
			told: []string{"learner 7 ends at instance 15, too early to be compared"}},
	} {
		t.Run(c.name, c.run)
	}
}

// All learners get the checkpoint of one, and that has the application's state.
func TestBeginAnewGivesOneState(t *testing.T) {
	original := records(0, 30, 0)
	leave := func(seven string, checkpoint int) func(e *ended) {
		return func(e *ended) {
			e.holds(learner5, original[:20], 0, checkpoint)
			e.checkpoints(learner7, seven, original[:25]...)
			e.leaves(learner7, cluster.Learner, 0, original[15:]...)
			e.leaves(acceptor1, cluster.Acceptor, 30)
			e.leaves(acceptor2, cluster.Acceptor, 30)
		}
	}
	diverged := func(e *ended) {
		leave("wrong", 10)(e)
		s := e.state(learner7)
		defer s.Close()
		if err := storage.WriteRecord(s, verify.Record{Health: verify.Diverged}); err != nil {
			e.t.Fatal(err)
		}
	}
	for _, c := range []recovery{
		{name: "the furthest", leave: leave("furthest", 10), state: "furthest"},
		{name: "the one that is named", leave: leave("furthest", 10), keep: 5, state: "state of 5"},
		{name: "none that a check has found wrong", leave: diverged, state: "state of 5",
			told: []string{"the state of learner 7 differed"}},
		{name: "unless it is named", leave: diverged, keep: 7, state: "wrong"},
		{name: "no plain learner", leave: leave("", 10), state: "state of 5"},
		{name: "no plain learner, before the first checkpoint", leave: leave("", 0)},
		{name: "no log in shared memory", leave: leave("wpaxdlog12345678", 10),
			state: "state of 5"},
	} {
		c.want, c.whole = original, true
		t.Run(c.name, c.run)
	}
}

// The log is cut before an instance, from any state that is early enough.
func TestBeginAnewBefore(t *testing.T) {
	original := records(0, 30, 0)
	leave := func(oldest5, checkpoint5, oldest7, checkpoint7 int) func(e *ended) {
		return func(e *ended) {
			e.holds(learner5, original[:15], oldest5, checkpoint5)
			e.holds(learner7, original[:28], oldest7, checkpoint7)
			e.leaves(acceptor1, cluster.Acceptor, 26, records(26, 30, ballot4)...)
			e.leaves(acceptor2, cluster.Acceptor, 26, records(26, 30, ballot4)...)
		}
	}
	dropped := []string{"the instances 20 to 29 are dropped, with 10 values"}
	refused := []string{"--before 20: no learner has a checkpoint at or before"}
	for _, c := range []recovery{
		{name: "a checkpoint at the instance", leave: leave(5, 5, 20, 20), want: original[:20],
			state: "state of 7", told: dropped},
		{name: "another learner's checkpoint", leave: leave(5, 5, 12, 21), want: original[:20],
			state: "state of 5", told: dropped},
		{name: "only the start of the log", leave: func(e *ended) {
			leave(0, 0, 0, 21)(e)
			e.holds(learner5, original[:25], 22, 22)
		}, want: original[:20], told: dropped},
		{name: "a checkpoint that was half written", leave: func(e *ended) {
			leave(5, 5, 10, 10)(e)
			s := statedir.NewState(nil, e.dir, e.file.Cluster, e.file.Group, uint16(learner7))
			path := filepath.Join(e.dir, s.Base()+".checkpoint.new")
			if err := os.WriteFile(path, []byte("WPCK"), 0o600); err != nil {
				e.t.Fatal(err)
			}
		}, want: original[:20], state: "state of 7", told: dropped},
		{name: "a gap behind the checkpoint", leave: leave(5, 5, 17, 21), told: refused},
		{name: "only later checkpoints", leave: func(e *ended) {
			e.holds(learner5, original, 3, 21)
			e.holds(learner7, original, 3, 25)
		}, told: refused},
		{name: "beyond the log", leave: func(e *ended) { e.holds(learner5, original[:20], 0, 0) },
			told: []string{"--before 20: the log has no such instance"}},
	} {
		c.before = 20
		t.Run(c.name, c.run)
	}
}

// Acceptor 3 has followed copies of the others, and has trimmed its log to what those delivered.
func TestBeginAnewAfterAMajorityHasYielded(t *testing.T) {
	original := records(0, 30, 0)
	ousted := func(yielded ...paxos.NodeID) func(e *ended) {
		return func(e *ended) {
			e.holds(learner5, original, 0, 0)
			e.holds(learner7, original, 0, 0)
			e.leaves(acceptor1, cluster.Acceptor, 30)
			e.leaves(acceptor2, cluster.Acceptor, 30)
			e.leaves(acceptor3, cluster.Acceptor, 100, record(100, ballot4))
			for _, id := range yielded {
				s := e.state(id)
				err := s.Replace(storage.YieldedFile, func(io.Writer) error { return nil })
				if err := errors.Join(err, s.Close()); err != nil {
					e.t.Fatal(err)
				}
			}
		}
	}
	for _, c := range []recovery{
		{name: "two", leave: ousted(acceptor1, acceptor2), want: original,
			told: []string{"nodes [1 2] have yielded", "the instances 30 to 99 are missing"}},
		{name: "one", leave: ousted(acceptor1), told: []string{"accept the loss with --keep"}},
	} {
		t.Run(c.name, c.run)
	}
}
