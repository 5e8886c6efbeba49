// Package kvclients tests paxoskv with public client libraries, while its replicas are killed.
package kvclients

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/ports"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// testTimeout bounds every wait. Machines are noisy.
const testTimeout = 5 * time.Minute

// store is `paxoskv local`.
type store struct {
	t     *testing.T // the test that runs
	json  string
	state string // its directory
}

func startStore(t *testing.T) *store {
	t.Helper()
	program := systemtest.Program(t, "cmd/paxoskv")
	s := &store{t: t, json: filepath.Join(t.TempDir(), "replicas.json")}
	var err error
	s.state, err = os.MkdirTemp("/dev/shm", "kvclients")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(s.state) })
	cmd := exec.Command(program, "local", "--memory", "--port", fmt.Sprint(freePorts(t)), "--json",
		s.json, "--state-dir", s.state)
	cmd.Env = append(os.Environ(), "WIREPAXOS_RUN_DIR=none")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	p := systemtest.Start(t, cmd)
	t.Cleanup(func() {
		if err := p.Stop(); err != nil {
			t.Errorf("paxoskv local: %v", err)
		}
	})
	if !p.Prints("Ctrl-C") {
		t.Fatal("paxoskv local has ended")
	}
	return s
}

// freePorts reserves three client ports and their peer ports, and returns the first.
func freePorts(t *testing.T) int {
	t.Helper()
	port, release, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return port
}

type replica struct {
	ID, PID        int
	Addr, Sentinel string
	Running        bool
}

func (s *store) replicas() []replica {
	s.t.Helper()
	var all struct{ Replicas []replica }
	text, err := os.ReadFile(s.json)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return all.Replicas
}

// pid returns the process that runs a replica.
func (s *store) pid(id int) (pid int) {
	s.t.Helper()
	stalltest.Await(s.t, "a process for the replica", func() bool {
		r := s.replicas()[id-1]
		pid = r.PID
		return r.Running
	})
	return pid
}

// kill ends a replica as kill -9 does. It returns when another process runs it.
func (s *store) kill(id int) {
	s.t.Helper()
	pid := s.pid(id)
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		s.t.Fatal(err)
	}
	stalltest.Await(s.t, "another process for the replica", func() bool { return s.pid(id) != pid })
}

func TestClients(t *testing.T) {
	s := startStore(t)
	t.Run("redislock", s.testLock)
	t.Run("sentinel", s.testSentinel)
	t.Run("rueidis", s.testRueidis)
}
