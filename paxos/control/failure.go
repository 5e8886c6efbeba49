package control

import "fmt"

// Failure is the error of an operation that ran and had a bad outcome. Any other error means that
// the operation did not run.
type Failure struct{ error }

// Unwrap returns the error without its kind.
func (f Failure) Unwrap() error { return f.error }

// Failed formats a Failure.
func Failed(format string, args ...any) error { return Failure{fmt.Errorf(format, args...)} }
