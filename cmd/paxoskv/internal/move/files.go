package move

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/resp"
	"wirepaxos/internal/textfile"
)

// file is an RDB file, an append-only file, or the first followed by the second.
type file struct {
	*os.File
	name string
	size int64 // when it was opened, since a server may still append; -1: it is a pipe
}

func (i *importer) fromFiles(ctx context.Context) error {
	files, err := openAll(i.Source.Address)
	defer func() {
		for _, f := range files {
			f.Close()
		}
	}()
	if err != nil {
		return err
	}
	if err := i.open(ctx); err != nil {
		return err
	}
	for n := range files {
		if files[n].size < 0 {
			if err := files[n].spoolPipe(ctx); err != nil {
				return err
			}
		}
	}
	return i.load(ctx, files, "")
}

// load reads the files twice, so that a corrupt or oversized one leaves the store untouched. note
// ends the last line.
func (i *importer) load(ctx context.Context, files []file, note string) error {
	if err := i.validate(ctx, files); err != nil {
		return err
	}
	i.checking, i.holding, i.holds = false, i.commands > 0, false
	i.keys, i.commands = 0, 0
	if err := i.begin(); err != nil {
		return err
	}
	if err := i.readAll(ctx, files); err != nil {
		return err
	}
	summary, err := i.finish()
	if err == nil {
		i.printf("done: %s%s", summary, note)
	}
	return err
}

// validate checks that the files are whole, and that the store can take them.
func (i *importer) validate(ctx context.Context, files []file) error {
	i.checking, i.holding = true, true
	if err := i.readAll(ctx, files); err != nil {
		return err
	}
	if err := i.checkTaken(); err != nil {
		return err
	}
	switch {
	case i.Add:
		return i.admitAdded()
	case i.commands == 0:
		i.need -= i.stale
	case !i.edits:
	case !i.replaces || i.limit == 0: // a trial takes as much memory as a replica
		return nil
	default:
		i.trial, i.need, i.keys, i.commands = store.New(), 0, 0, 0
		defer func() { i.trial = nil }()
		if err := i.readAll(ctx, files); err != nil {
			return err
		}
	}
	return i.admit(true)
}

func (i *importer) readAll(ctx context.Context, files []file) error {
	for _, f := range files {
		in, err := i.readKeys(ctx, f)
		if err != nil {
			return err
		}
		if err := i.replayAll(ctx, in, f.name, len(files) == 1); err != nil {
			return err
		}
	}
	return nil
}

// endMark matches a transfer's EOF marker, which `redis-cli --rdb -` leaves after the file.
var endMark = regexp.MustCompile(`^[[:alnum:]]{40}$`)

// readKeys imports a file's RDB preamble, if any, and returns the rest of the file.
func (i *importer) readKeys(ctx context.Context, f file) (*resp.Reader, error) {
	explain := func(err error) error { return fmt.Errorf("%s: %w", f.name, err) }
	from, err := f.content()
	if err != nil {
		return nil, explain(err)
	}
	in := &resp.Reader{Reader: bufio.NewReaderSize(from, batchBytes)}
	first, err := in.Peek(len("VALKEY"))
	switch {
	case err != nil && err != io.EOF:
		return nil, explain(err)
	case len(first) == 0 || first[0] == '*' || first[0] == '#':
		return in, nil
	case !rdb.Begins(first):
		return nil, fmt.Errorf("%s is neither an RDB file nor an append-only file, plain or "+
			"compressed with gzip or zstd", f.name)
	}
	r, err := rdb.NewReader(in)
	if err != nil {
		return nil, explain(err)
	}
	if err := i.putAll(ctx, r, explain); err != nil {
		return nil, err
	}
	in.Offset = r.Offset()
	if rest, err := in.Peek(in.Size()); err != nil && err != io.EOF {
		return nil, explain(err)
	} else if endMark.Match(rest) {
		_, _ = in.Discard(len(rest)) // it is in the buffer
	}
	return in, nil
}

