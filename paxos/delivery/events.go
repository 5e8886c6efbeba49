package delivery

import (
	"bytes"

	"wirepaxos/internal/splitmix"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// EventWriter publishes the events of a service in a log that takes no submissions. It serves only
// package replica. LAYOUT.md, "Events".
//
// The owner of the state machine calls Append, Skip and Discard. The replica's loop calls Name,
// History, Bounds and Part at the same time.
type EventWriter struct {
	writer   Writer
	durable  bool
	replayed Value  // scratch space of Append
	part     []byte // scratch space of Part
}

// PublishEvents opens the log of a replica's events. With storage "wal" it continues the log that
// the replica's last run has left. warn must not block.
func PublishEvents(c Config, f *cluster.File, warn func(text string)) (*EventWriter, error) {
	path, size, err := c.resolve()
	if err != nil {
		return nil, err
	}
	layout := newLayout(size, 0)
	layout.cluster, layout.group = f.Cluster, f.Group
	layout.events = true
	e := &EventWriter{durable: isDurable(f), part: make([]byte, paxos.MaxValueBytes)}
	e.writer.warn = warn
	if err := e.writer.begin(path, layout, f); err != nil {
		return nil, err
	}
	// Nothing syncs the file. So on a disk, any of its pages may be old after a reboot.
	boot := splitmix.Seed(sys.BootID())
	if e.writer.memory.word64(atBoot).Load() != boot {
		if err := e.Renew(); err != nil {
			return nil, err
		}
	}
	e.writer.memory.word64(atBoot).Store(boot)
	return e, nil
}

// Renew replaces a log that has events by an empty one. Call it before Attend. After an error the
// writer is closed.
func (e *EventWriter) Renew() error {
	if e.writer.next == 0 {
		return nil
	}
	return e.writer.renew()
}

// Attend publishes the log again whenever its file is removed. exclusively runs a function while
// no other method does.
func (e *EventWriter) Attend(exclusively func(func()) error) { e.writer.watch(exclusively) }

// Name publishes the history of a cluster in memory. It must precede the first event.
func (e *EventWriter) Name(history uint64) { e.writer.name(history) }

// History is Log.History.
func (e *EventWriter) History() uint64 { return e.writer.history() }

// Append publishes an event of at most paxos.MaxValueBytes. After a restart the state machine emits
// the events since its checkpoint again. Those are skipped, unless they differ from the log's.
func (e *EventWriter) Append(position uint64, instance paxos.Instance, event []byte) {
	w := &e.writer
	e.Skip(position)
	if position == w.next {
		w.append(&paxos.Delivery{Instance: instance, Data: event})
	} else if w.view.read(position, &e.replayed) == nil && !bytes.Equal(e.replayed.Data, event) {
		w.warn("the state machine has emitted other events than before its restart, so this " +
			"replica drops the events that it has kept: check that Apply is deterministic")
		e.Discard()
	}
}

// Skip says that the next event has a position. If the log ends before that, it is emptied.
func (e *EventWriter) Skip(position uint64) {
	if position > e.writer.next {
		e.writer.jump(position)
	}
}

// Discard empties the log. Readers are told that its events are lost.
func (e *EventWriter) Discard() { e.writer.jump(e.writer.next) }

// Bounds is Log.Bounds.
func (e *EventWriter) Bounds() (oldest, next uint64) { return e.writer.view.bounds() }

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

// Close releases the log. With storage "wal" the file stays for the replica's next run, and readers
// wait for that. Otherwise the log ends.
func (e *EventWriter) Close() error { return e.writer.close(!e.durable) }
