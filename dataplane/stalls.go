package dataplane

import (
	"bytes"

	"golang.org/x/sys/unix"
)

// Away counts loop stalls by cause. A stall is a gap of at least 100 µs between two cycles,
// excluding sleeps and Loop.Inspect callbacks.
type Away struct {
	Others  Lengths // preempted by other threads
	Runtime Lengths // blocked by other goroutines, a stop-the-world or a page fault
	Cycle   Lengths // on the CPU: a slow kick, an interrupt, or a long cycle
	Host    Lengths // steal time: the hypervisor ran something else
}

// Lengths is a histogram of stall durations. Its buckets start at 100 µs, 1 ms, 10 ms and 100 ms.
type Lengths [4]uint64

const minStallNs = 100_000

func (l *Lengths) add(ns int64) { l[bucketOf(ns)]++ }

func bucketOf(ns int64) (at int) {
	for limit := int64(10 * minStallNs); ns >= limit && at < len(Lengths{})-1; limit *= 10 {
		at++
	}
	return at
}

// gapTracker finds the cause of a stall. It compares the thread's scheduler statistics after the
// stall with a recent sample.
type gapTracker struct {
	sleeps  bool // the idle strategy sleeps, so time off the core proves nothing
	last    threadSample
	latest  *Lengths // the cause that was found last
	tracks  bool     // between open and close
	atStart unix.Rusage

	// Context switches of previously tracked threads, plus sleeps in Go's netpoller.
	voluntary, involuntary uint64

	// File that reports the thread's run-queue time (Documentation/scheduler/sched-stats.rst), or
	// -1 if the kernel has none.
	schedstat int

	// Buffers for the kernel, so that a sample allocates nothing.
	cpu   unix.Timespec
	usage unix.Rusage
	text  [64]byte
}

// threadSample is a snapshot of a thread's scheduler statistics.
type threadSample struct {
	at      int64 // on the loop's clock
	ranNs   int64
	readyNs int64 // waiting for a core
	waits   int64 // voluntary context switches
}

const (
	sampleIntervalNs = 100_000_000

	// A sample takes three system calls, and a loop that shares its core under load has a short gap
	// in most cycles. So for sharedSampleNs after a sample, such gaps are attributed to the last
	// cause found.
	sharedSampleNs = 5_000_000
	shortGapNs     = 1_000_000
)

// open begins to track the calling thread.
func (g *gapTracker) open() {
	g.tracks = true
	g.schedstat = openSchedstat()
	g.last = g.sample(Now())
	g.atStart = g.usage
}

// switches returns the context switches of all threads while they were tracked.
func (g *gapTracker) switches() (voluntary, involuntary uint64) {
	if !g.tracks {
		return g.voluntary, g.involuntary
	}
	_ = unix.Getrusage(unix.RUSAGE_THREAD, &g.usage) // it cannot fail for the calling thread
	return g.voluntary + uint64(g.usage.Nvcsw-g.atStart.Nvcsw),
		g.involuntary + uint64(g.usage.Nivcsw-g.atStart.Nivcsw)
}

func (g *gapTracker) close() {
	g.voluntary, g.involuntary = g.switches()
	g.tracks = false
	if g.schedstat >= 0 {
		_ = unix.Close(g.schedstat) // it was only read
	}
}

// refresh replaces a sample that has grown old.
func (g *gapTracker) refresh(now int64) {
	if g.tracks && now-g.last.at >= sampleIntervalNs {
		g.last = g.sample(now)
	}
}

func (g *gapTracker) sample(now int64) threadSample {
	// Neither call can fail for the calling thread.
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &g.cpu)
	_ = unix.Getrusage(unix.RUSAGE_THREAD, &g.usage)
	return threadSample{at: now, ranNs: g.cpu.Nano(), waits: g.usage.Nvcsw,
		readyNs: readyNs(g.schedstat, g.text[:])}
}

// readyNs reads a thread's time on the run queue, the second number of its schedstat, or returns 0.
func readyNs(schedstat int, buffer []byte) int64 {
	n, _ := unix.Pread(schedstat, buffer, 0)
	_, rest, _ := bytes.Cut(buffer[:max(n, 0)], []byte(" "))
	return leadingNumber(rest)
}

func leadingNumber(text []byte) (n int64) {
	for ; len(text) > 0 && text[0] >= '0' && text[0] <= '9'; text = text[1:] {
		n = 10*n + int64(text[0]-'0')
	}
	return n
}

// cause returns the histogram in away for a stall of gapNs that just ended.
func (g *gapTracker) cause(away *Away, now, gapNs int64) *Lengths {
	if !g.tracks { // no statistics while the loop idles in the netpoller, but its cycles are short
		return &away.Others
	}
	if g.sleeps && gapNs < shortGapNs && now-g.last.at < sharedSampleNs && g.latest != nil {
		return g.latest
	}
	g.latest = g.findCause(away, now, gapNs)
	return g.latest
}

func (g *gapTracker) findCause(away *Away, now, gapNs int64) *Lengths {
	before := g.last
	g.last = g.sample(now)
	period := g.last.since(before)
	if g.sleeps {
		period.offCoreNs = 0
	}
	return period.explain(away, gapNs)
}

// threadPeriod is what happened to a thread between two samples.
type threadPeriod struct {
	readyNs, offCoreNs int64
	waited             bool
}

func (s threadSample) since(before threadSample) threadPeriod {
	return threadPeriod{readyNs: s.readyNs - before.readyNs, waited: s.waits != before.waits,
		offCoreNs: s.at - before.at - (s.ranNs - before.ranNs)}
}

// explain returns the histogram in away for stalls of ns in all, and deducts them from the period.
func (p *threadPeriod) explain(away *Away, ns int64) *Lengths {
	cause := &away.Host
	switch {
	case p.readyNs >= ns/2:
		cause = &away.Others
		p.readyNs -= ns
	case p.offCoreNs < ns/2:
		return &away.Cycle
	case p.waited:
		cause = &away.Runtime
	}
	p.offCoreNs -= ns
	return cause
}
