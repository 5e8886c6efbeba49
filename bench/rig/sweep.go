package rig

import (
	"fmt"
	"io"
	"time"

	"wirepaxos/bench"
)

// LoadSweep measures rising loads, one after the other.
type LoadSweep struct {
	// Steps are numbers of clients, or for an open loop offered rates. They ascend. If there are
	// none, the load doubles until the cluster is saturated.
	Steps    []int
	Result   *bench.Suite // from bench.NewSweep; it gets each finished step
	Progress io.Writer    // gets a line for each

	loads []Load
	over  bool
}

// Bounds of a sweep without Steps.
const (
	maxSweepClients = 4096
	maxSweepBytes   = 64 << 20 // in flight
)

// plan derives the loads from the first. A cluster keeps at most so many sessions.
func (s *LoadSweep) plan(l Load, sessions int) error {
	s.loads = nil
	for i, step := range s.Steps {
		if l.Rate != 0 {
			l.Rate = float64(step)
		} else {
			l.Clients = step
		}
		if step < 1 || i > 0 && step <= s.Steps[i-1] {
			return fmt.Errorf("--steps: %d: want numbers from 1 on, in rising order", step)
		}
		if err := l.Check(); err != nil {
			return fmt.Errorf("--steps: %w", err)
		}
		s.loads = append(s.loads, l)
	}
	limit := max(l.Clients, min(sessions/2, maxSweepClients, maxSweepBytes/(l.Size*l.Outstanding)))
	for len(s.Steps) == 0 && l.Clients <= limit && l.Check() == nil {
		s.loads = append(s.loads, l)
		if l.Rate != 0 {
			l.Rate *= 2
		} else {
			l.Clients *= 2
		}
	}
	if len(s.loads) == 0 {
		return l.Check()
	}
	return nil
}

// load returns the load of the step that is to run.
func (s *LoadSweep) load() Load { return s.loads[len(s.Result.Scenarios[0].Points)] }

// add records a finished step, and decides whether another follows.
func (s *LoadSweep) add(system string, r *bench.Report) error {
	p, err := r.Point(system)
	if err != nil {
		return err
	}
	sc, run := &s.Result.Scenarios[0], &p.Runs[0]
	p.Name = p.Config.LoadText()
	if r.Failed+r.Unanswered > 0 || r.NoSession > 0 {
		run.Problems = append(run.Problems, fmt.Sprintf(
			"%d values failed, %d got no answer, and %d "+
				"clients had no session", r.Failed, r.Unanswered, r.NoSession))
	}
	run.Costs.Frames, run.Costs.Syscalls, run.Costs.Drops = -1, -1, -1 // they include earlier steps
	sc.Points, sc.TookS = append(sc.Points, p), time.Since(s.Result.Began).Seconds()
	s.Result.TookS = sc.TookS
	fmt.Fprintf(s.Progress, "%26s  %s\n", p.Name, run.Line())
	switch {
	case len(run.Problems) > 0:
		s.end("the sweep ended at a step that failed")
	case len(s.Steps) == 0 && sc.Saturated():
		s.end("saturated: a higher load delivered little more, or less")
	case len(sc.Points) < len(s.loads):
	case len(s.Steps) == 0:
		s.end("not saturated at the limit of clients: raise --outstanding, or name --steps")
	default:
		s.over = true
	}
	return nil
}

func (s *LoadSweep) end(why string) {
	s.over = true
	s.Result.Scenarios[0].Notes = []string{why}
}

// Finish returns an error, and notes it in the result, if the sweep did not reach its end.
func (s *LoadSweep) Finish() error {
	if s.over {
		return nil
	}
	s.end("the sweep was interrupted")
	return bench.Failed("interrupted")
}
