// Command vmlab tests in virtual machines what this machine cannot: zero-copy (`make zerocopy`),
// and the kernels of distributions (`make kernels`).
//
// veth has only copy mode, and few machines have a NIC with zero-copy. virtio_net has zero-copy
// since Linux 6.13, and QEMU emulates that device even without KVM. vmlab fetches QEMU and a kernel
// as Debian packages, once, into a cache folder ($WIREPAXOS_CACHE, else the user's); it installs
// nothing. It boots a guest with an isolated core, hugepages and several kinds of NIC (nics.go),
// runs the tests of nictest and a cluster in it, and prints a line for each step and a comparison
// of copy and zero-copy.
//
// NICs on a switch in this process (wire.go) show that no frame is lost. Speed is measured between
// NICs on a hub inside QEMU, which is faster. NICs with several queues are on taps, which need
// root. All figures compare the modes with each other; they say nothing about a real NIC.
//
// A second guest has Linux's igb driver on an emulated Intel 82576. It runs the lines for a NIC of
// README.md, which busy-poll. It also runs a cluster on NICs that nobody has tuned, counts the
// kicks, and pings a machine whose replica is stopped. It needs a newer QEMU and another kernel.
// A third guest has VMware's vmxnet3. Each driver's NIC must be as it was after `nic restore`.
//
// With -count (`make instructions`) a guest with igb NICs and one CPU counts the instructions that
// a cluster takes for a value, over each transport (count.go, and the command in meter). The nodes
// run in lockstep, unless -processes compares them with etcd/raft.
//
// With -kernel the guest has a stock kernel of Debian, a disk and no NIC (stock.go). It runs
// doctor, the ports' conformance tests, the README's lines on a veth, the demo and a durable store.
// With -test it runs the tests of any package instead.
//
// Where the packages cannot be fetched, vmlab prints "skipped: " and the reason, and succeeds. The
// exit status is 1 if a step failed, 2 after any other error.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"wirepaxos/internal/debian"
	"wirepaxos/tools/vmlab/internal/script"
)

// options are the flags.
type options struct {
	accel   string
	suite   string
	steps   string
	timeout time.Duration
	fetch   time.Duration
	verbose bool
	igb     bool
	kernel  string
	shape   string
	test    string

	counts    bool
	processes bool
	profile   bool
	update    bool
}

func main() {
	var o options
	flag.StringVar(&o.accel, "accel", "auto",
		"kvm, tcg (an emulated machine), or auto: KVM where it works")
	flag.StringVar(&o.suite, "suite", "trixie-backports",
		"Debian suite that has the kernel, besides those of the machine")
	flag.StringVar(&o.steps, "steps", ".",
		"do only the steps whose names match this regular expression")
	flag.DurationVar(&o.timeout, "timeout", 6*time.Minute,
		"longest time for one step of the virtual machine")
	flag.DurationVar(&o.fetch, "fetch-timeout", 10*time.Minute,
		"longest time to fetch the packages")
	flag.BoolVar(&o.igb, "igb", true, "also boot the guests with igb and vmxnet3 NICs")
	flag.StringVar(&o.kernel, "kernel", "", "test a stock kernel in place of zero-copy: "+
		"5.10, 6.1, 6.12, all, or the oldest that can be fetched")
	flag.StringVar(&o.shape, "shape", "small", "with -kernel, a list of machines: small (2 cores), "+
		"triple (3), server (8 cores with siblings, 2 NUMA nodes, 6 isolated cores)")
	flag.StringVar(&o.test, "test", "", "with -kernel, run only the tests of these packages, "+
		"separated by blanks: ./FOLDER or ./FOLDER:PATTERN")
	flag.BoolVar(&o.counts, "count", false, "count the instructions for a value on igb in place of "+
		"the tests; steps have names like zerocopy-1000x64-key")
	flag.BoolVar(&o.processes, "processes", false, "with -count, run the nodes as processes and "+
		"compare them with etcd/raft; these counts vary, and are not recorded")
	flag.BoolVar(&o.profile, "profile", false, "with -count, list them by package and function")
	flag.BoolVar(&o.update, "update", false, "with -count, write them to "+recordFile)
	flag.BoolVar(&o.verbose, "v", false, "print all output of the guest")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "vmlab: unknown argument %q: it takes only flags, see -help\n",
			flag.Arg(0))
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch err := check(ctx, &o, os.Stdout); {
	case errors.Is(err, errMissing):
		fmt.Printf("skipped: %v\n", err)
	case errors.Is(err, errFailed):
		fmt.Fprintf(os.Stderr, "vmlab: %v\n", err)
		os.Exit(1)
	case err != nil:
		fmt.Fprintf(os.Stderr, "vmlab: %v\n", err)
		os.Exit(2)
	}
}

