package hosts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/scenario"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// askPause is the time between two questions to a job. Each holds its loop up for a moment.
const askPause = 100 * time.Millisecond

// errJobEnded ends a wait. The job's own failure says more.
var errJobEnded = errors.New("a process has ended")

// askJob sends a request to the control socket of a host's job.
func (h *host) askJob(ctx context.Context, request string, answer any) error {
	reply, err := h.call(ctx, message{Kind: kindAsk, Text: request})
	if err != nil {
		return err
	}
	return json.Unmarshal(reply.Answer, answer)
}

// retry calls try until that returns nil, for at most Load.Ready. It also ends with any job.
func (m *measurement) retry(ctx context.Context, try func() error) error {
	for deadline := time.Now().Add(m.Cluster.Load.Ready); ; {
		err := try()
		switch {
		case err == nil:
			return nil
		case len(m.exits) > 0:
			return errJobEnded
		case time.Now().After(deadline):
			return fmt.Errorf("after %v (--ready), %w", m.Cluster.Load.Ready, err)
		}
		if err := wait.Sleep(ctx, askPause); err != nil {
			return err
		}
	}
}

// lead makes the replica on the first host the leader, and returns its status. Followers that share
// a loop are a majority, and elect one of their own if that host's link comes up late.
func (m *measurement) lead(ctx context.Context, allVote bool) (*control.ProposerStatus, error) {
	var own *control.ProposerStatus
	err := m.retry(ctx, func() error {
		var s control.Status
		if err := m.hosts[0].askJob(ctx, "status", &s); err != nil {
			return err
		}
		if len(s.Proposers) == 0 {
			return errors.New("replica 1 is still starting")
		}
		own = &s.Proposers[0]
		switch {
		case own.Leads && allVote && !own.Members.AllVote():
			return errors.New("not every replica votes")
		case own.Leads:
			return nil
		case own.Leader == 0:
			return errors.New("replica 1 finds no leader")
		}
		request := fmt.Sprint("handover ", leaderID)
		if err := m.hostOf(own.Leader).askJob(ctx, request, &control.Handover{}); err != nil {
			return fmt.Errorf("replica %d does not hand over to replica 1: %w", own.Leader, err)
		}
		return errors.New("replica 1 does not lead")
	})
	return own, err
}

// loadedHosts is the cluster of a measurement while its client runs an open loop. The clocks of the
// hosts differ, so all times are the client's: an outage lasts from one answer to the next.
type loadedHosts struct {
	*measurement
	ctx    context.Context // for EndLoad
	client *host
	kills  []bench.Failover
}

var _ scenario.Loaded = (*loadedHosts)(nil)

// killLeaders runs the scenario "failover", and returns the kills so far also with an error.
func (m *measurement) killLeaders(ctx context.Context) ([]bench.Failover, error) {
	c := &loadedHosts{measurement: m, ctx: ctx, client: m.hosts[len(m.hosts)-1]}
	err := c.awaitMeasuring(ctx)
	if err == nil {
		err = scenario.KillLeaders(ctx, ctx, c, m.Kills, func(n int, e *bench.Failover) {
			m.say("  Kill %d of %d: no answer came for %.1f ms, and then replica %d led.", n,
				m.Kills, e.OutageMs, e.Next)
		})
	}
	return c.kills, err
}

// awaitMeasuring waits for the end of the client's warm-up.
func (c *loadedHosts) awaitMeasuring(ctx context.Context) error {
	if err := wait.Sleep(ctx, c.Cluster.Load.Warmup); err != nil {
		return err
	}
	return c.retry(ctx, func() error {
		var phase bench.Phase
		if err := c.client.askJob(ctx, "phase", &phase); err != nil {
			return err
		}
		if !phase.Begun || phase.End == 0 {
			return errors.New("the client has not begun to measure")
		}
		return nil
	})
}

// KillLeader implements scenario.Loaded. The leader is always on the first host.
func (c *loadedHosts) KillLeader(ctx context.Context,
	window time.Duration) (*bench.Failover, error) {
	led, err := c.lead(ctx, true)
	if err != nil {
		return nil, err
	}
	var phase bench.Phase
	var before bench.StallReport
	err = errors.Join(c.client.askJob(ctx, "phase", &phase),
		c.client.askJob(ctx, "stalls", &before))
	if err != nil {
		return nil, err
	}
	if _, err := c.hosts[0].call(ctx, message{Kind: kindKill}); err != nil {
		return nil, err
	}
	outage, err := c.outage(ctx, before.Last, int64(window))
	if err != nil {
		return nil, fmt.Errorf("the leader was killed, and %w", err)
	}
	var s control.Status
	var after bench.StallReport
	err = errors.Join(c.client.askJob(ctx, "status", &s), c.client.askJob(ctx, "stalls", &after))
	if err != nil {
		return nil, err
	}
	e := bench.Failover{AtS: float64(outage.From-phase.From) / 1e9, How: "killed",
		Role: bench.RoleProposer, Node: leaderID, Ballot: led.Ballot,
		Next:    uint16(s.Clients[0].Proposer),
		StallMs: outage.Ms(), ValueMs: outage.Ms(), OutageMs: outage.Ms()}
	e.RestartAtS = float64(after.Last-phase.From) / 1e9
	c.kills = append(c.kills, e)
	if _, err := c.hosts[0].call(ctx, message{Kind: kindRestart}); err != nil {
		return nil, err
	}
	_, err = c.lead(ctx, true)
	return &e, err
}

// outage returns the longest time without an answer between an answer before the kill, and the end
// of the window after it. It asks all along, since the client keeps only a second of its stalls.
func (c *loadedHosts) outage(ctx context.Context, from, window paxos.Time) (bench.Stall, error) {
	var longest bench.Stall
	until := paxos.Time(0)
	err := c.retry(ctx, func() error {
		var r bench.StallReport
		if err := c.client.askJob(ctx, "stalls", &r); err != nil {
			return err
		}
		if until == 0 {
			until = r.Last + window
		}
		if s := r.Longest(from, until-from); s.Ms() > longest.Ms() {
			longest = s
		}
		if r.Last < until {
			return errors.New("the client gets no answer")
		}
		return nil
	})
	return longest, err
}

// EndLoad implements scenario.Loaded.
func (c *loadedHosts) EndLoad() error { return c.client.askJob(c.ctx, "stop", new(bool)) }
