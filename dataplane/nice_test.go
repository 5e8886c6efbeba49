package dataplane

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

// niceChild is an environment variable that makes TestNice renice its process.
const niceChild = "WIREPAXOS_NICE_CHILD"

// niceReport is what the child process of TestNice prints.
type niceReport struct {
	Refused string
	Before  []int // nice values of all threads
	After   []int
	Loop    int // LoopStats.Nice of a loop that began later
}

// The test runs in a child process, since SetNice cannot be undone without a privilege.
func TestNice(t *testing.T) {
	tier.System(t)
	if os.Getenv(niceChild) != "" {
		reportNice(t)
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestNice$")
	cmd.Env = append(os.Environ(), niceChild+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	line, _, _ := strings.Cut(string(out), "\n")
	var r niceReport
	if err := json.Unmarshal([]byte(line), &r); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if r.Refused != "" {
		if os.Getuid() == 0 {
			t.Fatal(r.Refused)
		}
		t.Skip(r.Refused)
	}
	if len(r.Before) < 2 {
		t.Fatalf("only %d threads: the test proves nothing", len(r.Before))
	}
	for _, nice := range append(r.After, r.Loop) {
		if nice != UsualNice {
			t.Errorf("threads have nice %v, a loop %d: want %d everywhere", r.After,
				r.Loop, UsualNice)
		}
	}
}

func reportNice(t *testing.T) {
	busy := make(chan struct{})
	for range 4 {
		go func() {
			runtime.LockOSThread() // so that there are several threads
			<-busy
		}()
	}
	runtime.Gosched()
	r := niceReport{Before: allNice(t)}
	if err := SetNice(UsualNice); err != nil {
		r.Refused = err.Error()
	}
	r.After = allNice(t)
	close(busy)
	loop, err := NewLoop(LoopConfig{Name: "nice", Core: NoCore}, &countingTask{})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- loop.Run() }()
	var back error
	// Leaving SCHED_FIFO keeps the nice value.
	err = loop.Inspect(func() { back = setPolicy(unix.Gettid(), false) })
	if err = errors.Join(err, back); err != nil {
		t.Fatal(err)
	}
	stats, err := loop.Stats()
	if err != nil {
		t.Fatal(err)
	}
	loop.Stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	r.Loop = stats.Nice
	if err := json.NewEncoder(os.Stdout).Encode(&r); err != nil {
		t.Fatal(err)
	}
}

func allNice(t *testing.T) (all []int) {
	t.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if nice, err := readNice(id); err == nil {
			all = append(all, nice)
		}
	}
	return all
}
