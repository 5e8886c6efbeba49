// Package replicatest finds the usual mistakes in a state machine for package replica.
//
// A short test on replica.Local takes no checkpoint and reuses no memory, so it passes for state
// machines that lose their data in service. Check does at once what a cluster does over weeks. It
// first records what one state machine makes of some commands. Then it gives the same commands to
// further ones, each under one condition of real service, and compares their results, events and
// states with the record. It starts no cluster.
package replicatest

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"wirepaxos/paxos/replica"
)

// Config describes a state machine and the commands to try on it.
//
// Check sees the state through Queries, View and the Digest of a replica.VerifiedMachine, and needs
// at least one of them. It does not compare checkpoints, which may differ for equal states.
type Config struct {
	// New returns an empty state machine that shares nothing with the earlier ones. It is called
	// up to eighty times, or 120 with deadlines. If it opens a database, let testing.T.Cleanup
	// close that.
	New func() replica.Machine
	// Commands should create, change and delete every kind of data that the state can hold.
	Commands []string
	// Queries are given to a replica.QueryMachine. They should read all that the commands write.
	Queries []string
	// View returns the state as text, which is equal for equal states. It may be nil.
	View func(replica.Machine) string

	Level uint32        // the Command.Level of all commands
	Step  time.Duration // by which Command.Time advances with each command; 0: a second
}

// Check returns an error that names the first mistake that it finds, or nil. It finds these, as far
// as the commands lead to them:
//
//   - Apply depends on a clock, on random numbers, on the order of a map, on a global variable, or
//     on Command.Given or Command.More. A clock that is read in whole seconds may go unnoticed.
//   - The events that Apply or Expire emits depend on one of those, or on state that no checkpoint
//     has. A replica.DiskMachine does not store their number.
//   - Apply keeps or modifies Command.Data, or Query changes the state.
//   - Apply or Query panics, also on empty or truncated bytes.
//   - Checkpoint fails, changes the state, does not freeze it, or hides an error of its writer.
//   - Restore fails, loses part of the state, keeps part of the former one, or needs full reads.
//   - Deadline or Expire of a replica.DeadlineMachine makes one of these mistakes, or Expire never
//     gets past a deadline. Deadlines pass between the commands, and up to 32 more after them.
func Check(c Config) error {
	if c.New == nil || len(c.Commands) == 0 {
		return errors.New("replicatest: Config needs New and Commands")
	}
	c.Step = cmp.Or(c.Step, time.Second)
	s := &script{Config: c}
	for _, trial := range []struct {
		run     func() error
		mistake string
	}{
		{s.record, "the commands cannot be tried"},
		{s.repeat, "Apply or Query depends on more than the state and the command, such as a " +
			"clock, random numbers, the order of a map or a global variable; or Deadline or " +
			"Expire does"},
		{s.omitQueries, "reading the state changes it"},
		{s.recordTicks, "Expire must handle a deadline that has passed"},
		{s.repeatTicks, "Deadline or Expire depends on more than the state and the Tick"},
		{s.expireOnDisk, "Expire of a DiskMachine must handle all deadlines that have passed"},
		{s.reuseMemory, "Apply keeps or modifies Command.Data, which the replica reuses: copy it"},
		{s.setHints,
			"Apply depends on Command.Given or Command.More, which differ between replicas"},
		{s.takeCheckpoints, "Checkpoint fails, or changes the state"},
		{s.restoreNew, "Checkpoint and Restore do not carry the whole state"},
		{s.restoreUsed, "Restore keeps a part of the former state: it must replace all of it"},
		{s.restoreSlowly, "Restore expects Read to fill its buffer: use io.ReadFull"},
		{s.writeLate, "Checkpoint does not freeze the state: copy all that Apply changes in place"},
		{s.failWrites, "the function that Checkpoint returns must return its writer's error"},
		{s.truncate, "Apply and Query must accept any bytes"},
	} {
		if err := guard(trial.run); err != nil {
			return fmt.Errorf("replicatest: %s\n%w", trial.mistake, err)
		}
	}
	return nil
}

// guard turns a panic into an error.
func guard(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return fn()
}

// script is the commands, and what the first state machine has made of them.
type script struct {
	Config
	results   []string
	emissions []emission      // of each command and tick
	pending   bool            // the commands leave a deadline
	ticks     []time.Duration // see deadlines.go
	stops     []stop          // the first is before all commands, and the last after them
}

// emission is the events of a command or a tick.
type emission struct {
	events []string
	total  uint64 // with all earlier ones
}

// stop is a position at which states are compared and checkpoints taken.
type stop struct {
	position   int
	state      []reading
	checkpoint []byte
}

// maxLegs bounds the stretches between two stops, which keeps the cost linear in the commands.
const maxLegs = 12

func (s *script) record() error {
	r, legs := s.start(), min(maxLegs, len(s.Commands))
	if _, ok := r.machine.(replica.QueryMachine); !ok && len(s.Queries) > 0 {
		return fmt.Errorf("there are Queries, and %T is no replica.QueryMachine", r.machine)
	}
	changes := false
	for i := range legs + 1 {
		for r.position < i*len(s.Commands)/legs {
			s.results = append(s.results, r.apply([]byte(s.Commands[r.position]), false))
			_ = r.compareEvents() // it records them
		}
		state, err := r.read()
		if err != nil {
			return err
		}
		s.stops = append(s.stops, stop{position: r.position, state: state})
		shown := len(state) - 1 // without the deadline
		changes = changes || !slices.Equal(state[:shown], s.stops[0].state[:shown])
	}
	_, s.pending = r.deadline()
	if !changes {
		return errors.New("no change of the state is visible: give Queries or a View that show " +
			"what the commands write")
	}
	return nil
}

// repeat runs many times, since two iterations over a small map often have the same order.
func (s *script) repeat() error {
	for range 32 {
		if err := s.start().visit(s.stops...); err != nil {
			return err
		}
	}
	return nil
}

func (s *script) omitQueries() error { return s.start().visit(s.stops[len(s.stops)-1]) }

func (s *script) reuseMemory() error {
	r := s.start()
	r.reuses = true
	return r.visit(s.stops...)
}

func (s *script) setHints() error {
	r := s.start()
	r.hints = true
	return r.visit(s.stops[len(s.stops)-1])
}

func (s *script) truncate() error {
	r := s.start()
	for i, text := range slices.Concat(s.Commands, s.Queries) {
		all := len(text)
		for _, n := range []int{0, min(1, all), all / 2, max(0, all-1), all} {
			data := slices.Clip([]byte(text[:n]))
			err := guard(func() error {
				if i < len(s.Commands) {
					r.apply(data, false)
				} else {
					r.machine.(replica.QueryMachine).Query(data)
				}
				return nil
			})
			if err != nil {
				return fmt.Errorf("on %.60q: %w", text[:n], err)
			}
		}
	}
	return nil
}
