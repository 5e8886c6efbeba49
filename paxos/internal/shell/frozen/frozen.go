// Package frozen makes sure that the frozen state of an application is written exactly once. The
// application releases that state when its write function returns.
package frozen

import (
	"errors"
	"io"
)

// ErrEnded is in the error of work on a state that was cut short because its process ends. Nothing
// is wrong then, and nothing is retried.
var ErrEnded = errors.New("the process ends")

// Write writes a frozen state.
type Write = func(io.Writer) error

// Use passes write, which may be nil, to use. If use does not call it, Use does, with a writer that
// fails.
func Use(write Write, use func(write Write) error) error {
	if write == nil {
		return use(nil)
	}
	called := false
	err := use(func(w io.Writer) error {
		called = true
		return write(w)
	})
	if !called {
		_ = write(failing{})
	}
	return err
}

type failing struct{}

func (failing) Write([]byte) (int, error) { return 0, errors.New("the state is no longer needed") }
