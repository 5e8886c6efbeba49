// Package storedtest has the service whose state directories are stored for each library level.
//
// The tests copy this package and its programs in testdata into a release. A file levelN.go needs
// the API of library level N, and is left out for a release below that level.
package storedtest

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"wirepaxos/paxos/replica"
)

// Commands with an effect besides their line in the ledger.
const (
	Timers = "timers" // sets many deadlines that soon pass together, and one that never does
	Event  = "event"  // emits an event
)

// Ledger is a state machine that keeps a line for each command.
type Ledger struct {
	state
	// Restored is the number of lines that came from a checkpoint.
	Restored int
}

type state struct {
	Lines     []string
	Deadlines []time.Duration
	Expired   int
}

// emit publishes an event, and returns how many there are.
var emit = func(replica.Command) uint64 { return 0 }

// Apply implements replica.Machine.
func (l *Ledger) Apply(c replica.Command) []byte {
	line := fmt.Sprintf("%d at %v, level %d, after %d deadlines: %.10q, %d bytes, CRC %08x",
		c.Position, c.Time, c.Level, l.Expired, c.Data, len(c.Data), crc32.ChecksumIEEE(c.Data))
	switch string(c.Data) {
	case Timers:
		l.Deadlines = l.Deadlines[:0]
		for range 300 {
			l.Deadlines = append(l.Deadlines, c.Time+10*time.Millisecond)
		}
		l.Deadlines = append(l.Deadlines, c.Time+1000*time.Hour)
	case Event:
		line += fmt.Sprintf(", %d events", emit(c))
	}
	l.Lines = append(l.Lines, line)
	return []byte(line)
}

// Checkpoint implements replica.Machine.
func (l *Ledger) Checkpoint() func(io.Writer) error {
	frozen, err := json.Marshal(l.state)
	return func(w io.Writer) error {
		if err == nil {
			_, err = w.Write(frozen)
		}
		return err
	}
}

// Restore implements replica.Machine.
func (l *Ledger) Restore(r io.Reader) error {
	l.state = state{}
	err := json.NewDecoder(r).Decode(&l.state)
	l.Restored = len(l.Lines)
	return err
}

// Report returns the commands and the number of deadlines, which no later tick changes.
func (l *Ledger) Report() string {
	return fmt.Sprintf("%s\n%d deadlines\n", strings.Join(l.Lines, "\n"),
		l.Expired+len(l.Deadlines))
}
