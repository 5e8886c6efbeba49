//go:build system || long

package afxdp

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// Tests with several processes run this binary again with a child in this environment variable.
const childEnv = "WIREPAXOS_AFXDP_TEST_CHILD"

// child describes such a process. It opens a port, prints "open MODE" or the error, and echoes
// frames until its standard input ends.
type child struct {
	Config    Config
	Drop      []int // capabilities that it gives up first
	DropAll   bool
	LockedKiB uint64 // memory that it may lock without CAP_IPC_LOCK; 0: as before
	TryTails  bool   // it believes that it may lock memory without limit
	User      uint32 // runs it, with CAP_NET_RAW alone; 0: root
}

func TestMain(m *testing.M) {
	if text := os.Getenv(childEnv); text != "" {
		runtime.LockOSThread()
		var c child
		if err := json.Unmarshal([]byte(text), &c); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(c.run())
	}
	os.Exit(m.Run())
}

func (c *child) run() int {
	if err := c.drop(); err != nil {
		fmt.Println(err)
		return 1
	}
	if c.TryTails {
		mayLockAll = func() bool { return true }
	}
	p, err := Open(c.Config)
	if err != nil {
		fmt.Println(err)
		return 2
	}
	fmt.Println("open", p.Info().Mode)
	var done atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		done.Store(true)
	}()
	var rx, tx [16]dataplane.Frame
	for !done.Load() {
		n := p.RxBurst(rx[:])
		k := p.Alloc(tx[:n])
		for i := range k {
			tx[i].Data = append(tx[i].Data, rx[i].Data...)
			tx[i].Peer = rx[i].Peer
		}
		p.Free(tx[p.TxBurst(tx[:k]):k])
		p.Free(rx[:n])
		p.Flush()
		if n == 0 {
			runtime.Gosched()
		}
	}
	if err := p.Close(); err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

// drop gives up capabilities.
func (c *child) drop() error {
	if c.LockedKiB != 0 {
		if err := unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: c.LockedKiB << 10,
			Max: c.LockedKiB << 10}); err != nil {
			return err
		}
	}
	if !c.DropAll && len(c.Drop) == 0 {
		return nil
	}
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if !c.DropAll {
		if err := unix.Capget(&head, &data[0]); err != nil {
			return err
		}
		for _, n := range c.Drop {
			data[n/32].Effective &^= 1 << (n % 32)
			data[n/32].Permitted &^= 1 << (n % 32)
		}
		data[0].Inheritable = 0
		data[1].Inheritable = 0
	}
	return unix.Capset(&head, &data[0])
}

// running is a child process.
type running struct {
	*systemtest.Process
	stdin io.Closer
}

// start starts a child in the network namespace of the calling thread, and kills it when the test
// ends.
func start(t *testing.T, c child) *running {
	t.Helper()
	text, err := json.Marshal(c)
	must(t, err)
	cmd := systemtest.Self(childEnv + "=" + string(text))
	cmd.SysProcAttr = &syscall.SysProcAttr{} // it ends with its input
	if c.User != 0 {
		cmd.Path = "/proc/self/exe" // the test's folder is root's
		cmd.SysProcAttr = &syscall.SysProcAttr{AmbientCaps: []uintptr{unix.CAP_NET_RAW},
			Credential: &syscall.Credential{Uid: c.User, Gid: c.User}}
		if OlderThan(kernelRelease(), "5.19") { // see sys.PinsAdvice
			cmd.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_NET_RAW, unix.CAP_BPF}
		}
	}
	stdin, err := cmd.StdinPipe()
	must(t, err)
	return &running{systemtest.Start(t, cmd), stdin}
}

// says returns the line that the child prints.
func (r *running) says(t *testing.T) string {
	t.Helper()
	line, _ := r.Line()
	return strings.TrimSpace(line)
}

// stop lets the child close its port and end.
func (r *running) stop(t *testing.T) {
	t.Helper()
	must(t, r.stdin.Close())
	must(t, r.Wait())
}

var eventually = stalltest.Poll{Pause: time.Millisecond}.Await
