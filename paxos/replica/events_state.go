package replica

import (
	"bytes"
	"encoding/binary"
	"io"

	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/core/wire"
)

// The events' part of a checkpoint, a snapshot or a digest. wal/FORMAT.md, "Events".

// The part begins with one of these markers, and the number of events. A checkpoint without events
// has the callers or a part of a command there, and no part has the length in the last four bytes.
const (
	eventsMarker = "emitted:\xfe\xff\xff\xff"
	runsMarker   = "emitted:\xfd\xff\xff\xff" // the table of runs follows
	ringMarker   = "emitted:\xfc\xff\xff\xff" // that table follows, and then the latest events
)

// purpose says what a state is frozen for.
type purpose uint8

const (
	forCheckpoint purpose = iota
	forSnapshot           // from library level 10 on; it has the latest events
	forDigest             // it has only what is the same on all replicas
)

// AnnounceSnapshot implements node.Service.
func (f *feeder) AnnounceSnapshot() {
	if l := f.to.events.learner; l != nil && l.Level().Library >= wire.LevelRuns {
		f.purpose = forSnapshot
	}
}

// AnnounceBackup implements node.Service.
func (f *feeder) AnnounceBackup() { f.purpose = forSnapshot }

// freeze returns a function that writes the present part, which is empty without events.
func (e *events) freeze(why purpose) (write func(io.Writer) error) {
	count, ring := e.count, e.ring
	hasRing := why == forSnapshot && ring != nil && count > 0
	hasRuns := why != forDigest && len(e.runs.Runs()) > 0
	var b []byte
	switch {
	case count == 0:
		return func(io.Writer) error { return nil }
	case hasRing:
		b = e.runs.Append(binary.LittleEndian.AppendUint64([]byte(ringMarker), count))
	case hasRuns:
		b = e.runs.Append(binary.LittleEndian.AppendUint64([]byte(runsMarker), count))
	default:
		b = binary.LittleEndian.AppendUint64([]byte(eventsMarker), count)
	}
	return func(w io.Writer) error {
		if _, err := w.Write(b); err != nil || !hasRing {
			return err
		}
		return ring.Export(w, count)
	}
}

// saveBefore returns a function that writes a checkpoint once the events before it are on disk.
func (e *events) saveBefore(checkpoint func(io.Writer) error) func(io.Writer) error {
	if e.ring == nil {
		return checkpoint
	}
	return e.ring.SaveBefore(checkpoint)
}

// emitted is what a checkpoint says about events.
type emitted struct {
	count uint64
	runs  runs.Table
}

// read reads what freeze has written, and returns the rest of the checkpoint. It puts the events of
// a snapshot into the ring.
func (e *events) read(r io.Reader) (found emitted, rest io.Reader, err error) {
	if e.isWrong.Swap(false) && e.ring != nil {
		e.ring.Discard(e.count)
	}
	var head [len(eventsMarker)]byte
	if _, err = io.ReadFull(r, head[:]); err != nil {
		return found, nil, err
	}
	marker := string(head[:])
	if marker != eventsMarker && marker != runsMarker && marker != ringMarker {
		return found, io.MultiReader(bytes.NewReader(head[:]), r), nil
	}
	err = binary.Read(r, binary.LittleEndian, &found.count)
	if err == nil && marker != eventsMarker {
		found.runs, err = runs.Read(r)
	}
	if err == nil && marker == ringMarker {
		err = e.ring.Import(r)
	}
	return found, r, err
}

// restored follows each change of the state that is no command.
func (e *events) restored(found emitted) {
	e.count = found.count
	e.runs = found.runs
	if base := e.history.Load(); base != 0 && base != e.runs.Base {
		e.runs = runs.Table{Base: base} // a disaster recovery has ended all earlier runs
	}
	e.run = 0
	if e.ring != nil {
		e.ring.SetCatchingUp(true)
		e.ring.Restore(&e.runs, e.count)
	}
	if e.stored != nil {
		e.skipTo(e.stored.Emitted())
	}
}

// skipTo follows a database that is ahead of its checkpoint. Only the ring knows where the runs in
// between began.
func (e *events) skipTo(count uint64) {
	e.knowsRuns = count == e.count
	e.count = count
	if e.ring == nil {
		return
	}
	oldest, next := e.ring.Bounds()
	hasLatest := oldest < next && next >= count
	e.knowsRuns = e.knowsRuns || hasLatest
	for _, r := range e.ring.Runs().Runs() {
		if r.First < count {
			e.runs.Begin(r)
		}
	}
	e.ring.Restore(&e.runs, count)
}
