package scenario

import (
	"context"
	"io"

	"wirepaxos/bench"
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
func (r *runner) machinePoints() []*point {
	without := r.defaults("mem")
	without.OwnProcess, without.Load.Clients, without.Load.Outstanding = false, 4, 512
	with := without
	with.Machine = func() replica.Machine { return &counter{} }
	return []*point{
		{name: "mem-without", series: "memory, no machine", trial: without},
		{name: "mem-counter", series: "memory, a machine that counts", trial: with},
	}
}

// machineRound runs both once.
func (r *runner) machineRound(ctx context.Context, s *bench.Scenario, round, rounds int) error {
	for _, p := range r.machinePoints() {
		p.measured = bench.Point{Name: p.name, Series: p.series, Config: p.trial.config()}
		if r.point(ctx, s.Name, p, round, rounds); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if round == 1 {
			s.Points = append(s.Points, p.measured)
			continue
		}
		for i := range s.Points {
			if s.Points[i].Name == p.name {
				s.Points[i].Runs = append(s.Points[i].Runs, p.measured.Runs...)
			}
		}
	}
	return nil
}
