package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// processes are three replicas that the test starts itself, as `paxoskv local` does.
type processes struct {
	t        *testing.T
	port     int
	state    string
	peers    string // for --peers; "": state has a cluster file
	replicas [3]*systemtest.Process
	programs [3]string     // that they run; "": this one
	flags    [3][]string   // extra flags
	homes    [3]*container // nil: the cgroup of the test
}

func startProcesses(t *testing.T) *processes {
	t.Helper()
	p := &processes{t: t, port: freePorts(t), state: t.TempDir()}
	startThree(t, p.port, p.state).end() // it has made the cluster
	p.run(0, 1, 2)
	return p
}

func (p *processes) address(i int) string { return fmt.Sprintf("127.0.0.1:%d", p.port+i) }

// control returns the path of a replica's control socket.
func (p *processes) control(i int) string {
	return filepath.Join(p.state, fmt.Sprint("control", i+1))
}

func (p *processes) client(i int) *session { return &session{t: p.t, address: p.address(i)} }

func (p *processes) start(i int) {
	members := "--config=" + filepath.Join(p.state, "cluster.toml")
	if p.peers != "" {
		members = "--peers=" + p.peers
	}
	c := command("serve", members, "--id", fmt.Sprint(i+1), "--listen", p.address(i), "--control",
		p.control(i), "--state-dir", filepath.Join(p.state, fmt.Sprint("replica", i+1)))
	c.Args = append(c.Args, p.flags[i]...)
	if p.programs[i] != "" {
		c.Path = p.programs[i]
	}
	if p.homes[i] != nil {
		p.homes[i].enclose(c)
	}
	p.replicas[i] = systemtest.Start(p.t, c)
}

// run starts replicas, and waits until they reach a quorum.
func (p *processes) run(replicas ...int) {
	for _, i := range replicas {
		p.start(i)
	}
	for _, i := range replicas {
		p.await(i)
	}
}

// stop ends replicas by SIGTERM, or kills them after some seconds.
func (p *processes) stop(replicas ...int) {
	for _, i := range replicas {
		r := p.replicas[i]
		r.Signal(syscall.SIGTERM)
		if !r.EndsWithin(3 * time.Second) {
			r.Kill()
		}
	}
}

// await waits until a replica reaches a quorum.
func (p *processes) await(i int) {
	r := p.replicas[i]
	await(p.t, fmt.Sprint("replica ", i+1, " reaches a quorum"), func() bool {
		return r.Ended() || strings.HasPrefix(ask(p.address(i), "SENTINEL CKQUORUM mymaster"), "+OK")
	})
	if r.Ended() {
		p.t.Errorf("replica %d has ended: %v", i+1, r.Wait())
	}
}

var await = stalltest.Await

// restart ends replicas as kill -9 does, all at once, and starts them again.
func (p *processes) restart(replicas ...int) {
	for _, i := range replicas {
		if r := p.replicas[i]; r.Ended() {
			p.t.Errorf("replica %d has ended: %v", i+1, r.Wait())
		}
		p.replicas[i].Signal(syscall.SIGKILL)
	}
	for _, i := range replicas {
		p.replicas[i].Kill()
	}
	p.run(replicas...)
}
