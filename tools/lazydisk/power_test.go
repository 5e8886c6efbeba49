package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

const (
	powerCuts  = 30
	powerBound = 5 * time.Minute // from one cut to the next, on a machine that is slow and shared
)

// The power of all machines but the client's fails again and again under load. Nothing is lost,
// doubled or reordered, all acceptors vote in the end, and all logs are sound.
func TestLongPower(t *testing.T) {
	tier.Long(t)
	m := startMachines(t)
	if err := m.outlive(powerCuts); err != nil {
		t.Error(err)
	}
	stats := m.disk.Do("stats")
	if strings.Contains(stats, " lost-blocks=0 ") {
		t.Error("no cut hit a write")
	}
	t.Logf("%d values;%s", m.delivered(), stats)
}

// The same test notices a disk that loses synced data, after a single cut.
func TestLongPowerOfLyingDisk(t *testing.T) {
	tier.Long(t)
	m := startMachines(t)
	m.disk.Do("lie")
	err := m.outlive(1)
	if err == nil {
		t.Fatal("nobody noticed")
	}
	t.Log(err)
}

// machines is a cluster under load, with its state on a lazydisk.
type machines struct {
	*rig.Cluster
	t       *testing.T
	ctx     context.Context
	stuck   *time.Timer // ends ctx
	disk    *program
	client  *rig.Process
	powered []*rig.Process // all but the client: those that lose power
	random  *rand.Rand
}

func startMachines(t *testing.T) *machines {
	t.Helper()
	seed := seedtest.Seed(t)
	m := &machines{t: t, disk: start(t, fmt.Sprintf("--seed=%d", seed)),
		random: rand.New(rand.NewPCG(seed, 0))}

	// A signal ends the test as a failure does, which leaves nothing behind.
	ctx, forget := signal.NotifyContext(context.Background(), os.Interrupt, unix.SIGTERM)
	t.Cleanup(forget)
	ctx, cancel := context.WithCancelCause(ctx)
	m.stuck = time.AfterFunc(powerBound, func() {
		cancel(fmt.Errorf("the test has made no progress for %v", powerBound))
	})
	t.Cleanup(func() { m.stuck.Stop() })
	m.ctx = ctx

	c := rig.NewConfig()
	if rig.NoLab() != nil {
		c.Transport = cluster.TransportUDP
	} else {
		netlab.Need(t)
	}
	c.Layout, c.Program = rig.LayoutProcessPerRole, systemtest.Program(t, "cmd/wirepaxos")
	c.Proposers, c.Learners = 3, 2
	c.Storage, c.StateDir = cluster.StorageWAL, m.disk.Dir
	c.Load.Clients, c.Load.Outstanding = 2, 8
	c.Load.Size = 1000 // enough for the logs to use their segments again
	c.Load.Duration, c.Load.Warmup = time.Hour, 0
	p, err := c.Plan()
	m.must(err)
	// The log waits for a learner that starts late. Otherwise each may install a snapshot once, and
	// none has seen all values.
	p.File.Timing.Lease = powerBound
	// So it does for one that is cut off, or whose disk hangs, for less than two leader timeouts.
	p.File.Timing.LeaderTimeout = 500 * time.Millisecond
	m.Cluster, err = p.Start(ctx)
	m.must(err)
	t.Cleanup(m.takeDown)
	last := len(m.Processes) - 1
	m.powered, m.client = m.Processes[:last], m.Processes[last]
	m.must(m.Load(ctx))
	m.must(m.Ready(ctx))
	return m
}

func (m *machines) takeDown() {
	if m.t.Failed() {
		for _, p := range m.Processes {
			m.t.Logf("%s told:\n%s", p.Name, p.Said())
		}
	}
	m.must(m.Stop())
}

func (m *machines) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(errors.Join(context.Cause(m.ctx), err))
	}
}

// outlive cuts the power so many times, each after values have flowed again, and checks what is
// left. The error says what was lost.
func (m *machines) outlive(cuts int) error {
	m.t.Helper()
	for range cuts {
		from := m.delivered()
		err := m.wait(func(int) bool { return m.delivered() >= from+200 })
		if err != nil {
			return err
		}
		time.Sleep(m.upTo(400 * time.Millisecond)) // some acceptors may still read their logs
		m.powerOff()
		for _, p := range m.powered {
			m.must(p.Start())
		}
		m.stuck.Reset(powerBound)
	}
	return m.check()
}

func (m *machines) upTo(most time.Duration) time.Duration {
	return time.Duration(m.random.Int64N(int64(most)))
}

// powerOff ends the processes in the middle of their writes.
//
// Shortly before, one learner is cut off. It later gets what it missed from the acceptors, which
// read it from their logs. If a vote had left before it was on disk, the learners would differ.
func (m *machines) powerOff() {
	m.t.Helper()
	if m.Lab != nil {
		learner := m.powered[len(m.powered)-1-m.random.IntN(m.Config.Learners)]
		m.must(m.Lab.Cut("", learner.Host))
		defer func() { m.must(m.Lab.Heal("", learner.Host)) }()
		time.Sleep(m.upTo(50 * time.Millisecond))
	}
	m.disk.Do("hang")
	time.Sleep(m.upTo(10 * time.Millisecond))
	for _, p := range m.powered {
		p.Signal(unix.SIGKILL)
	}
	m.disk.Do("off")
	for _, p := range m.powered {
		<-p.Done()
	}
	m.disk.Do("on")
}

// delivered returns how many values the client was told to be delivered. On a loaded machine, it
// may not answer the first question.
func (m *machines) delivered() uint64 {
	m.t.Helper()
	for {
		all, err := m.client.Status()
		if err == nil {
			return all[0].Clients[0].Counters.Delivered
		}
		if m.client.Ended() || m.ctx.Err() != nil {
			m.must(err)
		}
	}
}

// wait waits until something holds, given how many acceptors vote. The error is about a process
// that has lost its state.
func (m *machines) wait(holds func(voting int) bool) error {
	m.t.Helper()
	for {
		voting := 0
		for _, p := range m.powered {
			if p.Ended() {
				return p.Failure()
			}
			all, err := p.Status()
			if err != nil {
				continue // it is starting
			}
			for _, a := range all[0].Acceptors {
				if strings.Contains(a.Why, "it has started, and needs") {
					continue // it votes if its WAL reaches every position that it acknowledged
				}
				if !a.Votes {
					return errors.New(strings.Join(all[0].Trouble, "\n"))
				}
				voting++
			}
		}
		if holds(voting) {
			return nil
		}
		select {
		case <-m.ctx.Done():
			m.t.Fatal(context.Cause(m.ctx))
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// check waits until all acceptors vote, ends the load, and compares the client's acknowledgements
// with what the learners delivered. Then it reads the logs that a last cut leaves.
func (m *machines) check() error {
	m.t.Helper()
	if err := m.wait(func(voting int) bool { return voting == m.Config.Acceptors }); err != nil {
		return err
	}
	m.must(m.EndLoad())
	r, err := m.Check(m.ctx)
	m.must(err)
	notes := strings.Join(r.Notes, "; ")
	if len(r.Problems) > 0 || !r.Equal || r.Unanswered > 0 ||
		strings.Contains(notes, "no learner saw all") {
		return fmt.Errorf("problems %q, learners equal: %t, unanswered values: %d, notes %q",
			r.Problems, r.Equal, r.Unanswered, notes)
	}
	m.powerOff()
	text, err := rig.Run(m.ctx, "", m.Config.Program, "log", "verify", m.disk.Dir)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, text)
	}
	return nil
}
