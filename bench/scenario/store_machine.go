package scenario

import (
	"io"

	"wirepaxos/paxos/replica"
)

// counter is a minimal state machine.
type counter struct{ commands uint64 }

func (c *counter) Apply(replica.Command) []byte {
	c.commands++
	return nil
}

func (c *counter) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }
func (c *counter) Restore(io.Reader) error           { return nil }

// machinePoints are a cluster over memory without a state machine, and with one that counts.
func (o *Options) machinePoints() []*point {
	without := o.defaults("mem")
	without.OwnProcess, without.Load.Clients, without.Load.Outstanding = false, 4, 512
	with := without
	with.Machine = func() replica.Machine { return &counter{} }
	return []*point{
		{name: "mem-without", series: "memory, no machine", trial: without},
		{name: "mem-counter", series: "memory, a machine that counts", trial: with},
	}
}
