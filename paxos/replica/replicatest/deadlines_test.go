package replicatest

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos/replica"
)

// timers is a DeadlineMachine that may make a mistake. Each command starts a timer.
type timers struct {
	Due             []time.Duration
	Position, Fired uint64
	slip            string
	armed           bool
}

func (m *timers) Apply(c replica.Command) []byte {
	m.Due = append(m.Due, c.Time+time.Hour)
	m.Position = c.Position + 1
	m.armed = true
	if m.slip == "relies on Expire" && m.Due[0] < c.Time {
		panic("a command came before Expire")
	}
	return nil
}

func (m *timers) Deadline() (time.Duration, bool) {
	forgot := m.slip == "forgets" && !m.armed
	if len(m.Due) == 0 || forgot {
		return 0, false
	}
	return m.Due[0], true
}

func (m *timers) Expire(t replica.Tick) {
	switch m.slip {
	case "stays":
		return
	case "random":
		m.Fired = rand.Uint64()
	case "periodic":
		m.Due = append(m.Due, t.Time+time.Hour)
	}
	m.Due = m.Due[1:]
}

func (m *timers) Checkpoint() func(io.Writer) error {
	frozen := *m
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(frozen) }
}

func (m *timers) Restore(r io.Reader) error {
	m.Due = nil
	return json.NewDecoder(r).Decode(m)
}

type timersOnDisk struct{ *timers }

func (m timersOnDisk) Sync() (uint64, error) { return m.Position, nil }
func (m timersOnDisk) Err() error            { return nil }
func (m *timers) Query([]byte) []byte        { return fmt.Append(nil, m.Due, m.Fired) }

func TestDeadlineMistakes(t *testing.T) {
	for slip, want := range map[string]string{
		"":                 "<nil>",
		"periodic":         "<nil>",
		"relies on Expire": "<nil>",
		"stays":            "Expire must handle a deadline",
		"random":           "Deadline or Expire depends on more",
		"forgets":          "do not carry the whole state",
		"on disk":          "must handle all deadlines",
	} {
		c := Config{Commands: []string{"a", "b", "c"}, Queries: []string{""}}
		c.New = func() replica.Machine { return &timers{slip: slip} }
		switch slip {
		case "on disk":
			c.New = func() replica.Machine { return timersOnDisk{&timers{}} }
		case "relies on Expire":
			c.Step = 2 * time.Hour
		}
		if err := Check(c); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", slip, err, want)
		}
	}
}
