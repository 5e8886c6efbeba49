package main

import (
	"context"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// loopEnd is called by b.Loop at the start and at the end; in between b.Loop counts inline.
const loopEnd = "testing.(*B).loopSlowPath"

// stepEnvironment makes a test binary execute the same instructions each time: no second thread,
// and no processor features of the last ten years.
var stepEnvironment = []string{
	"GOMAXPROCS=1", "GOGC=off",
	"GODEBUG=asyncpreemptoff=1,cpu.all=off,cpu.sse3=on,cpu.ssse3=on," +
		"cpu.sse41=on,cpu.sse42=on,cpu.popcnt=on,cpu.pclmulqdq=on",
}

// passEnvironment leaves the processor's features on: without them the cipher makes copies.
var passEnvironment = []string{"GOMAXPROCS=1", "GOGC=off", "GODEBUG=asyncpreemptoff=1"}

const (
	maxSteps   = 3_000_000
	breakpoint = 0xCC // INT3

	// All threads of the tracee, and no process that another thread of ours has started.
	waitFor = unix.WALL | unix.WNOTHREAD
)

// steps counts the instructions of a benchmark between the first and the last call of b.Loop.
func steps(ctx context.Context, b *testBinary, bench string, operations int) (int, error) {
	return trace(ctx, b, bench, operations, stepEnvironment, (*tracee).stepTo)
}

// touchedBytes counts the bytes that each role passes over in one operation of a benchmark.
func touchedBytes(ctx context.Context, b *testBinary, bench string) (n touched, err error) {
	probes := map[uint64]probe{}
	for _, p := range append(passProbes, roleProbe) {
		at, err := addressOf(b.path, p.function)
		if err != nil {
			return n, err
		}
		probes[at] = p
	}
	_, err = trace(ctx, b, bench, 1, passEnvironment,
		func(t *tracee, thread int, end uint64) (int, error) {
			return 0, t.probeTo(thread, end, probes, &n)
		})
	return n, err
}

// probe is a function that passes over bytes, or the one that names the role.
type probe struct {
	function string
	kind     pass
	// argument returns the length of the bytes, or the role, at the function's first instruction.
	// Go's register ABI passes arguments in AX, BX, CX and so on, a slice in three of them.
	argument func(thread int, r *syscall.PtraceRegs) (uint64, error)
}

var roleProbe = probe{function: "wirepaxos/" + copiesPackage + ".beginRole",
	argument: func(_ int, r *syscall.PtraceRegs) (uint64, error) { return r.Rax, nil }}

var passProbes = []probe{
	{"runtime.memmove", copyPass, func(_ int, r *syscall.PtraceRegs) (uint64, error) {
		if r.Rax == r.Rbx { // onto itself
			return 0, nil
		}
		return r.Rcx, nil
	}},
	{"crypto/internal/fips140/aes/gcm.seal", cipherPass, firstSlice},
	{"crypto/internal/fips140/aes/gcm.open", cipherPass, firstSlice},
	{"wirepaxos/internal/crc32c.Update", checksumPass,
		func(_ int, r *syscall.PtraceRegs) (uint64, error) { return r.Rcx, nil }},
	{"github.com/cespare/xxhash/v2.Sum64.abi0", hashPass, firstSliceOnStack},
	{"github.com/zeebo/xxh3.hashAny", hashPass, firstSlice},
}

func firstSlice(_ int, r *syscall.PtraceRegs) (uint64, error) { return r.Rbx, nil }

// firstSliceOnStack is for assembly. The length lies above the return address and the pointer.
func firstSliceOnStack(thread int, r *syscall.PtraceRegs) (uint64, error) {
	var length [8]byte
	_, err := syscall.PtracePeekData(thread, uintptr(r.Rsp+16), length[:])
	return binary.LittleEndian.Uint64(length[:]), err
}

// meter counts something while a thread runs to an address.
type meter func(t *tracee, thread int, end uint64) (int, error)

// trace runs a meter between a benchmark's first and last call of b.Loop.
func trace(ctx context.Context, b *testBinary, bench string, operations int, env []string,
	m meter) (n int, err error) {
	at, err := addressOf(b.path, loopEnd)
	if err != nil {
		return 0, err
	}
	// The benchmark is killed before its own clean-up, so it gets a temporary folder of ours.
	folder, err := os.MkdirTemp("", "wirepaxos-counts-")
	if err != nil {
		return 0, fmt.Errorf("nowhere to write to: %w", err)
	}
	defer os.RemoveAll(folder)
	output, err := os.CreateTemp(folder, "")
	if err != nil {
		return 0, fmt.Errorf("nowhere to write to: %w", err)
	}
	defer output.Close()

	// All requests about a tracee must come from the thread that traces it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	process, err := os.StartProcess(b.path, []string{
		b.path, "-test.run", "^$", "-test.bench", bench, "-test.benchtime",
		strconv.Itoa(operations) + "x",
	}, &os.ProcAttr{
		Dir: b.dir, Env: environment(env, folder),
		Files: []*os.File{nil, output, output}, Sys: &syscall.SysProcAttr{Ptrace: true},
	})
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EACCES) {
		return 0, fmt.Errorf("%w: %w", errNoTrace, err)
	} else if err != nil {
		return 0, err
	}
	t := &tracee{pid: process.Pid, threads: map[int]bool{process.Pid: true}}
	_ = process.Release() // the tracer waits for its threads one by one
	defer t.end()
	ctx, cancel := context.WithTimeoutCause(ctx, hung, errHung)
	defer cancel()
	stop := context.AfterFunc(ctx, t.kill)
	defer stop()
	n, err = t.count(at, m)
	if err != nil {
		text, _ := os.ReadFile(output.Name())
		return 0, fmt.Errorf("%w\n%s", errors.Join(context.Cause(ctx), err),
			strings.TrimSpace(string(text)))
	}
	return n, nil
}

