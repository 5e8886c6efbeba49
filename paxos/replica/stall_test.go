package replica

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// wedging is a journal that stays in the commands that begin with "wedge" until gate is closed.
type wedging struct {
	journal
	gate    chan struct{}
	entered chan bool // gets whether the loop applies such a command
}

func newWedging() *wedging {
	return &wedging{gate: make(chan struct{}), entered: make(chan bool, 1)}
}

func (m *wedging) Apply(c Command) []byte {
	if bytes.HasPrefix(c.Data, []byte("wedge")) {
		m.entered <- isOnLoop()
		<-m.gate
	}
	if string(c.Data) == "panic" {
		panic("a bug")
	}
	return m.journal.Apply(c)
}

// shortWedging takes every command for short.
type shortWedging struct{ *wedging }

func (shortWedging) IsShort([]byte) bool { return true }

// reports has what a replica tells its program.
type reports struct {
	stalls chan error
	mu     sync.Mutex
	log    string
}

func (r *reports) attach(c *Config) {
	r.stalls = make(chan error, 8)
	c.Stalled = func(why error) { r.stalls <- why }
	c.Warn = func(format string, args ...any) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.log += fmt.Sprintf(format+"\n", args...)
	}
}

func (r *reports) logged(format string, args ...any) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Contains(r.log, fmt.Sprintf(format, args...))
}

// awaitStall waits for a stall, and checks that status and log name the same instance.
func (r *reports) awaitStall(t *testing.T, socket string) (s control.Status) {
	t.Helper()
	select {
	case <-r.stalls:
	case <-time.After(5 * time.Minute):
		t.Fatal("no stall is reported")
	}
	if err := control.Ask(socket, "status", &s); err != nil || s.Stalled == nil {
		t.Fatalf("the status names no stall: %v", err)
	}
	hint := fmt.Sprintf("--before %d`", s.Stalled.Instance)
	if !strings.Contains(strings.Join(s.Trouble, "\n"), hint) {
		t.Errorf("%q is missing in the trouble %q", hint, s.Trouble)
	}
	if !r.logged("instance %d has been", s.Stalled.Instance) || r.logged("cluster recover") {
		t.Error("the log must name the instance, and advise no new cluster")
	}
	return s
}

// watched returns an applier that the test steps, and its watchdog.
func watched(m Machine) (*applier, *watchdog, *reports) {
	a := &applier{}
	w := &watchdog{}
	told := &reports{}
	c := &Config{File: cluster.New()}
	a.init(m, &queue{})
	told.attach(c)
	w.init(c, a)
	return a, w, told
}

func deliverAt(a *applier, i paxos.Instance, command string) {
	a.feeder.deliver(recordValue, notOurs, fromPeer,
		&paxos.Delivery{Instance: i, Data: append([]byte{kindCommand}, command...)})
}

// Only one command that fills five samples is a stall. A row of slow commands in one instance, a
// long task, a ring that waits and an idle applier are none.
func TestWatchdogSamples(t *testing.T) {
	m := newWedging()
	a, w, told := watched(m)
	expect := func(samples, reported int, when string) {
		t.Helper()
		for range samples {
			w.sample()
		}
		if len(told.stalls) != reported {
			t.Fatalf("%s there are %d reports, want %d", when, len(told.stalls), reported)
		}
	}
	deliverAt(a, 5, "quick")
	a.feeder.do(func() { expect(10, 0, "in a task") })
	deliverAt(a, 6, "quick")
	a.drain()
	expect(10, 0, "while idle")
	for range 3 {
		deliverAt(a, 7, "wedge")
	}
	expect(10, 0, "before the applier runs")
	var running sync.WaitGroup
	running.Go(func() { a.drain() })
	for range 2 {
		<-m.entered
		expect(stallSamples, 0, "in a slow command")
		m.gate <- struct{}{}
	}
	<-m.entered
	expect(stallSamples+1, 1, "after a second")
	expect(10, 1, "later")
	close(m.gate)
	running.Wait()
	expect(1, 2, "after the command")
	got, want := time.Duration(a.feeder.ApplyTime()), (3*stallSamples+11)*samplePause
	if got != want {
		t.Errorf("it has applied for %v, want %v", got, want)
	}
	if <-told.stalls == nil || <-told.stalls != nil || !told.logged("instance 7 has been") ||
		!told.logged("instance 7 has ended") {
		t.Errorf("the log is %q", told.log)
	}
}

