package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

func streams() *Scenario {
	return &Scenario{
		Name: "stream", Title: "what a service of the library gets, beside wirepaxos client",
		x: "outstanding", layouts: true,
		Short: "What a service of the library gets from a stream",
		Long: `Three replicas with a key run a state machine that numbers its commands. A sender has
1, 64 and 1,024 commands of 64 bytes in flight: through a replica.Stream that a loop polls, and
through Client.Start from one goroutine. In turn with them, wirepaxos client loads three plain
replicas on the same links. Each is measured with storage memory and with storage wal. A second
table holds the stream against the aims.

--state-dir names the disk. A directory in memory is refused.`,
		Example: "  wirepaxos bench stream\n" +
			"  wirepaxos bench stream --transport udp --points memory-o64",
		bars:   func(o *Options) error { return checkDisk(o.disk()) },
		points: streamPoints,
		run: func(ctx context.Context, r *runner, s *bench.Scenario) error {
			s.Points = r.measure(ctx, r.pointsOf(r.current), r.roundsOf(r.current))
			s.Aims = streamAims(s)
			return nil
		},
	}
}

func streamPoints(o *Options) (points []*point) {
	loads := []int{1, 64, 1024}
	if o.Quick {
		loads = []int{64}
	}
	transports := slices.DeleteFunc(slices.Clone(o.over("afxdp", "udp")),
		func(t string) bool { return t == "mem" }) // it has no remote calls
	for _, storage := range []cluster.Storage{cluster.StorageMemory, cluster.StorageWAL} {
		for _, outstanding := range loads {
			for _, transport := range transports {
				t := o.defaults(transport)
				t.Layout, t.Storage = rig.LayoutReplicas, storage
				t.Encrypted, t.Bridge = true, true
				t.Load.Clients, t.Load.Outstanding, _ = spreadOver(outstanding)
				t.Load.Sampled = true
				if storage == cluster.StorageWAL {
					t.disk = o.disk()
				}
				name := fmt.Sprintf("%s-%s-o%d-", transport, storage, outstanding)
				series := fmt.Sprintf("%s, %s, ", titles[transport], storage)
				points = append(points,
					&point{name: name + "client", series: series + "wirepaxos client", trial: t},
					servicePoint(name, series+"Stream", t, rig.SenderStream),
					servicePoint(name, series+"Client.Start", t, rig.SenderStart))
			}
		}
	}
	return points
}

func servicePoint(prefix, series string, t trial, sender rig.Sender) *point {
	return &point{name: prefix + string(sender), series: series, trial: t,
		system: &serviceSystem{sender: sender}, measured: bench.Point{Config: t.config()}}
}

// serviceSystem is a service of the library, with its sender.
type serviceSystem struct {
	selfContained
	sender rig.Sender
}

func (y *serviceSystem) load(ctx context.Context, p *point) (_ *bench.Point, err error) {
	t := p.trial
	ctx, cancel := t.bounded(ctx)
	defer cancel()
	if t.disk != "" {
		t.StateDir, err = os.MkdirTemp(t.disk, "wirepaxos-")
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(t.StateDir)) }()
	}
	plan, err := t.Plan()
	if err != nil {
		return nil, err
	}
	one, err := plan.Service(ctx, y.sender)
	if err != nil {
		return nil, err
	}
	t.Config = plan.Config
	config := t.config()
	config.Mode, config.Driver = one.Config.Mode, plan.Driver()
	config.Clients, config.Idle = 1, "" // its loops are not surveyed
	one.Config = config
	return one, nil
}

// streamAims compares each stream with the other senders of its load.
func streamAims(s *bench.Scenario) []bench.Aim {
	l := storeAimList{run: s}
	for _, p := range s.Points {
		load, isStream := strings.CutSuffix(p.Name, string(rig.SenderStream))
		what := fmt.Sprintf("%s, %d outstanding: ", p.Series, p.Config.Outstanding)
		switch {
		case !isStream:
		case p.Config.Outstanding == 1:
			median := func(r *bench.Run) float64 { return r.LatencyUs.P50 }
			l.atMost(1, l.ratio(p.Name, load+"client", median),
				what+"median latency / wirepaxos client")
		default:
			l.faster(0.8, p.Name, load+"client", what+"values/s / wirepaxos client")
			l.faster(3, p.Name, load+string(rig.SenderStart), what+"values/s / Client.Start")
		}
	}
	return l.aims
}
