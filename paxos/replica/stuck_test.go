package replica

import (
	"os"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/storage"
)

// hookedLedger calls a function in each Apply.
type hookedLedger struct {
	ledger
	hook func(Command)
}

func (m *hookedLedger) Apply(c Command) []byte {
	m.hook(c)
	return m.ledger.Apply(c)
}

// A replica with a database records the place of a command that panics or stalls, whatever values
// it has skipped. It removes the record once it is past that command.
func TestStuckCommandIsRecorded(t *testing.T) {
	for _, panics := range []bool{true, false} {
		m, w := &hookedLedger{}, &watchdog{}
		c, _ := started(t, m, &m.ledger, 0)
		w.init(&Config{File: cluster.New(), StateDir: t.TempDir()}, &c.applier)
		recorded := func(want *storage.Stuck) func() bool {
			return func() bool {
				content, _ := os.ReadFile(w.stuck.path)
				got := storage.ParseStuck(content)
				if got == nil || want == nil {
					return got == want
				}
				return *got == *want
			}
		}
		want := &storage.Stuck{Instance: 7, Place: storage.PlaceOf(44)}
		m.hook = func(c Command) {
			if string(c.Data) != "bad" {
				return
			}
			if panics {
				panic("a bug")
			}
			for range stallSamples + 1 {
				w.sample()
			}
			until(t, "the stall is recorded", recorded(want))
		}
		for k, value := range []string{"a", "", "b", "c", "bad", "d"} {
			d := &paxos.Delivery{Client: 7, Instance: 7, Position: uint64(40 + k)}
			if value != "" {
				d.Data = append([]byte{kindCommand}, value...)
			}
			c.deliver(d)
		}
		func() {
			defer func() { _ = recover() }()
			c.applier.drain()
		}()
		if !recorded(want)() {
			t.Fatalf("panics: %v; the command is not recorded", panics)
		}
		if !panics {
			w.sample()
			until(t, "the record is removed", recorded(nil))
		}
	}
}

// The place counts the calls of a value, and the next value has its own again.
func TestPlaceOfCalls(t *testing.T) {
	m := &ledger{}
	c, _ := started(t, m, m, 0)
	calls := make([]byte, call.HeadSize)
	calls = append(calls, 2, 0, 0, 0, kindCommand, 'x', 2, 0, 1, 0, kindCommand, 'y')
	c.applier.feeder.deliver(recordCalls, notOurs, fromPeer,
		&paxos.Delivery{Position: 5, Data: calls})
	c.applier.drain()
	within := storage.Place(c.applier.cursor.place.Load())
	c.applier.feeder.deliver(recordValue, notOurs, fromPeer,
		&paxos.Delivery{Position: 6, Data: []byte{kindCommand, 'z'}})
	c.applier.drain()
	after := storage.Place(c.applier.cursor.place.Load())
	if within.Value() != 5 || within.Calls() != 2 ||
		after != storage.PlaceOf(7) {
		t.Errorf("the places are %x and %x", within, after)
	}
}
