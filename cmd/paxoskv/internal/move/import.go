package move

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/printable"
	"wirepaxos/internal/resp"
)

// Import says what to import.
type Import struct {
	Source Server // an Address without "://" is the path of a file or a directory, or "-"
	To     Server
	Flush  bool      // delete the store's keys first; else it must have none
	Add    bool      // keep the store's keys, and add those of an RDB file
	Skip   bool      // leave out what the store cannot take, and go on
	Once   bool      // do not follow a server beyond the end of the copy
	Out    io.Writer // for the progress
	Warn   func(format string, args ...any)
}

// importer sends commands to the store.
type importer struct {
	Import
	progress
	room
	skipping
	overlap
	target     *link
	maxCommand int  // size limit of a command
	replaces   bool // the store had keys, which Flush deletes
	checking   bool // validation pass: nothing is sent
	changed    bool // the store may have been modified
	holding    bool // see deadlines.go
	holds      bool // an expiry time has been postponed
	edits      bool // the source has commands other than RESTORE

	batch    []byte
	sent     []request // the commands of batch, and those that were left out between them
	withheld int       // about the size of the latter
	selected int       // the store's database after batch
	database int       // of the source's next command

	keys, expired, commands, hyperLogLogs int64
}

// request is a command whose outcome is not yet tracked.
type request struct {
	origin
	args    []string
	refusal error // why it is not sent, or nil
}

// origin names a command in errors.
type origin struct {
	command  string
	database int
	key      string
}

func (o origin) String() string {
	return fmt.Sprintf("%.40s of %v", strings.ToUpper(o.command), key{o.database, o.key})
}

// batchBytes is about how much is read or sent at once.
const batchBytes = 1 << 20

// Run imports. Cancelling ctx aborts it, or finishes it cleanly once it is following a server. An
// error is one line that describes the state of the store.
func (o Import) Run(ctx context.Context) error {
	warn := o.Warn
	o.Warn = func(format string, args ...any) {
		warn("%s", printable.Line(fmt.Sprintf(format, args...)))
	}
	if err := o.run(ctx); err != nil {
		return errors.New(printable.Line(err.Error())) // it may quote the source
	}
	return nil
}

func (o Import) run(ctx context.Context) error {
	if o.Add && o.Flush {
		return errors.New("--add keeps the store's keys, and --flush deletes them: give only one")
	}
	i := &importer{Import: o, progress: newProgress(o.Out)}
	i.skipping = skipping{left: keySet{}, wrong: keySet{}, warned: map[string]bool{}}
	i.duplicates = keySet{}
	from := i.fromFiles
	if strings.Contains(o.Source.Address, "://") {
		from = i.fromServer
	}
	err := from(ctx)
	if i.target != nil {
		i.target.Close()
	}
	switch {
	case err == nil, errors.As(err, new(errWhole)):
		return err
	case !i.changed && ctx.Err() != nil:
		return errors.New("interrupted; nothing was imported")
	case !i.changed:
		return fmt.Errorf("%w; nothing was imported", err)
	case o.Add:
		return fmt.Errorf("%w; the store has only a part of this file: import the first file again "+
			"with --flush, and add the others", err)
	}
	return fmt.Errorf("%w; the store has only a part: import again with --flush", err)
}

// errWhole is an error after the import has finished. It says itself what the store has.
type errWhole struct{ error }

// open connects to the store and checks that it can take an import.
func (i *importer) open(ctx context.Context) (err error) {
	i.target, err = i.To.dial(ctx, i.Warn)
	if err != nil {
		return err
	}
	// The default port is also Redis's, and --flush must never hit the source.
	if info, err := i.target.info("server"); err != nil {
		return err
	} else if _, ok := info["paxoskv_version"]; !ok {
		return fmt.Errorf("%s is no paxoskv: name a replica of the store with --to", i.target.name)
	}
	reply, err := i.target.do("CONFIG", "GET", "proto-max-bulk-len")
	if pair, _ := reply.([]any); len(pair) == 2 {
		i.maxCommand, err = strconv.Atoi(fmt.Sprint(pair[1]))
	}
	if err != nil {
		return err
	}
	n, err := i.size()
	i.replaces = n > 0 && !i.Add
	if err != nil {
		return err
	} else if i.replaces && !i.Flush {
		return fmt.Errorf("the store at %s has %s: --flush deletes all of them first, and --add "+
			"adds an RDB file to them", i.target.name, count(n, "key"))
	}
	if err := i.awaitLevel(ctx); err != nil {
		return err
	}
	return i.askRoom()
}

// levelTime is how long a newly started store may take to raise its feature level.
const levelTime = time.Minute

// awaitLevel waits until the store's feature level supports RESTORE.
func (i *importer) awaitLevel(ctx context.Context) error {
	for end := time.Now().Add(levelTime); ctx.Err() == nil; time.Sleep(tick) {
		_, err := i.target.do("RESTORE", "", "-1", "", "REPLACE") // changes nothing
		switch {
		case says(err, "ERR Invalid TTL"), says(err, "OOM"):
			return nil
		case !says(err, "ERR unknown command"):
			return err
		case time.Now().After(end):
			return fmt.Errorf("the store at %s has no RESTORE yet: start all of its replicas, "+
				"with this version", i.target.name)
		case i.isDue():
			i.printf("waiting until all replicas run, with this version")
		}
	}
	return errInterrupted
}