// replayAll replays an append-only file. If it is the only input (alone), it must not be empty.
func (i *importer) replayAll(ctx context.Context, in *resp.Reader, name string, alone bool) error {
	i.database = 0
	for ctx.Err() == nil {
		whole := in.Offset
		commands, err := readWhole(in, nil)
		switch {
		case alone && whole == 0 && (err == io.EOF || err == io.ErrUnexpectedEOF):
			return fmt.Errorf("%s is empty, or ends before its first command does", name)
		case err == io.EOF:
			return nil
		case err == io.ErrUnexpectedEOF:
			return i.skip(fmt.Errorf("%s is cut off in the command or transaction from byte %d on",
				name, whole))
		case err != nil:
			return fmt.Errorf("%s is damaged after byte %d: %w", name, whole, err)
		case i.Add:
			return fmt.Errorf("%s has commands, and %w", name, errAddsOnlyRDB)
		}
		if err := i.replay(commands); err != nil {
			return err
		}
		if i.commands%64 == 0 && i.isDue() {
			i.printf("%s %s, %s", i.verb(), count(i.commands, "command"), megabytes(in.Offset))
		}
	}
	return errInterrupted
}

// openAll opens the files that a path stands for, in their order.
func openAll(path string) (files []file, err error) {
	if path == "-" {
		return []file{{os.Stdin, "standard input", -1}}, nil
	}
	paths, err := partsOf(path)
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return files, err
		}
		files = append(files, file{f, path, -1})
		if stat, err := f.Stat(); err == nil && stat.Mode().IsRegular() {
			files[len(files)-1].size = stat.Size()
		}
	}
	return files, nil
}

// part matches the end of the names that Redis 7 gives the parts of its append-only file.
var part = regexp.MustCompile(`\.\d+\.(base|incr)\.(rdb|aof)$`)

const manifestSuffix = ".manifest"

// partsOf returns the files of a manifest or of a directory. Another file stands for itself.
func partsOf(path string) ([]string, error) {
	stat, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s does not exist: name a file, or a server as redis://host:port",
			path)
	case err != nil:
		return nil, err
	case strings.HasSuffix(path, manifestSuffix):
		return readManifest(path)
	case stat.IsDir():
		return partsIn(path)
	case part.MatchString(path):
		if _, err := os.Stat(part.ReplaceAllString(path, manifestSuffix)); err == nil {
			return nil, fmt.Errorf("%s is one part of an append-only file: name its directory",
				path)
		}
	}
	return []string{path}, nil
}

// partsIn returns the files of an appendonlydir, or of a server's data directory. It does not
// choose among several: only the server's settings say which one is stale.
func partsIn(dir string) ([]string, error) {
	if _, err := os.ReadDir(dir); err != nil { // Glob hides errors
		return nil, err
	}
	found, _ := fs.Glob(os.DirFS(dir), "*"+manifestSuffix)
	if len(found) == 0 {
		for _, pattern := range []string{"*/*" + manifestSuffix, "*.aof", "*.rdb"} {
			names, _ := fs.Glob(os.DirFS(dir), pattern)
			found = append(found, names...)
		}
	}
	found = slices.DeleteFunc(found, func(name string) bool {
		return strings.HasPrefix(filepath.Base(name), "temp-") || part.MatchString(name)
	})
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("%s has no *.rdb, *.aof or manifest: name the file", dir)
	case 1:
		return partsOf(filepath.Join(dir, found[0]))
	}
	return nil, fmt.Errorf("%s has %.300s: name one (with `appendonly yes` Redis loads the "+
		"append-only file or its manifest, else the RDB file)", dir, strings.Join(found, " and "))
}

// manifestLine matches a file's name, which is quoted if it has spaces, and its type.
var manifestLine = regexp.MustCompile(`^file ("(?:[^"\\]|\\.)*"|\S+) .*\btype ([bih])\b`)

// readManifest returns the base file followed by the incremental files. It skips history files
// (type h), which the base already covers.
func readManifest(path string) (paths []string, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		m := manifestLine.FindStringSubmatch(line)
		if m != nil && m[1][0] == '"' {
			m[1], err = strconv.Unquote(m[1])
		}
		if m == nil || err != nil || filepath.Base(m[1]) != m[1] {
			return nil, fmt.Errorf("%s is damaged: it has the line %.80q", path, line)
		}
		switch name := filepath.Join(filepath.Dir(path), m[1]); m[2] {
		case "b":
			paths = slices.Insert(paths, 0, name)
		case "i":
			paths = append(paths, name)
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("%s names no file", path)
	}
	return paths, nil
}
