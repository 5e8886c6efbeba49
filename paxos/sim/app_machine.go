package sim

import (
	"encoding/binary"
	"errors"
	"io"
	"time"

	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/sim/internal/check"
)

// application is a replica's state machine: registers whose commands return the previous state.
type application struct {
	w       *world
	states  [replicaKeys]check.Register
	applied uint64
	time    time.Duration
	flaw    uint64 // see fault_corrupt_state.go

	longPercent uint32 // share of commands that must not be applied on the loop
	onLoop      *bool  // nil: the loop applies none
}

// IsShort implements replica.ShortMachine.
func (a *application) IsShort(command []byte) bool {
	return binary.LittleEndian.Uint32(command)*37%100 >= a.longPercent
}

// Apply implements replica.Machine.
func (a *application) Apply(c replica.Command) []byte {
	if c.Position != a.applied || c.Time < a.time {
		a.w.suite.Fail("replica", "command %d at %v is applied after %d others, and %v", c.Position,
			c.Time, a.applied, a.time)
	}
	if a.onLoop != nil && *a.onLoop {
		a.w.features[replicaOnLoop]++
		if !a.IsShort(c.Data) {
			a.w.suite.Fail("replica", "command %d is long, and is applied on the loop", c.Position)
		}
	}
	a.applied, a.time = a.applied+1, c.Time
	o := &a.w.registry.ops[binary.LittleEndian.Uint32(c.Data)]
	return encode(o.Apply(&a.states[o.Key-firstReplicaKey]))
}

func encode(r check.Register) []byte {
	b := binary.LittleEndian.AppendUint32(nil, r.Content)
	return binary.LittleEndian.AppendUint32(b, r.Ops)
}

// Checkpoint implements replica.Machine.
func (a *application) Checkpoint() (write func(io.Writer) error) {
	frozen := *a
	return func(w io.Writer) error {
		return errors.Join(binary.Write(w, binary.LittleEndian, frozen.states[:]),
			binary.Write(w, binary.LittleEndian, []uint64{frozen.applied, uint64(frozen.time),
				frozen.flaw}))
	}
}

// Digest implements replica.VerifiedMachine.
func (a *application) Digest() (write func(io.Writer) error) { return a.Checkpoint() }

// Restore implements replica.Machine.
func (a *application) Restore(r io.Reader) error {
	var rest [3]uint64
	err := errors.Join(binary.Read(r, binary.LittleEndian, a.states[:]),
		binary.Read(r, binary.LittleEndian, rest[:]))
	a.applied, a.time, a.flaw = rest[0], time.Duration(rest[1]), rest[2]
	return err
}
