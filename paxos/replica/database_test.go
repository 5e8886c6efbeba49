package replica

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// ledger is a DiskMachine that keeps the first bytes of each command. It outlives its replica.
type ledger struct {
	lines, synced []string
	err, syncErr  error

	applies, checkpoints, restores, syncedAt atomic.Int64
}

func (m *ledger) Apply(c Command) []byte {
	m.applies.Add(1)
	m.lines = append(m.lines, fmt.Sprintf("%d:%.8s", c.Position, c.Data))
	return c.Data[:1]
}

func (m *ledger) Checkpoint() func(io.Writer) error {
	m.checkpoints.Add(1)
	lines := slices.Clone(m.lines)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(lines) }
}

func (m *ledger) Restore(r io.Reader) error {
	m.restores.Add(1)
	m.lines = nil
	return json.NewDecoder(r).Decode(&m.lines)
}

func (m *ledger) Sync() (uint64, error) {
	m.synced = slices.Clone(m.lines)
	m.syncedAt.Store(int64(len(m.lines)))
	return uint64(len(m.lines)), m.syncErr
}

func (m *ledger) Err() error { return m.err }

// ledgers is three replicas with a ledger each.
type ledgers struct {
	*durable
	all  [3]ledger
	want []string
}

func newLedgers(t *testing.T) *ledgers { return startLedgers(newDurable(t)) }

// startLedgers returns replicas that run at this library's level.
func startLedgers(d *durable) *ledgers {
	l := &ledgers{durable: d}
	l.start(0, 1, 2)
	until(d.t, "the level rises", func() bool { return l.level().Library >= wire.LevelCommands })
	return l
}

func (l *ledgers) level() paxos.Level {
	s, err := l.replicas[0].Status()
	must(l.t, err)
	return s.Learners[0].Level
}

// start starts or restarts replicas, and resets their counts.
func (l *ledgers) start(replicas ...int) {
	l.t.Helper()
	for _, i := range replicas {
		l.close(i)
	}
	for _, i := range replicas {
		m := &l.all[i]
		m.applies.Store(0)
		m.checkpoints.Store(0)
		m.restores.Store(0)
		must(l.t, l.openWith(i, m))
	}
}

// submit has replica 0 apply n commands. The first goes in parts.
func (l *ledgers) submit(n int) {
	l.t.Helper()
	for k := range n {
		command := fmt.Appendf(nil, "c%07d", len(l.want))
		l.want = append(l.want, fmt.Sprintf("%d:%s", len(l.want), command))
		if k == 0 {
			command = append(command, make([]byte, 2*l.replicas[0].largest)...)
		}
		_, err := l.replicas[0].Submit(within(l.t, time.Minute), command)
		must(l.t, err)
	}
}

// check fails unless each running replica has each command once.
func (l *ledgers) check() {
	l.t.Helper()
	for i, r := range l.replicas {
		var got []string
		if r == nil {
			continue
		}
		must(l.t, r.Read(within(l.t, time.Minute), func() { got = slices.Clone(l.all[i].lines) }))
		if !slices.Equal(got, l.want) {
			l.t.Fatalf("replica %d has %q, want %q", i+1, got, l.want)
		}
	}
}

// checkpoint has all replicas write a checkpoint with all commands, by an upgrade.
func (l *ledgers) checkpoint() {
	l.t.Helper()
	for i := range l.levels {
		l.levels[i]++
	}
	l.start(0, 1, 2)
	for i, dir := range l.dirs {
		until(l.t, "a checkpoint is written", func() bool {
			names, _ := filepath.Glob(filepath.Join(dir, "*.checkpoint"))
			if names == nil {
				return false
			}
			b, _ := os.ReadFile(names[0])
			_, rest, omits := bytes.Cut(b, []byte(omission))
			return omits && int(rest[0]) == len(l.want)
		})
		if n := l.all[i].syncedAt.Load(); int(n) != len(l.want) {
			l.t.Fatalf("a checkpoint has %d commands, and %d are synced", len(l.want), n)
		}
	}
}

