package scenario

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/ports"
)

// storeServers is a store as a system, with the steps to measure between one start and stop.
type storeServers struct {
	*Options
	*storeSystem
	steps   []storeStep
	program string

	dir       string
	children  []*rig.Child
	addresses []string // the first is loaded
	port      int      // of the first
	release   func()   // the ports; nil: none are reserved

	empty, full float64 // bytes of the largest replica before and after manyKeys
}

func (s *storeServers) stop() error {
	rig.End(s.children...)
	if s.release != nil {
		s.release()
	}
	dir := s.dir
	*s = storeServers{Options: s.Options, storeSystem: s.storeSystem, steps: s.steps,
		program: s.program}
	return os.RemoveAll(dir)
}

// launch starts a process of the store.
func (s *storeServers) launch(name string, args ...string) error {
	c := &rig.Child{Name: name}
	cmd := exec.Command(s.program, args...)
	// Do not inherit the user's PAXOSKV_* variables, which would set flags.
	cmd.Env = slices.DeleteFunc(os.Environ(),
		func(v string) bool { return strings.HasPrefix(v, "PAXOSKV_") })
	cmd.Env = append(cmd.Env, "WIREPAXOS_RUN_DIR=none") // `admin` is for the user's own nodes
	if err := c.Start(cmd, nil, ""); err != nil {
		return err
	}
	s.children = append(s.children, c)
	return nil
}

// storeBound is how long a store may take to start, or to recover from a crash.
const storeBound = time.Minute

// await calls try until it succeeds.
func (s *storeServers) await(ctx context.Context, what string, try func() error) error {
	var err error
	for begun := time.Now(); time.Since(begun) < storeBound; time.Sleep(time.Millisecond) {
		if err = try(); err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, c := range s.children {
			if c.Ended() {
				return fmt.Errorf("%s ended: %s", c.Name, c.Said())
			}
		}
	}
	return fmt.Errorf("%s took longer than %v: %w", what, storeBound, err)
}

// set sets a key at an address, over a new connection.
func (s *storeServers) set(address string) error {
	_, err := askStore(address, "set", "ready", "yes")
	return err
}

// usage returns the processor time of all servers in seconds, and the memory of the largest in
// bytes.
func (s *storeServers) usage() (cpuS, resident float64, err error) {
	for _, address := range s.addresses {
		text, err := askStore(address, "info", "cpu", "memory")
		if err != nil {
			return 0, 0, err
		}
		for line := range strings.Lines(text) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
			figure, _ := strconv.ParseFloat(value, 64)
			switch name {
			case "used_cpu_sys", "used_cpu_user":
				cpuS += figure
			case "used_memory_rss":
				resident = max(resident, figure)
			}
		}
	}
	return cpuS, resident, nil
}

func (s *storeServers) start(ctx context.Context, _ *trial) (err error) {
	s.port, s.release, err = ports.Reserve()
	if err != nil {
		return err
	}
	disk := "/dev/shm"
	if s.durable() {
		disk = s.disk()
	}
	s.dir, err = os.MkdirTemp(disk, "wirepaxos-store-")
	if err != nil {
		return err
	}
	for i := range ports.InRow {
		s.addresses = append(s.addresses, fmt.Sprintf("127.0.0.1:%d", s.port+i))
	}
	switch {
	case s.system == "Redis":
		s.addresses = s.addresses[:1+2*s.copies] // a majority has each write
		err = s.startRedis(ctx)
	case s.storeSystem == ownAlone:
		err = s.startAlone(ctx)
	default:
		err = s.startPaxoskv(ctx)
	}
	// Loads read and overwrite these keys, and idle replicas have them.
	needsKeys := func(s storeStep) bool { return s.load != nil || s.row == "idle" }
	if err == nil && slices.ContainsFunc(s.steps, needsKeys) {
		err = s.each(ctx, &storeFill, storeKeys)
	}
	if err == nil && s.steps[0].row == "expiring" { // that row has turns of its own
		err = s.each(ctx, &storeFillExpiring, storeKeys)
	}
	return err
}

func (s *storeServers) startPaxoskv(ctx context.Context) error {
	args := []string{"local", "--port", strconv.Itoa(s.port), "--state-dir",
		filepath.Join(s.dir, "state"), "--json", s.list()}
	if !s.durable() {
		args = append(args, "--memory")
	}
	err := s.launch("paxoskv local", args...)
	for _, address := range s.addresses {
		if err == nil {
			err = s.await(ctx, "the start of paxoskv", func() error { return s.set(address) })
		}
	}
	return err
}

