package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/internal/core/wire"
)

// counter emits as many events as a command says. Each tells its number, from 0.
type counter struct{ events uint64 }

// numbered returns an event. A few take several packets.
func numbered(n uint64) []byte {
	if n%500 == 7 {
		return bytes.Repeat(fmt.Append(nil, n, " "), 1000)
	}
	return fmt.Append(nil, n)
}

func (m *counter) Apply(c Command) []byte {
	n, _ := strconv.Atoi(string(c.Data))
	for range n {
		_ = c.Emit(numbered(m.events))
		m.events++
	}
	return nil
}

func (m *counter) Query([]byte) []byte       { return fmt.Append(nil, m.events) }
func (m *counter) Restore(r io.Reader) error { return binary.Read(r, binary.BigEndian, &m.events) }

func (m *counter) Checkpoint() func(io.Writer) error {
	frozen := m.events
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, frozen) }
}

// smallRing is the size of a ring for 2,048 events.
const smallRing = 256 << 10

// emitting is three durable replicas of a counter, and a client.
type emitting struct {
	*durable
	client *Client
	ringIn string
}

func newEmitting(t *testing.T) *emitting {
	e := &emitting{durable: newDurable(t), ringIn: t.TempDir()}
	e.keyFile = newKeyFile(t)
	e.start(0, 1, 2)
	e.client = dial(t, ClientConfig{File: e.file, KeyFile: e.keyFile})
	return e
}

func (e *emitting) start(replicas ...int) {
	for _, i := range replicas {
		var err error
		e.replicas[i], err = Open(Config{File: e.file, Node: uint16(i + 1), StateDir: e.dirs[i],
			Machine: &counter{}, KeyFile: e.keyFile,
			Events: EventRing{Name: fmt.Sprint(i), Dir: e.ringIn, Bytes: smallRing}})
		must(e.t, err)
	}
}

func emit(t *testing.T, c *Client, events int) {
	t.Helper()
	_, err := c.Submit(within(t, time.Minute), fmt.Append(nil, events))
	must(t, err)
}

// expectEvents takes the events below an index.
func expectEvents(t *testing.T, s *Subscription, from, until uint64) {
	t.Helper()
	ctx := within(t, time.Minute)
	for ; from < until; from++ {
		event, err := s.Next(ctx)
		must(t, err)
		if event.Position.Index != from || !bytes.Equal(event.Data, numbered(from)) {
			t.Fatalf("event %d is %.20q at %v", from, event.Data, event.Position)
		}
	}
}

// expectRing waits until a ring has the events below an index, and checks them.
func expectRing(t *testing.T, l *delivery.Log, from, until uint64) {
	t.Helper()
	must(t, l.Wait(within(t, time.Minute), until-1))
	var v delivery.Value
	for ; from < until; from++ {
		must(t, l.Read(from, &v))
		if !bytes.Equal(v.Data, numbered(from)) {
			t.Fatalf("the ring has %.20q at %d", v.Data, from)
		}
	}
}

func openRing(t *testing.T, dir, name string) *delivery.Log {
	t.Helper()
	l, err := delivery.Open(dir, name)
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	return l
}

// Each replica fails in turn, and then all restart from checkpoints. Neither a remote follower nor
// a local one misses or repeats an event.
func TestFollowAcrossRestarts(t *testing.T) {
	t.Parallel()
	e := newEmitting(t)
	s, ring := e.client.Follow(EventPosition{}), openRing(t, e.ringIn, "0")
	for i := range uint64(3) {
		e.close(int(i))
		emit(t, e.client, 300)
		expectEvents(t, s, 300*i, 300*(i+1))
		e.start(int(i))
		must(t, e.replicas[i].Read(within(t, time.Minute), func() {}))
	}
	for _, r := range e.replicas {
		r.RequestCheckpoint()
	}
	emit(t, e.client, 100)
	for i := range 3 {
		e.close(i)
	}
	e.start(0, 1, 2)
	emit(t, e.client, 100)
	expectEvents(t, s, 900, 1100)
	expectEvents(t, e.client.Follow(EventPosition{History: ring.History()}), 0, 1100)
	expectRing(t, ring, 0, 1100)
	if _, err := ring.Submit(t.Context(), nil); !errors.Is(err, delivery.NotApplied) ||
		!strings.Contains(err.Error(), "runs a service") {
		t.Errorf("a submission to the ring of events: %v", err)
	}
}