// A restart applies just what the database has lost. Nothing copies the state.
func TestDatabaseRestarts(t *testing.T) {
	t.Parallel()
	l := newLedgers(t)
	l.submit(10)
	l.check()
	l.checkpoint()
	l.submit(10)
	l.check()
	for i := range 3 {
		l.close(i)
		m := &l.all[i]
		m.lines = m.lines[:10+5*i] // a power cut takes all, half or none of what was not synced
		if n := m.checkpoints.Load(); n != 0 {
			t.Errorf("replica %d has copied its state %d times", i+1, n)
		}
	}
	l.start(0, 1, 2)
	l.check()
	for i := range 3 {
		m := &l.all[i]
		if int(m.applies.Load()) != 10-5*i || m.restores.Load() != 0 || !l.replicas[i].Resumed() {
			t.Errorf("replica %d: %d calls of Apply and %d of Restore", i+1, m.applies.Load(),
				m.restores.Load())
		}
	}
}

// A database that is ahead of its replica's log gets no command twice, and misses none.
func TestDatabaseAheadOfLog(t *testing.T) {
	t.Parallel()
	l := newLedgers(t)
	l.submit(10)
	l.close(2)
	old := t.TempDir()
	must(t, os.CopyFS(old, os.DirFS(l.dirs[2])))
	l.start(2)
	l.submit(10)
	l.check()
	l.close(2)
	l.dirs[2] = old
	l.start(2)
	l.submit(10)
	l.check()
}

// A replica that has lost its database does not go on from its checkpoint. It gets the state again.
func TestDatabaseLost(t *testing.T) {
	t.Parallel()
	l := newLedgers(t)
	l.submit(10)
	l.checkpoint()
	l.close(2)
	l.all[2].lines = nil
	l.start(2)
	if l.replicas[2].Resumed() {
		t.Error("it has resumed without its database")
	}
	l.submit(10)
	l.check()
	l.start(2)
	l.check()
}

// A new state directory takes only an empty database.
func TestDatabaseInNewDirectory(t *testing.T) {
	t.Parallel()
	l := newLedgers(t)
	l.submit(10)
	l.checkpoint()
	l.close(2)
	l.dirs[2] = t.TempDir()
	if err := l.openWith(2, &l.all[2]); err == nil || !strings.Contains(err.Error(), "never been") {
		t.Fatalf("a database with a new state directory: %v", err)
	}
	l.all[2].lines = nil
	l.start(2)
	l.submit(10)
	l.check()
	l.start(2)
	l.check()
}

// Nothing ties a database to a cluster in memory.
func TestDatabaseNeedsLog(t *testing.T) {
	_, err := Local(1, func() Machine { return &ledger{lines: []string{"old"}} })
	if err == nil || !strings.Contains(err.Error(), "empty database") {
		t.Errorf("the error is %v", err)
	}
}

// A replica stops if its database fails, and drops that result. The others go on.
func TestDatabaseFails(t *testing.T) {
	l := newLedgers(t)
	l.submit(2)
	l.check()
	r, broken := l.replicas[2], errors.New("no space left")
	r.Peek(func() { l.all[2].err = broken })
	result, err := r.Submit(within(t, time.Minute), []byte("x"))
	if result != nil || !errors.Is(err, broken) || !errors.Is(err, ErrUnknown) {
		t.Errorf("Submit returns %q, %v", result, err)
	}
	l.want, l.replicas[2] = append(l.want, "2:x"), nil
	l.submit(2)
	l.check()
	until(t, "Done reports the failure", func() bool { return wait.Poll(r.Done()) })
	if wait.Poll(l.replicas[0].Done()) {
		t.Error("Done reports the end of a replica that runs")
	}
	if !errors.Is(r.Refusal(), broken) || !errors.Is(r.Close(), broken) {
		t.Errorf("Refusal returns %v, and Close %v", r.Refusal(), r.Close())
	}
	if n := len(l.all[2].lines); n != 3 {
		t.Errorf("the database has got %d commands", n)
	}
}

// started returns the applier of a database with some commands, and of an empty log.
func started(t *testing.T, m Machine, disk *ledger, commands int) (*core, diskState) {
	c, f := &core{}, cluster.New()
	f.Storage, disk.lines = cluster.StorageWAL, make([]string, commands)
	c.init(f, m)
	must(t, c.applier.openDatabase(f))
	c.begin(func() {})
	return c, diskState{&c.applier.feeder}
}

