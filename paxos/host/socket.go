package host

import (
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"

	"wirepaxos/paxos/control"
)

// Socket is the control socket of a process from its start to its end. Until Host.Listen answers on
// Path, it tells operators what the start waits for, and takes their permission to bootstrap.
type Socket struct {
	Path string // "": the process has none

	reserved *control.Control
	state    atomic.Pointer[string]
}

// Reserve opens a socket at path. If that is "", the Socket only keeps the state of the start.
func Reserve(path string) (s *Socket, err error) {
	s = &Socket{Path: path}
	s.Waits("it reads its settings")
	if path == "" {
		return s, nil
	}
	s.reserved, err = control.Reserve(path, s.starting)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Waits sets what the process is doing, or waits for.
func (s *Socket) Waits(text string) { s.state.Store(new("starting: " + text)) }

// waitsAs returns Waits for a node that waits for its cluster. The texts begin with "waiting". They
// get the node's id in its list of peers, for WaitingID.
func (s *Socket) waitsAs(id uint16) func(text string) {
	return func(text string) { s.Waits(fmt.Sprintf("node %d is %s", id, text)) }
}

var waitingNode = regexp.MustCompile(`starting: node (\d+) is waiting`)

// WaitingID returns the id in the error of a node that waits for its cluster, or "".
func WaitingID(text string) string {
	m := waitingNode.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return m[1]
}

// permit returns the receiver of "admin bootstrap", or nil if there is no socket.
func (s *Socket) permit() *control.Permit {
	if s.reserved == nil {
		return nil
	}
	return s.reserved.Permit()
}

// Reads says that the process has its cluster, and opens its state.
func (s *Socket) Reads(stateDir string) { s.Waits("it reads its state directory " + stateDir) }

// Runs says that the start is over. If the process no longer listens from then on, it is stopping.
func (s *Socket) Runs() { s.state.Store(new("stopping")) }

func (s *Socket) starting() error { return errors.New(*s.state.Load()) }

// Status is the status of a process that does not run yet, for watch.Service.Attach.
func (s *Socket) Status() ([]*control.Status, error) { return nil, s.starting() }

// Close removes the socket. s may be nil.
func (s *Socket) Close() {
	if s != nil && s.reserved != nil {
		_ = s.reserved.Close() // nothing was written to it
	}
}
