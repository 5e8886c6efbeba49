package rig

import (
	"fmt"
	"io"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos"
)

// LoadSweep measures rising loads, one after the other.
type LoadSweep struct {
	// Steps are numbers of clients, or for an open loop offered rates. They ascend. If there are
	// none, the load doubles until the cluster is saturated.
	Steps    []int
	Result   *bench.Suite // from bench.NewSweep; it gets each finished step
	Progress io.Writer    // gets a line for each

	next       Load // of the step that is to run
	maxClients int  // of any step
	repeats    bool // next repeats the last step, with more clients
	widens     bool // an open loop has needed more clients, so they double with its rate
	over       bool
}

// Bounds of a sweep without Steps.
const (
	maxSweepClients = 4096
	maxOpenClients  = 64       // of an open loop, in which each has many values in flight
	maxSweepBytes   = 64 << 20 // in flight
)

// Check returns an error unless the sweep can begin with a load.
func (s *LoadSweep) Check(first Load) error { return s.plan(first, paxos.MaxSessions) }

// plan checks the steps, and sets the first load. A cluster keeps at most so many sessions.
func (s *LoadSweep) plan(l Load, sessions int) error {
	s.next = l
	for i, step := range s.Steps {
		if step < 1 || i > 0 && step <= s.Steps[i-1] {
			return fmt.Errorf("--steps: %d: want numbers from 1 on, in rising order", step)
		}
		l = l.at(step)
		if err := l.Check(); err != nil {
			return fmt.Errorf("--steps: %w", err)
		}
	}
	s.maxClients = l.Clients
	if len(s.Steps) > 0 {
		s.next = l.at(s.Steps[0])
		return nil
	}
	if err := l.Check(); err != nil {
		return err
	}
	limit := min(sessions/2, maxSweepClients, maxSweepBytes/(l.Size*l.Outstanding))
	if l.Rate != 0 {
		limit = min(limit, maxOpenClients)
	}
	for 2*s.maxClients <= limit {
		s.maxClients *= 2
	}
	return nil
}

// at returns the load of a step: its rate in an open loop, else its number of clients.
func (l Load) at(step int) Load {
	if l.Rate != 0 {
		l.Rate = float64(step)
	} else {
		l.Clients = step
	}
	return l
}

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
	sc.TookS = time.Since(s.Result.Began).Seconds()
	s.Result.TookS = sc.TookS
	line := run.Line()
	if s.repeats {
		line += fmt.Sprintf("; again, with %d clients", r.Clients)
	}
	fmt.Fprintf(s.Progress, "%26s  %s\n", p.Name, line)
	if s.repeats {
		last := &sc.Points[len(sc.Points)-1]
		if !run.Improves(&last.Runs[0]) {
			s.end(saturation(last))
			return nil
		}
		sc.Points, s.widens = sc.Points[:len(sc.Points)-1], true
	}
	sc.Points, s.repeats = append(sc.Points, p), false
	switch {
	case len(run.Problems) > 0:
		s.end("the sweep ended at a step that failed")
	case len(s.Steps) == 0:
		s.raise(sc, r)
	case len(sc.Points) < len(s.Steps):
		s.next = s.next.at(s.Steps[len(sc.Points)])
	default:
		s.over = true
	}
	return nil
}

// raise doubles the load, or ends the sweep. If an open loop fell behind with all its sessions
// full, the limit may be the client's own. Then the step is repeated with twice the clients.
func (s *LoadSweep) raise(sc *bench.Scenario, r *bench.Report) {
	last, next := &sc.Points[len(sc.Points)-1], &s.next
	canWiden := next.Clients < s.maxClients
	wasFull := last.Runs[0].FellBehind() && r.Waited > 0
	switch {
	case wasFull && canWiden:
		next.Clients *= 2
		s.repeats = true
	case wasFull:
		s.end(fmt.Sprintf("the client had its limit of %d values in flight, so the cluster may "+
			"deliver more: raise --clients", next.Clients*next.Outstanding))
	case sc.Saturated():
		s.end(saturation(last))
	case next.Rate != 0:
		next.Rate *= 2
		if s.widens && canWiden {
			next.Clients *= 2
		}
		if next.Check() != nil {
			s.end("not saturated at the highest rate that a client offers")
		}
	case canWiden:
		next.Clients *= 2
	default:
		s.end("not saturated at the limit of clients: raise --outstanding, or name --steps")
	}
}

// saturation says why the rate does not rise beyond that of a step.
func saturation(last *bench.Point) string {
	if last.ClientWasLimit() {
		return "the client's loop was busy all the time and no server's was, so the cluster may " +
			"deliver more: run clients on several machines"
	}
	return "saturated: a higher load delivered little more, or less"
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
