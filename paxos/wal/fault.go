package wal

import (
	"errors"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/internal/shell/remedy"
)

// isFull reports whether an operation failed for lack of disk space.
func isFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}

// fault says what failed, where, and what to do. It returns nil for nil.
func fault(step, path string, err error) error {
	if err == nil {
		return nil
	}
	advice := remedy.For(path, err)
	if inner := errors.Unwrap(err); inner != nil { // without the path, which is in the text
		err = inner
	}
	return &fileError{step + " of " + path + ": " + err.Error() + ": " + advice, err}
}

// fileError wraps an error, and replaces its text.
type fileError struct {
	text string
	err  error
}

func (e *fileError) Error() string { return e.text }
func (e *fileError) Unwrap() error { return e.err }
