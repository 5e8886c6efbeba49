package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/control"
)

// The names in bench.Run.Figures, besides those of package wan.
const (
	elections       = "elections"
	repeatedAccepts = "repeated_accepts_percent"
	repeatedValues  = "repeated_values_percent"
	gapMs           = "gap_ms"
	keptRate        = "kept_rate_percent"
	snapshotShare   = "snapshot_percent_of_link"
	catchUpS        = "catch_up_s"
)

const (
	etcdTitle    = "etcd/raft"
	narrowMTU    = 1280
	snapshotRate = 100 * mbit
	// In units of Options.Duration: the time that the snapshot needs on its link, the time that its
	// receiver has to catch up, and how long a follower is slow.
	snapshotTime, catchUpBound, slowTime = 2, 10, 5
	pollPause                            = 20 * time.Millisecond
)

// points returns the case over each transport, and for etcd/raft if the program peers is there.
func (k *linkCase) points(o *Options, peers string) (points []*point) {
	t := o.defaults("afxdp")
	t.Path, t.Load.Size, t.Load.Outstanding, t.Load.Rate = k.net.Link, k.size, k.outstanding, k.rate
	t.Padding, t.Load.Duration = k.padding, o.Duration+k.longer
	if k.during != nil {
		t.Load.Warmup, t.Load.Duration = 0, time.Minute+catchUpBound*o.Duration
	}
	t.drive = func(ctx context.Context, c *rig.Cluster) (map[string]float64, error) {
		r := &linkRun{Cluster: c, linkCase: k, Options: o, figures: map[string]float64{}}
		err := r.run(ctx)
		return r.figures, err
	}
	for _, transport := range o.over("afxdp") {
		t.Transport = o.cluster(transport).Transport
		points = append(points, &point{name: k.name + "-" + transport, trial: t,
			series: k.name + ", " + titles[transport], takes: o.Warmup + o.Duration + k.longer})
	}
	if !k.etcd || peers == "" {
		return points
	}
	net, _ := json.Marshal(k.net) // of numbers alone
	return append(points, &point{name: k.name + etcdName, series: k.name + ", " + etcdTitle,
		trial: t, system: &peerSystem{program: peers, name: "etcd",
			flags: []string{"--links", string(net)}}})
}

// linkRun drives the load of a case on wirepaxos. The cluster has three replicas and a client.
type linkRun struct {
	*rig.Cluster
	*linkCase
	*Options
	leader, follower, client *rig.Process // the client gets no answers from this follower
	figures                  map[string]float64
}

// run puts the client behind the leader's link, and loads the cluster.
func (r *linkRun) run(ctx context.Context) (err error) {
	r.leader, err = r.Leader(ctx)
	if err != nil {
		return err
	}
	r.client = r.Processes[len(r.Processes)-1]
	if err := r.net.Set(r.Lab, r.leader.Host, r.client.Host); err != nil {
		return err
	}
	if err := r.Load(ctx); err != nil {
		return err
	}
	if err := r.Measuring(ctx); err != nil {
		return err
	}
	before, err := r.count()
	if err != nil {
		return err
	}
	if r.during == nil {
		r.figures, err = r.net.Measure(ctx, r.Lab, slices.Index(r.Processes, r.leader),
			r.Duration+r.longer)
	} else {
		// Remove the link emulation, so that a lagging replica catches up for the check.
		err = errors.Join(r.during(r, ctx), r.EndLoad(), r.Lab.SetLinks(nil))
	}
	if err != nil {
		return err
	}
	after, err := r.count()
	r.figures[elections] = after.prepares - before.prepares
	r.figures[repeatedAccepts] = 100 * (after.accepts - before.accepts) /
		max(1, after.proposed-before.proposed)
	r.figures[repeatedValues] = 100 * (after.submits - before.submits) /
		max(1, after.values-before.values)
	return err
}

// linkCounts are sums over all processes.
type linkCounts struct {
	prepares, proposed, values float64
	accepts, submits           float64 // retransmissions
}

// count sums the counters. The first call also chooses the follower.
func (r *linkRun) count() (n linkCounts, err error) {
	all, err := r.Statuses()
	for _, s := range all {
		for _, p := range s.Proposers {
			n.prepares += float64(p.Counters.Prepares)
			n.proposed += float64(p.Counters.Proposed)
			n.accepts += float64(p.Counters.Retries)
		}
		for _, c := range s.Clients {
			n.values, n.submits = float64(s.Usage.Values), float64(c.Counters.Retries)
			if r.follower == nil {
				r.follower = r.Processes[slices.IndexFunc(r.Processes, func(p *rig.Process) bool {
					return p != r.leader && p.Nodes[0] != uint16(c.Learner)
				})]
			}
		}
	}
	return n, err
}