// environment returns the environment of a traced benchmark whose temporary files go to a folder.
// os.StartProcess would pass a repeated variable on, and Go programs read the first.
func environment(settings []string, folder string) []string {
	env := slices.Concat(os.Environ(), settings, []string{"TMPDIR=" + folder})
	return (&exec.Cmd{Env: env}).Environ()
}

// addressOf returns the address of a function in a program that is not relocated.
func addressOf(program, function string) (uint64, error) {
	f, err := elf.Open(program)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if f.Type != elf.ET_EXEC {
		return 0,
			fmt.Errorf(
				"%s is position-independent: build without -buildmode=pie (see go env GOFLAGS)",
				program)
	}
	symbols, err := f.Symbols()
	if err != nil {
		return 0, fmt.Errorf("%s: %w", program, err)
	}
	for _, s := range symbols {
		if s.Name == function {
			return s.Value, nil
		}
	}
	return 0,
		fmt.Errorf(
			"%s has no function %s: this version of Go or of a library has another; update tools/counts",
			program, function)
}

// tracee is a process whose threads are traced with ptrace(2).
type tracee struct {
	pid     int
	threads map[int]bool // that run
	under   [1]byte      // the byte that the breakpoint replaces
}

// count runs the process to the first call of b.Loop, and meters from its return to the last call.
func (t *tracee) count(loop uint64, m meter) (int, error) {
	if _, err := t.wait(); err != nil {
		return 0, err
	}
	if err := syscall.PtraceSetOptions(t.pid, unix.PTRACE_O_EXITKILL|
		unix.PTRACE_O_TRACECLONE); err != nil {
		return 0, fmt.Errorf("%w: %w", errNoTrace, err)
	}
	thread, err := t.runTo(t.pid, loop)
	if err != nil {
		return 0, err
	}
	var r syscall.PtraceRegs
	if err := syscall.PtraceGetRegs(thread, &r); err != nil {
		return 0, err
	}
	var caller [8]byte // the return address lies at the top of the stack
	if _, err := syscall.PtracePeekData(thread, uintptr(r.Rsp), caller[:]); err != nil {
		return 0, err
	}
	thread, err = t.runTo(thread, binary.LittleEndian.Uint64(caller[:]))
	if err != nil {
		return 0, err
	}
	time.Sleep(tracerDelay)
	if err := t.stopOthers(thread); err != nil {
		return 0, err
	}
	return m(t, thread, loop)
}

