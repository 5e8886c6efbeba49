package netlab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/internal/eintr"
)

// stateDir holds a file for each lab. It is under /run, since a reboot removes the labs too.
const stateDir = "/run/wirepaxos/lab"

// ErrNotFound is returned for a lab that does not exist.
var ErrNotFound = errors.New("no such lab")

// ErrRunning is returned by Up for a lab that exists.
var ErrRunning = errors.New("runs already")

// Phases of a lab, as the state file and Status have them.
const (
	PhaseBuilding = "building" // Up has begun
	PhaseUp       = "up"       // its owner has it
	PhaseDetached = "detached" // it runs without an owner
	PhaseRemoving = "removing" // Down has begun
	PhaseStale    = "stale"    // its owner died: Down or the next Up cleans it; never in the file
)

// state is the content of a lab's state file.
type state struct {
	Name      string     `json:"name"`
	Phase     string     `json:"phase"`
	Created   time.Time  `json:"created"`
	Owner     identity   `json:"owner"`  // zero when detached
	Server    identity   `json:"server"` // the process that serves delays; zero: none
	Direct    bool       `json:"direct"` // one pair, no switch
	Bridge    bool       `json:"bridge,omitempty"`
	MTU       int        `json:"mtu"`
	Hosts     []Host     `json:"hosts"`
	Processes []recorded `json:"processes"`
	Test      string     `json:"test,omitempty"` // the test binary whose reaper removes the lab
}

// recorded is a process that Start started and that has not ended, as far as is known.
type recorded struct {
	identity
	Host    string `json:"host"`
	Command string `json:"command"`
}

// stale reports whether the lab's owner died without removing it.
func (s *state) stale() bool { return s.Phase != PhaseDetached && !s.Owner.alive() }

// namespaces returns the names of the lab's namespaces, made or still to be made.
func (s *state) namespaces() []string {
	var names []string
	if !s.Direct {
		names = append(names, namespaceOf(s.Name, switchName))
	}
	for _, h := range s.Hosts {
		names = append(names, h.Namespace)
	}
	return names
}

func statePath(lab string) string { return filepath.Join(stateDir, lab+".json") }

// locked runs fn under the lock that protects all state files. It is on the directory, so that no
// lock file stays behind.
func locked(fn func() error) error {
	if err := os.MkdirAll(stateDir, 0o755); err != nil {
		return fmt.Errorf("directory of labs: %w", err)
	}
	dir, err := os.Open(stateDir)
	if err != nil {
		return fmt.Errorf("directory of labs: %w", err)
	}
	defer func() { _ = dir.Close() }() // unlocks
	err = eintr.Retry(func() error { return unix.Flock(int(dir.Fd()), unix.LOCK_EX) })
	if err != nil {
		return fmt.Errorf("lock %s: %w", stateDir, err)
	}
	return fn()
}

// readState reads a lab's file, or returns ErrNotFound.
func readState(lab string) (*state, error) {
	raw, err := os.ReadFile(statePath(lab))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("lab %s: %w", lab, ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", lab, err)
	}
	s := new(state)
	if err := json.Unmarshal(raw, s); err != nil {
		return nil, fmt.Errorf("lab %s: %s is damaged: %w: remove it, and the namespaces wp-%s-*",
			lab, statePath(lab), err, lab)
	}
	return s, nil
}

// write replaces the lab's file. The caller holds the lock.
func (s *state) write() error {
	raw, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("lab %s: state: %w", s.Name, err)
	}
	if err := atomicfile.Write(statePath(s.Name), 0o644, 0, append(raw, '\n')); err != nil {
		return fmt.Errorf("lab %s: write its state: %w", s.Name, err)
	}
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// update changes a lab's file, or returns ErrNotFound.
func update(lab string, change func(*state) error) error {
	return locked(func() error {
		s, err := readState(lab)
		if err != nil {
			return err
		}
		if err := change(s); err != nil {
			return err
		}
		return s.write()
	})
}

// claim makes the caller the owner of a new lab. It removes a stale lab of that name first.
func claim(s *state) error {
	for {
		var old *state
		err := locked(func() (err error) {
			old, err = readState(s.Name)
			if err == nil {
				return old.seize()
			}
			if !errors.Is(err, ErrNotFound) {
				return err
			}
			for _, name := range s.namespaces() {
				if _, err := os.Lstat(namespacePath(name)); err == nil {
					return fmt.Errorf(
						"lab %s: namespace %s exists, of no lab: remove it with `ip netns del %s`",
						s.Name, name, name)
				}
			}
			return s.write()
		})
		if err != nil || old == nil {
			return err
		}
		if err := old.clean(); err != nil {
			return fmt.Errorf("remove the old lab, whose owner died: %w", err)
		}
	}
}

// seize takes over a stale lab, so that only one process removes it. The caller holds the lock.
func (s *state) seize() error {
	switch {
	case s.Phase == PhaseDetached:
		return fmt.Errorf("lab %s: %w: remove it with `wirepaxos lab down --name %s`", s.Name,
			ErrRunning, s.Name)
	case !s.stale():
		return fmt.Errorf("lab %s: %w, in process %d: end that, or use another name", s.Name,
			ErrRunning, s.Owner.PID)
	}
	s.Owner, s.Phase = self(), PhaseRemoving
	return s.write()
}

// Status describes a lab of any process.
type Status struct {
	Name      string
	Phase     string // one of the Phase constants
	Created   time.Time
	Owner     int  // process; 0 when detached
	Server    int  // process that serves delays; 0: none
	Direct    bool // one veth pair, no switch
	MTU       int
	Hosts     []Host
	Processes []ProcessStatus // those that still run
}

// ProcessStatus is a process that was started in a lab.
type ProcessStatus struct {
	PID     int
	Host    string
	Command string
}

// String formats the status: a line for the lab, and one for each host and process.
func (s *Status) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "lab %s: %s since %s, %d hosts\n", s.Name, s.Phase,
		s.Created.Format(time.DateTime), len(s.Hosts))
	for _, h := range s.Hosts {
		fmt.Fprintf(&b, "  host %-4s  namespace %s  %v  %v  %d queue(s)\n", h.Name, h.Namespace,
			h.MAC, h.IP, h.Queues)
	}
	for _, p := range s.Processes {
		fmt.Fprintf(&b, "  process %d on %s: %s\n", p.PID, p.Host, p.Command)
	}
	return b.String()
}

func (s *state) status() Status {
	status := Status{
		Name: s.Name, Phase: s.Phase, Created: s.Created, Owner: s.Owner.PID, Direct: s.Direct,
		MTU: s.MTU, Hosts: s.Hosts,
	}
	if s.stale() {
		status.Phase = PhaseStale
	}
	if s.Server.alive() {
		status.Server = s.Server.PID
	}
	for _, p := range s.Processes {
		if p.alive() {
			status.Processes = append(status.Processes, ProcessStatus{PID: p.PID, Host: p.Host,
				Command: p.Command})
		}
	}
	return status
}

// List returns every lab on this machine, by name. The error is about state files that cannot be
// read; the other labs are returned with it.
func List() ([]Status, error) {
	entries, err := os.ReadDir(stateDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("directory of labs: %w", err)
	}
	var labs []Status
	var faults []error
	for _, entry := range entries {
		name, isState := strings.CutSuffix(entry.Name(), ".json")
		if !isState {
			continue
		}
		s, err := readState(name)
		if errors.Is(err, ErrNotFound) {
			continue // removed meanwhile
		}
		if err != nil {
			faults = append(faults, err)
			continue
		}
		labs = append(labs, s.status())
	}
	return labs, errors.Join(faults...)
}