// check does everything but print the final error.
func check(ctx context.Context, o *options, out io.Writer) error {
	steps, err := o.chosen()
	if err != nil {
		return err
	}
	if runtime.GOARCH != "amd64" {
		return missing("its QEMU and kernel are for amd64, and this is %s", runtime.GOARCH)
	}
	if o.kernel != "" {
		return o.checkStock(ctx, steps, out)
	}
	if o.counts {
		return o.count(ctx, steps, out)
	}
	for _, l := range []*lab{virtioLab, igbLab, vmxnet3Lab} {
		own := slices.DeleteFunc(slices.Clone(steps),
			func(s script.Step) bool { return labOf(&s) != l })
		if len(own) > 0 && err == nil {
			err = o.checkIn(ctx, l, o.newReport(own, out))
		}
	}
	return err
}

// checkStock does steps on stock kernels. It goes on after one that fails or cannot be fetched.
func (o *options) checkStock(ctx context.Context, steps []script.Step, out io.Writer) error {
	labs, err := o.stockLabs()
	if err != nil {
		return err
	}
	var failed []error
	ran := "" // the suite of the last guest
	for _, l := range labs {
		if o.kernel == "oldest" && ran != "" && ran != l.suite {
			break
		}
		fmt.Fprintf(out, "== the kernel of %s, shape %s\n", l.suite, l.shape)
		err = o.checkIn(ctx, l, o.newReport(l.able(steps), out))
		switch {
		case errors.Is(err, errMissing):
			fmt.Fprintf(out, "left out: %v\n", err)
			continue
		case errors.Is(err, errFailed):
			failed = append(failed, fmt.Errorf("%s, %s: %w", l.suite, l.shape, err))
		case err != nil:
			return err
		}
		ran = l.suite
	}
	if ran == "" {
		return err
	}
	return errors.Join(failed...)
}

func (o *options) newReport(steps []script.Step, out io.Writer) *report {
	say := func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) }
	return newReport(say, steps, o.verbose)
}

