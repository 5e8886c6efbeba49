package transfer

import (
	"io"
	"os"

	"wirepaxos/paxos/internal/shell/paced"
)

// Scratch is a file without a name: nothing is left of it once it is closed or its process ends.
type Scratch interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// OpenScratch creates a Scratch in dir, or in the temporary directory if dir is "".
func OpenScratch(dir string) (Scratch, error) {
	if dir != "" {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	file, err := os.CreateTemp(dir, "state-*")
	if err != nil {
		return nil, err // not a nil *os.File in a non-nil interface
	}
	if err := os.Remove(file.Name()); err != nil {
		file.Close()
		return nil, err
	}
	return paced.New(file), nil
}
