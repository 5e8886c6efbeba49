package dataplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

// These loops really run under SCHED_FIFO. The machine stays safe:
//
//   - Each runs in a child process, on the highest allowed core, one child at a time on this
//     machine. So some core is always free.
//   - The kernel kills the child once a thread of it has been real-time for realTimeLimit without
//     sleeping (RLIMIT_RTTIME). The first test shows that it does.
//   - The child dies with its parent, and the parent kills it in any case.
//   - The kernel keeps a part of each core for others (Reserve), or the test is skipped.
const (
	realTimeLimit = 10 * time.Second
	realTimeChild = "WIREPAXOS_FIFO_CHILD"
	parentsBound  = 5 * time.Minute
)

// realTimeReport is what a child prints.
type realTimeReport struct {
	Skip      string        // why it cannot be tried
	Begun     bool          // the loop had the policy
	Policy    uint32        // of the loop's thread, before Stop
	Held      bool          // fifo.held, before Stop
	GivenBack uint64        // times
	After     time.Duration // when the loop lost the policy, or its time had passed
	Turns     int           // of the watchdog while the loop had the policy
	Cycles    uint64
}

// realTimeMode is what one child does.
type realTimeMode struct {
	limit time.Duration // after which the kernel kills it
	bound time.Duration // after which the loop gives SCHED_FIFO back
	long  time.Duration // how long the loop runs, unless it gives SCHED_FIFO back before
	hangs bool          // in one cycle
	hog   bool          // another thread uses up what the kernel keeps of the core for others
	turns int           // of the watchdog, for which the loop runs on until realTimeWait
}

const (
	never        = 60 * time.Second
	realTimeWait = realTimeLimit * 3 / 4
)

var realTimeModes = map[string]realTimeMode{
	"limit":  {limit: 500 * time.Millisecond, bound: never, long: 1800 * time.Millisecond},
	"starve": {limit: realTimeLimit, bound: 300 * time.Millisecond, long: realTimeWait, hog: true},
	"hang": {limit: realTimeLimit, bound: 200 * time.Millisecond, long: realTimeWait,
		hangs: true},
	"share": {limit: realTimeLimit, bound: never, long: 1700 * time.Millisecond, turns: 1},
}

// hangTask hangs in one cycle while now is set.
type hangTask struct{ now atomic.Bool }

func (h *hangTask) Cycle(int64) int {
	for h.now.Load() {
		continue
	}
	return 0
}

func (*hangTask) Deadline() int64 { return 1<<63 - 1 }

// hog has an ordinary thread spin on a core until it is over. Without it the watchdog need
// not starve: the kernel may hand out its reserve in small parts, each time that a thread wakes up.
func hog(core int, over *atomic.Bool) error {
	HoldProc()
	pinned := make(chan error)
	go func() {
		runtime.LockOSThread()
		_, err := pinThread(core, false)
		pinned <- err
		for end := Now() + int64(realTimeWait); err == nil && !over.Load() && Now() < end; {
			continue
		}
	}()
	return <-pinned
}

// run runs a spinning loop until it has lost its policy or its time has passed.
func (m *realTimeMode) run(r *realTimeReport) error {
	micros := uint64(m.limit.Microseconds())
	if err := unix.Setrlimit(unix.RLIMIT_RTTIME,
		&unix.Rlimit{Cur: micros, Max: micros}); err != nil {
		return err
	}
	cores, err := Cores()
	if err != nil {
		return err
	}
	core := cores.Allowed[len(cores.Allowed)-1]
	debug.SetGCPercent(-1) // a collection would wait for threads that spin
	var over atomic.Bool
	defer over.Store(true)
	if m.hog {
		if err := hog(core, &over); err != nil {
			return err
		}
	}
	var task hangTask
	loop, err := NewLoop(LoopConfig{Name: "real", Core: core, Idle: IdleSpin, FIFO: true,
		FIFOBoundNs: int64(m.bound)}, &task)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	start := time.Now()
	go func() { ended <- loop.Run() }()
	var f *fifo
	if err := loop.Inspect(func() { f = loop.fifo }); err != nil {
		return errors.Join(err, <-ended)
	}
	r.Begun = true
	task.now.Store(m.hangs)
	for last := f.watchdogRan.Load(); ; time.Sleep(2 * time.Millisecond) {
		attr, err := unix.SchedGetAttr(f.thread, 0)
		if err != nil {
			return err
		}
		if ran := f.watchdogRan.Load(); ran != last {
			last = ran
			r.Turns++
		}
		r.After, r.Policy, r.Held = time.Since(start), attr.Policy, f.held.Load()
		if r.Policy != unix.SCHED_FIFO || r.After >= realTimeWait ||
			r.After >= m.long && r.Turns >= m.turns {
			break
		}
	}
	task.now.Store(false)
	over.Store(true)
	loop.Stop()
	err = <-ended
	r.GivenBack, r.Cycles = f.givenBack.Load(), loop.stats.Cycles
	return err
}

