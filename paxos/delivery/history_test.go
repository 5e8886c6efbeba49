package delivery

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// A cluster in memory is killed, and begins anew with the same file.
func TestNewRunHasAnotherHistory(t *testing.T) {
	f, state := newFile(t, cluster.Replica|cluster.Client)
	config := Config{Name: "test", Dir: t.TempDir(), Bytes: minBytes}
	path := filepath.Join(config.Dir, "wirepaxos-log-test")
	stop := runCluster(t, f, state, config)
	old := mustOpen(t, config.Dir)
	_, err := old.Submit(t.Context(), []byte("old"))
	left, readErr := os.ReadFile(path)
	stop()
	if err = errors.Join(err, readErr, os.WriteFile(path, left, 0o600)); err != nil {
		t.Fatal(err)
	}

	state = t.TempDir()
	if err = f.KeepIdentities(state); err != nil {
		t.Fatal(err)
	}
	defer runCluster(t, f, state, config)()
	reopened, err := old.Reopen(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer reopened.Close()
	l := mustOpen(t, config.Dir)
	var v Value
	at, err := l.Submit(t.Context(), []byte("new"))
	if err = errors.Join(err, l.Read(at, &v)); err != nil || string(v.Data) != "new" {
		t.Errorf("position %d has %q: %v", at, v.Data, err)
	}
	if old.History() == l.History() {
		t.Fatalf("the histories are %d and %d", old.History(), l.History())
	}
	if err = reopened.Wait(t.Context(), 1); err != nil || reopened.Read(1, &v) != ErrOtherHistory {
		t.Errorf("a reader of the last run goes on: %v", err)
	}
	tail := Tail{Dir: config.Dir, Name: "test", Format: "text", History: old.History(),
		Output: io.Discard}
	if err = tail.Run(t.Context()); !errors.Is(err, ErrOtherHistory) {
		t.Errorf("tail in the last run's history: %v", err)
	}
}

func TestReaderWaitsForALogThatIsMade(t *testing.T) {
	dir := t.TempDir()
	w, layout := &Writer{}, newLayout(minBytes, 0)
	if err := w.hold(filepath.Join(dir, "wirepaxos-log-test"), layout); err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	_, err := Open(dir, "test")
	if !errors.Is(err, fs.ErrNotExist) || strings.Contains(err.Error(), "remove") {
		t.Errorf("Open: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), reopenPause/10)
	defer cancel()
	if _, err = OpenContext(ctx, dir, "test"); err != context.DeadlineExceeded {
		t.Errorf("OpenContext: %v", err)
	}
}

// The replicas of a service ignore the values of other clients.
func TestServiceTakesNoSubmission(t *testing.T) {
	f, state := newFile(t, cluster.Replica|cluster.Client)
	service := cluster.NewNode(2, cluster.Client)
	f.Nodes[0].Endpoint, service.Endpoint = "ring", "service"
	f.Nodes = append(f.Nodes, service)
	dir := t.TempDir()
	defer runCluster(t, f, state, Config{Name: "test", Dir: dir, Bytes: minBytes})()
	p, err := node.Open(node.Spec{File: f, Nodes: []uint16{2}, Core: node.CoreOfFile,
		Client: &node.ClientSpec{Source: idleSource{}, Sessions: 1, Outstanding: 1, MaxValue: 8,
			Commands: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer runProcess(p)()
	l := mustOpen(t, dir)
	await(t, "a value is refused", func() bool {
		_, err = l.Submit(t.Context(), []byte("x"))
		return err != nil
	})
	_, before := l.Bounds()
	_, err = l.Submit(t.Context(), []byte("x"))
	_, after := l.Bounds()
	if !errors.Is(err, NotApplied) || !errors.Is(err, errService) || after != before {
		t.Errorf("the log has grown by %d values: %v", after-before, err)
	}
}

// idleSource submits nothing.
type idleSource struct{}

func (idleSource) Fill(paxos.Time, *client.Client)  {}
func (idleSource) Done(paxos.Time, *client.Outcome) {}
func (idleSource) Deadline() paxos.Time             { return wire.Never }

func publishEvents(t *testing.T, f *cluster.File, dir string) *EventWriter {
	t.Helper()
	e, err := PublishEvents(Config{Name: "test", Dir: dir, Bytes: minBytes}, f, Directory{},
		func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// A log of events outlasts its replica, unless its events may be wrong.
func TestLogOfEventsIsContinued(t *testing.T) {
	for name, c := range map[string]struct {
		between      func(*cluster.File, *EventWriter)
		replayed     string
		oldest, next uint64
	}{
		"restart":      {func(*cluster.File, *EventWriter) {}, "a", 0, 2},
		"other events": {func(*cluster.File, *EventWriter) {}, "x", 0, 1},
		"recovery":     {func(f *cluster.File, _ *EventWriter) { f.Cluster++ }, "a", 0, 1},
		"reboot": {func(_ *cluster.File, e *EventWriter) { e.writer.memory.word64(atBoot).Add(1) },
			"a", 0, 1},
	} {
		f, dir := cluster.New(), t.TempDir()
		f.Storage = cluster.StorageWAL
		e := publishEvents(t, f, dir)
		e.Append(e.Runs(), 0, 0, []byte("a"))
		e.Append(e.Runs(), 1, 0, []byte("b"))
		history := e.Runs().Base
		c.between(f, e)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		e = publishEvents(t, f, dir)
		e.Append(e.Runs(), 0, 0, []byte(c.replayed))
		oldest, next := e.Bounds()
		differs := history != e.Runs().Base
		if oldest != c.oldest || next != c.next || differs != (name == "recovery") {
			t.Errorf("%s: the events %d to %d of history %d", name, oldest, next, e.Runs().Base)
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestPartsOfAnEvent(t *testing.T) {
	e := publishEvents(t, cluster.New(), t.TempDir())
	defer e.Close()
	event := []byte(strings.Repeat("abcdefg", paxos.MaxValueBytes/7))
	for position := range uint64(6) { // the ring goes round
		e.Append(e.Runs(), position, 0, event)
		var got []byte
		for len(got) < len(event) {
			part, length, ok := e.Part(position, len(got), 1001)
			if !ok || length != len(event) {
				t.Fatalf("event %d has %d bytes: %v", position, length, ok)
			}
			got = append(got, part...)
		}
		if string(got) != string(event) {
			t.Fatalf("event %d is damaged", position)
		}
	}
	if _, _, ok := e.Part(0, 0, 1); ok {
		t.Error("an overwritten event is served")
	}
}