// newCounters returns a client of one replica in memory.
func newCounters(t *testing.T, ring EventRing) (*Replica, ClientConfig) {
	all, cfg, err := LocalWithClients(1, func(c *Config) { c.Machine, c.Events = &counter{}, ring })
	must(t, err)
	t.Cleanup(func() { must(t, all[0].Close()) })
	return all[0], cfg
}

func TestFollowerRecoversFromAGap(t *testing.T) {
	r, cfg := newCounters(t, EventRing{Name: "events", Bytes: smallRing})
	c, ctx := dial(t, cfg), within(t, time.Minute)
	emit(t, c, 3000)
	_, err := c.Follow(EventPosition{Index: 5}).Next(ctx)
	var gap *GapError
	if !errors.As(err, &gap) || !errors.Is(err, ErrGap) || gap.Position.Index != 5 {
		t.Fatalf("a late follower gets %v", err)
	}
	expectEvents(t, c.Follow(gap.Oldest), gap.Oldest.Index, 3000)

	state, at, err := c.QueryPosition(ctx, make([]byte, 5000))
	if err != nil || string(state) != "3000" || at != (EventPosition{gap.Oldest.History, 3000}) {
		t.Fatalf("the state is %q at %v: %v", state, at, err)
	}
	r.Peek(func() {
		if local, err := r.EventPosition(); local != at || err != nil {
			t.Errorf("the replica is at %v: %v", local, err)
		}
	})
	s := c.Follow(at)
	emit(t, c, 2)
	expectEvents(t, s, 3000, 3002)
}

// Two runs of a cluster in memory have one cluster id, and give out the same indexes.
func TestPositionNamesItsRun(t *testing.T) {
	var at EventPosition
	for run := range 2 {
		all, cfg, err := LocalWithClients(1, func(c *Config) {
			c.File.Cluster = 1
			c.Machine, c.Events.Name = &counter{}, "events"
		})
		must(t, err)
		defer all[0].Close()
		c := dial(t, cfg)
		emit(t, c, 2)
		event, err := c.Follow(at).Next(within(t, time.Minute))
		isRefused := errors.Is(err, ErrGap) && errors.Is(err, delivery.ErrOtherHistory)
		if isRefused != (run == 1) {
			t.Fatalf("run %d: %v", run, err)
		}
		at = event.Position.Next()
	}
}

func TestSubscriptionEnds(t *testing.T) {
	_, cfg := newCounters(t, EventRing{Name: "events"})
	c := dial(t, cfg)
	s := c.Follow(EventPosition{})
	if _, err := s.Next(within(t, time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without an event: %v", err)
	}
	other := c.Follow(EventPosition{})
	ended := make(chan error)
	for _, s := range []*Subscription{s, other} {
		go func() {
			_, err := s.Next(t.Context())
			ended <- err
			_, err = s.Next(t.Context())
			ended <- err
		}()
	}
	emit(t, c, 1)
	must(t, errors.Join(<-ended, <-ended))
	for _, end := range []func(){s.Close, func() { c.Close() }} {
		end()
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	}

	_, cfg = newCounters(t, EventRing{})
	_, err := dial(t, cfg).Follow(EventPosition{}).Next(within(t, time.Minute))
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "Config.Events") {
		t.Errorf("without a ring: %v", err)
	}
}

