package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// brake injects hangs into a process's WAL disk.
type brake struct{ hangs atomic.Bool }

// Answers to "disk".
const (
	diskHangs = "hangs"
	diskWorks = "works"
)

func (b *brake) answer(words []string) (any, error) {
	word := strings.Join(words, " ")
	if word != diskHangs && word != diskWorks {
		return nil, fmt.Errorf("disk %s: want %s or %s", word, diskHangs, diskWorks)
	}
	b.hangs.Store(word == diskHangs)
	return true, nil
}

// wait blocks while the disk hangs, in a system call as a real disk does: on tmpfs the caller is
// the loop, which must not park.
func (b *brake) wait() {
	for b.hangs.Load() {
		_ = unix.Nanosleep(&unix.Timespec{Nsec: 1e6}, nil)
	}
}

// braked is a wal.Store that blocks while the brake is on. It embeds the concrete type, so that the
// log still finds its optional methods, and fills new segments in steps.
type braked struct {
	*wal.Files
	brake     *brake
	writeTime time.Duration // as in Config
}

func (s braked) Create(segment int) error {
	s.brake.wait()
	return s.Files.Create(segment)
}

func (s braked) Write(segment int, offset int64, b []byte) error {
	s.brake.wait()
	if s.writeTime == 0 {
		return s.Files.Write(segment, offset, b)
	}
	// The real disk stays out of it: all replicas share that one, and it may have a single queue.
	end := time.Now().Add(s.writeTime)
	file, err := os.OpenFile(s.Path(segment), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(b, offset)
	err = errors.Join(err, file.Close())
	// The thread blocks as in a write. Go's timers and the default timer slack are too coarse.
	for time.Now().Before(end) {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(time.Until(end)))), nil)
	}
	return err
}

// hangDisk stalls one disk for the window, rotating through acceptors and learners. It returns nil
// if the load ends first.
func (c *Cluster) hangDisk(ctx context.Context, window int64) (*bench.Failover, error) {
	phase, err := c.begun(ctx)
	if err != nil {
		return nil, err
	}
	e := bench.Failover{How: bench.DiskHung, Role: bench.RoleAcceptor}
	nodes := c.File.FirstAcceptors()
	if learners := c.File.Learners(); c.disks%2 == 1 && len(learners) > 1 {
		e.Role, nodes = bench.RoleLearner, learners
	}
	e.Node = nodes[c.disks/2%len(nodes)].ID
	c.disks++
	p := c.Processes[slices.IndexFunc(c.Processes,
		func(p *Process) bool { return slices.Contains(p.Nodes, e.Node) })]
	at := dataplane.Now()
	if _, err := ask[bool](p, "disk "+diskHangs); err != nil {
		return nil, err
	}
	stalls, err := c.outage(ctx, at, window)
	if err != nil {
		return nil, fmt.Errorf("while the disk of %s hung: %w", e.Who(), err)
	}
	if _, err := ask[bool](p, "disk "+diskWorks); err != nil || stalls == nil {
		return nil, err
	}
	e.AtS, e.HungMs = float64(at-phase.Began)/1e9, float64(dataplane.Now()-at)/1e6
	e.StallMs = stalls.Longest(at, window).Ms()
	c.failovers = append(c.failovers, e)
	return &e, nil
}

func keepsDisks(c *Config, every time.Duration) string {
	switch {
	case c.Storage != cluster.StorageWAL:
		return "with --storage memory: there is no disk to wait for: use --storage wal"
	case c.Acceptors < 3:
		return fmt.Sprintf("with --acceptors %d: the others are no majority: use --acceptors 3",
			c.Acceptors)
	}
	return keepsAcceptor(c, every)
}
