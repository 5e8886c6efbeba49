package replica

import (
	"cmp"
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/internal/logs"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
)

// A command whose Apply never returns stops every replica, and does so again after each restart.
// The operator needs its instance to recover the cluster up to the one before. So the applier
// publishes the instance, and a watchdog samples it. The applier reads no clock.

// progress is what the applier publishes.
type progress struct {
	applying atomic.Uint64 // the instance whose values are being applied, plus 1; 0: none
	shown    uint64        // copy of applying; guarded by applier.using
	busy     atomic.Int64  // samples that found an instance being applied
	long     atomic.Int32  // calls of applier.interruptible that run

	// panicked gets the instance in which Apply panics. It may be nil.
	panicked func(paxos.Instance)
}

// enter publishes the instance of the next command. That costs an atomic store for each instance,
// not for each command.
func (a *applier) enter() { a.progress.publish(uint64(a.metadata.instance) + 1) }

func (p *progress) publish(applying uint64) {
	if p.shown != applying {
		p.shown = applying
		p.applying.Store(applying)
	}
}

// takeWhile is consumer.takeWhile, after which no instance is being applied. isApplying looks for
// its frame.
//
//go:noinline
func (a *applier) takeWhile(fn func(record) bool) (any bool) {
	defer a.progress.namePanic()
	any = a.ring.takeWhile(fn)
	a.progress.publish(0)
	return any
}

// namePanic reports the instance in which Apply panicked. It does not recover the panic.
func (p *progress) namePanic() {
	if p.shown != 0 && p.panicked != nil {
		p.panicked(paxos.Instance(p.shown - 1))
	}
}

// The watchdog reports a command that it finds in consecutive samples. It counts samples, not time,
// so a process that was suspended reports nothing.
const (
	samplePause  = 250 * time.Millisecond
	stallSamples = 4 // after the first
	lagSamples   = 8 // a replica is not ready while a value has waited for this many
)

// stall is a command that has been applying for over a second.
type stall struct {
	instance paxos.Instance
	taken    uint64 // its position in the ring
	since    time.Time
}

// recoveryHint follows the instance of a command that stalls or panics.
const recoveryHint = "stop all nodes and drop the log from there on, by `wirepaxos cluster " +
	"recover --state … --before %d`: see WirepaxosApplyStalled in the runbook"

func (s *stall) summary() string {
	return fmt.Sprintf("a command of instance %d has been applying for %v, and later ones wait",
		s.instance, time.Since(s.since).Round(time.Second))
}

func (s *stall) Error() string {
	return fmt.Sprintf("%s: if other replicas are past it, restart this one; only if it never ends "+
		"on any, "+recoveryHint, s.summary(), s.instance)
}

// watchdog finds stalls and reports them.
type watchdog struct {
	config  *Config
	applier *applier
	stall   atomic.Pointer[stall] // as of the latest sample: see current
	stuck   stuckFile

	// The latest sample, when it first appeared, and how often it has repeated.
	applying, taken uint64
	since           time.Time
	repeats         int

	published [lagSamples]uint64 // the head of the ring in the latest samples, oldest first
	lags      atomic.Bool        // the applier has not reached the oldest of them

	log logs.Queue // before Config.Warn and Config.Log

	mu      sync.Mutex
	opened  bool             // the replay is over, and the host opens the control socket
	standIn *control.Control // answers on that socket while the replay stalls
}

func (w *watchdog) init(c *Config, a *applier) {
	w.config, w.applier = c, a
	if a.database.disk != nil {
		w.stuck.open(c)
	}
	var loggedAt time.Time
	a.callers.panicked = func(why any) {
		if time.Since(loggedAt) >= time.Second {
			loggedAt = time.Now()
			w.warn("a query panics, and this replica goes on: %v\n%s", why, debug.Stack())
		}
	}
	a.progress.panicked = func(i paxos.Instance) {
		w.noteStuck(i)
		w.saveStuck()
		w.warn("a command of instance %d panics: restart this replica; only if all replicas panic "+
			"there again, "+recoveryHint, i, i)
	}
}

// run samples until ended is closed.
func (w *watchdog) run(ended <-chan struct{}) {
	tick := time.NewTicker(samplePause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.sample()
		case <-ended:
			w.sample() // reports the end of a stall
			return
		}
	}
}

// current returns the stall whose command is still being applied, or nil.
func (w *watchdog) current() *stall {
	s := w.stall.Load()
	a := w.applier
	if s == nil || a.progress.applying.Load() == 0 || a.ring.taken.Load() != s.taken {
		return nil
	}
	return s
}

