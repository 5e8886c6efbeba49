package move

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
)

// follower acts as a Redis replica of the source. Offsets are byte positions in the replication
// stream.
type follower struct {
	*importer
	source  *link
	control *link // for queries; nil until dialled
	steps   chan step
	applied int64 // the offset applied to the store

	inCluster  bool
	atStart    replication // of the source
	doubt      error       // why the source's master cannot be asked; see primary.go
	forewarned bool        // doubt has been set from the start
	caughtUp   bool        // the store has that master's writes all the same; see heartbeat.go
}

// step is a batch of complete commands and transactions.
type step struct {
	commands [][]string
	offset   int64 // at the end of the batch
	err      error // the source was lost after this batch
}

// fromServer copies a server's keys, and follows its writes until ctx ends.
func (i *importer) fromServer(ctx context.Context) (err error) {
	if i.Add {
		return errAddsOnlyRDB
	}
	if err := i.open(ctx); err != nil {
		return err
	}
	f := &follower{importer: i, steps: make(chan step, 2)}
	f.source, err = i.Source.dial(ctx, i.Warn)
	if err != nil {
		return err
	}
	running, end := context.WithCancel(context.Background())
	defer end()
	defer f.close()
	keep := context.AfterFunc(ctx, func() { f.source.Close() })
	err = f.copy(ctx, running)
	if !keep() {
		return errInterrupted
	} else if errors.As(err, new(errNoReplica)) {
		i.Warn("%v; copying with SCAN and DUMP, which follows no writes: "+
			"its writers must be stopped",
			err)
		return i.fromScan(ctx, f.replicaNote())
	} else if err != nil {
		return err
	}
	go f.read(running, f.applied-f.source.in.Offset)
	lost, err := f.follow(ctx)
	if err != nil {
		return err
	}
	summary, err := i.finish()
	switch {
	case err != nil:
		return err
	case lost != nil:
		return errPartial(lost, summary)
	case i.Once:
		i.printf("done: %s%s", summary, f.replicaNote())
	default:
		return f.lastCheck(summary)
	}
	return nil
}

// explain adds the common cause to an error if the source has dropped the importer.
func (f *follower) explain(err error) error {
	if err == nil || !f.source.closed {
		return err
	}
	return fmt.Errorf("%w (its log says why; if it is the limit of an output buffer, raise "+
		"client-output-buffer-limit for replicas)", err)
}

func (f *follower) close() {
	f.source.Close()
	if f.control != nil {
		f.control.Close()
	}
}

// errNoReplica means that a server does not support or allow the replication commands.
type errNoReplica struct{ error }

// copy performs the full sync. It keeps the connection alive until running ends.
func (f *follower) copy(ctx, running context.Context) error {
	if err := f.checkSource(); err != nil {
		return err
	}
	if err := f.ask(); says(err, "ERR") || says(err, "NOPERM") {
		return errNoReplica{err}
	} else if err != nil {
		return err
	}
	return f.explain(f.receive(ctx, running))
}

// receive imports the RDB file with which the source answers PSYNC.
func (f *follower) receive(ctx, running context.Context) error {
	go func() { // a source drops a replica that is silent for a minute
		for ticks := time.Tick(time.Second); running.Err() == nil; <-ticks {
			_, _ = f.source.Write([]byte("\n")) // reading shows an error
		}
	}()
	f.tryPrimary()
	end, err := f.source.receive()
	if err != nil {
		return err
	}
	f.holding = true
	var from io.Reader = f.source.in
	if f.replaces {
		f.checking = true
		checked, err := spool(f.source.name, func(out io.Writer) error {
			return f.putFile(ctx, io.TeeReader(from, out), end)
		})
		if err != nil {
			return err
		}
		defer checked.Close()
		if err := f.checkTaken(); err != nil {
			return err
		}
		if err := f.admit(false); err != nil { // the writes that follow need room
			return err
		}
		defer func() { f.forcing = false }()
		f.checking, f.keys = false, 0
		from = bufio.NewReaderSize(io.NewSectionReader(checked, 0, checked.size), batchBytes)
		end = func(int64) error { return nil }
	}
	if err := f.begin(); err != nil {
		return err
	}
	return f.putFile(ctx, from, end)
}

// putFile imports the keys of the source's RDB file. See link.receive for end.
func (f *follower) putFile(ctx context.Context, from io.Reader, end func(int64) error) error {
	r, err := rdb.NewReader(from)
	if err != nil {
		return f.source.lostIn(err)
	}
	if err := f.putAll(ctx, r, f.source.lostIn); err != nil {
		return err
	}
	if err := cmp.Or(end(r.Offset()), f.flush()); err != nil {
		return err
	}
	f.database = r.Selected
	f.printf("%s %s, %s, in %s", f.verb(), count(f.keys, "key"), megabytes(r.Offset()), f.took())
	return nil
}