// realTime runs a mode in a child process and returns its report. err says how the child ended.
func realTime(t *testing.T, mode string) (r realTimeReport, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), parentsBound)
	defer cancel()
	runtime.LockOSThread() // Pdeathsig: the child dies with the thread that started it
	defer runtime.UnlockOSThread()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(ctx, self, "-test.run", "^TestLongRealTime$", "-test.v")
	cmd.Env = append(os.Environ(), realTimeChild+"="+mode)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.Output()
	for line := range strings.Lines(string(out)) {
		if text, ok := strings.CutPrefix(line, "report "); ok &&
			json.Unmarshal([]byte(text), &r) != nil {
			t.Fatalf("%s", line)
		}
	}
	t.Logf("%s: %+v, %v", mode, r, err)
	if r.Skip != "" {
		t.Skipf("SCHED_FIFO cannot be tried: %s", r.Skip)
	}
	return r, err
}

// needsRealTime skips the test where a loop under SCHED_FIFO could harm the machine.
func needsRealTime(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("keeps a core for some seconds")
	}
	cores, err := Cores()
	if err != nil || len(cores.Allowed) < 2 {
		t.Skipf("needs two cores, has %v (%v)", cores.Allowed, err)
	}
	if r := ReserveOf("/", cores.Allowed[len(cores.Allowed)-1]); r.Percent == 0 {
		t.Skipf("needs a kernel that keeps a part of each core for others: %v", r)
	}
	alone(t)
}

// alone waits until no other such test runs on this machine. An abstract socket is a lock that ends
// with this process.
func alone(t *testing.T) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		lock, err := net.Listen("unix", "@wirepaxos-real-time-test")
		if err == nil {
			t.Cleanup(func() { lock.Close() })
			return
		}
		if time.Since(begun) > soon {
			t.Fatalf("another such test does not end: %v", err)
		}
	}
}

// The first child shows that the kernel kills one that does not stop. Only that makes the others
// safe.
func TestLongRealTime(t *testing.T) {
	tier.Long(t)
	if mode := os.Getenv(realTimeChild); mode != "" {
		var r realTimeReport
		m := realTimeModes[mode]
		if err := m.run(&r); err != nil {
			r.Skip = err.Error()
		}
		text, _ := json.Marshal(r)
		fmt.Printf("\nreport %s\n", text)
		return
	}
	needsRealTime(t)
	_, err := realTime(t, "limit")
	var exit *exec.ExitError
	if !errors.As(err, &exit) || !exit.Sys().(syscall.WaitStatus).Signaled() {
		t.Skipf("this kernel does not kill a process that is real-time for too long: %v", err)
	}

	t.Run("a loop that starves others gives it back", func(t *testing.T) {
		r, err := realTime(t, "starve")
		if err != nil || !r.Begun || r.Held || r.GivenBack != 1 || r.Policy != unix.SCHED_NORMAL ||
			r.Cycles == 0 {
			t.Errorf("%+v, %v", r, err)
		}
	})
	t.Run("a loop that hangs has it taken away", func(t *testing.T) {
		r, err := realTime(t, "hang")
		if err != nil || !r.Begun || r.Held || r.GivenBack != 1 || r.Policy != unix.SCHED_NORMAL {
			t.Errorf("%+v, %v", r, err)
		}
	})
	t.Run("a loop keeps it while the kernel lets others in", func(t *testing.T) {
		r, err := realTime(t, "share")
		if err != nil || !r.Begun || !r.Held || r.Policy != unix.SCHED_FIFO || r.GivenBack != 0 ||
			r.Turns == 0 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

// A thread that owes SCHED_FIFO to RLIMIT_RTPRIO has no capability, and must still give it back.
func TestFIFOEndsWithoutCapability(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	if err := setPolicy(0, true); err != nil {
		t.Skipf("needs CAP_SYS_NICE: %v", err)
	}
	var none [2]unix.CapUserData
	err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
	if err = errors.Join(err, setPolicy(0, false)); err != nil {
		t.Error(err)
	}
}