func (w *watchdog) sample() {
	applying, taken := w.applier.progress.applying.Load(), w.applier.ring.taken.Load()
	if applying != 0 {
		w.applier.progress.busy.Add(1)
	}
	w.forgetStuck()
	w.lags.Store(taken < w.published[0])
	copy(w.published[:], w.published[1:])
	w.published[lagSamples-1] = w.applier.ring.published.Load()
	if applying != 0 && applying == w.applying && taken == w.taken {
		w.repeats++
		if w.repeats == stallSamples {
			w.begin(&stall{paxos.Instance(applying - 1), taken, w.since})
		}
		return
	}
	w.applying = applying
	w.taken = taken
	w.since = time.Now()
	w.repeats = 0
	if s := w.stall.Swap(nil); s != nil {
		w.warn("the command of instance %d has ended after %v", s.instance,
			time.Since(s.since).Round(time.Second))
		w.notify(nil)
	}
}

func (w *watchdog) begin(s *stall) {
	w.noteStuck(s.instance)
	go w.saveStuck()
	w.stall.Store(s)
	w.mu.Lock()
	if !w.opened && w.standIn == nil && w.config.Control != "" {
		// If Listen fails, the warning below still names the instance.
		w.standIn, _ = control.Listen(w.config.Control, map[string]control.Answer{
			"status": control.NoWords(func() (any, error) { return w.bareStatus(), nil })})
	}
	w.mu.Unlock()
	// Most such commands end, so the log gives no advice that can destroy data.
	w.warn("%s: if it does not end, see WirepaxosApplyStalled in the runbook", s.summary())
	w.notify(s)
}

// endReplay frees the path of the control socket.
func (w *watchdog) endReplay() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.opened = true
	if w.standIn != nil {
		_ = w.standIn.Close() // Host.Listen reports a path that is still in use
	}
}

func (w *watchdog) notify(why error) {
	if w.config.Stalled != nil {
		w.config.Stalled(why)
	}
}

func (w *watchdog) warn(format string, args ...any) {
	c := w.config
	log := logs.Logger(&w.log, c.Log)
	if log != nil {
		log = log.With("group", c.File.Group)
	}
	logs.Warner(log, logs.Printf(&w.log, c.Warn))(format, args...)
}

// status answers for the replica's loop, also if the command that stalls is on that loop.
func (w *watchdog) status(l *host.Loop) (*control.Status, error) {
	holdsLoop := func() bool { return w.current() != nil && w.applier.share.onLoop.Load() }
	if holdsLoop() {
		return w.bareStatus(), nil
	}
	s, err := l.Process.Status()
	switch {
	case err == nil:
		return w.complete(s), nil
	case holdsLoop():
		return w.bareStatus(), nil
	}
	return nil, err
}

// bareStatus is the status while the loop does not run. It has no roles.
func (w *watchdog) bareStatus() *control.Status {
	f := w.config.File
	return w.complete(&control.Status{PID: os.Getpid(), Group: f.Group,
		Cluster: fmt.Sprintf("0x%016x", f.Cluster), Transport: string(f.Transport)})
}

// complete adds the stall, and the application's part.
func (w *watchdog) complete(to *control.Status) *control.Status {
	if s := w.current(); s != nil {
		to.Stalled = &control.StallStatus{Instance: s.instance, ForS: time.Since(s.since).Seconds()}
		to.Trouble, to.Unready = append(to.Trouble, s.Error()), append(to.Unready, s.Error())
	} else if w.lags.Load() {
		to.Unready = append(to.Unready, fmt.Sprintf(
			"the state machine is more than %v behind the log", lagSamples*samplePause))
	}
	if err := w.applier.database.failed(); err != nil {
		to.Trouble, to.Unready = append(to.Trouble, err.Error()), append(to.Unready, err.Error())
	}
	to.IgnoredValues = w.applier.ignored.Load()
	if ring := w.applier.events.ring; ring != nil {
		to.Events = cmp.Or(to.Events, &control.EventsStatus{})
		to.Events.Oldest, to.Events.Next = ring.SafeBounds()
		if warning := ring.Trouble(); warning != "" {
			to.Trouble = append(to.Trouble, warning)
		}
	}
	if w.config.Status != nil {
		to.Application = map[string]float64{}
		w.config.Status(to)
	}
	return to
}
