package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/core/wire"
)

func (e *emitting) closeAll() {
	for i := range e.dirs {
		e.close(i)
	}
}

// positionAfter takes the events below an index, and returns what a follower would store.
func positionAfter(t *testing.T, s *Subscription, until uint64) EventPosition {
	expectEvents(t, s, s.Position().Index, until)
	return s.Position()
}

func TestFollowerNoticesARestoreOfAll(t *testing.T) {
	t.Parallel()
	e := newEmitting(t)
	emit(t, e.client, 10)
	s := e.client.Follow(EventPosition{})
	kept := positionAfter(t, s, 10)
	e.closeAll()
	copies := t.TempDir()
	for i, dir := range e.dirs {
		must(t, os.CopyFS(filepath.Join(copies, fmt.Sprint(i)), os.DirFS(dir)))
	}
	e.start(0, 1, 2)
	emit(t, e.client, 20)
	lost := positionAfter(t, s, 30)
	e.closeAll()
	for i := range e.dirs {
		e.dirs[i] = filepath.Join(copies, fmt.Sprint(i))
	}
	e.start(0, 1, 2)
	c := dial(t, ClientConfig{File: e.file, KeyFile: e.keyFile})
	emit(t, c, 30)
	expectEvents(t, c.Follow(kept), 10, 40)
	for _, s := range []*Subscription{s, c.Follow(lost)} {
		if _, err := s.Next(within(t, time.Minute)); !errors.Is(err, delivery.ErrOtherHistory) {
			t.Errorf("a follower of lost events gets %v", err)
		}
	}
}

// sparingLedger emits only the commands "e".
type sparingLedger struct{ emittingLedger }

func (m *sparingLedger) Apply(c Command) []byte {
	if string(c.Data) == "e" {
		return m.emittingLedger.Apply(c)
	}
	return m.ledger.Apply(c)
}

// A start meets runs without events in the commands that its database has.
func TestDatabaseKeepsItsRuns(t *testing.T) {
	t.Parallel()
	m, rings := &sparingLedger{}, t.TempDir()
	file, _ := cluster.FromPeers("127.0.0.1:" + fmt.Sprint(freePort(t)))
	cfg := Config{File: file, Node: 1, StateDir: t.TempDir(), Machine: m, Bootstrap: true,
		Events: EventRing{Name: "events", Dir: rings, Bytes: smallRing}}
	var positions []EventPosition
	for _, command := range []string{"e", "e", "-", "e", "-", "-", "e"} {
		r, err := Open(cfg)
		must(t, err)
		until(t, "the level rises", func() bool {
			s, err := r.Status()
			return err == nil && s.Learners[0].Level.Library >= wire.LevelRuns
		})
		_, err = r.Submit(within(t, time.Minute), []byte(command))
		must(t, err)
		r.Peek(func() {
			at, _ := r.EventPosition()
			positions = append(positions, at)
			for _, at := range positions {
				if r.applier.events.runs.Check(at.History, at.Index) != runs.Continues {
					t.Errorf("start %d has forgotten %v", len(positions), at)
				}
			}
		})
		must(t, r.Close())
	}
}

func freePort(t *testing.T) uint16 {
	port, err := cluster.FreePorts(1)
	must(t, err)
	return port
}

func TestEventsOutlastARebootOfAll(t *testing.T) {
	t.Parallel()
	e := newEmitting(t)
	emit(t, e.client, 300)
	for i, r := range e.replicas {
		must(t, r.Read(within(t, time.Minute), r.RequestCheckpoint))
		until(t, "the events are saved", func() bool {
			files, _ := filepath.Glob(filepath.Join(e.dirs[i], "*.ring-0-300"))
			return len(files) == 1
		})
	}
	emit(t, e.client, 100)
	e.closeAll()
	e.ringIn = t.TempDir()
	e.start(0, 1, 2)
	for i := range e.dirs {
		expectRing(t, openRing(t, e.ringIn, fmt.Sprint(i)), 0, 400)
	}
}

func TestNewEventsBeginAtFollow(t *testing.T) {
	_, cfg := newCounters(t, EventRing{Name: "events"})
	c, stream := dial(t, cfg), dialStream(t, cfg)
	emit(t, c, 5)
	s := c.Follow(EventPosition{Index: NewEvents})
	var first *Event
	stream.Follow(EventPosition{Index: NewEvents}, func(e Event, err error) {
		must(t, err)
		first = &e
	})
	emit(t, dial(t, cfg), 1)
	expectEvents(t, s, 5, 6)
	until(t, "the stream has an event", func() bool {
		stream.Cycle(dataplane.Now())
		return first != nil
	})
	if first.Position.Index != 5 {
		t.Errorf("the stream begins at %v", first.Position)
	}
}

func TestStatusHasTheEvents(t *testing.T) {
	all, cfg, err := LocalWithClients(1, func(c *Config) {
		c.Machine = &counter{}
		c.Events = EventRing{Name: "events", Bytes: smallRing}
		c.Status = func(s *control.Status) { s.Application["own"] = 1 }
	})
	must(t, err)
	defer all[0].Close()
	c := dial(t, cfg)
	emit(t, c, 3000)
	if _, err := c.Follow(EventPosition{}).Next(within(t, time.Minute)); !errors.Is(err, ErrGap) {
		t.Fatal(err)
	}
	c.Follow(EventPosition{Index: NewEvents})
	s, err := all[0].Status()
	must(t, err)
	if e := s.Events; e.Oldest == 0 || e.Next != 3000 || e.Followers != 1 || e.Gone == 0 ||
		s.Application["own"] != 1 {
		t.Errorf("the status has %+v and %v", e, s.Application)
	}
}

func TestCallsEndWithTheirCluster(t *testing.T) {
	t.Parallel()
	e := newEmitting(t)
	stream := dialStream(t, ClientConfig{File: e.file, KeyFile: e.keyFile})
	e.closeAll()
	other := *e.file
	other.Cluster++
	e.file = &other
	e.start(0, 1, 2)
	ctx := within(t, time.Minute)
	if _, _, err := e.client.QueryPosition(ctx, nil); !errors.Is(err, ErrOtherCluster) {
		t.Errorf("a query ends with %v", err)
	}
	stream.offer("1")
	if err := stream.Drain(ctx); !errors.Is(err, ErrOtherCluster) {
		t.Errorf("the stream ends with %v", err)
	}
}
