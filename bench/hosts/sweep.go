package hosts

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"wirepaxos/bench"
	"wirepaxos/paxos/cluster"
)

// outcome is what one run of a set-up has left.
type outcome struct {
	result  *bench.Suite // the client's; nil: it has finished no step
	kills   []bench.Failover
	jobs    []*job    // indexed like the hosts; nil: the host has none
	records []*record // likewise
}

// runSetup starts a new cluster, lets its client measure, and stops it. It ends early with ctx, or
// when a server fails. Then it returns both an error and the finished steps, if there are any.
func (m *measurement) runSetup(ctx context.Context, s *setup) (o outcome, err error) {
	o.jobs, err = m.jobs(s)
	if err != nil {
		return outcome{}, err
	}
	o.records = make([]*record, len(m.hosts))
	last := len(m.hosts) - 1
	client := m.hosts[last:]
	servers := slices.DeleteFunc(slices.Clone(m.hosts[:last]),
		func(h *host) bool { return o.jobs[h.index] == nil })
	start := func(h *host) error {
		reply, err := h.call(ctx, message{Kind: kindStart, Job: o.jobs[h.index]})
		h.findings = appendNew(h.findings, reply.Findings...)
		return err
	}
	err = m.each(ctx, servers, start)
	if err == nil {
		err = m.each(ctx, client, start)
	}
	if err != nil && ctx.Err() != nil {
		return outcome{}, err // the agents stop their jobs when the connections end
	}
	var duringErr error
	if err == nil {
		o.kills, duringErr = m.accompany(ctx, s)
	}
	stop := func(h *host) error {
		reply, err := h.call(context.WithoutCancel(ctx), message{Kind: kindStop})
		o.records[h.index] = reply.Record
		if h.runs(cluster.Client) {
			o.result = reply.Result
		}
		return err
	}
	clientErr := m.each(ctx, client, stop)
	serverErr := m.each(ctx, servers, stop)
	for len(m.exits) > 0 { // an agent reports none after its reply
		<-m.exits
	}
	m.reportFindings()
	if o.result != nil {
		fitSteps(o.result.Scenarios[0].Points)
	}
	// A server's failure explains that of the client.
	err = cmp.Or(context.Cause(ctx), err, serverErr, clientErr, duringErr)
	if err == nil && o.result == nil {
		err = errors.New("the client ended without a result")
	}
	return o, err
}

// accompany chooses the leader and kills it, as far as a set-up needs that, and then waits until a
// job or ctx ends.
func (m *measurement) accompany(ctx context.Context, s *setup) (kills []bench.Failover, err error) {
	if m.choosesLeader(s) {
		_, err = m.lead(ctx, false)
		if errors.Is(err, errJobEnded) { // a short sweep can end between two questions
			err = nil
		}
	}
	if err == nil && s.kills {
		kills, err = m.killLeaders(ctx)
	}
	if err != nil {
		return kills, err
	}
	select {
	case <-ctx.Done():
	case <-m.exits:
	}
	return kills, nil
}

// choosesLeader reports whether a set-up has several nodes that could lead.
func (m *measurement) choosesLeader(s *setup) bool { return !s.floor && !m.separatesRoles() }