// startAlone starts a store of one replica, whose node takes the second port.
func (s *storeServers) startAlone(ctx context.Context) error {
	err := s.launch("paxoskv serve", "serve", "--peers", "1="+s.addresses[1], "--id", "1",
		"--bootstrap", "--listen", s.addresses[0], "--state-dir", filepath.Join(s.dir, "state"),
		"--storage", "memory", "--control", "none")
	s.addresses = s.addresses[:1]
	if err != nil {
		return err
	}
	return s.await(ctx, "the start of paxoskv", func() error {
		_, err := askStore(s.addresses[0], "xlen", "none") // it fails until the level has risen
		return err
	})
}

// startRedis starts a Redis server, and a replica of it at each further address.
func (s *storeServers) startRedis(ctx context.Context) error {
	for i := range s.addresses {
		dir := filepath.Join(s.dir, strconv.Itoa(i))
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		args := []string{"--port", strconv.Itoa(s.port + i), "--bind", "127.0.0.1", "--dir", dir,
			"--save", "", "--repl-diskless-sync-delay", "0"}
		if s.durable() {
			args = append(args, "--appendonly", "yes", "--appendfsync", "always")
		}
		if i > 0 {
			args = append(args, "--replicaof", "127.0.0.1 "+strconv.Itoa(s.port))
		}
		if err := s.launch("redis-server", args...); err != nil {
			return err
		}
	}
	return s.await(ctx, "the start of Redis", func() error {
		return cmp.Or(s.copied(len(s.addresses)-1), s.logsAreOpen())
	})
}

// logsAreOpen returns an error until every Redis server has finished its initial AOF rewrite.
func (s *storeServers) logsAreOpen() error {
	for _, address := range s.addresses {
		text, err := askStore(address, "info", "persistence")
		if err != nil {
			return err
		}
		if strings.Contains(text, "aof_rewrite_in_progress:1") ||
			strings.Contains(text, "aof_rewrite_scheduled:1") {
			return fmt.Errorf("%s rewrites its log", address)
		}
	}
	return nil
}

// copied returns an error unless the given number of Redis replicas acknowledge a write.
func (s *storeServers) copied(copies int) error {
	c, err := dialStore(s.addresses[0])
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.do("set", "ready", "yes"); err != nil {
		return err
	}
	have, err := c.do("wait", strconv.Itoa(copies), "100")
	if err == nil && have != strconv.Itoa(copies) {
		err = fmt.Errorf("%s of %d replicas follow", have, copies)
	}
	return err
}

// list returns the file that says which replicas of paxoskv run.
func (s *storeServers) list() string { return filepath.Join(s.dir, "replicas.json") }

// pid returns the latest PID of the replica with index at.
func (s *storeServers) pid(at int) (int, error) {
	text, err := os.ReadFile(s.list())
	if err != nil {
		return 0, err
	}
	var list struct{ Replicas []struct{ PID int } }
	if err := json.Unmarshal(text, &list); err != nil {
		return 0, err
	}
	if at >= len(list.Replicas) || list.Replicas[at].PID <= 0 {
		return 0, fmt.Errorf("%s has no process for replica %d", s.list(), at+1)
	}
	return list.Replicas[at].PID, nil
}

func kill(at, pid int) error {
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return fmt.Errorf("kill replica %d: %w", at+1, err)
	}
	return nil
}

// checkpointTime returns when the replica with index at wrote its checkpoint; zero: it has none.
func (s *storeServers) checkpointTime(at int) (written time.Time) {
	files, _ := os.ReadDir(s.stateDir(at))
	for _, f := range files {
		if info, err := f.Info(); err == nil && filepath.Ext(f.Name()) == ".checkpoint" {
			written = info.ModTime()
		}
	}
	return written
}

// leader returns the index of the replica that leads.
func (s *storeServers) leader(ctx context.Context) (at int, err error) {
	err = s.await(ctx, "a leader", func() error {
		for i, address := range s.addresses {
			text, err := askStore(address, "info", "replication")
			if err != nil {
				return err
			}
			at = i
			if strings.Contains(text, "paxoskv_leads:yes") {
				return nil
			}
		}
		return errors.New("no replica says that it leads")
	})
	return at, err
}

// killLeader kills the replica that leads with -9. It returns how long it takes until another one
// has answered a SET, and waits until the replica is back.
func (s *storeServers) killLeader(ctx context.Context) (time.Duration, error) {
	at, err := s.leader(ctx)
	if err != nil {
		return 0, err
	}
	pid, err := s.pid(at)
	if err != nil {
		return 0, err
	}
	other := s.addresses[(at+1)%len(s.addresses)]
	if err := s.set(other); err != nil {
		return 0, err
	}
	killed := time.Now()
	if err := kill(at, pid); err != nil {
		return 0, err
	}
	if err := s.await(ctx, "the next SET", func() error { return s.set(other) }); err != nil {
		return 0, err
	}
	took := time.Since(killed)
	return took, s.await(ctx, "the return of a replica", func() error {
		return s.set(s.addresses[at])
	})
}