type digestedLedger struct {
	ledger
	digests int
}

func (m *digestedLedger) Digest() func(io.Writer) error {
	m.digests++
	return m.Checkpoint()
}

// A state that is ahead of the log is neither sent nor compared.
func TestDatabaseAheadIsWithheld(t *testing.T) {
	m := &digestedLedger{}
	c, s := started(t, m, &m.ledger, 2)
	for n := 1; n <= 2; n++ {
		c.deliver(&paxos.Delivery{Client: 7, Data: []byte{kindCommand, 'x'}})
		c.deliver(&paxos.Delivery{Client: 7, Data: []byte{kindVerify, 0}})
		c.applier.drain()
		if s.Ahead() != (n == 1) || m.digests != n-1 || m.applies.Load() != 0 {
			t.Errorf("after %d commands: ahead %v, %d digests", n, s.Ahead(), m.digests)
		}
	}
}

// A start restores a whole checkpoint only into a database that lacks some of it. A snapshot always
// replaces the state, and is synced.
func TestDatabaseRestore(t *testing.T) {
	from := &ledger{}
	c, _ := started(t, from, from, 0)
	c.applier.execute(Command{Data: []byte("a")})
	c.applier.execute(Command{Data: []byte("b")})
	var checkpoint bytes.Buffer
	must(t, c.applier.freeze(forCheckpoint)(&checkpoint))
	for _, k := range []struct {
		starting      bool
		has, restores int
	}{{true, 1, 1}, {true, 2, 0}, {true, 3, 0}, {false, 3, 1}} {
		m := &ledger{}
		c, _ := started(t, m, m, k.has)
		c.applier.database.starting = k.starting
		must(t, c.applier.restore(bytes.NewReader(checkpoint.Bytes())))
		c.applier.execute(Command{Data: []byte("c")})
		c.applier.execute(Command{Data: []byte("d")})
		if int(m.restores.Load()) != k.restores || len(m.lines) != 4 || len(m.synced) < 2 {
			t.Errorf("%+v: %d calls of Restore, and the state %q", k, m.restores.Load(), m.lines)
		}
	}
}

// A database with commands that the cluster has lost must not skip new ones in their place.
func TestDatabaseOfLostHistory(t *testing.T) {
	m := &ledger{}
	c, _ := started(t, m, m, 2)
	c.queue.requests[0].Store(newRead(func() {}))
	c.applier.feeder.put(record{recordValue, 0, []byte{kindRead}})
	c.applier.drain()
	err := c.applier.database.failed()
	if err == nil || !strings.Contains(err.Error(), "lost the last 2") {
		t.Errorf("the failure is %v", err)
	}
}

// No checkpoint is written unless the database has synced all of its commands.
func TestDatabaseIsSyncedFirst(t *testing.T) {
	for want, spoil := range map[string]func(m *ledger){
		"":               func(*ledger) {},
		"I/O error":      func(m *ledger) { m.syncErr = errors.New("I/O error") },
		"store Command.": func(m *ledger) { m.lines = nil },
	} {
		m := &ledger{}
		c, s := started(t, m, m, 0)
		c.applier.feeder.put(record{recordValue, notOurs, []byte{kindCommand, 'x'}})
		c.applier.feeder.do(func() { spoil(m) })
		write := s.Sync()
		c.applier.drain()
		var b bytes.Buffer
		err := write(&b)
		if want != "" {
			if err == nil || !strings.Contains(err.Error(), want) || b.Len() > 0 {
				t.Errorf("%d bytes are written, and the error is %v, want %s", b.Len(), err, want)
			}
			continue
		}
		if err != nil || len(m.synced) != 1 {
			t.Errorf("%d commands are synced: %v", len(m.synced), err)
		}
		// A program without the database must not take this for an empty state, nor may one of
		// an earlier release, which reads a position and then the parts.
		inMemory := applier{machine: &restored{}}
		if inMemory.restore(bytes.NewReader(b.Bytes())) == nil ||
			inMemory.parts.restore(bytes.NewReader(b.Bytes()[8:])) == nil {
			t.Error("a state machine in memory starts from it")
		}
	}
}
