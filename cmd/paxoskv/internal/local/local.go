// Package local, which only serves the programs, runs three paxoskv replicas as processes on this
// machine. It restarts those that crash or fail to start.
package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/internal/sys"
)

// Replicas is how many replicas there are.
const Replicas = 3

// Config describes the replicas.
type Config struct {
	Program      string // paxoskv
	Port         int    // for clients, of the first replica; the others have the next ones
	SentinelPort int    // likewise; 0: 10,000 higher, or any that is free
	Host         string // that clients' ports are bound to; "": 127.0.0.1
	Announce     string // host that Sentinels advertise; "": Host, or this machine's address
	PasswordFile string // "": clients need none, and Host must be the loopback
	StateDir     string
	Forget       bool      // delete the data on exit
	JSON         string    // file that tells which replicas run; "": none
	Out          io.Writer // receives the replicas' output
}

// local supervises the running replicas.
type local struct {
	Config
	file  string     // of the cluster
	held  []*os.File // see lock and claimRings
	key   string     // path of their key; "": they have none
	rings bool       // the replicas talk through shared memory

	mu       sync.Mutex
	replicas [Replicas]Replica
	ready    bool // readiness has been reported
	outdated bool // the JSON file needs rewriting
}

// Run is Serve for callers that want the process ids alone.
func Run(ctx context.Context, c Config, ready func(pids []int)) error {
	return Serve(ctx, c, func(serving []Replica) {
		pids := make([]int, Replicas) // 0: that replica cannot start
		for _, r := range serving {
			pids[r.ID-1] = r.PID
		}
		ready(pids)
	})
}

// Serve runs the replicas until ctx ends. It calls ready once those that can run take commands.
func Serve(ctx context.Context, c Config, ready func(serving []Replica)) error {
	if limit := math.MaxUint16 - toLogPort - Replicas; c.Port < 1 || c.Port > limit {
		return fmt.Errorf("--port %d: choose one from 1 to %d", c.Port, limit)
	}
	if limit := math.MaxUint16 + 1 - Replicas; c.SentinelPort < 0 || c.SentinelPort > limit {
		return fmt.Errorf("--sentinel-port %d: choose one from 1 to %d", c.SentinelPort, limit)
	}
	err := c.chooseHosts()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.StateDir, 0o700); err != nil {
		return fmt.Errorf("--state-dir: %w", err)
	}
	// Another user could create the directory in /dev/shm first, and then read the data.
	var st unix.Stat_t
	if err := unix.Lstat(c.StateDir, &st); err == nil && c.Forget && int(st.Uid) != os.Getuid() {
		return fmt.Errorf("--memory: %s belongs to another user: choose another --port", c.StateDir)
	}
	held, err := lock(c.StateDir)
	if err != nil {
		return err
	}
	defer held.Close()
	if c.Forget {
		if !sys.Volatile(c.StateDir) {
			return fmt.Errorf("--memory: %s is not in memory: leave out --state-dir, or name a directory "+
				"in /dev/shm", c.StateDir)
		}
		defer c.forget()
	}
	path, id, err := c.clusterFile()
	if err != nil {
		return err
	}
	mark, err := markSupervisor(path)
	if err != nil {
		return err
	}
	defer mark.Close()
	l := &local{Config: c, file: path, held: []*os.File{held}}
	if rings := claimRings(id); rings != nil {
		defer releaseRings(id, rings)
		defer keepClaim(rings.Name())()
		l.held, l.rings = append(l.held, rings), true
	}
	if c.PasswordFile != "" && !l.rings { // other users could reach the replicas' UDP ports
		l.key, err = c.keyFile()
		if err != nil {
			return err
		}
	}
	return l.run(ctx, ready)
}

func (l *local) run(ctx context.Context, ready func(serving []Replica)) error {
	if err := l.placeReplicas(); err != nil {
		return err
	}
	if l.JSON != "" {
		if err := os.WriteFile(l.JSON+atomicfile.Suffix, nil, 0o644); err != nil {
			return fmt.Errorf("--json: %w", err)
		}
		remove := func() { _, _ = os.Remove(l.JSON), os.Remove(l.JSON+atomicfile.Suffix) }
		remove() // what a killed run has left
		defer remove()
	}
	fmt.Fprintf(l.Out, "paxoskv: three replicas start, on ports %d to %d\n", l.Port,
		l.Port+Replicas-1)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	for i := range l.replicas {
		running.Go(func() { fail(l.keep(ctx, i)) })
	}
	running.Go(func() { l.retryJSONFile(ctx) })
	if serving := l.awaitReady(ctx); serving != nil {
		ready(serving)
	}
	running.Wait()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}
