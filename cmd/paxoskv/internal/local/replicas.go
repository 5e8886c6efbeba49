package local

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos/child"
)

// Replica is an entry of the JSON file.
type Replica struct {
	ID       int    `json:"id"`
	Addr     string `json:"addr"`
	Sentinel string `json:"sentinel"`      // address of the port on which it is only a Sentinel
	PID      int    `json:"pid,omitempty"` // of its latest process
	Running  bool   `json:"running"`       // that process has not ended

	refusal error // its last startup error, or nil
}

// placeReplicas chooses the addresses. If a default Sentinel port is taken, any free port is used,
// so that users who need no Sentinel are not blocked.
func (l *local) placeReplicas() error {
	for i := range l.replicas {
		r := &l.replicas[i]
		*r = Replica{ID: i + 1, Addr: l.address(l.Port + i),
			Sentinel: l.address(cmp.Or(l.SentinelPort, l.Port+toLogPort) + i)}
		if l.SentinelPort != 0 {
			continue
		}
		free, err := net.Listen("tcp", l.bound(r.Sentinel))
		if err != nil {
			free, err = net.Listen("tcp", net.JoinHostPort(l.Host, "0"))
			if err != nil {
				return fmt.Errorf("a port for a Sentinel: %w", err)
			}
		}
		defer free.Close()
		r.Sentinel = l.address(free.Addr().(*net.TCPAddr).Port)
	}
	return nil
}

const (
	maxBackoff = 5 * time.Second
	// A replica that ran this long had started successfully.
	healthyAfter = 10 * time.Second
)

// keep restarts a replica until ctx ends. An error means that all replicas must stop.
func (l *local) keep(ctx context.Context, i int) error {
	for pause := time.Duration(0); ; pause = min(2*pause+100*time.Millisecond, maxBackoff) {
		if wait.Sleep(ctx, pause) != nil {
			return nil
		}
		began := time.Now()
		refusal := l.runOnce(ctx, i)
		if ctx.Err() != nil {
			return nil
		}
		if err := l.ended(i, refusal); err != nil {
			return err
		}
		if time.Since(began) > healthyAfter {
			pause = 0
		}
	}
}

// refused is the exit status of a replica that cannot run.
const refused = 1

// runOnce runs a replica until it ends, or ctx does. An error says why it cannot run.
func (l *local) runOnce(ctx context.Context, i int) error {
	r, said := l.list()[i], &output{to: l.Out}
	// Clients find the read-only port through the Sentinels, so any will do.
	cmd := exec.Command(l.Program, "serve", "--config", l.file, "--id", strconv.Itoa(r.ID),
		"--listen", l.bound(r.Addr), "--sentinel-listen", l.bound(r.Sentinel),
		"--read-only-listen", net.JoinHostPort(l.Host, "0"), "--state-dir", l.directory(i),
		"--replicas-here", strconv.Itoa(Replicas))
	if l.Announce != l.Host {
		cmd.Args = append(cmd.Args, "--announce", r.Addr)
	}
	if l.PasswordFile != "" {
		cmd.Args = append(cmd.Args, "--password-file", l.PasswordFile)
	}
	if l.key != "" {
		cmd.Args = append(cmd.Args, "--key", l.key)
	}
	if l.rings {
		cmd.Args = append(cmd.Args, "--shared-memory")
	}
	cmd.ExtraFiles = l.held
	defer time.AfterFunc(time.Second, said.pass).Stop()
	var process child.Process
	if err := process.Begin(fmt.Sprint("replica ", r.ID), said, cmd, nil); err != nil {
		return err
	}
	l.mu.Lock()
	l.replicas[i].PID, l.replicas[i].Running = cmd.Process.Pid, true
	l.note()
	l.mu.Unlock()
	select {
	case <-process.Done():
	case <-ctx.Done():
		child.End(&process)
		return nil
	}
	if cmd.ProcessState.ExitCode() == refused {
		lines := strings.Split(process.Said(), "\n")
		return errors.New(strings.TrimPrefix(lines[len(lines)-1], "paxoskv: "))
	}
	said.pass()
	return nil
}

// ended records that a replica exited. The others continue without it. Only during startup is it an
// error if a majority cannot run, or if a client port is in use.
func (l *local) ended(i int, refusal error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.replicas[i]
	before := r.refusal
	r.Running, r.refusal = false, refusal
	l.note()
	if refusal == nil {
		return nil
	}
	others := slices.ContainsFunc(l.replicas[:], func(o Replica) bool {
		return o.ID != r.ID && o.refusal != nil
	})
	if !l.ready && (others || strings.Contains(refusal.Error(), "-listen ")) {
		return refusal
	}
	if l.ready && (before == nil || before.Error() != refusal.Error()) {
		l.printRefusal(r)
	}
	return nil
}

func (l *local) printRefusal(r *Replica) {
	fmt.Fprintf(l.Out, "paxoskv: replica %d cannot run, and is tried again: %v\n", r.ID, r.refusal)
}

// note writes the JSON file, once each replica has been started or has failed to. If the disk is
// full it tries again later. The caller holds mu.
func (l *local) note() {
	if l.JSON == "" || slices.ContainsFunc(l.replicas[:], func(r Replica) bool {
		return r.PID == 0 && r.refusal == nil
	}) {
		return
	}
	text, err := json.Marshal(map[string]any{"replicas": l.replicas})
	if err == nil {
		err = replaceFile(l.JSON, append(text, '\n'), 0o644)
	}
	if err != nil && !l.outdated {
		fmt.Fprintf(l.Out, "paxoskv: --json: %v: it is tried again\n", err)
	}
	l.outdated = err != nil
}

// retryJSONFile writes the JSON file again while it is out of date, until ctx ends.
func (l *local) retryJSONFile(ctx context.Context) {
	for l.JSON != "" {
		if wait.Sleep(ctx, time.Second) != nil {
			return
		}
		l.mu.Lock()
		if l.outdated {
			l.note()
		}
		l.mu.Unlock()
	}
}

func (l *local) list() [Replicas]Replica {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.replicas
}
