package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/ports"
	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

const asProgram = "BOLTSTORE_TEST_AS_PROGRAM"

const testTimeout = 10 * time.Minute

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	os.Exit(m.Run())
}

// All replicas are killed under load, and each command is applied once.
func TestKill(t *testing.T) {
	c := newTestCluster(t, func() (string, func(string) string) {
		return t.TempDir(), func(string) string { return "" }
	})
	stop := c.load(0)
	c.await(50)
	c.cut(c.machines...)
	c.await(50)
	stop()
	c.check()
}

// The power of one machine or of all fails again and again. Large values make the replicas sync
// their databases and reuse their logs. Twice a database is lost, and a snapshot replaces it.
func TestLongPower(t *testing.T) {
	tier.Long(t)
	program, random := systemtest.Program(t, "tools/lazydisk"), seedtest.Rand(t)
	c := newTestCluster(t, func() (string, func(string) string) {
		seed := fmt.Sprint("--seed=", random.Uint64())
		disk := systemtest.Mount(t, exec.Command(program, "--mmap", seed))
		return disk.Dir, disk.Do
	})
	stop := c.load(256 << 10)
	for round := range 16 {
		c.await(200)
		time.Sleep(rand.N(200 * time.Millisecond))
		one := c.machines[random.IntN(3)]
		switch round {
		case 8, 12:
			c.loseDatabase(one)
		case 1, 4, 6, 10, 14:
			c.cut(one)
		default:
			c.cut(c.machines...)
		}
	}
	stop()
	c.check()
	snapshots := 0
	for _, m := range c.machines {
		snapshots += strings.Count(m.log+m.process.Said(), "took state")
		t.Logf("node %d:%s", m.id, m.disk("stats"))
	}
	t.Logf("%d appends were answered, and %d snapshots installed", c.count.Load(), snapshots)
	if snapshots == 0 {
		t.Error("no replica has installed a snapshot")
	}
}

// machine runs one replica.
type machine struct {
	id           int
	dir, address string // the port is the same for HTTP and UDP
	disk         func(command string) string
	log          string // of the earlier processes
	process      *systemtest.Process
}

type testCluster struct {
	t        *testing.T
	ctx      context.Context
	machines []*machine
	answered sync.Map // the tokens whose append was answered
	count    atomic.Int64
}

func newTestCluster(t *testing.T, disk func() (string, func(string) string)) *testCluster {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	c := &testCluster{t: t, ctx: ctx}
	for id := 1; id <= 3; id++ {
		port, release, err := ports.Reserve()
		must(t, err)
		t.Cleanup(release)
		m := &machine{id: id, address: fmt.Sprint("127.0.0.1:", port)}
		m.dir, m.disk = disk()
		c.machines = append(c.machines, m)
	}
	for _, m := range c.machines {
		c.start(m)
	}
	return c
}

func (c *testCluster) start(m *machine) {
	all := c.machines
	m.process = systemtest.Start(c.t, systemtest.Self(asProgram+"=1", "-node", fmt.Sprint(m.id),
		"-dir", m.dir, "-http", m.address,
		"-bootstrap", "-peers", all[0].address+","+all[1].address+","+all[2].address))
}

// cut ends machines in the middle of their writes, and starts them again.
func (c *testCluster) cut(machines ...*machine) {
	for _, m := range machines {
		m.disk("hang")
	}
	time.Sleep(rand.N(10 * time.Millisecond))
	for _, m := range machines {
		m.process.Signal(syscall.SIGKILL)
		m.disk("off")
	}
	for _, m := range machines {
		c.reap(m)
		m.disk("on")
		c.start(m)
	}
}

// reap waits for a process that was killed. It must not have ended by itself.
func (c *testCluster) reap(m *machine) {
	if code := m.process.ExitCode(); code >= 0 {
		c.t.Fatalf("node %d has ended with status %d", m.id, code)
	}
	m.log += m.process.Said()
}

// loseDatabase restarts a replica without its database, and waits until it serves.
func (c *testCluster) loseDatabase(m *machine) {
	m.process.Signal(syscall.SIGKILL)
	c.reap(m)
	must(c.t, os.Remove(filepath.Join(m.dir, "store.db")))
	c.start(m)
	c.get(m, "log0")
}

func (c *testCluster) call(m *machine, method, key, body string) (answer string, ok bool) {
	q, _ := http.NewRequestWithContext(c.ctx, method, "http://"+m.address+"/"+key,
		strings.NewReader(body))
	r, err := http.DefaultClient.Do(q)
	if err != nil {
		time.Sleep(10 * time.Millisecond)
		return "", false
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	return string(text), err == nil && r.StatusCode == http.StatusOK
}

func (c *testCluster) get(m *machine, key string) string {
	for c.ctx.Err() == nil {
		if value, ok := c.call(m, "GET", key, ""); ok {
			return value
		}
	}
	c.t.Fatalf("node %d does not serve", m.id)
	return ""
}

const clients = 6

// load appends tokens, each once, to a key for each client. Each fourth is followed by a value of
// some size.
func (c *testCluster) load(ballast int) (stop func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	for k := range clients {
		running.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				m, token := c.machines[k%3], fmt.Sprintf("%d.%d", k, n)
				if _, ok := c.call(m, "POST", fmt.Sprint("log", k), token+" "); !ok {
					continue
				}
				c.answered.Store(token, true)
				if c.count.Add(1)%4 == 0 && ballast > 0 {
					c.call(m, "PUT", "ballast", strings.Repeat("x", ballast))
				}
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// await waits until n more appends are answered.
func (c *testCluster) await(n int64) {
	n += c.count.Load()
	stalltest.Poll{Timeout: testTimeout}.Await(c.t, "the cluster serves",
		func() bool { return c.count.Load() >= n })
}

// check fails unless all replicas agree, and have each answered token, and none twice.
func (c *testCluster) check() {
	seen := map[string]bool{}
	for k := range clients {
		key := fmt.Sprint("log", k)
		value := c.get(c.machines[0], key)
		for _, m := range c.machines[1:] {
			// An append whose client got no answer may still be applied between two reads.
			other := c.get(m, key)
			if !strings.HasPrefix(other, value) {
				c.t.Errorf("node %d has another %s", m.id, key)
			}
			value = other
		}
		for _, token := range strings.Fields(value) {
			if seen[token] {
				c.t.Errorf("%s is applied twice", token)
			}
			seen[token] = true
		}
	}
	for token := range c.answered.Range {
		if !seen[token.(string)] {
			c.t.Errorf("%s was answered, and is lost", token)
		}
	}
}
