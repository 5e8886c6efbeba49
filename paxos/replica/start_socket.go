package replica

import (
	"errors"
	"sync/atomic"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
)

// startSocket is the control socket of a replica from before its bootstrap on. Until the replica
// runs, it tells operators what the start waits for, and takes their permission. It may be nil.
type startSocket struct {
	reserved *control.Control
	state    atomic.Pointer[string]
}

// openStartSocket opens the socket at path, unless that is "", and connects it with a bootstrap.
func openStartSocket(path string, spec *node.Spec) (s *startSocket, err error) {
	if path == "" {
		return nil, nil
	}
	s = &startSocket{}
	s.says("it reads its settings")
	s.reserved, err = control.Reserve(path, func() error { return errors.New(*s.state.Load()) })
	if err != nil {
		return nil, err
	}
	spec.Permit = s.reserved.Permit()
	spec.Waits = func(text string) { s.says("the replica is " + text) }
	return s, nil
}

func (s *startSocket) says(text string) {
	if s != nil {
		s.state.Store(new("starting: " + text))
	}
}

func (s *startSocket) close() {
	if s != nil {
		_ = s.reserved.Close() // nothing was written to it
	}
}
