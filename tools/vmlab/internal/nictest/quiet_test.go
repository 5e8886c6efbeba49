//go:build system || long

package nictest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// A replica's loop makes no system call for bookkeeping, under load and for a status. Signals and
// futex calls are only reported: Go's scheduler takes each pause of an emulated core for a time
// slice that has run out.
func TestQuiet(t *testing.T) {
	a, b := pair(t)
	socket := t.TempDir() + "/sock"
	const patient = " --mode zerocopy --nice 0 --set heartbeat=200ms --set leader_timeout=3s"
	common := fmt.Sprintf(" --peers %v%s", net.HardwareAddr(a.mac[:]), patient)
	replica := systemtest.Start(t, exec.Command("wirepaxos", strings.Fields("replica --core 1 -i "+
		a.name+" --bootstrap --insecure --storage memory --state-dir "+t.TempDir()+" --control "+
		socket+common)...))
	stalltest.Await(t, "a leader", func() bool { return strings.Contains(replica.Said(), "leads") })
	trace := traceThread(t, threadOn(t, replica.Cmd.Process.Pid, 1), func() {
		succeed(t, []string{"zerocopy"}, strings.Fields("client --id 2 --rate 50 --duration 10s "+
			"--warmup 0s --ready 1h -i "+b.name+common)...)
		succeed(t, nil, "status", socket)
	})
	calls, entry := map[int]int{}, regexp.MustCompile(`sys_enter: NR (\d+)`)
	for _, found := range entry.FindAllStringSubmatch(trace, -1) {
		number, _ := strconv.Atoi(found[1])
		calls[number]++
	}
	fmt.Printf("the loop took %d signals, and made these system calls, by number: %v\n",
		calls[unix.SYS_RT_SIGRETURN], calls)
	if calls[unix.SYS_SENDTO] == 0 {
		t.Error("the trace has no kick: the test proves nothing")
	}
	for _, call := range []int{unix.SYS_READ, unix.SYS_PREAD64, unix.SYS_GETRUSAGE,
		unix.SYS_GETPRIORITY} {
		if calls[call] > 0 {
			t.Errorf("system call %d was made %d times", call, calls[call])
		}
	}
}

// threadOn returns the only thread of a process that may run on a core.
func threadOn(t *testing.T, pid, core int) string {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	must(t, err)
	var found []string
	for _, thread := range threads {
		var set unix.CPUSet
		id, _ := strconv.Atoi(thread.Name())
		if unix.SchedGetaffinity(id, &set) == nil && set.IsSet(core) {
			found = append(found, thread.Name())
		}
	}
	if len(found) != 1 {
		t.Fatalf("the threads %v may run on core %d", found, core)
	}
	return found[0]
}

// traceThread returns the kernel's trace of a thread's system calls during a function. It leaves
// out clock_gettime, which is a system call only on a machine without a stable TSC.
func traceThread(t *testing.T, thread string, during func()) string {
	root := t.TempDir()
	must(t, unix.Mount("tracefs", root, "tracefs", 0, ""))
	defer func() { must(t, unix.Unmount(root, 0)) }()
	set := func(file, text string) {
		must(t, os.WriteFile(root+"/events/raw_syscalls/sys_enter/"+file, []byte(text), 0))
	}
	set("filter", fmt.Sprintf("common_pid == %s && id != %d", thread, unix.SYS_CLOCK_GETTIME))
	set("enable", "1")
	during()
	set("enable", "0")
	text, err := os.ReadFile(root + "/trace")
	must(t, err)
	return string(text)
}
