package delivery

import (
	"io"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/runs"
)

// EventWriter publishes the events of a service in a log that takes no submissions. It serves only
// package replica. LAYOUT.md, "Events".
//
// The methods that change the log belong to the owner of the state machine, and get its table of
// runs. The replica's loop calls Name, Runs, Bounds and Part at the same time. Any goroutine may
// call Save and Export.
type EventWriter struct {
	writer Writer
	part   []byte // scratch space of Part
}

func newEventWriter(size int, f *cluster.File, warn func(string)) (*EventWriter, layout) {
	layout := newLayout(size, 0)
	layout.cluster, layout.group = f.Cluster, f.Group
	layout.events = true
	e := &EventWriter{part: make([]byte, paxos.MaxValueBytes)}
	e.writer.warn = warn
	return e, layout
}

// PublishEvents opens the log of a replica's events. With storage "wal" it continues the log that
// the replica's last start has left, or else the archive. warn must not block.
func PublishEvents(c Config, f *cluster.File, d Directory,
	warn func(text string)) (*EventWriter, error) {
	path, size, err := c.resolve()
	if err != nil {
		return nil, err
	}
	e, layout := newEventWriter(size, f, warn)
	if err := e.writer.begin(path, layout, f); err != nil {
		return nil, err
	}
	e.writer.openArchive(d)
	return e, nil
}

// EventMemory stands for the file of a log of events in the simulator. The zero value is that
// after a reboot.
type EventMemory struct{ words []uint64 }

// Publish is PublishEvents for a cluster on disk, with a log of some bytes in m. That writer takes
// no Attend and no Close.
func (m *EventMemory) Publish(bytes int, f *cluster.File, d Directory,
	warn func(text string)) *EventWriter {
	e, layout := newEventWriter(bytes, f, warn)
	if m.words == nil {
		m.words = make([]uint64, layout.size()/8)
	}
	w := &e.writer
	if history := memory(bytesOf(m.words)).word64(atHistory); history.Load() != HistoryOf(f, 0) {
		clear(m.words)
	}
	w.cluster = f
	w.attach(bytesOf(m.words), &layout)
	w.nameDurable()
	w.openArchive(d)
	return e
}

// Attend publishes the log again whenever its file is removed. exclusively runs a function while
// no other method does.
func (e *EventWriter) Attend(exclusively func(func()) error) { e.writer.watch(exclusively) }

// Name publishes the history of a cluster in memory. It must precede the first event.
func (e *EventWriter) Name(history uint64) { e.writer.name(history) }

// Runs returns the log's table, which covers the events of an earlier Bounds. It does not change.
func (e *EventWriter) Runs() *runs.Table { return &e.writer.cache.of(&e.writer.view).Table }

// Append publishes an event of at most paxos.MaxValueBytes. After a restart the state machine emits
// the events since its checkpoint again. Those are skipped, unless they differ from the log's.
func (e *EventWriter) Append(t *runs.Table, position uint64, instance paxos.Instance,
	event []byte) {
	if e.writer.put(t, position, &paxos.Delivery{Instance: instance, Data: event}) {
		e.writer.warn("the state machine has emitted other events than before its restart: " +
			"check that Apply is deterministic")
	}
}

// BeginRun follows a new run, which begins after so many events.
func (e *EventWriter) BeginRun(t *runs.Table, count uint64) { e.writer.reach(t, count) }

// Restore follows a state that has replaced the last one. If the log ends before that state's
// events, it is emptied.
func (e *EventWriter) Restore(t *runs.Table, count uint64) { e.writer.restore(t, count) }

// EndReplay drops the events that the state of a start has not led to.
func (e *EventWriter) EndReplay(t *runs.Table, count uint64) { e.writer.endReplay(t, count) }

// Discard empties the log, since its events may be wrong. The next one has a position.
func (e *EventWriter) Discard(position uint64) { e.writer.discard(position) }

// SetCatchingUp says whether the cluster may have runs that the replica has yet to reach. A reader
// that names an unknown one waits meanwhile.
func (e *EventWriter) SetCatchingUp(is bool) {
	e.writer.setCatchingUp(is && isDurable(e.writer.cluster))
}

// Bounds is Log.Bounds.
func (e *EventWriter) Bounds() (oldest, next uint64) { return e.writer.view.bounds() }

// SafeBounds is Bounds for any goroutine. It returns 0 after Close.
func (e *EventWriter) SafeBounds() (oldest, next uint64) {
	_ = e.writer.look(func(l *view) { oldest, next = l.bounds() })
	return oldest, next
}

// Part returns up to n bytes of an event from an offset on, and the event's length. The position is
// below the end of Bounds. ok is false if the event is gone. part is valid until the next call.
func (e *EventWriter) Part(position uint64, offset, n int) (part []byte, length int, ok bool) {
	l := &e.writer.view
	at, length := l.locate(position)
	offset = min(offset, length)
	aligned := offset &^ 7
	part = l.copy(e.part, at+uint64(aligned), min(offset+n, length)-aligned)
	return part[offset-aligned:], length, position >= l.oldest.Load()
}

// Save writes the new events to the archive, if there is one, and syncs it.
func (e *EventWriter) Save() { e.writer.archive.save() }

// SaveBefore returns a function that calls Save, and then writes a checkpoint.
func (e *EventWriter) SaveBefore(checkpoint func(io.Writer) error) func(io.Writer) error {
	return e.writer.archive.before(checkpoint)
}

// Export writes the events below a position, for the snapshot of a state that has so many.
func (e *EventWriter) Export(w io.Writer, until uint64) error {
	return e.writer.export(w, 0, until)
}

// Import continues the log with the events of Export. A nil writer only reads them.
func (e *EventWriter) Import(r io.Reader) error {
	if e == nil {
		return (*Writer)(nil).load(r)
	}
	return e.writer.load(r)
}

// Trouble is Writer.Trouble.
func (e *EventWriter) Trouble() string { return e.writer.Trouble() }

// Close is Writer.Close.
func (e *EventWriter) Close() error { return e.writer.Close() }
