package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// A replica's side of events. Only their number and their runs are replicated state. The applier
// copies each event into a ring in shared memory, from which the loop serves remote followers.

// savePause is how often the events of a DiskMachine go to disk. A start does not emit them again.
const savePause = time.Second

// MaxEvent is the size of the largest event in bytes.
const MaxEvent = call.MaxEvent

var errLongEvent = fmt.Errorf("replica: an event has at most %d bytes", MaxEvent)

// EventRing says where a replica keeps its latest events. See "Events" in the package's
// description.
type EventRing struct {
	// Name is the ring's name, as for "wirepaxos tail". Each replica on a machine needs its own.
	// With "" the replica keeps no events.
	Name string
	// Bytes is the ring's capacity, a power of two from 256 KiB to 32 GiB; 0: 16 MiB. It holds at
	// most one event for each 128 bytes. The ring's file is half as large again.
	Bytes int
	// Dir has the ring's file; "": /dev/shm, or in a cluster of Local the state directory.
	Dir string
}

// EmittingDiskMachine is a DiskMachine that emits events. After a restart the replica does not
// apply the commands that the database has, so it cannot count their events.
type EmittingDiskMachine interface {
	DiskMachine
	// Emitted returns the number of events that the state has led to. Apply and Expire store what
	// Emitter.Emitted returns at their end, atomically with their effect. Checkpoint and Restore
	// carry it with the state.
	Emitted() uint64
}

// Emitter takes the events of a state machine. Command and Tick have one, which is valid until
// Apply or Expire returns. A nil Emitter drops all events.
type Emitter struct {
	count   uint64
	refuses bool                             // see withholdsEvents
	record  func(index uint64, event []byte) // may be nil

	ring     *delivery.EventWriter // may be nil
	runs     runs.Table
	instance paxos.Instance
	awaited  atomic.Bool // the loop wants to be woken for the next event
	wake     func()
}

// NewEmitter returns an Emitter for tests of a state machine. record gets each event, and owns it.
// The first one has the index emitted.
func NewEmitter(emitted uint64, record func(index uint64, event []byte)) *Emitter {
	return &Emitter{count: emitted, record: record}
}

// Emit publishes a copy of an event. Every replica must emit the same events in the same order. It
// neither allocates nor waits. It fails if the event has more than MaxEvent bytes, and with
// errors.ErrUnsupported until an upgraded cluster has reached library level 9. All replicas get the
// same error.
func (e *Emitter) Emit(event []byte) error {
	if len(event) > MaxEvent {
		return errLongEvent
	}
	if e == nil {
		return nil
	}
	if e.refuses {
		return errWithheld
	}
	if e.record != nil {
		e.record(e.count, append([]byte{}, event...))
	}
	if e.ring != nil {
		e.ring.Append(&e.runs, e.count, e.instance, event)
	}
	e.count++
	if e.awaited.Load() && e.awaited.Swap(false) {
		e.wake()
	}
	return nil
}

// Emitted returns how many events the state machine has emitted since the cluster began. That is
// the index of the next one.
func (e *Emitter) Emitted() uint64 {
	if e == nil {
		return 0
	}
	return e.count
}

// withholdsEvents reports whether events are refused at a level, since some replica may not count
// them. Level 0 is that of a new cluster, whose first commands may precede its first upgrade.
func withholdsEvents(l paxos.Level) bool { return l.Library != 0 && l.Library < wire.LevelEvents }

// events is a replica's state for events. It implements call.Events.
type events struct {
	Emitter        // belongs to the holder of applier.using
	run     uint64 // paxos.Delivery.Run of the last instance; likewise
	eventSync
	knowsRuns  bool   // runs covers the events that a database is ahead by; likewise
	positioned []byte // memory for withPosition; likewise

	emitter *Emitter            // for the state machine; nil: it cannot emit
	stored  EmittingDiskMachine // nil: the checkpoints have the count
	isWrong atomic.Bool         // the state differs from that of others, and so may the events

	stopSaving func() // nil: only checkpoints save the events
	file       *cluster.File
	learner    *paxos.Learner // belongs to the loop; nil before its first step
	history    atomic.Uint64  // 0: it is not known yet
	withheld   atomic.Bool    // at the learner's level
}

// initEvents prepares for events. Call it before anything runs.
func (a *applier) initEvents(f *cluster.File) {
	e := &a.events
	e.file, e.wake = f, a.share.wakeLoop
	e.history.Store(delivery.HistoryOf(f, 0))
	e.runs.Base = e.history.Load()
	e.stored, _ = a.machine.(EmittingDiskMachine)
	if _, onDisk := a.machine.(DiskMachine); !onDisk || e.stored != nil {
		e.emitter = &e.Emitter
	}
}

// checkEvents returns an error if c.Events cannot work.
func (c *Config) checkEvents() error {
	_, onDisk := c.Machine.(DiskMachine)
	_, counts := c.Machine.(EmittingDiskMachine)
	switch {
	case c.Events == EventRing{}:
		return nil
	case c.Events.Name == "":
		return errors.New("Config.Events needs a Name")
	case onDisk && !counts:
		return fmt.Errorf("Config.Events is set, and %T is a DiskMachine without the method "+
			"Emitted: see EmittingDiskMachine", c.Machine)
	}
	if dir := c.Events.Dir; dir != "" && filepath.Clean(dir) != filepath.Clean(c.StateDir) {
		if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
			return fmt.Errorf("Config.Events: Dir %s: %w", dir, err)
		}
	}
	return c.Events.config().Check()
}

func (r EventRing) config() delivery.Config {
	return delivery.Config{Name: r.Name, Dir: r.Dir, Bytes: r.Bytes}
}

