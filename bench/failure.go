package bench

import "wirepaxos/paxos/control"

// Failure is the error of a run that took place and had a wrong outcome. Any other error means that
// the run did not start.
type Failure = control.Failure

// Failed formats a Failure.
func Failed(format string, args ...any) error { return control.Failed(format, args...) }