func TestStreamFollows(t *testing.T) {
	_, cfg := newCounters(t, EventRing{Name: "events", Bytes: smallRing})
	s := dialStream(t, cfg)
	var next uint64
	var failure error
	handle := func(e Event, err error) {
		if failure = err; err == nil && e.Position.Index == next {
			next++
		}
	}
	await := func(done func() bool) {
		for ctx := t.Context(); !done() && ctx.Err() == nil; {
			s.Cycle(dataplane.Now())
		}
	}
	s.Follow(EventPosition{}, handle)
	s.offer("1000")
	await(func() bool { return next == 1000 })
	s.done = func(uint64, []byte, error) {}
	command := []byte("2")
	if n := alloctest.PerRun(20, func() {
		want := next + 2
		_, _ = s.Offer(0, command)
		await(func() bool { return next == want })
	}); n != 0 {
		t.Errorf("%d allocations for two events", n)
	}
	s.Follow(EventPosition{}, nil)
	s.offer("3000")
	must(t, s.Drain(within(t, time.Minute)))
	s.Follow(EventPosition{}, handle)
	await(func() bool { return failure != nil })
	if !errors.Is(failure, ErrGap) || s.Err() != nil {
		t.Errorf("the follower gets %v, and the stream %v", failure, s.Err())
	}
}

func TestRemovedRingOfEventsComesBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, cfg := newCounters(t, EventRing{Name: "events", Dir: dir, Bytes: smallRing})
	c, old := dial(t, cfg), openRing(t, dir, "events")
	emit(t, c, 10)
	must(t, os.Remove(filepath.Join(dir, "wirepaxos-log-events")))
	until(t, "the removed ring ends", old.Ended)
	emit(t, c, 10)
	ring := openRing(t, dir, "events")
	expectRing(t, ring, 0, 20)
	expectEvents(t, c.Follow(EventPosition{History: old.History()}), 0, 20)
	if ring.History() != old.History() {
		t.Errorf("the history was %d, and is %d", old.History(), ring.History())
	}
}

// applyAt applies a command at a library level.
func (c *core) applyAt(level uint32, command string) {
	c.take(level, append([]byte{kindCommand}, command...))
}

// reloaded returns a new replica of a counter that has restored a checkpoint of c.
func (c *core) reloaded(t *testing.T) (_ *core, checkpoint string) {
	var b bytes.Buffer
	must(t, c.applier.freeze(forCheckpoint)(&b))
	checkpoint = b.String()
	other := newCallee(&counter{})
	must(t, other.applier.restore(&b))
	return other, checkpoint
}

// Replicas of 0.10.0 count no events, and cannot read their number in a checkpoint.
func TestEventsNeedTheirLevel(t *testing.T) {
	c := newCallee(&counter{})
	for _, step := range []struct {
		level uint32
		want  uint64
	}{{0, 3}, {wire.LevelEvents - 1, 0}, {wire.LevelEvents, 3}, {wire.LevelEvents, 6}} {
		c.applyAt(step.level, "3")
		var checkpoint string
		c, checkpoint = c.reloaded(t)
		got := c.applier.events.count
		if got != step.want || strings.Contains(checkpoint, eventsMarker) != (got > 0) {
			t.Errorf("level %d: %d events, want %d; %q", step.level, got, step.want, checkpoint)
		}
	}
}

// No event vanishes without an error.
func TestEmitFailsBelowItsLevel(t *testing.T) {
	for level, want := range map[uint32]error{0: nil, wire.LevelEvents - 1: errors.ErrUnsupported,
		wire.LevelEvents: nil} {
		m := &checkingEmitter{}
		newCallee(m).applyAt(level, "")
		if m.applied != 1 || !errors.Is(m.err, want) {
			t.Errorf("level %d: %d commands, and the error %v; want %v", level, m.applied, m.err,
				want)
		}
	}
}

type checkingEmitter struct {
	counter
	applied int
	err     error
}