// stopLeader pauses the leader's process until delivery resumes. The others see a crash, but the
// run need not wait for an acceptor that lost its promises to rejoin.
func (r *linkRun) stopLeader(ctx context.Context) error {
	if _, err := r.Wait(ctx, r.Warmup); err != nil {
		return err
	}
	e, err := r.Strike(ctx, false, outageWindow)
	if e == nil {
		return errors.Join(errors.New("no failover"), err)
	}
	r.figures[gapMs] = max(e.ValueMs, e.OutageMs)
	return err
}

// watch returns the values/s over a time, and records the longest gap between two values. It goes
// on for up to three seconds while a gap lasts.
func (r *linkRun) watch(ctx context.Context, d time.Duration) (perS float64, err error) {
	first, err := r.count()
	last, began := first, time.Now()
	for moved := began; err == nil; {
		was := last.values
		if _, err = r.Wait(ctx, pollPause); err == nil {
			last, err = r.count()
		}
		gap := time.Since(moved)
		r.figures[gapMs] = max(r.figures[gapMs], gap.Seconds()*1e3)
		if last.values > was {
			moved = time.Now()
		}
		if time.Since(began) > d && (last.values > was || gap > 3*time.Second) {
			break
		}
	}
	return (last.values - first.values) / time.Since(began).Seconds(), err
}

// limit changes the link of one host.
func (r *linkRun) limit(p *rig.Process, link netlab.Link) error {
	links := map[string]netlab.Link{}
	for _, q := range r.Processes {
		links[q.Host] = r.net.Link
	}
	links[p.Host] = link
	return r.Lab.SetLinks(links, r.leader.Host, r.client.Host)
}

// slowFollower limits a follower's link to a tenth of the load.
func (r *linkRun) slowFollower(ctx context.Context) error {
	if _, err := r.Wait(ctx, r.Warmup); err != nil {
		return err
	}
	before, err := r.watch(ctx, r.Duration)
	if err != nil || before == 0 {
		return err
	}
	link := r.net.Link
	link.Rate = int64(before * float64(8*r.size) / 10)
	if err := r.limit(r.follower, link); err != nil {
		return err
	}
	after, err := r.watch(ctx, slowTime*r.Duration)
	r.figures[keptRate] = 100 * after / before
	return err
}

// narrowPath lowers the MTU of the leader's link under load, unless it is low from the start.
func (r *linkRun) narrowPath(ctx context.Context) error {
	if _, err := r.watch(ctx, r.Warmup); err != nil {
		return err
	}
	link := r.net.Link
	link.MTU = narrowMTU
	if err := r.limit(r.leader, link); err != nil {
		return err
	}
	_, err := r.watch(ctx, r.Duration)
	return err
}

// rejoin restarts a follower without its state, behind a link. It has caught up when it has
// installed a snapshot and lags by less than a fifth of a second.
func (r *linkRun) rejoin(ctx context.Context, rtt time.Duration) error {
	if _, err := r.Wait(ctx, r.Warmup); err != nil {
		return err
	}
	r.follower.Kill()
	began := time.Now()
	err := errors.Join(r.limit(r.follower, netlab.Link{RTT: rtt, Rate: snapshotRate}),
		r.follower.Start(), r.Ready(ctx))
	behind, restored := began, false
	for err == nil && time.Since(began) <= catchUpBound*r.Duration {
		var lags, leads control.Status
		_, err = r.Wait(ctx, pollPause)
		asked := time.Now()
		err = errors.Join(err, control.Ask(r.follower.Socket, "status", &lags),
			control.Ask(r.leader.Socket, "status", &leads))
		if err != nil {
			break
		}
		l := &lags.Learners[0]
		taken := l.Taken
		switch {
		case l.Counters.Transfers > 0:
			taken = uint64(r.padding)
		case !l.Behind:
			behind = asked
		}
		if !restored {
			r.figures[snapshotShare] = 100 * 8 * float64(taken) / snapshotRate /
				time.Since(behind).Seconds()
		}
		restored = l.Counters.Transfers > 0
		if restored && float64(l.Delivered)+r.rate/5 >= float64(leads.Learners[0].Delivered) {
			break
		}
	}
	r.figures[catchUpS] = time.Since(began).Seconds()
	return err
}