// A stall is over when its command ends, also if no sample follows, as in a replica that closes.
func TestStallEndsWithItsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newWedging()
		a, w, told := watched(m)
		expect := func(stalled bool, when string) {
			t.Helper()
			synctest.Wait()
			inStatus, inHealth := w.bareStatus().Stalled != nil, (&service{watchdog: w}).Stalled()
			if inStatus != stalled || inHealth != stalled {
				t.Errorf("%s: stalled is %v in the status, %v for peers", when, inStatus, inHealth)
			}
		}
		deliverAt(a, 7, "wedge")
		deliverAt(a, 7, "wedge")
		go a.drain()
		<-m.entered
		for range stallSamples + 1 {
			w.sample()
		}
		expect(true, "in the command")
		m.gate <- struct{}{}
		expect(false, "in the next command of the instance")
		close(m.gate)
		expect(false, "after both")

		released := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(released) })
		if err := w.await(released); err != nil {
			t.Errorf("a slow Close returns %v", err)
		}
		<-released
		w.run(released)
		if len(told.stalls) != 2 || <-told.stalls == nil || <-told.stalls != nil {
			t.Error("the program was not told of the stall and of its end")
		}
	})
}

func TestPanicNamesItsInstance(t *testing.T) {
	a, _, told := watched(newWedging())
	deliverAt(a, 8, "quick")
	deliverAt(a, 9, "panic")
	defer func() {
		if why := recover(); why != "a bug" || !told.logged("instance 9 panics") {
			t.Errorf("the panic is %v, and the log %q", why, told.log)
		}
	}()
	a.drain()
}

// Status and log name a command that never ends, whoever applies it. Close does not wait for it.
func TestStall(t *testing.T) {
	for _, onLoop := range []bool{false, true} {
		t.Run(fmt.Sprint("on the loop: ", onLoop), func(t *testing.T) {
			t.Parallel()
			m := newWedging()
			told := &reports{}
			socket := filepath.Join(t.TempDir(), "s")
			defer close(m.gate)
			all, err := LocalWith(1, func(c *Config) {
				c.Machine, c.Control = m, socket
				if told.attach(c); onLoop {
					c.Machine = shortWedging{m}
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			submitted := make(chan error)
			go func() {
				_, err := all[0].Submit(t.Context(), []byte("quick"))
				for err == nil {
					_, err = all[0].Submit(t.Context(), []byte("wedge"))
				}
				submitted <- err
			}()
			for <-m.entered != onLoop { // the goroutine may still have the ring
				m.gate <- struct{}{}
			}
			s := told.awaitStall(t, socket)
			if s.Stalled.Instance == 0 || onLoop != (len(s.Learners) == 0) {
				t.Errorf("the status has %+v and %d learners", s.Stalled, len(s.Learners))
			}
			if err := all[0].Close(); err == nil || !strings.Contains(err.Error(), "applying") {
				t.Errorf("Close returns %v", err)
			}
			if err := <-submitted; !errors.Is(err, ErrClosed) {
				t.Errorf("Submit returns %v", err)
			}
		})
	}
}

// If more follows the command than the ring holds, Open does not return. The control socket answers
// all the same, and is the replica's own once the command has ended.
func TestStallInReplay(t *testing.T) {
	t.Parallel()
	d := newDurable(t)
	for i := range 2 {
		d.open(i)
	}
	for _, command := range []string{"wedge", strings.Repeat("x", ringBytes)} {
		if _, err := d.replicas[0].Submit(within(t, 5*time.Minute), []byte(command)); err != nil {
			t.Fatal(err)
		}
	}
	d.close(0)
	m := newWedging()
	told := &reports{}
	socket := filepath.Join(t.TempDir(), "s")
	c := Config{File: d.file, Node: 1, StateDir: d.dirs[0], Machine: m, Control: socket}
	told.attach(&c)
	opened := make(chan error)
	go func() {
		var err error
		d.replicas[0], err = Open(c)
		opened <- err
	}()
	if s := told.awaitStall(t, socket); len(s.Learners) != 0 {
		t.Error("Open has returned")
	}
	close(m.gate)
	if err := errors.Join(<-opened, <-told.stalls); err != nil {
		t.Fatal(err)
	}
	var s control.Status
	if err := control.Ask(socket, "status", &s); err != nil || s.Stalled != nil ||
		len(s.Learners) != 1 {
		t.Errorf("afterwards the status has %+v and %d learners: %v", s.Stalled, len(s.Learners),
			err)
	}
}

// BenchmarkApply measures the way of a command through the ring, with one and with many in a batch.
func BenchmarkApply(b *testing.B) {
	for _, batch := range []int{1, 32} {
		b.Run(fmt.Sprint(batch), func(b *testing.B) {
			var a applier
			a.init(&register{}, &queue{})
			d := paxos.Delivery{Data: append([]byte{kindCommand}, make([]byte, 8)...)}
			for b.Loop() {
				for range batch {
					a.feeder.deliver(recordValue, notOurs, fromPeer, &d)
				}
				a.drain()
				d.Instance++
			}
		})
	}
}
