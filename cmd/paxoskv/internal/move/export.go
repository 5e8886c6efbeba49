package move

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/internal/atomicfile"
	"wirepaxos/internal/sys"
)

// Export says what to export.
type Export struct {
	From  Server
	File  string    // "-": standard output
	Stale bool      // take the state of that replica, which needs no quorum and may be old
	AOF   bool      // write an append-only file: see aofWriter
	Out   io.Writer // for the progress
	Warn  func(format string, args ...any)
}

var errInterrupted = errors.New("interrupted")

// Run writes the file. After an error, which is one line, the file is as it was before.
func (e Export) Run(ctx context.Context) error {
	p := newProgress(e.Out)
	if e.File == "-" {
		return e.toStdout(ctx, &p)
	}
	if e.AOF && strings.EqualFold(filepath.Ext(e.File), ".rdb") {
		return fmt.Errorf("%s would be loaded as an RDB file, and lose streams: with --aof, name "+
			"a file such as appendonly.aof", e.File)
	}
	path := e.File
	if _, err := os.Readlink(path); err == nil { // the link stays
		path, err = filepath.EvalSymlinks(path)
		if err != nil {
			return fmt.Errorf("%s is a link to no file: name one, such as dump.rdb", e.File)
		}
	}
	if old, err := os.Stat(path); err == nil && !old.Mode().IsRegular() {
		return fmt.Errorf("%s is no regular file: name one, or - for standard output", e.File)
	}
	var keys, size int64
	const flags = atomicfile.Unique | atomicfile.SyncData
	err := atomicfile.Replace(path, 0o600, flags, func(file io.Writer) (err error) {
		keys, size, err = e.copyTo(ctx, file, &p)
		return err
	})
	if failed := (*fs.PathError)(nil); errors.As(err, &failed) && failed.Op != "open" {
		err = failed.Err // omit the path of the deleted temporary file
	}
	if err != nil && ctx.Err() != nil {
		err = errInterrupted
	}
	if err != nil {
		return fmt.Errorf("%s was not written: %w", e.File, err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("%s was written, but may not survive a power failure: %w", e.File, err)
	}
	p.printf("done: %s has %s in %s, after %s", e.File, count(keys, "key"), megabytes(size),
		p.took())
	return nil
}

// copyTo is fetch through a buffer.
func (e Export) copyTo(ctx context.Context, w io.Writer, p *progress) (int64, int64, error) {
	out := bufio.NewWriterSize(w, batchBytes)
	keys, size, err := e.fetch(ctx, out, p)
	if err != nil {
		return 0, 0, err
	}
	return keys, size, out.Flush()
}

func (e Export) toStdout(ctx context.Context, p *progress) error {
	if sys.IsTerminal(os.Stdout) {
		return errors.New("standard output is a terminal: redirect it, or name a file")
	}
	keys, size, err := e.copyTo(ctx, os.Stdout, p)
	if err != nil && ctx.Err() != nil {
		err = errInterrupted
	}
	if err != nil {
		return fmt.Errorf("standard output has no whole file: %w", err)
	}
	p.printf("done: %s in %s, after %s", count(keys, "key"), megabytes(size),
		p.took())
	return nil
}

// fetch asks for the state as redis-cli --rdb does, and reads each key while it copies the file.
func (e Export) fetch(ctx context.Context, out io.Writer, p *progress) (keys, size int64, _ error) {
	l, err := e.From.dial(ctx, e.Warn)
	if err != nil {
		return 0, 0, err
	}
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	end, err := e.ask(l)
	if err != nil {
		return 0, 0, err
	}
	written := &counter{to: out}
	copied := &tee{from: l.in, to: written}
	var aof *aofWriter
	if e.AOF {
		aof, copied.to = newAOFWriter(written), io.Discard
	}
	r, err := rdb.NewReader(copied)
	for err == nil && copied.err == nil {
		var k rdb.Key
		k, err = r.Next()
		switch {
		case err == nil && aof != nil:
			keys++
			copied.err = aof.write(&k)
		case err == nil, aof == nil && errors.As(err, new(rdb.Unsupported)):
			keys, err = keys+1, nil
			copied.err = cmp.Or(copied.err, checkUndisputed(&k))
		}
		if keys%1024 == 0 && p.isDue() {
			p.printf("%s, %s", count(keys, "key"), megabytes(r.Offset()))
		}
	}
	if err == io.EOF && aof != nil {
		copied.err = aof.close(r.MaxMemory)
	}
	switch {
	case copied.err != nil:
		return 0, 0, copied.err
	case err != io.EOF:
		return 0, 0, l.lostIn(err)
	}
	return keys, written.bytes, end(r.Offset())
}

// checkUndisputed fails for a key that some releases of Redis misread in any RDB file.
func checkUndisputed(k *rdb.Key) error {
	id, found := disputed(k)
	if !found {
		return nil
	}
	return fmt.Errorf("%s: entry %v has a field of a length that no RDB file carries to all "+
		"releases of Redis and Valkey: export with --aof", k.Where(), id)
}

func (e Export) ask(l *link) (end func(size int64) error, err error) {
	if e.Stale {
		if _, err := l.do("READONLY"); err != nil {
			return nil, err
		}
	}
	if _, err := l.do("REPLCONF", "capa", "eof", "rdb-only", "1"); err != nil {
		return nil, err
	}
	if err := l.send("SYNC"); err != nil {
		return nil, err
	}
	end, err = l.receive()
	if says(err, "CLUSTERDOWN") {
		err = fmt.Errorf("%w; --stale takes what this replica has", err)
	}
	return end, err
}

// lostIn explains an error from an rdb.Reader on this connection.
func (l *link) lostIn(err error) error {
	if errors.Is(err, rdb.ErrCutOff) || errors.Is(err, syscall.ECONNRESET) {
		return fmt.Errorf("%w: %w", l.lost(io.EOF), err)
	}
	return fmt.Errorf("%s: %w", l.name, err)
}

// counter counts the bytes that it writes.
type counter struct {
	to    io.Writer
	bytes int64
}

func (c *counter) Write(b []byte) (int, error) {
	c.bytes += int64(len(b))
	return c.to.Write(b)
}

// tee writes what it reads. io.ReadFull would drop the errors of an io.TeeReader's writer.
type tee struct {
	from io.Reader
	to   io.Writer
	err  error // of to
}

func (t *tee) Read(b []byte) (n int, err error) {
	n, err = t.from.Read(b)
	if t.err == nil {
		_, t.err = t.to.Write(b[:n])
	}
	return n, err
}
