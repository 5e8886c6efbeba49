package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"wirepaxos/tools/vmlab/internal/script"
)

// machine is one virtual machine.
type machine struct {
	kit    *kit
	accel  string // "kvm" or "tcg"
	image  string // the initramfs
	disk   string // its file, or ""
	folder string // with the wire's sockets
	taps   *taps  // of the machine that runs; nil: the guest has no NICs on taps
	first  int    // the step that it begins with
	tries  int    // how many were started before
	heard  func(e script.Event)
	output func(line string)

	// QEMU reports a broken device on its standard error
	qemuSaid string
}

// bootTime is the first guest's boot timeout. It doubles with each retry, since the host may be
// busy. An emulated machine takes 4 s on an idle host.
var bootTime = map[string]time.Duration{"kvm": 8 * time.Second, "tcg": time.Minute}

var (
	errNoBoot   = errors.New("the guest does not boot")
	errDiedDown = errors.New("the guest ended before its script did")
	errBroken   = errors.New("QEMU's own NIC broke, and is dead from then on")
)

// emulatedCPU does not claim that `rep movsb` and `rep stosb` are fast (erms, fsrm). QEMU executes
// them byte by byte, so the guest clears and copies memory faster without them.
const emulatedCPU = "max,-erms,-fsrm"

// arguments returns QEMU's arguments, and the files that it inherits. clock is for the kernel.
func (m *machine) arguments(q *qemu, clock string) (args []string, files []*os.File) {
	shape := shapes[cmp.Or(m.kit.lab.shape, "small")]
	shape.kernel += " init_on_alloc=0" // Debian's kernels would clear all memory that they allocate
	if m.kit.lab.counts {
		shape = countingShape
	}
	// On a busy host the kernel would distrust its timers. It would then read the time from an
	// emulated device, which holds up all cores.
	kernel := fmt.Sprintf("console=ttyS0 quiet mitigations=off panic=-1 oops=panic "+
		"no_timer_check tsc=reliable %s %s %s %s%d",
		clock, m.kit.lab.kernel, shape.kernel, script.FirstArgument, m.first)
	args = append([]string{"-nodefaults", "-no-user-config", "-no-reboot", "-display", "none",
		"-monitor", "none",
		"-chardev", "stdio,id=console,signal=off", "-serial", "chardev:console", "-M", "q35",
		"-kernel", m.kit.kernelImage(), "-initrd", m.image, "-append", kernel}, q.args...)
	args = append(args, strings.Fields(shape.qemu)...)
	if m.disk != "" {
		args = append(args, "-drive", "if=virtio,format=raw,cache=unsafe,file="+m.disk)
	}
	switch {
	case m.kit.lab.counts:
	case m.accel == "kvm":
		args = append(args, "-accel", "kvm", "-cpu", "host")
	case m.kit.lab.isStock(): // more threads than the host has cores would spin for each other
		args = append(args, "-accel", "tcg,thread=single", "-cpu", emulatedCPU)
	default:
		args = append(args, "-accel", "tcg,thread=multi", "-cpu", emulatedCPU)
	}
	ofNICs, files := m.kit.lab.nicArguments(m.folder, m.taps)
	return append(args, ofNICs...), files
}

// run boots the machine and handles its output until it turns itself off or ctx ends.
func (m *machine) run(ctx context.Context) error {
	q, err := findQEMU(m.kit)
	if err != nil {
		return err
	}
	clock, err := m.clockArgument()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	args, files := m.arguments(q, clock)
	cmd := exec.CommandContext(ctx, q.command[0], append(q.command[1:], args...)...)
	cmd.Env, cmd.ExtraFiles, cmd.WaitDelay = q.env, files, 2*time.Second
	// The kernel kills QEMU when the thread that started it ends, and so when this process does.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	console, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	complaints := &complaints{failed: func(kind error,
		why string) {
		cancel(fmt.Errorf("%w: %s", kind, why))
	}}
	cmd.Stderr = complaints
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start QEMU: %w", err)
	}
	m.qemuSaid = ""
	timeout := bootTime[m.accel] << m.tries
	if m.kit.lab.counts {
		timeout *= 4 // counting slows QEMU down, and is meant for busy hosts too
	}
	silent := time.AfterFunc(timeout,
		func() { cancel(fmt.Errorf("%w within %v", errNoBoot, timeout)) })
	up, down := m.listen(console, silent)
	err = cmd.Wait()
	m.qemuSaid = complaints.String()
	switch cause := context.Cause(ctx); {
	case cause != nil:
		return cause
	case !up:
		return fmt.Errorf("%w: %v %s", errNoBoot, err, complaints)
	case !down:
		return fmt.Errorf("%w (QEMU: %v %s)", errDiedDown, err, complaints)
	}
	return nil
}

// listen reads the console to its end. It reports whether the guest came up, and whether it
// finished its script.
func (m *machine) listen(console io.Reader, silent *time.Timer) (up, down bool) {
	lines := bufio.NewReaderSize(console, 1<<20)
	for {
		line, err := lines.ReadString('\n')
		line = strings.TrimRight(line, "\r\n")
		if e, ok := script.Parse(line); ok {
			silent.Stop()
			up, down = true, down || e.Event == script.Down
			m.heard(e)
		} else if line != "" {
			m.output(line)
		}
		if err != nil {
			silent.Stop()
			return up, down
		}
	}
}

// hubWarning is about hubs that connect only the guest's NICs, as intended.
var hubWarning = regexp.MustCompile(`(?m)^.*warning: hub \d+ is not connected to host network\n`)

// complaints keeps the last error output of QEMU. It reports at once if KVM or a device fails,
// because QEMU goes on and the guest would wait for ever.
type complaints struct {
	mu     sync.Mutex
	text   string
	failed func(kind error, why string)
}

func (c *complaints) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	const limit = 4096
	c.text += string(b)
	if len(c.text) > limit {
		c.text = c.text[len(c.text)-limit:]
	}
	c.text = hubWarning.ReplaceAllString(c.text, "")
	if strings.Contains(c.text, "KVM internal error") ||
		strings.Contains(c.text, "failed to initialize kvm") {
		first, _, _ := strings.Cut(c.text, "\n")
		c.failed(errNoBoot, first)
	} else if strings.Contains(c.text, ": virtio: ") {
		c.failed(errBroken, strings.TrimSpace(c.text))
	}
	return len(b), nil
}

func (c *complaints) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.TrimSpace(c.text)
}
