package move

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"

	"wirepaxos/internal/sys"
)

// spool returns a temporary file with the output of write. The file has no name in its directory,
// so it is gone however the process ends.
func spool(name string, write func(io.Writer) error) (file, error) {
	failed := func(err error) error {
		return fmt.Errorf("cannot keep a copy of %s in %s: %w: name another directory in TMPDIR",
			name, os.TempDir(), errors.Unwrap(err))
	}
	f, err := os.CreateTemp("", "paxoskv-import-")
	if err != nil {
		return file{}, failed(err)
	}
	_ = os.Remove(f.Name())
	out := bufio.NewWriterSize(f, batchBytes)
	err = write(struct{ io.Writer }{out}) // hide ReadFrom, so that out records only write errors
	if unwritten := out.Flush(); unwritten != nil {
		err = failed(unwritten)
	}
	if err != nil {
		f.Close()
		return file{}, err
	}
	size, err := f.Seek(0, io.SeekCurrent)
	return file{f, name, size}, err
}

// spoolPipe replaces a pipe by a file with all of its data.
func (f *file) spoolPipe(ctx context.Context) error {
	pipe := f.File
	defer pipe.Close()
	if sys.IsTerminal(pipe) {
		return fmt.Errorf("%s is a terminal: pipe a file into the command, or name one", f.name)
	}
	r, w := io.Pipe() // nothing interrupts a read of standard input
	defer r.Close()
	defer context.AfterFunc(ctx, func() { r.Close() })()
	go func() {
		_, err := io.Copy(w, pipe)
		w.CloseWithError(err)
	}()
	spooled, err := spool(f.name, func(out io.Writer) error {
		_, err := io.Copy(out, r)
		return err
	})
	*f = spooled
	return err
}

// maxWindow is the window of `zstd --long=31`, the largest that the program writes.
const maxWindow = 1 << 31

// content returns the file's data from the start, decompressed if its first bytes call for that.
func (f file) content() (io.Reader, error) {
	var first [4]byte
	_, _ = f.ReadAt(first[:], 0) // the next read shows an error
	magic, all := string(first[:]), io.NewSectionReader(f, 0, f.size)
	switch {
	case strings.HasPrefix(magic, "\x1f\x8b"):
		r, err := gzip.NewReader(all)
		return decompressor{r}, err
	case magic == "\x28\xb5\x2f\xfd", magic[1:] == "\x2a\x4d\x18": // or a skippable frame, of pzstd
		// Without concurrency the reader has no goroutine, and needs no Close.
		r, err := zstd.NewReader(all, zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderMaxWindow(maxWindow))
		return decompressor{r}, err
	}
	return all, nil
}

// decompressor hides io.ErrUnexpectedEOF, or --skip would tolerate a truncated archive as it does a
// truncated command.
type decompressor struct{ io.Reader }

func (d decompressor) Read(b []byte) (int, error) {
	n, err := d.Reader.Read(b)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("cannot decompress it: %v", err)
	}
	return n, err
}