// ask performs the replication handshake.
func (f *follower) ask() error {
	name := f.source.name
	if _, err := f.source.do("REPLCONF", "capa", "eof", "capa", "psync2"); err != nil {
		return err
	}
	// Valkey 9 sends its newer forms only to a replica that can read them. Others refuse this.
	if _, err := f.source.do("REPLCONF", "version", "9.0.0"); err != nil && !says(err, "") {
		return err
	}
	if err := f.source.send("PSYNC", "?", "-1"); err != nil {
		return err
	}
	f.printf("waiting for %s to save its keys", name)
	line, err := f.source.answer()
	if err != nil {
		return err
	}
	if _, err := fmt.Sscanf(line, "+FULLRESYNC %s %d", new(string), &f.applied); err != nil {
		return fmt.Errorf("%s answers PSYNC with %.80q", name, line)
	}
	return nil
}

// read splits the replication stream into steps. base converts reader offsets to source offsets.
func (f *follower) read(running context.Context, base int64) {
	in := &f.source.in
	for s := (step{offset: base + in.Offset}); s.err == nil; {
		s.commands = nil
		for from := in.Offset; ; {
			s.commands, s.err = readWhole(in, s.commands)
			if s.err != nil {
				break
			}
			s.offset = base + in.Offset
			if in.Buffered() == 0 || in.Offset-from >= batchBytes {
				break
			}
		}
		select {
		case f.steps <- s:
		case <-running.Done():
			return
		}
	}
}

// follow applies steps. When ctx ends it fetches the offset of the last write, and returns once it
// has caught up. lost is set if the source disconnected or stalled first.
func (f *follower) follow(ctx context.Context) (lost, err error) {
	ticks := time.NewTicker(tick)
	defer ticks.Stop()
	var w watch
	for ending := false; !ending || f.applied < w.goal; {
		select {
		case s := <-f.steps:
			lost, err = f.apply(s)
			if lost != nil || err != nil {
				return lost, err
			}
			w.advanced = time.Now()
		case <-ticks.C:
			f.acknowledge()
			wanted := ctx.Err() != nil || f.Once // check first, or the offset could be stale
			switch source, err := f.ownReplication(); {
			case err != nil:
				if f.isDue() {
					f.printf("the source does not say how far it is: %v", err)
				}
			case wanted && !ending:
				ending, w.goal = true, source.offset
				if !f.Once {
					w.goal = f.lastOffset(source)
				}
				w.advanced = time.Now()
				f.printf("taking the last writes: the store is not ready before \"done\"")
			case ending && f.applied >= source.offset && time.Since(w.advanced) > stallTimeout:
				return f.errStalled(source, w.goal), nil
			default:
				f.report(&w, source, ending)
			}
		}
	}
	if f.doubt != nil && !f.forewarned {
		return f.awaitHeartbeat()
	}
	return nil, nil
}

// apply writes a step to the store. lost is set if the source disconnected after it.
func (f *follower) apply(s step) (lost, err error) {
	if err := f.replay(s.commands); err != nil {
		return nil, err
	}
	if err := f.flush(); err != nil || s.err != nil {
		return f.explain(f.source.lost(s.err)), err
	}
	f.applied = s.offset
	return nil, nil
}

// acknowledge tells the source how far the store is. Some sources start streaming only after the
// first ACK. Errors surface on the read side.
func (f *follower) acknowledge() {
	_ = f.source.send("REPLCONF", "ACK", strconv.FormatInt(f.applied, 10))
}

// watch tracks the replication lag.
type watch struct {
	goal     int64 // an offset of the source
	asked    time.Time
	advanced time.Time // when the store last got a step, or the import began to end
	inStep   bool
	printed  int64 // commands
}

// maxLag is the highest replication lag that counts as "in step".
const maxLag = time.Second

// report prints whether the store has caught up with the source's offset.
func (f *follower) report(w *watch, source replication, ending bool) {
	offset := source.offset
	reached, late := f.applied >= w.goal, time.Since(w.asked) > maxLag
	switch {
	case source.linkDown:
		if w.inStep || f.isDue() {
			f.printf("%s has lost its master %s, and gets no writes", f.source.name, source.primary)
		}
		w.inStep = false
	case !ending && !w.inStep && (f.applied >= offset || reached && !late):
		w.inStep = true
		f.printf("in step with %s: stop its clients, then press Ctrl-C here", f.source.name)
	case !f.isDue():
	case ending && f.applied >= offset:
		f.printf("waiting until %s has its master's last writes", f.source.name)
	case ending || late && f.applied < offset:
		w.inStep = false
		f.printf("%s behind %s", megabytes(max(offset-f.applied, 0)), f.source.name)
	case f.commands > w.printed:
		f.printf("in step: %s since the last line", count(f.commands-w.printed, "write"))
		w.printed = f.commands
	}
	if reached && !ending {
		w.goal, w.asked = offset, time.Now()
	}
}

// ownReplication returns the source's place in the replication stream.
func (f *follower) ownReplication() (r replication, err error) {
	if f.control == nil {
		f.control, err = f.Source.dial(context.Background(), nil)
		if err != nil {
			return r, err
		}
	}
	r, err = f.control.replication()
	if err != nil {
		f.control.Close()
		f.control = nil
	}
	return r, err
}