// runTo lets all threads run until one reaches an address, and returns that thread. It has not yet
// executed the instruction there.
func (t *tracee) runTo(thread int, at uint64) (int, error) {
	if _, err := syscall.PtracePeekText(thread, uintptr(at), t.under[:]); err != nil {
		return 0, err
	}
	if _, err := syscall.PtracePokeText(thread, uintptr(at), []byte{breakpoint}); err != nil {
		return 0, err
	}
	if err := syscall.PtraceCont(thread, 0); err != nil {
		return 0, err
	}
	for {
		s, err := t.wait()
		if err != nil {
			return 0, err
		}
		thread, signal := s.thread, s.StopSignal()
		if signal == syscall.SIGTRAP && s.TrapCause() == 0 {
			var r syscall.PtraceRegs
			if err := syscall.PtraceGetRegs(thread, &r); err != nil {
				return 0, err
			}
			if r.Rip == at+1 {
				r.Rip = at
				_, err := syscall.PtracePokeText(thread, uintptr(at), t.under[:])
				return thread, errors.Join(err, syscall.PtraceSetRegs(thread, &r))
			}
		}
		if signal == syscall.SIGTRAP || signal == syscall.SIGSTOP {
			// a clone, or the first stop of a thread: nothing that the program sent
			signal = 0
		}
		if err := syscall.PtraceCont(thread, int(signal)); err != nil &&
			!errors.Is(err, unix.ESRCH) {
			return 0, err
		}
	}
}

// stopOthers stops all other threads permanently.
func (t *tracee) stopOthers(thread int) error {
	running := maps.Clone(t.threads)
	delete(running, thread)
	for other := range running {
		if err := unix.Tgkill(t.pid, other, unix.SIGSTOP); errors.Is(err, unix.ESRCH) {
			delete(running, other) // it has ended
		} else if err != nil {
			return err
		}
	}
	for len(running) > 0 {
		s, err := t.wait()
		if err != nil {
			return err
		}
		delete(running, s.thread)
		maps.DeleteFunc(running, func(other int, _ bool) bool { return !t.threads[other] })
	}
	return nil
}

// stepTo single-steps a thread until it reaches an address, and returns the number of steps.
func (t *tracee) stepTo(thread int, at uint64) (n int, err error) {
	var r syscall.PtraceRegs
	if err := syscall.PtraceGetRegs(thread, &r); err != nil {
		return 0, t.ended(err)
	}
	goroutine := uintptr(r.R14) // by Go's register ABI
	for n = 0; n < maxSteps; n++ {
		if err := cancelYield(thread, goroutine); err != nil {
			return 0, t.ended(err)
		}
		if err := t.resume(thread, syscall.PtraceSingleStep, &r); err != nil {
			return 0, err
		}
		if r.Rip == at {
			return n, nil
		}
	}
	return 0, fmt.Errorf("more than %d instructions: use fewer operations", maxSteps)
}

// resume continues a thread with a ptrace request, and reads its registers at its next stop.
func (t *tracee) resume(thread int, request func(int) error, r *syscall.PtraceRegs) (err error) {
	if err := request(thread); err != nil {
		return t.ended(err)
	}
	for s := (stop{}); s.thread != thread; {
		s, err = t.wait()
		if err != nil {
			return err
		}
	}
	if err := syscall.PtraceGetRegs(thread, r); err != nil {
		return t.ended(err)
	}
	return nil
}

