package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/paxos/child"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// processes are three replicas that the test starts itself, as `paxoskv local` does.
type processes struct {
	t        *testing.T
	port     int
	state    string
	replicas [3]*kvtest.Process
	programs [3]string   // that they run; "": this one
	flags    [3][]string // extra flags
}

func startProcesses(t *testing.T) *processes {
	t.Helper()
	return startProcessesIn(t, t.TempDir())
}

func startProcessesIn(t *testing.T, state string, flags ...string) *processes {
	t.Helper()
	p := &processes{t: t, port: freePorts(t), state: state}
	startThree(t, p.port, p.state).end() // it has made the cluster
	for i := range p.replicas {
		p.flags[i] = flags
	}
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
	c := command("serve", "--config", filepath.Join(p.state, "cluster.toml"), "--id",
		fmt.Sprint(i+1), "--listen", p.address(i), "--control", p.control(i), "--state-dir",
		filepath.Join(p.state, fmt.Sprint("replica", i+1)))
	c.Args = append(c.Args, p.flags[i]...)
	if p.programs[i] != "" {
		c.Path = p.programs[i]
	}
	p.replicas[i] = kvtest.Start(p.t, c)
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
		child.End(&p.replicas[i].Process)
	}
}

// await waits until a replica reaches a quorum.
func (p *processes) await(i int) {
	r := p.replicas[i]
	await(p.t, fmt.Sprint("replica ", i+1, " reaches a quorum"), func() bool {
		return r.Ended() || strings.HasPrefix(ask(p.address(i), "SENTINEL CKQUORUM mymaster"), "+OK")
	})
	if r.Ended() {
		p.t.Error(r.Failure())
	}
}

var await = kvtest.Await

// restart ends replicas as kill -9 does, all at once, and starts them again.
func (p *processes) restart(replicas ...int) {
	for _, i := range replicas {
		if r := p.replicas[i]; r.Ended() {
			p.t.Error(r.Failure())
		}
		p.replicas[i].Signal(syscall.SIGKILL)
	}
	for _, i := range replicas {
		p.replicas[i].Kill()
	}
	p.run(replicas...)
}

// injectFaults pauses and kills a replica ten times, at random moments. It usually waits for its
// turn to kill, so that clients keep a quorum. Otherwise several replicas may be down at once.
func (p *processes) injectFaults(i int, turn *sync.Mutex) {
	pause := func() { time.Sleep(rand.N(100 * time.Millisecond)) }
	for n := range 10 {
		pause()
		if rand.N(2) == 0 {
			p.replicas[i].Pause()
			pause()
			p.replicas[i].Resume()
		}
		if n%4 == 0 {
			p.restart(i)
			continue
		}
		turn.Lock()
		p.restart(i)
		turn.Unlock()
	}
}

// Replicas are killed and paused at random, often several at once, while clients use all of them.
// The history must be linearizable, including reads after further restarts.
func TestChaos(t *testing.T) { chaos(t, startProcesses(t)) }

// The same holds with logs and rings in memory.
func TestLongChaosInMemory(t *testing.T) {
	state, err := os.MkdirTemp("/dev/shm", "chaos")
	must(t, err)
	t.Cleanup(func() {
		if f, _, err := cluster.Load(filepath.Join(state, "cluster.toml")); err == nil {
			_ = node.RemoveRings(f.Cluster)
		}
		os.RemoveAll(state)
	})
	chaos(t, startProcessesIn(t, state, "--shared-memory"))
}

// rough sends bursts and half a command, then disconnects with or without reading the replies.
func rough(address string) {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer c.Close()
	for range rand.N(8) {
		fmt.Fprint(c, strings.Repeat("INCR rough\r\nGET a\r\n", 1+rand.N(20)))
		time.Sleep(rand.N(4 * time.Millisecond))
	}
	fmt.Fprint(c, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\nnev")
	time.Sleep(rand.N(40 * time.Millisecond))
}

func chaos(t *testing.T, p *processes) {
	h := &history{t: t, begun: time.Now(), counted: map[string]bool{}}
	var done atomic.Bool
	var clients, troubles sync.WaitGroup
	for c := range 2 * len(p.replicas) {
		clients.Go(func() {
			s := p.client(c % len(p.replicas))
			for s.plain = c%2 == 0; !done.Load(); h.step(s) {
				time.Sleep(rand.N(4 * time.Millisecond))
			}
		})
	}
	clients.Go(func() {
		for ; !done.Load(); time.Sleep(10 * time.Millisecond) {
			rough(p.address(rand.N(len(p.replicas))))
		}
	})
	var turn sync.Mutex
	for i := range p.replicas {
		troubles.Go(func() { p.injectFaults(i, &turn) })
	}
	troubles.Wait()
	p.replicas[0].Pause()
	p.replicas[1].Pause()
	var lonely sync.WaitGroup // clients of a replica without a quorum
	for range 20 {
		lonely.Go(func() { h.count(p.client(2)) })
	}
	lonely.Wait()
	p.replicas[0].Resume()
	p.replicas[1].Resume()
	done.Store(true)
	clients.Wait()
	t.Logf("%d INCRs were answered, and perhaps %d more applied; %d locks were held",
		len(h.counted), h.uncounted, len(h.held))
	for range 5 {
		for i := range p.replicas {
			p.restart(i)
			h.look(p.client(i))
		}
	}
	p.restart(0, 1, 2)
	for i := range p.replicas {
		h.look(p.client(i))
	}
	h.check(p.client(0))
}