func (m *checkingEmitter) Apply(c Command) []byte {
	m.applied++
	m.err = c.Emit(nil)
	return nil
}

func TestExpireEmits(t *testing.T) {
	c := newCallee(&ringing{})
	c.applier.openDeadlines()
	for _, at := range []paxos.Time{0, 5e9} {
		c.deliver(&paxos.Delivery{Sequence: 1, Time: at, Data: []byte("\x011s")})
	}
	c.applier.drain()
	if got := c.applier.events.count; got != 1 {
		t.Errorf("%d events", got)
	}
}

type ringing struct{ alarms }

func (m *ringing) Expire(t Tick) {
	m.alarms.Expire(t)
	_ = t.Emit(nil)
}

// emittingLedger emits an event for each command.
type emittingLedger struct {
	ledger
	emitted uint64
}

func (m *emittingLedger) Apply(c Command) []byte {
	_ = c.Emit(c.Data)
	m.emitted = c.Emitted()
	return m.ledger.Apply(c)
}

func (m *emittingLedger) Emitted() uint64 { return m.emitted }

// A restart skips the commands that a database has, also those from before an upgrade.
func TestDatabaseCountsItsEvents(t *testing.T) {
	m := &emittingLedger{emitted: 1}
	c, _ := started(t, m, &m.ledger, 2)
	c.applier.events.restored(emitted{})
	c.applyAt(wire.LevelEvents-1, "a")
	c.applyAt(wire.LevelEvents, "b")
	c.applyAt(wire.LevelEvents, "c")
	if m.emitted != 2 {
		t.Errorf("%d events", m.emitted)
	}
	_, err := LocalWith(1, func(c *Config) { c.Machine, c.Events.Name = &ledger{}, "events" })
	if err == nil || !strings.Contains(err.Error(), "EmittingDiskMachine") {
		t.Errorf("a database that does not count: %v", err)
	}
}

// withRing returns a replica without a node, and its ring.
func withRing(t *testing.T) (*core, *delivery.Log) {
	c, dir := newCallee(&counter{}), t.TempDir()
	var err error
	c.applier.events.ring, err = delivery.PublishEvents(delivery.Config{Name: "events", Dir: dir,
		Bytes: smallRing}, cluster.New(), delivery.Directory{}, func(string) {})
	must(t, err)
	t.Cleanup(func() { must(t, c.applier.events.close()) })
	return c, openRing(t, dir, "events")
}

func TestEmit(t *testing.T) {
	c, _ := withRing(t)
	e := c.applier.events.emitter
	if n := alloctest.PerRun(5, func() {
		var event [24]byte
		for range 1000 {
			_ = e.Emit(event[:])
		}
	}); n != 0 {
		t.Errorf("%d allocations", n)
	}
	before := e.Emitted()
	must(t, errors.Join(e.Emit(make([]byte, MaxEvent)), Command{}.Emit(nil)))
	if e.Emit(make([]byte, MaxEvent+1)) == nil || e.Emitted() != before+1 {
		t.Errorf("too long an event is taken")
	}
}

// A snapshot leaves a gap that readers are told of. So does the end of a wrong state.
func TestSnapshotLeavesAGap(t *testing.T) {
	c, ring := withRing(t)
	peer := newCallee(&counter{})
	c.applyAt(wire.LevelEvents, "2")
	peer.applyAt(wire.LevelEvents, "5")
	for _, want := range []uint64{5, 6} {
		_, snapshot := peer.reloaded(t)
		must(t, c.applier.restore(strings.NewReader(snapshot)))
		if oldest, next := ring.Bounds(); oldest != want || next != want {
			t.Errorf("the ring has the events %d to %d, want none at %d", oldest, next, want)
		}
		c.applyAt(wire.LevelEvents, "1")
		peer.applyAt(wire.LevelEvents, "1")
		c.digests.Refuse(&paxos.Event{Kind: paxos.EventDiverged})
	}
}