// probeTo runs a thread until it reaches end, and adds its calls of the probes to n.
func (t *tracee) probeTo(thread int, end uint64, probes map[uint64]probe, n *touched) (err error) {
	poke := func(at uint64, b byte) error {
		_, err := syscall.PtracePokeText(thread, uintptr(at), []byte{b})
		return err
	}
	under := map[uint64]byte{}
	for at := range probes {
		_, peekErr := syscall.PtracePeekText(thread, uintptr(at), t.under[:])
		under[at], err = t.under[0], errors.Join(err, peekErr, poke(at, breakpoint))
	}
	err = errors.Join(err, poke(end, breakpoint))
	run := func(thread int) error { return syscall.PtraceCont(thread, 0) }
	role := uint64(0)
	for r := (syscall.PtraceRegs{}); err == nil && r.Rip != end+1; {
		err = t.resume(thread, run, &r)
		at := r.Rip - 1
		p, isProbe := probes[at]
		if err != nil || !isProbe {
			continue
		}
		argument, readErr := p.argument(thread, &r)
		if p.function == roleProbe.function {
			role = argument
		} else {
			n[role][p.kind] += int(argument)
		}
		r.Rip = at
		err = errors.Join(readErr, poke(at, under[at]), syscall.PtraceSetRegs(thread, &r),
			t.resume(thread, syscall.PtraceSingleStep, &r), poke(at, breakpoint))
	}
	return err
}

// stop is a thread that stopped, and why.
type stop struct {
	syscall.WaitStatus
	thread int
}

// wait returns the next thread that stops. It waits for all threads at once, because the kernel
// reports the end of the first thread only after the others. The end of the process is an error.
func (t *tracee) wait() (s stop, err error) {
	for {
		s.thread, err = syscall.Wait4(-1, &s.WaitStatus, waitFor, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return s, t.ended(err)
		case s.Stopped():
			t.threads[s.thread] = true
			return s, nil
		}
		delete(t.threads, s.thread)
		if s.thread == t.pid {
			return s, t.ended(fmt.Errorf("it ended with status %#x", uint32(s.WaitStatus)))
		}
	}
}

// ended explains the error of a tracee that is gone.
func (t *tracee) ended(err error) error {
	return fmt.Errorf(
		"the benchmark did not end: it must exist, use b.Loop, and wait for no other thread (%w)",
		err)
}

func (t *tracee) kill() { _ = syscall.Kill(t.pid, syscall.SIGKILL) }

// end kills the process and reaps its threads. The kernel reports the first one last.
func (t *tracee) end() {
	t.kill()
	for {
		var status syscall.WaitStatus
		thread, err := syscall.Wait4(-1, &status, waitFor, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || thread == t.pid && (status.Exited() || status.Signaled()) {
			return
		}
	}
}

// These are from runtime/stack.go. A goroutine begins with the two bounds of its stack and a guard,
// which each function compares with the stack pointer.
const (
	guardOffset  = 16
	stackGuard   = 928          // the guard's distance from the lower bound
	stackPreempt = 1<<64 - 1314 // the guard of a goroutine that is asked to yield
)

// cancelYield withdraws the runtime's request that a goroutine yield, or the scheduler's
// instructions would count as the benchmark's. The runtime asks after 10 ms at a breakpoint, and
// some of its functions renew the request.
func cancelYield(thread int, goroutine uintptr) error {
	var word [8]byte
	_, err := syscall.PtracePeekData(thread, goroutine+guardOffset, word[:])
	if err != nil || binary.LittleEndian.Uint64(word[:]) != stackPreempt {
		return err
	}
	if _, err := syscall.PtracePeekData(thread, goroutine, word[:]); err != nil {
		return err
	}
	binary.LittleEndian.PutUint64(word[:], binary.LittleEndian.Uint64(word[:])+stackGuard)
	_, err = syscall.PtracePokeData(thread, goroutine+guardOffset, word[:])
	return err
}