// openEvents opens the ring of events, after the database.
func (r *Replica) openEvents(c *Config) (err error) {
	e := &r.applier.events
	if err = c.checkEvents(); err != nil {
		return err
	}
	if c.Events.Name != "" {
		ring := c.Events.config()
		if ring.Dir == "" && r.applier.local != nil {
			ring.Dir = c.StateDir
		}
		warn := func(text string) { go r.watchdog.warn("%s", text) }
		dir := delivery.DirectoryOf(c.StateDir, c.File, c.Node)
		e.ring, err = delivery.PublishEvents(ring, c.File, dir, warn)
	}
	e.restored(emitted{})
	return err
}

// attendEvents follows the node's start.
func (r *Replica) attendEvents() {
	e := &r.applier.events
	if e.ring == nil {
		return
	}
	if e.stored != nil {
		e.stopSaving = wait.Every(savePause, func(context.Context) { e.ring.Save() })
	}
	e.ring.Attend(func(f func()) error {
		r.applier.using.Lock()
		defer r.applier.using.Unlock()
		return r.process.Loop().Inspect(f)
	})
}

// endReplay runs on the applier, behind the log that a start has replayed.
func (e *events) endReplay() {
	if e.ring != nil {
		e.ring.EndReplay(&e.runs, e.count)
	}
}

// KeepsEvents implements storage.Service.
func (f *feeder) KeepsEvents() bool { return f.to.events.ring != nil }

// close releases the ring, once the loop and the applier have ended.
func (e *events) close() error {
	if e.ring == nil {
		return nil
	}
	if e.stopSaving != nil {
		e.stopSaving()
		e.ring.Save()
	}
	return e.ring.Close()
}

// noteLearner runs on the loop, after each step of the learner.
func (e *events) noteLearner(l *paxos.Learner) {
	e.learner = l
	e.nameHistory()
	if withheld := withholdsEvents(l.Level()); withheld != e.withheld.Load() {
		e.withheld.Store(withheld)
	}
}

// nameHistory publishes the history of a cluster in memory once the learner knows its run. It runs
// on the loop, also before each delivery.
func (e *events) nameHistory() {
	if e.history.Load() != 0 || e.learner == nil || e.learner.Run() == 0 {
		return
	}
	e.history.Store(delivery.HistoryOf(e.file, e.learner.Run()))
	if e.ring != nil {
		e.ring.Name(e.history.Load())
	}
}

// beginEvents precedes the commands of an instance. If a new cluster has replicas that do not count
// events, the others forget those of level 0.
func (a *applier) beginEvents() {
	e := &a.events
	e.instance, e.refuses = a.metadata.instance, withholdsEvents(a.metadata.level)
	if e.refuses && e.count > 0 && !a.mayBeAhead() {
		e.count = 0
		if e.ring != nil {
			e.ring.Discard(0)
		}
	}
	if e.runs.Base == 0 {
		e.runs.Base = e.history.Load()
	}
	if a.metadata.run != e.run {
		a.beginRun(a.metadata.run)
	}
}

// beginRun notes where a run begins among the events.
func (a *applier) beginRun(run uint64) {
	e := &a.events
	e.run = run
	next := runs.Run{History: delivery.HistoryOf(e.file, run), First: e.count}
	e.runs.Cut(e.count)
	if e.stored != nil && a.position < a.database.stored && !e.knowsRuns {
		// The database has later events, and the ring does not show whether this run has any. So
		// it takes over the run before, whose positions then prove nothing here.
		next.First = 0
		if all := e.runs.Runs(); len(all) > 0 {
			next.First = all[len(all)-1].First
		}
	}
	e.runs.Begin(next)
	if e.ring != nil {
		e.ring.BeginRun(&e.runs, e.count)
	}
}

// position returns the position of the next event. The caller holds applier.using.
func (e *events) position() (EventPosition, error) {
	if e.withheld.Load() {
		return EventPosition{}, errWithheld
	}
	history := cmp.Or(e.runs.Before(e.count), e.history.Load())
	return EventPosition{History: history, Index: e.count}, nil
}

// EventPosition returns the position of the first event that the state does not reflect yet. Call
// it only inside the function of a Read or a Peek. It fails while the cluster's library level is
// too low for events.
func (r *Replica) EventPosition() (EventPosition, error) { return r.applier.events.position() }

// A query of kindPositioned has a trailer after its result: history u64, index u64, and
// positionMarker. The index is call.Newest if events are withheld. Older releases take the query
// for a plain one.
const (
	kindPositioned  = 12
	positionMarker  = "position"
	positionTrailer = 16 + len(positionMarker)
)

// withPosition returns a copy of a query's result with that trailer. It is valid until the next
// call.
func (e *events) withPosition(result []byte) []byte {
	at, err := e.position()
	if err != nil {
		at.Index = call.Newest
	}
	b := append(slices.Grow(e.positioned[:0], len(result)+positionTrailer), result...)
	if cap(b) <= 2*maxKeptResult {
		e.positioned = b
	}
	b = binary.LittleEndian.AppendUint64(b, at.History)
	return append(binary.LittleEndian.AppendUint64(b, at.Index), positionMarker...)
}

func (e *events) Refusal() call.Supply {
	if e.withheld.Load() {
		return call.Withheld
	}
	return 0
}

func (e *events) Runs() *runs.Table { return e.ring.Runs() }

func (e *events) Bounds() (oldest, next uint64) { return e.ring.Bounds() }

func (e *events) Part(index uint64, offset, n int) (part []byte, length int, ok bool) {
	return e.ring.Part(index, offset, n)
}

func (e *events) Await() {
	if !e.awaited.Load() {
		e.awaited.Store(true)
	}
}
