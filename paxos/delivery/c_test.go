package delivery

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// compileReader builds the program in testdata with wirepaxos.h.
func compileReader(t *testing.T, compiler string, flags ...string) string {
	t.Helper()
	if _, err := exec.LookPath(compiler); err != nil {
		t.Skipf("needs %s: %v", compiler, err)
	}
	program := filepath.Join(t.TempDir(), "reader")
	flags = append(flags, "-O2", "-Wall", "-Wextra", "-Werror", "-pedantic", "-I.", "-o", program,
		"testdata/reader.c")
	if out, err := exec.Command(compiler, flags...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", compiler, flags, err, out)
	}
	return program
}

func TestHeaderInCPlusPlus(t *testing.T) {
	tier.System(t)
	submitFrom(t, compileReader(t, "g++", "-x", "c++", "-std=c++11"))
}

func TestHeaderSubmits(t *testing.T) {
	tier.System(t)
	submitFrom(t, compileReader(t, "gcc", "-std=c11"))
}

// submitFrom has two processes submit values to a cluster and read them.
func submitFrom(t *testing.T, program string) {
	f, state := newFile(t, cluster.Replica|cluster.Client)
	dir := t.TempDir()
	defer runCluster(t, f, state, Config{Name: "test", Dir: dir, Bytes: minBytes})()
	done := make(chan string)
	for range 2 {
		go func() {
			out, err := exec.Command(program, filepath.Join(dir, "wirepaxos-log-test"),
				"100").CombinedOutput()
			done <- fmt.Sprintf("%s%v", out, err)
		}()
	}
	for range 2 {
		if got := <-done; got != "100\n<nil>" {
			t.Error(got)
		}
	}
}

// The tray of a process that was killed is free again.
func TestKilledSubmitter(t *testing.T) {
	tier.System(t)
	program := compileReader(t, "gcc", "-std=c11")
	f, state := newFile(t, cluster.Replica|cluster.Client)
	dir := t.TempDir()
	defer runCluster(t, f, state, Config{Name: "test", Dir: dir, Bytes: minBytes})()
	l := mustOpen(t, dir)
	c := exec.Command(program, filepath.Join(dir, "wirepaxos-log-test"), "1000000000")
	p := systemtest.Start(t, c)
	await(t, "it submits", func() bool {
		_, next := l.Bounds()
		return next > 10
	})
	if !l.file.isLocked(1) {
		t.Error("it has no tray")
	}
	p.Kill()
	if l.file.isLocked(1) {
		t.Error("its tray is not free")
	}
}

// startReader runs a command that reads the log in dir to its end.
func startReader(t *testing.T, dir string, command ...string) *systemtest.Process {
	t.Helper()
	args := append(command[1:], filepath.Join(dir, "wirepaxos-log-test"))
	return systemtest.Start(t, exec.Command(command[0], args...))
}

// awaitReader waits until the reader has opened the log.
func awaitReader(t *testing.T, r *systemtest.Process) {
	t.Helper()
	if line, _ := r.Line(); line != "ready" {
		t.Fatalf("the reader prints %q", line)
	}
}

func TestHeaderReads(t *testing.T) {
	tier.System(t)
	readInC(t)
}

func TestHeaderProvesItsPast(t *testing.T) {
	tier.System(t)
	program, a := compileReader(t, "gcc", "-std=c11"), newArchived(t)
	a.beginRun(1, 0)
	a.beginRun(2, 10)
	a.emit(0, 20)
	expect := func(run, position uint64, want string) {
		t.Helper()
		out, err := exec.Command(program, filepath.Join(a.shm, "wirepaxos-log-test"), "expect",
			fmt.Sprint(HistoryOf(a.file, run)), fmt.Sprint(position)).CombinedOutput()
		if err != nil || string(out) != want {
			t.Errorf("run %d at %d: %q, want %q: %v", run, position, out, want, err)
		}
	}
	expect(3, 5, fmt.Sprintf("0 5 %d\n", HistoryOf(a.file, 3)))
	a.SetCatchingUp(false)
	expect(3, 5, fmt.Sprintf("4 5 %d\n", HistoryOf(a.file, 3)))
	expect(1, 11, fmt.Sprintf("4 11 %d\n", HistoryOf(a.file, 1)))
	expect(1, 10, fmt.Sprintf("0 20 %d\n", HistoryOf(a.file, 2)))
	expect(0, 15, fmt.Sprintf("0 20 %d\n", HistoryOf(a.file, 2)))
}

func TestHeaderReadsEvents(t *testing.T) {
	tier.System(t)
	program := compileReader(t, "gcc", "-std=c11")
	f, dir := cluster.New(), t.TempDir()
	f.Storage = cluster.StorageWAL
	e := publishEvents(t, f, dir)
	defer e.Close()
	e.Append(e.Runs(), 7, 0, []byte("fill"))
	cmd := exec.Command(program, filepath.Join(dir, "wirepaxos-log-test"), "events")
	out, err := cmd.CombinedOutput()
	if err != nil || string(out) != fmt.Sprintf("7-%d fill\n", e.Runs().Base) {
		t.Errorf("%q, %v", out, err)
	}
}

func TestLongHeaderUnderValgrind(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("valgrind"); err != nil {
		t.Skip("needs valgrind: ", err)
	}
	readInC(t, "valgrind", "--quiet", "--error-exitcode=9", "--leak-check=full")
}

// Eight processes read in C, each under a wrapper. Some are stopped while the log goes round. Each
// gets every value once and in order, or learns how many it has lost.
func readInC(t *testing.T, wrapper ...string) {
	command := append(wrapper, compileReader(t, "gcc", "-std=c11", "-g"))
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	readers := make([]*systemtest.Process, 8)
	for i := range readers {
		readers[i] = startReader(t, dir, command...)
	}
	for _, r := range readers {
		awaitReader(t, r)
	}
	const values = 20_000
	stopped := readers[:3]
	signal := func(s syscall.Signal) {
		for _, r := range stopped {
			r.Signal(s)
		}
	}
	for at := uint64(0); at < values; at += 100 {
		switch at {
		case 1000:
			signal(syscall.SIGSTOP)
		case 10_000:
			signal(syscall.SIGCONT)
		}
		deliver(w, at, at+100)
		time.Sleep(time.Millisecond) // the others can follow
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	for i, r := range readers {
		checkReader(t, r, values, i < len(stopped))
	}
}

// checkReader waits for the reader's end and checks what it counted.
func checkReader(t *testing.T, r *systemtest.Process, values int, wasStopped bool) {
	t.Helper()
	text, _ := r.Line()
	if err := r.Wait(); err != nil {
		t.Errorf("%v: %s", err, text)
		return
	}
	var got, lost int
	if _, err := fmt.Sscan(text, &got, &lost); err != nil {
		t.Errorf("it printed %q: %v", text, err)
	}
	if got+lost != values || wasStopped && lost == 0 {
		t.Errorf("%d values read and %d lost, want %d in all (was stopped: %v)", got, lost, values,
			wasStopped)
	}
	t.Logf("%d values read, %d lost", got, lost)
}