// eachDatabase calls fn with each database of the store selected.
func (i *importer) eachDatabase(fn func() error) error {
	for i.selected = store.Databases - 1; ; i.selected-- {
		if _, err := i.target.do("SELECT", strconv.Itoa(i.selected)); err != nil {
			return err
		}
		if err := fn(); err != nil || i.selected == 0 {
			return err
		}
	}
}

// size returns how many keys the store has.
func (i *importer) size() (sum int64, err error) {
	err = i.eachDatabase(func() error {
		reply, err := i.target.do("DBSIZE")
		n, _ := reply.(int64)
		sum += n
		return err
	})
	return sum, err
}

// begin is called once the source has been validated, or if the store is empty.
func (i *importer) begin() (err error) {
	i.taken = 0
	if i.Flush {
		i.changed = true
		_, err = i.target.do("FLUSHALL")
	}
	return err
}

// add adds commands to the batch: all of them, or none if the store cannot take one.
func (i *importer) add(from origin, commands ...[]string) error {
	if !isDatabase(from.database) {
		return i.skipWrite(from, commands[0],
			fmt.Errorf("%v: paxoskv has only the databases 0 to %d", from, store.Databases-1))
	}
	for _, args := range commands {
		size := 0
		for _, arg := range args {
			size += len(arg) + len("$12345678\r\n\r\n")
			if i.limit > 0 {
				size += store.ArgumentBytes
			}
		}
		if size > i.maxCommand {
			return i.skipWrite(from, commands[0], fmt.Errorf(
				"%v is too large: it has %s in one piece, and paxoskv takes %s",
				from, megabytes(int64(size)), megabytes(int64(i.maxCommand))))
		}
	}
	i.taken++
	if i.checking {
		for _, args := range commands {
			i.wide = i.wide || len(args) > maxForced
			if i.trial == nil {
				continue
			}
			if err := i.try(from, args); err != nil {
				return err
			}
		}
		return nil
	}
	if from.database != i.selected {
		i.selected = from.database
		commands = append([][]string{{"SELECT", strconv.Itoa(i.selected)}}, commands...)
	}
	for _, args := range commands {
		i.batch = resp.Append(i.batch, i.forced(args)...)
		i.sent = append(i.sent, request{origin: from, args: args})
		if len(i.batch) >= batchBytes {
			if err := i.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// flush sends the batch and reads the replies.
func (i *importer) flush() error {
	if len(i.sent) == 0 {
		return nil
	}
	i.changed = true
	written := make(chan struct{})
	go func() { // the store stops reading unless its replies are consumed
		defer close(written)
		_, _ = i.target.Write(i.batch) // the replies show an error
	}()
	for _, r := range i.sent {
		if err := i.settle(r); err != nil {
			return err // Run closes the connection, which ends the goroutine
		}
	}
	<-written
	clear(i.sent)
	i.batch, i.sent = i.batch[:0], i.sent[:0]
	i.withheld = 0
	return i.deleteWrong()
}

// settle reads the reply to a command of the batch, if the command was sent.
func (i *importer) settle(r request) error {
	if r.refusal != nil {
		return i.track(r, nil, r.refusal)
	}
	reply, err := i.target.in.Reply()
	if err != nil {
		return fmt.Errorf("%w, at %v", i.target.lost(err), r.origin)
	}
	refusal, refused := reply.(resp.Error)
	if !refused {
		return i.track(r, reply, nil)
	}
	err = fmt.Errorf("the store refuses %v: %w", r.origin, refusal)
	if says(err, "ERR") || says(err, "WRONGTYPE") || says(err, "NOGROUP") ||
		says(err, "BUSYGROUP") {
		return i.track(r, nil, err)
	}
	return err
}

// finish flushes the last batch and returns a summary for the user.
func (i *importer) finish() (summary string, err error) {
	if err := i.flush(); err != nil {
		return "", err
	}
	if err := i.release(); err != nil {
		return "", err
	}
	n, err := i.size()
	if err != nil {
		return "", err
	}
	summary = fmt.Sprintf("the store has %s after %s", count(n, "key"), i.took())
	if i.expired > 0 {
		summary += fmt.Sprintf(", without %d that had expired", i.expired)
	}
	if i.hyperLogLogs > 0 {
		summary += " (no command here reads " + count(i.hyperLogLogs, "HyperLogLog") + ")"
	}
	left := i.left.size()
	if left+i.skipped > 0 {
		summary += fmt.Sprintf("; left out: %d", left+i.skipped)
	}
	if left == 0 {
		return summary, nil
	}
	i.printf("left out %s: %v", count(left, "key"), i.left)
	if n == 0 || i.taken == 0 {
		return "", errWhole{fmt.Errorf("every key of the source was left out; %s", summary)}
	}
	return summary, nil
}
