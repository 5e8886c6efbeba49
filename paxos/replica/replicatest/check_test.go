package replicatest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/paxos/replica"
)

// table is a state machine with one mistake. NAME=TEXT sets a row, and NAME alone deletes it.
type table struct {
	slip   string
	Rows   map[string][]byte
	Writes int // no query shows it

	unsaved int
}

func (m *table) Apply(c replica.Command) []byte {
	name, text, sets := bytes.Cut(c.Data, []byte("="))
	row := bytes.Clone(text)
	switch m.slip {
	case "keeps":
		row = text
	case "keeps what is given":
		if c.Given {
			row = text
		}
	case "modifies":
		clear(text)
	case "clock":
		row = fmt.Append(row, time.Now().UnixNano())
	case "log's clock":
		row = fmt.Append(row, c.Time, c.Position)
	case "map order":
		for other := range m.Rows {
			row = append(row, other...)
		}
	case "emits":
		_ = c.Emit(fmt.Append(nil, c.Emitted(), m.Writes))
	case "emits the time":
		_ = c.Emit(fmt.Append(nil, time.Now().UnixNano()))
	case "emits unsaved state":
		m.unsaved++
		_ = c.Emit(fmt.Append(nil, m.unsaved))
	case "more":
		row = fmt.Append(row, c.More)
	case "shallow copy":
		row = append(m.Rows[string(name)][:0], text...)
	case "trusts commands":
		_ = c.Data[0]
	}
	m.Rows[string(name)] = row
	if !sets {
		delete(m.Rows, string(name))
	}
	m.Writes++
	return fmt.Append(nil, m.Writes)
}

func (m *table) Query(name []byte) []byte {
	switch m.slip {
	case "query writes":
		m.Writes++
	case "trusts queries":
		_ = name[0]
	}
	return m.Rows[string(name)]
}

func (m *table) Checkpoint() func(io.Writer) error {
	frozen := &table{Rows: maps.Clone(m.Rows), Writes: m.Writes}
	switch m.slip {
	case "stub":
		return nil
	case "cannot encode":
		return func(w io.Writer) error { return json.NewEncoder(w).Encode(math.NaN()) }
	case "checkpoint writes":
		clear(m.Rows)
	case "no copy":
		frozen = m
	case "omits a field":
		frozen.Writes = 0
	}
	return func(w io.Writer) error {
		if err := json.NewEncoder(w).Encode(frozen); m.slip != "hides errors" {
			return err
		}
		return nil
	}
}

func (m *table) Restore(r io.Reader) error {
	if m.slip != "merges" {
		clear(m.Rows)
	}
	switch m.slip {
	case "forgets":
		m = new(table)
	case "one read":
		b := make([]byte, 1000)
		n, _ := r.Read(b)
		r = bytes.NewReader(b[:n])
	}
	return json.NewDecoder(r).Decode(m)
}

func newTable(slip string) *table { return &table{slip: slip, Rows: map[string][]byte{}} }

func configOf(slip string) Config {
	return Config{New: func() replica.Machine { return newTable(slip) },
		Commands: []string{"a=one", "b=two", "c=six", "a=ten", "c=red", "b", "a=end"},
		Queries:  []string{"a", "b", "c"}}
}

func expect(t *testing.T, name string, c Config, want string) {
	t.Helper()
	if got := fmt.Sprint(Check(c)); !strings.Contains(got, want) {
		t.Errorf("%s: got %s\nwant %s", name, got, want)
	}
}

const passes = "<nil>"

func TestEachMistakeIsNamed(t *testing.T) {
	for slip, want := range map[string]string{
		"none":                passes,
		"keeps what is given": passes,
		"log's clock":         passes,
		"keeps":               "copy it\nafter 1 of the commands the result of query \"a\"",
		"modifies":            "it has changed Commands[0]",
		"clock":               "depends on more than",
		"map order":           "depends on more than",
		"more":                "Command.More",
		"emits":               passes,
		"emits the time":      "the list of the latest events",
		"emits unsaved state": "whole state\nrestored at position 1: " +
			"after 2 of the commands the list",
		"query writes":      "reading the state changes it",
		"trusts commands":   "any bytes\non \"\": panic",
		"trusts queries":    "any bytes\non \"\": panic",
		"stub":              "nil in place of a function",
		"cannot encode":     "unsupported value",
		"checkpoint writes": "changes the state",
		"no copy":           "does not freeze",
		"shallow copy":      "does not freeze",
		"omits a field":     "whole state\nrestored at position 1: the result of Commands[1]",
		"forgets":           "whole state",
		"merges":            "former state",
		"one read":          "io.ReadFull",
		"hides errors":      "writer's error",
	} {
		expect(t, slip, configOf(slip), want)
	}
}

type verified struct{ *table }

func (m verified) Digest() func(io.Writer) error { return m.Checkpoint() }

func TestTheStateMustBeVisible(t *testing.T) {
	expect(t, "empty", Config{}, "needs New and Commands")
	c := configOf("keeps")
	c.Queries = []string{"never written"}
	expect(t, "blind", c, "no change of the state is visible")
	c.View = func(m replica.Machine) string { return fmt.Sprintf("%100s%s", "", m.(*table).Rows) }
	expect(t, "view", c, `map[a:one]"`)
	c.View, c.New = nil, func() replica.Machine { return verified{newTable("keeps")} }
	expect(t, "digest", c, "the digest's hash")
	c.New = func() replica.Machine { return struct{ replica.Machine }{newTable("")} }
	expect(t, "no Query", c, "is no replica.QueryMachine")
}

// database freezes its state with a lock, for which Apply waits.
type database struct {
	*table
	frozen sync.Mutex
}

func (m *database) Apply(c replica.Command) []byte {
	m.frozen.Lock()
	defer m.frozen.Unlock()
	return m.table.Apply(c)
}

func (m *database) Checkpoint() func(io.Writer) error {
	m.frozen.Lock()
	return func(w io.Writer) error {
		defer m.frozen.Unlock()
		return m.table.Checkpoint()(w)
	}
}

func (m *database) Sync() (uint64, error) { return uint64(m.Writes), nil }
func (m *database) Err() error            { return nil }

func TestDatabase(t *testing.T) {
	for slip, want := range map[string]string{"none": passes, "omits a field": "Sync returns 0",
		"emits": "must be a replica.EmittingDiskMachine"} {
		expect(t, slip, Config{Commands: []string{"a=one"}, Queries: []string{"a"},
			New: func() replica.Machine { return &database{table: newTable(slip)} }}, want)
	}
}

// countingDatabase claims one event for each write.
type countingDatabase struct{ database }

func (m *countingDatabase) Emitted() uint64 { return uint64(m.Writes) }

func TestDatabaseCountsEvents(t *testing.T) {
	for slip, want := range map[string]string{"emits": passes, "none": "there were 0 events"} {
		create := func() replica.Machine {
			return &countingDatabase{database{table: newTable(slip)}}
		}
		expect(t, slip, Config{Commands: []string{"a=one"}, Queries: []string{"a"}, New: create},
			want)
	}
}

// Each state machine gets the commands a fixed number of times, so their count bounds the cost.
func TestManyCommands(t *testing.T) {
	c, machines := configOf(""), 0
	c.New = func() replica.Machine {
		machines++
		return newTable("")
	}
	for i := range 1000 {
		c.Commands = append(c.Commands, fmt.Sprint("a=", i))
	}
	if err := Check(c); err != nil || machines > 80 {
		t.Errorf("%d state machines: %v", machines, err)
	}
}
