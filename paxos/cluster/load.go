package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"wirepaxos/internal/sys"
	"wirepaxos/internal/textfile"
	"wirepaxos/paxos/internal/shell/statefile"
)

// Load reads the file at path: a cluster.toml, or a paxos.conf of Kernel Paxos or libpaxos. A
// warning names a line that has no effect here. The error is one line with the file, the line
// number, and what to write instead.
func Load(path string) (*File, []Warning, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, &Error{File: path,
			Text: `no such file: write one with "wirepaxos cluster new", or give another path`}
	}
	if err != nil {
		return nil, nil, &Error{File: path,
			Text: fmt.Sprintf("cannot be opened: %v", statefile.WithRemedy(path, err))}
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, MaxFileBytes+1))
	if sys.IsBadBlock(err) {
		return nil, nil, &Error{File: path,
			Text: fmt.Sprintf("cannot be read: %v", statefile.WithRemedy(path, err))}
	}
	if err != nil {
		return nil, nil, &Error{File: path,
			Text: fmt.Sprintf("cannot be read: %v: give the path of a cluster file",
				statefile.Reason(err))}
	}
	return Parse(path, data)
}

// Parse is Load for data that was read already. The name appears in errors. If it ends in .toml, or
// if the first line of data is TOML, data is a cluster.toml, otherwise a paxos.conf.
func Parse(name string, data []byte) (*File, []Warning, error) {
	if len(data) > MaxFileBytes {
		return nil, nil, &Error{File: name,
			Text: fmt.Sprintf("longer than %d bytes: give the path of a cluster file",
				MaxFileBytes)}
	}
	data = textfile.Decode(data)
	if isTOML(name, data) {
		f, err := ParseTOML(name, data)
		return f, nil, err
	}
	return parseConf(name, data)
}

// isTOML looks at the first line that is no comment: a table, or "=" after the first word.
func isTOML(name string, data []byte) bool {
	if strings.EqualFold(filepath.Ext(name), ".toml") {
		return true
	}
	for line := range bytes.Lines(data) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, _, assigned := bytes.Cut(line, []byte("="))
		return line[0] == '[' || assigned && len(bytes.Fields(key)) == 1
	}
	return false
}

// Error is an error in a cluster file.
type Error struct {
	File string
	Line int // 0: the fault has no line
	Text string
}

// Error returns "file:line: text". The text may quote a long value from the file, so the middle of
// a long text is left out.
func (e *Error) Error() string {
	text := e.Text
	if half := 500; len(text) > 2*half {
		text = strings.ToValidUTF8(text[:half], "") + " … " +
			strings.ToValidUTF8(text[len(text)-half:], "")
	}
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.File, text)
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, text)
}

// Warning names a line of a cluster file that has no effect.
type Warning Error

// String returns "file:line: text".
func (w Warning) String() string { return (*Error)(&w).Error() }

// fault returns an error at the line of key, or of its per-group list ("queues" for "queue"). If
// the file has neither, it uses the line of the key's table, or else line 1.
func (f *File) fault(key, format string, args ...any) error {
	e := &Error{File: f.Name, Text: fmt.Sprintf(format, args...)}
	if f.lines != nil {
		table, _, _ := strings.Cut(key, ".")
		e.Line = cmp.Or(f.lines[key], f.lines[key+"s"], f.lines[table], 1)
	}
	return e
}

// NodeError returns an error about node n at the line of its key, such as "queue"; "" is the node
// as a whole. It is also for faults that only show when the node starts: "cluster.toml:17: node 3:
// queue 4: eth1 has 2 queues".
func (f *File) NodeError(n Node, key, format string, args ...any) error {
	path := n.at + "." + key
	return &Error{File: f.Name, Line: cmp.Or(f.lines[path], f.lines[path+"s"], f.lines[n.at]),
		Text: fmt.Sprintf("node %d: ", n.ID) + fmt.Sprintf(format, args...)}
}
