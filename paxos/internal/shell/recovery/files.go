package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/remedy"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// This file finds the segments and checkpoints of a node, and makes sure that they can be read.

// file is a segment or a checkpoint, in use or set aside.
type file struct {
	disk    opener
	path    string
	role    cluster.Roles // of the log that it is a segment of; 0: it is a checkpoint
	segment int
	size    int64 // as far as it was read

	aside      bool // a start has renamed or copied it
	orphan     bool // because the state record was lost
	unreadable bool // in part, and the operator has accepted that
}

// opener is the part of a statefile.Disk that reads.
type opener interface {
	Open(path string) (io.ReadCloser, error)
}

// lostPrefix begins the name of an orphan.
const lostPrefix = "lost-"

// fileEnding matches what follows the base in such a file's name: see wal/FORMAT.md.
var fileEnding = regexp.MustCompile(`^\.(?:` + storage.CheckpointFile +
	`|(learner\.)?log-(\d{1,9}))(\.damaged(?:-\d+)?)?(\.first|\.latest)?$`)

// filesOf picks the files of a node from the names in its directory.
func filesOf(s *statedir.State, names []string) (files []*file) {
	for _, name := range names {
		plain, orphan := strings.CutPrefix(name, lostPrefix)
		ending, own := strings.CutPrefix(plain, s.Base())
		m := fileEnding.FindStringSubmatch(ending)
		if !own || m == nil || orphan != (m[4] != "") {
			continue
		}
		f := &file{disk: s.Disk(), path: filepath.Join(s.Dir(), name), orphan: orphan,
			aside: orphan || m[3] != ""}
		f.segment, _ = strconv.Atoi(m[2]) // a checkpoint has no number
		if m[1] != "" {
			f.role = cluster.Learner
		} else if m[2] != "" {
			f.role = cluster.Acceptor
		}
		files = append(files, f)
	}
	return files
}

func listDir(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// checkReadable reads a file once. An error is no damage: the next try may find the file intact. So
// it ends the recovery, unless the disk fails and the operator has accepted a loss.
func (g *groupRecovery) checkReadable(f *file) error {
	err := f.copyTo(io.Discard)
	if f.role == 0 && sys.IsBadBlock(err) && f.isRepairable() {
		return nil
	}
	if !g.tolerates(err) {
		return err
	}
	g.printf("%s is left out where it cannot be read: %v", f.path, sys.KernelError(err))
	f.unreadable = true
	return nil
}

// tolerates reports whether the recovery goes on after an error in reading a file.
func (g *groupRecovery) tolerates(err error) bool {
	return g.dirs.Keep != 0 && sys.IsBadBlock(err)
}

func (f *file) copyTo(w io.Writer) error {
	r, err := f.open()
	if err != nil {
		return err
	}
	defer r.Close()
	f.size, err = io.Copy(w, r)
	return err
}

// isRepairable reports whether parity makes up for all bad blocks of a checkpoint.
func (f *file) isRepairable() bool {
	r, err := f.open()
	if err != nil {
		return false
	}
	defer r.Close()
	v, err := wal.VerifyCheckpoint(r, io.Discard)
	if err == nil {
		f.size = v.Size
	}
	return err == nil
}

// copyCheckpoint writes a checkpoint again, without the damage that its parity makes up for.
func (f *file) copyCheckpoint(w io.Writer) error {
	r, err := f.open()
	if err != nil {
		return err
	}
	defer r.Close()
	state, application, err := wal.ReadCheckpoint(r)
	if err != nil {
		return err
	}
	return wal.SaveCheckpoint(w, &state, func(w io.Writer) error {
		_, err := io.Copy(w, application)
		return err
	})
}

// open opens the file. Its errors, and those of reads, are a *readError.
func (f *file) open() (io.ReadCloser, error) {
	r, err := f.disk.Open(f.path)
	if err != nil {
		return nil, &readError{f.path, err}
	}
	return fileReader{r, f.path}, nil
}

type fileReader struct {
	io.ReadCloser
	path string
}

func (r fileReader) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	if err != nil && err != io.EOF {
		err = &readError{r.path, err}
	}
	return n, err
}

// ReadAt reads single blocks, behind one that the disk cannot read.
func (r fileReader) ReadAt(b []byte, at int64) (int, error) {
	blocks := wal.BlockReader(r.ReadCloser)
	if blocks == nil {
		return 0, errors.ErrUnsupported
	}
	return blocks.ReadAt(b, at)
}

// readSegment fills b, with zeros past the file's end and for the blocks of an unreadable one.
func (f *file) readSegment(b []byte) error {
	clear(b)
	r, err := f.disk.Open(f.path)
	if err == nil {
		defer r.Close()
		_, err = io.ReadFull(r, b)
	}
	if err == nil || err == io.EOF || err == io.ErrUnexpectedEOF {
		return nil
	}
	if !f.unreadable || !sys.IsBadBlock(err) {
		return &readError{f.path, err}
	}
	blocks, ok := r.(io.ReaderAt)
	for at := 0; ok && at < len(b); at += wal.BlockSize {
		_, _ = blocks.ReadAt(b[at:at+wal.BlockSize], int64(at)) // each group commit is checked
	}
	return nil
}

// readError says that a file cannot be read now.
type readError struct {
	path string
	err  error
}

func (e *readError) Unwrap() error { return e.err }

func (e *readError) Error() string {
	cause, advice := e.err, remedy.For(e.path, e.err)+", and run this again"
	var withPath *fs.PathError
	if errors.As(cause, &withPath) {
		cause = withPath.Err
	}
	if sys.IsBadBlock(cause) {
		advice += ". If it fails for good, name a learner with --keep to go on without those parts"
	}
	return fmt.Sprintf("%s cannot be read: %v: %s; nothing was changed", e.path, cause, advice)
}
