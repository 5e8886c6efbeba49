package move

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/rdb"
	"wirepaxos/cmd/paxoskv/resp"
)

// file is an RDB file, an append-only file, or the first followed by the second.
type file struct {
	*os.File
	size int64 // when it was opened, since a server may still append; -1: it is a pipe
}

// fromFiles reads the files twice, so that the store gets nothing of a bad one.
func (i *importer) fromFiles(ctx context.Context) error {
	files, err := openAll(i.Source.Address)
	for _, f := range files {
		defer f.Close()
	}
	if err != nil {
		return err
	}
	if err := i.open(ctx); err != nil {
		return err
	}
	if i.holding = true; !slices.ContainsFunc(files, func(f file) bool { return f.size < 0 }) {
		i.checking = true
		if err := i.readAll(ctx, files); err != nil {
			return err
		}
		i.checking, i.holding, i.holds = false, i.commands > 0, false
		i.keys, i.commands = 0, 0
	}
	if err := i.begin(); err != nil {
		return err
	}
	if err := i.readAll(ctx, files); err != nil {
		return err
	}
	summary, err := i.finish()
	if err == nil {
		i.tell("done: %s", summary)
	}
	return err
}

func (i *importer) readAll(ctx context.Context, files []file) error {
	for _, f := range files {
		var from io.Reader = f
		if f.size >= 0 {
			from = io.NewSectionReader(f, 0, f.size)
		}
		in := &resp.Reader{Reader: bufio.NewReaderSize(from, batchBytes)}
		explain := func(err error) error { return fmt.Errorf("%s: %w", f.Name(), err) }
		switch first, err := in.Peek(len("VALKEY")); {
		case err != nil && err != io.EOF:
			return err
		case rdb.Begins(first):
			r, err := rdb.NewReader(in)
			if err != nil {
				return explain(err)
			}
			if err := i.putAll(ctx, r, explain); err != nil {
				return err
			}
			in.Offset = r.Offset()
		case len(first) == 0 && len(files) == 1:
			return fmt.Errorf("%s is empty", f.Name())
		case len(first) > 0 && first[0] != '*' && first[0] != '#':
			return fmt.Errorf("%s is neither an RDB file nor an append-only file", f.Name())
		}
		if err := i.replayAll(ctx, in, f.Name()); err != nil {
			return err
		}
	}
	return nil
}

// replayAll replays the commands of an append-only file.
func (i *importer) replayAll(ctx context.Context, in *resp.Reader, name string) error {
	i.database = 0
	for ctx.Err() == nil {
		whole := in.Offset
		commands, err := readWhole(in, nil)
		switch {
		case err == io.EOF:
			return nil
		case err == io.ErrUnexpectedEOF:
			return i.skip(fmt.Errorf("%s is cut off in the command or transaction from byte %d on",
				name, whole))
		case err != nil:
			return fmt.Errorf("%s is damaged after byte %d: %w", name, whole, err)
		}
		if err := i.replay(commands); err != nil {
			return err
		}
		if i.commands%64 == 0 && i.isDue() {
			i.tell("%s %s, %s", i.verb(), count(i.commands, "command"), megabytes(in.Offset))
		}
	}
	return errInterrupted
}

// openAll opens the files that a path stands for, in their order.
func openAll(path string) (files []file, err error) {
	paths, err := partsOf(path)
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return files, err
		}
		files = append(files, file{f, -1})
		if stat, err := f.Stat(); err == nil && stat.Mode().IsRegular() {
			files[len(files)-1].size = stat.Size()
		}
	}
	return files, nil
}

// part matches the end of the names that Redis 7 gives the parts of its append-only file.
var part = regexp.MustCompile(`\.\d+\.(base|incr)\.(rdb|aof)$`)

const manifestSuffix = ".manifest"

// partsOf returns the files of a manifest, or of the directory that has it. Another file stands for
// itself.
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
		entries, err := os.ReadDir(path)
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
			return !strings.HasSuffix(e.Name(), manifestSuffix)
		})
		if err != nil {
			return nil, err
		} else if len(entries) != 1 {
			return nil, fmt.Errorf("%s has %s: name an RDB file, an append-only file or a manifest",
				path, count(int64(len(entries)), "manifest"))
		}
		return readManifest(filepath.Join(path, entries[0].Name()))
	case part.MatchString(path):
		if _, err := os.Stat(part.ReplaceAllString(path, manifestSuffix)); err == nil {
			return nil, fmt.Errorf("%s is one part of an append-only file: name its directory",
				path)
		}
	}
	return []string{path}, nil
}

// manifestLine matches a file's name, which is quoted if it has spaces, and its type.
var manifestLine = regexp.MustCompile(`^file ("(?:[^"\\]|\\.)*"|\S+) .*\btype ([bih])\b`)

// readManifest returns the base, and behind it the files that were appended to. Those of type h are
// history: the base has what they did.
func readManifest(path string) (paths []string, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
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
