package netlab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
)

// Lab is a handle on a running lab. Its methods may be called from several goroutines.
type Lab struct {
	name   string
	hosts  []Host
	direct bool
	bridge bool

	using  sync.RWMutex // protects tables: read-locked to use them, locked to close them
	tables *tables      // nil without a switch and after Close

	mu        sync.Mutex
	owner     bool // the handle is from Up and was not detached
	closed    bool
	spawner   *spawner
	processes map[*Process]struct{}
	server    *delayServer
	unwatch   func() bool // stops watching Up's context

	releasing, removing sync.Once
	released, removed   error
}

// Open returns a handle on a lab that another process built. The caller must Close it.
func Open(name string) (*Lab, error) {
	s, err := readState(name)
	if err != nil {
		return nil, err
	}
	if s.stale() {
		return nil, fmt.Errorf(
			"lab %s: its owner, process %d, died: remove it with `wirepaxos lab down --name %s`",
			name, s.Owner.PID, name)
	}
	if s.Phase != PhaseUp && s.Phase != PhaseDetached {
		return nil, fmt.Errorf("lab %s: another process is %s it: try again later", name, s.Phase)
	}
	lab := &Lab{name: name, hosts: s.Hosts, direct: s.Direct, bridge: s.Bridge,
		processes: make(map[*Process]struct{})}
	if lab.switched() {
		lab.tables, err = openSwitch(name)
		if err != nil {
			return nil, fmt.Errorf("lab %s: %w", name, err)
		}
	}
	return lab, nil
}

// Name returns the lab's name.
func (l *Lab) Name() string { return l.name }

// Hosts returns the hosts in the order of the spec.
func (l *Lab) Hosts() []Host { return slices.Clone(l.hosts) }

// Host returns a host by its name.
func (l *Lab) Host(name string) (Host, error) {
	slot, err := l.slot(name)
	if err != nil {
		return Host{}, err
	}
	return l.hosts[slot], nil
}

// Direct reports whether the lab is one veth pair without a switch.
func (l *Lab) Direct() bool { return l.direct }

// switched reports whether the lab has the switch of XDP programs.
func (l *Lab) switched() bool { return !l.direct && !l.bridge }

// slot returns a host's index in the switch's tables.
func (l *Lab) slot(host string) (int, error) {
	slot := slices.IndexFunc(l.hosts, func(h Host) bool { return h.Name == host })
	if slot < 0 {
		return 0, fmt.Errorf("lab %s has no host %q", l.name, host)
	}
	return slot, nil
}

// Do runs fn on a thread in a host's namespace. Sockets that fn opens belong to the host;
// goroutines that it starts run outside the namespace.
func (l *Lab) Do(host string, fn func() error) error {
	slot, err := l.slot(host)
	if err != nil {
		return err
	}
	return inNamespace(l.hosts[slot].Namespace, fn)
}

// Output runs a program in a host's namespace and returns its standard output.
func (l *Lab) Output(ctx context.Context, host, name string, args ...string) ([]byte, error) {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout = &out
	err := l.Run(host, cmd)
	return out.Bytes(), err
}

// Detach leaves the lab running without an owner. Delays stop until a process calls Serve: delayed
// frames wait in the ring, and pass without a delay once it is full. The handle stays valid; the
// processes that it started end with Close, or with this process.
func (l *Lab) Detach() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.owner || l.closed {
		return fmt.Errorf("lab %s: only its owner can detach it, and only while it is up", l.name)
	}
	if l.server != nil && l.server.links.Load().shaped != 0 {
		return fmt.Errorf("lab %s: its links need an owner: remove them with SetLinks(nil)", l.name)
	}
	err := update(l.name, func(s *state) error {
		s.Phase, s.Owner, s.Server = PhaseDetached, identity{}, identity{}
		return nil
	})
	if err != nil {
		return err
	}
	l.unwatch()
	l.owner = false
	forget(l.name)
	if l.server != nil {
		err = l.server.stop()
		l.server = nil
	}
	return err
}

func forget(name string) {
	owned.Lock()
	defer owned.Unlock()
	delete(owned.labs, name)
}

// Close ends the processes that were started through the handle. The lab stays, unless the handle
// is its owner's: then Close is Down.
func (l *Lab) Close() error {
	l.mu.Lock()
	owner := l.owner
	l.mu.Unlock()
	if owner {
		return l.Down()
	}
	return l.release()
}

// Down ends the lab's processes and removes the lab. A second call waits for the first and returns
// its error.
func (l *Lab) Down() error {
	l.removing.Do(func() {
		l.mu.Lock()
		owner := l.owner
		l.mu.Unlock()
		err := l.release()
		if owner {
			l.unwatch()
			forget(l.name)
			l.removed = errors.Join(err, removeOwned(l.name))
		} else {
			l.removed = Down(l.name)
			if errors.Is(l.removed, ErrNotFound) {
				l.removed = nil // another process removed it
			}
			l.removed = errors.Join(err, l.removed)
		}
	})
	return l.removed
}

// release ends the processes and the server that this handle started, and closes its tables. A
// second call waits for the first.
func (l *Lab) release() error {
	l.releasing.Do(func() {
		l.mu.Lock()
		l.closed = true
		server, threads := l.server, l.spawner
		l.server, l.spawner = nil, nil
		l.mu.Unlock()
		l.endProcesses()
		if threads != nil {
			threads.close()
		}
		if server != nil {
			l.released = server.stop()
		}
		l.using.Lock()
		defer l.using.Unlock()
		if l.tables != nil {
			l.tables.close()
			l.tables = nil
		}
	})
	return l.released
}
