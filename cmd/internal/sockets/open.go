package sockets

import (
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"wirepaxos/paxos/control"
)

// AddFlag adds --control.
func AddFlag(c *cobra.Command) {
	c.Flags().String("control", "", `Unix socket for the commands "admin" and "top", `+
		"or "+None+" (default: in /tmp/"+userPrefix+"UID, or in $"+Variable+")")
}

// Socket is the control socket of a node from its start to its end. Until the node listens on Path,
// all requests get the error of Starting.
type Socket struct {
	Path string // "": the node has none

	reserved *control.Control
	state    atomic.Pointer[string]
}

// Open opens the socket that a command's --control names. Without that flag, and if byDefault is
// set, it opens the default one, or warns that it cannot.
func Open(c *cobra.Command, byDefault bool) (s *Socket, err error) {
	s = &Socket{}
	s.Waits("it reads its settings")
	flag := c.Flags().Lookup("control")
	switch path := flag.Value.String(); {
	case path != "" && path != None:
		return s, s.reserve(path)
	case flag.Changed || !byDefault || os.Getenv(Variable) == None:
		return s, nil
	}
	var reasons []string
	for _, dir := range ownDirs() {
		err = s.reserveIn(dir, c)
		if err == nil {
			return s, nil
		}
		reasons = append(reasons, err.Error())
	}
	slog.Warn(fmt.Sprintf("this node has no control socket, so `%s admin` cannot reach it: %s: "+
		"name one with --control", c.Root().Name(), strings.Join(reasons, "; ")))
	return s, nil
}

func (s *Socket) reserve(path string) (err error) {
	s.reserved, err = control.Reserve(path, s.Starting)
	if err == nil {
		s.Path = path
	}
	return err
}

// maxPath is the length limit of a socket's path. The kernel's field also holds a final zero.
const maxPath = len(unix.RawSockaddrUnix{}.Path) - 1

// reserveIn opens the default socket in a directory.
func (s *Socket) reserveIn(dir string, c *cobra.Command) error {
	if len(filepath.Join(dir, name(c, 0))) > maxPath {
		return fmt.Errorf("%s is too long for a socket's path, which has at most %d bytes", dir,
			maxPath)
	}
	if err := makeDir(dir); err != nil {
		return err
	}
	unlock, held := lock(dir, 200)
	defer unlock()
	if held {
		removeStale(dir)
	}
	for try := 0; ; try++ { // nodes in containers may share the directory and all flags
		path := filepath.Join(dir, name(c, try))
		if _, err := os.Lstat(path); err != nil {
			return s.reserve(path)
		}
	}
}

var firstID = regexp.MustCompile(`^[1-9]\d*`)

// name returns the name of a node's default socket. It is the same after a restart, so that "top"
// and the labels of metrics follow the node.
func name(c *cobra.Command, try int) string {
	flag := func(name string) string {
		if f := c.Flags().Lookup(name); f != nil {
			return f.Value.String()
		}
		return ""
	}
	state, _ := filepath.Abs(flag("state-dir")) // at worst the name is taken, and another is tried
	hash := fnv.New32a()
	fmt.Fprintln(hash, state, flag("id"), flag("group"), try)
	prefix := strings.TrimSuffix(c.Root().Name()+"-"+firstID.FindString(flag("id")), "-")
	return fmt.Sprintf("%s-%06x.sock", prefix, hash.Sum32()>>8)
}

// Waits sets what the node is doing, or waits for.
func (s *Socket) Waits(text string) { s.state.Store(new("starting: " + text)) }

// WaitsAs returns Waits for a node that waits for its cluster. The texts begin with "waiting". They
// get the node's id in its list of peers, for WaitingID: the path has one only with --id.
func (s *Socket) WaitsAs(id uint16) func(text string) {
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

// Permit returns the receiver of "admin bootstrap", or nil if the node has no socket.
func (s *Socket) Permit() *control.Permit {
	if s.reserved == nil {
		return nil
	}
	return s.reserved.Permit()
}

// Reads says that the node has its cluster, and opens its state.
func (s *Socket) Reads(stateDir string) { s.Waits("it reads its state directory " + stateDir) }

// Runs says that the start is over. If the node no longer listens from then on, it is stopping.
func (s *Socket) Runs() { s.state.Store(new("stopping")) }

// Starting returns the error of a node that does not run yet.
func (s *Socket) Starting() error { return errors.New(*s.state.Load()) }

// Status is the status of a node that does not run yet, for watch.Service.Attach.
func (s *Socket) Status() ([]*control.Status, error) { return nil, s.Starting() }

// Close removes the socket.
func (s *Socket) Close() {
	if s.reserved != nil {
		_ = s.reserved.Close() // the process ends
	}
}