// checkIn does the steps of a report in one kind of guest.
func (o *options) checkIn(ctx context.Context, l *lab, r *report) error {
	say := r.say
	cache, err := debian.CacheFolder()
	if err != nil {
		return err
	}
	k, err := l.obtainKit(ctx, cache, o.suite, o.fetch, say)
	if err != nil {
		return err
	}
	folder, err := os.MkdirTemp("", "vmlab-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	t, err := newTaps(plugged(plugTaps))
	if err != nil && l == virtioLab {
		say("skipped: the NICs of several queues: they need %v", err)
		r.steps = slices.DeleteFunc(r.steps, func(s script.Step) bool { return s.Taps })
	}
	t.close() // each machine gets new ones: queues that QEMU has closed stay closed
	s := &script.Script{Steps: r.steps, Disk: l.isStock()}
	for _, n := range l.present(t) {
		s.NICs = append(s.NICs, script.NIC{MAC: n.mac, Name: n.name})
	}
	begun := time.Now()
	image, err := buildInitramfs(ctx, folder, k, s)
	if err != nil {
		return err
	}
	say("built what the guest runs in %.0f s", time.Since(begun).Seconds())
	m := &machine{kit: k, image: image, folder: folder, taps: t}
	if s.Disk {
		m.disk, err = makeDisk(ctx, folder)
		if err != nil {
			return err
		}
	}
	return o.boot(ctx, m, r, kvmMark(cache))
}

// chosen returns the steps that -steps selects.
func (o *options) chosen() ([]script.Step, error) {
	if o.accel != "auto" && o.accel != "kvm" && o.accel != "tcg" {
		return nil, fmt.Errorf("-accel %s: want kvm, tcg or auto", o.accel)
	}
	pattern, err := regexp.Compile(o.steps)
	if err != nil {
		return nil, fmt.Errorf("-steps: %w", err)
	}
	var all, steps []script.Step
	switch {
	case o.kernel == "" && (o.test != "" || cmp.Or(o.shape, "small") != "small"):
		return nil, errors.New("-shape and -test need -kernel")
	case !o.counts && (o.processes || o.profile || o.update):
		return nil, errors.New("-processes, -profile and -update need -count")
	case o.processes && o.update:
		return nil, errors.New("the counts of -processes vary, and are not recorded: " +
			"leave out -update")
	case o.counts && (o.kernel != "" || o.accel == "kvm"):
		return nil, errors.New("-count has its own kernel and an emulated machine: leave out " +
			"-kernel and -accel")
	case o.counts:
		all = o.countSteps()
	case o.kernel == "":
		all = allSteps()
	case o.test == "":
		all = stockSteps()
	}
	for word := range strings.FieldsSeq(o.test) {
		folder, tests, _ := strings.Cut(word, ":")
		all = append(all, packageStep(word, "its tests", folder, tests))
	}
	names := ""
	for _, s := range all {
		names += " " + s.Name
		if pattern.MatchString(s.Name) && (o.igb || !s.IGB) {
			steps = append(steps, s)
		}
	}
	if len(steps) == 0 {
		return nil, fmt.Errorf("-steps %s matches none of:%s", o.steps, names)
	}
	return steps, nil
}

// machines is the maximum number of boots: occasionally a guest hangs at boot, or QEMU's NIC
// breaks.
const machines = 3

// boot runs the machine, with KVM if that works. If it does not boot or a NIC breaks, another one
// goes on with the next step.
func (o *options) boot(ctx context.Context, m *machine, r *report, noKVM string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	hung := time.AfterFunc(o.timeout, func() {
		cancel(fmt.Errorf("%w: the virtual machine ended no step within %v (-timeout)",
			errFailed, o.timeout))
	})
	defer hung.Stop()
	m.output, m.accel = r.output, o.accel
	failedOnKVM := false
	m.heard = func(e script.Event) {
		if failedOnKVM && e.Event == script.Up { // the same kit boots without it
			r.say("KVM does not work: using an emulated machine until the next reboot")
			mark(noKVM)
			failedOnKVM = false
		}
		hung.Reset(o.timeout) // a slow host is no failure
		r.heard(e)
	}
	if o.accel == "auto" {
		m.accel = "kvm"
		if o.counts || !hasKVM() || isMarked(noKVM) {
			m.accel = "tcg"
		}
	}
	for started := 1; ; started++ {
		m.tries = started - 1
		err := m.runOnWire(ctx, r)
		switch again := started < machines && ctx.Err() == nil; {
		case errors.Is(err, errNoBoot) && m.accel == "kvm" && o.accel == "auto":
			r.say("with KVM %v: trying an emulated machine", err)
			failedOnKVM = true
			m.accel = "tcg"
			continue
		case errors.Is(err, errNoBoot) && again, errors.Is(err, errBroken) && again:
			r.say("%v: another virtual machine goes on (%d of %d)", err, started+1, machines)
			m.first = r.ended()
			continue
		case errors.Is(err, errNoBoot), errors.Is(err, errDiedDown), errors.Is(err, errBroken):
			err = fmt.Errorf("%w: %w", errFailed, err)
		}
		if m.qemuSaid != "" && err == nil {
			r.say("QEMU says: %s", m.qemuSaid)
		}
		return r.close(err, started)
	}
}

// runOnWire runs the machine once, with a switch and taps for its NICs.
func (m *machine) runOnWire(ctx context.Context, r *report) error {
	w, err := newWire(m.folder, plugged(plugWire))
	if err != nil {
		return err
	}
	if m.taps != nil {
		m.taps, err = newTaps(plugged(plugTaps))
		if err != nil {
			w.close()
			return err
		}
	}
	defer func() {
		w.close()
		m.taps.close()
		in, dropped := w.carried()
		r.wireIn += in
		r.wireDropped += dropped
	}()
	r.accel, r.kernel = m.accel, m.kit.Kernel
	return m.run(ctx)
}
