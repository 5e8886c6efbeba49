package replicatest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"wirepaxos/paxos/replica"
)

// run is one state machine on its way through the script.
type run struct {
	*script
	machine  replica.Machine
	position int  // of the next command
	reuses   bool // a command's memory is overwritten after Apply
	hints    bool // commands have Given and More

	emitted uint64   // events so far
	events  []string // of the last command or tick
}

// reading is one look at the state.
type reading struct{ name, value string }

func (s *script) start() *run { return &run{script: s, machine: s.New()} }

// emitter returns the Emitter for a call of Apply or Expire.
func (r *run) emitter() *replica.Emitter {
	return replica.NewEmitter(r.emitted, func(_ uint64, event []byte) {
		r.emitted++
		r.events = append(r.events, string(event))
	})
}

// compareEvents compares the events of the last command or tick with the record. The first state
// machine to get there adds them to it.
func (r *run) compareEvents() error {
	got := r.events
	r.events = nil
	if r.position > len(r.emissions) {
		r.emissions = append(r.emissions, emission{got, r.emitted})
	}
	want := r.emissions[r.position-1].events
	if !slices.Equal(got, want) {
		return difference(r.when()+" the list of the latest events", fmt.Sprintf("%q", got),
			fmt.Sprintf("%q", want))
	}
	return nil
}

// checkEmitted checks the number of events that a database has stored.
func (r *run) checkEmitted() error {
	m, stores := r.machine.(replica.EmittingDiskMachine)
	switch {
	case !stores && r.emitted > 0:
		return errors.New("a DiskMachine that emits events must be a replica.EmittingDiskMachine")
	case stores && m.Emitted() != r.emitted:
		return fmt.Errorf("%s Emitted returns %d, and there were %d events", r.when(), m.Emitted(),
			r.emitted)
	}
	return nil
}

func (r *run) apply(data []byte, more bool) string {
	c := replica.Command{Data: data, Position: uint64(r.position), Level: r.Level,
		Time: time.Duration(r.position+1) * r.Step, Given: r.hints, More: r.hints && more}
	r.position++
	r.expire(c.Time)
	c.Emitter = r.emitter()
	return string(r.machine.Apply(c))
}

// advance applies the script up to a position, and compares the results with the record.
func (r *run) advance(position int) error {
	for i := r.position; i < position; i++ {
		if i >= len(r.Commands) {
			r.expire(r.ticks[i-len(r.Commands)])
			r.position++
			if err := r.compareEvents(); err != nil {
				return err
			}
			continue
		}
		command := r.Commands[i]
		data := []byte(command)
		if got := r.apply(data, i+1 < min(position, len(r.Commands))); got != r.results[i] {
			return difference(fmt.Sprintf("the result of Commands[%d], %.60q,", i, command), got,
				r.results[i])
		}
		if err := r.compareEvents(); err != nil {
			return err
		}
		if !r.reuses {
			continue
		}
		if string(data) != command {
			return fmt.Errorf("it has changed Commands[%d], %.60q, to %.60q", i, command, data)
		}
		for k := range data {
			data[k] ^= 0xff
		}
	}
	return nil
}

// visit advances to each stop, and compares the state there with the record.
func (r *run) visit(stops ...stop) error {
	for _, at := range stops {
		if err := r.advance(at.position); err != nil {
			return err
		}
		state, err := r.read()
		if err != nil {
			return err
		}
		for i, got := range state {
			if got != at.state[i] {
				return difference(r.when()+" "+got.name, got.value, at.state[i].value)
			}
		}
	}
	return nil
}

func (r *run) when() string {
	if ticks := r.position - len(r.Commands); ticks > 0 {
		return fmt.Sprintf("after the commands and Expire at %v", r.ticks[ticks-1])
	}
	return fmt.Sprintf("after %d of the commands", r.position)
}

func (r *run) read() (state []reading, err error) {
	if m, ok := r.machine.(replica.DiskMachine); ok {
		if err := m.Err(); err != nil {
			return nil, fmt.Errorf("the database has failed: %w", err)
		}
		applied := min(r.position, len(r.Commands))
		if position, err := m.Sync(); err != nil || position != uint64(applied) {
			return nil, fmt.Errorf("at position %d Sync returns %d, %v", applied, position, err)
		}
		if err := r.checkEmitted(); err != nil {
			return nil, err
		}
	}
	for _, query := range r.Queries {
		result := r.machine.(replica.QueryMachine).Query([]byte(query))
		state = append(state,
			reading{fmt.Sprintf("the result of query %.60q", query), string(result)})
	}
	if r.View != nil {
		state = append(state, reading{"the view", r.View(r.machine)})
	}
	if m, ok := r.machine.(replica.VerifiedMachine); ok {
		hash := sha256.New()
		if err := m.Digest()(hash); err != nil {
			return nil, fmt.Errorf("the digest fails: %w", err)
		}
		state = append(state, reading{"the digest's hash", fmt.Sprintf("%.8x", hash.Sum(nil))})
	}
	deadline := "none"
	if at, ok := r.deadline(); ok {
		deadline = at.String()
	}
	return append(state, reading{"the deadline", deadline}), nil
}

// difference shows two texts from shortly before the first byte in which they differ.
func difference(name, got, want string) error {
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	if same > 40 {
		got, want = "…"+got[same-20:], "…"+want[same-20:]
	}
	return fmt.Errorf("%s is %.80q, and on another replica %.80q", name, got, want)
}
