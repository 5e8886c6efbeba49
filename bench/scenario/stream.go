package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

func streams() *Scenario {
	return &Scenario{
		Name: "stream", Title: "what a service of the library gets, beside etcd/raft",
		x: "outstanding", layouts: true,
		Short: "What a service of the library gets from a stream",
		Long: `Three replicas with a key run a state machine that numbers its commands. A sender
keeps commands of 64 to 4,096 bytes in flight: through a replica.Stream that a loop polls, and
through Client.Start from one goroutine. In turn with them, wirepaxos client loads three plain
replicas, and etcd/raft runs with TLS, all on the same links. Each is measured with storage memory
and with storage wal. A second table holds the stream against the aims.

etcd/raft needs the program wirepaxos-peers beside this one: "make peers" builds it.
--state-dir names the disk. A directory in memory is refused.`,
		Example: "  wirepaxos bench stream\n" +
			"  wirepaxos bench stream --transport udp --points memory-1000b",
		bars:   func(o *Options) error { return checkDisk(o.disk()) },
		points: streamPoints,
		run: func(ctx context.Context, r *runner, s *bench.Scenario) error {
			s.Points = r.measure(ctx, r.pointsOf(r.current), r.roundsOf(r.current))
			s.Aims = streamAims(s)
			if beside(peersProgram) == "" {
				s.Notes = append(s.Notes, "etcd/raft is left out: "+peersProgram+
					" is not beside this program; `make peers` builds it")
			}
			return nil
		},
	}
}

// streamLoad is a row of the scenario, with its aims: the rate as a multiple of etcd/raft's.
type streamLoad struct {
	size, outstanding int
	inMemory, onDisk  float64
}

// defaultStreamSize is the size that a point's name leaves out.
const defaultStreamSize = 64

var streamLoads = []streamLoad{{64, 1, 0, 0}, {64, 64, 3, 2}, {64, 1024, 3, 3}, {1000, 64, 2, 2},
	{1800, 128, 2, 2}, {4096, 64, 2, 2}}

// name returns the part of a point's name between its transport and its sender.
func (l streamLoad) name(storage cluster.Storage) string {
	if l.size == defaultStreamSize {
		return fmt.Sprintf("%s-o%d", storage, l.outstanding)
	}
	return fmt.Sprintf("%s-%db-o%d", storage, l.size, l.outstanding)
}

var streamStorages = []cluster.Storage{cluster.StorageMemory, cluster.StorageWAL}

func streamPoints(o *Options) (points []*point) {
	loads := streamLoads
	if o.Quick {
		loads = loads[1:2]
	}
	for _, storage := range streamStorages {
		for _, load := range loads {
			points = append(points, load.points(o, storage)...)
		}
	}
	return points
}

// points returns each sender over each transport, and etcd/raft if its program is there.
func (l streamLoad) points(o *Options, storage cluster.Storage) (points []*point) {
	setUp := fmt.Sprintf("%s, %d bytes", storage, l.size)
	for _, transport := range o.over("afxdp", "udp") {
		if transport == "mem" { // it has no remote calls
			continue
		}
		t := l.trial(o, transport, storage)
		name := transport + "-" + l.name(storage) + "-"
		series := titles[transport] + ", " + setUp + ", "
		points = append(points,
			&point{name: name + "client", series: series + "wirepaxos client", trial: t},
			servicePoint(name, series+"Stream", t, rig.SenderStream),
			servicePoint(name, series+"Client.Start", t, rig.SenderStart))
	}
	program := beside(peersProgram)
	if program == "" || points == nil {
		return points
	}
	t := l.trial(o, "udp", storage)
	etcd := &peerSystem{program: program, name: "etcd"}
	if rig.NoLab() == nil {
		etcd.flags = []string{"--mtu", fmt.Sprint(cmp.Or(t.MTU, netlab.DefaultMTU))}
	}
	if t.disk != "" {
		etcd.flags = append(etcd.flags, "--dir", t.disk)
	}
	return append(points, &point{name: l.name(storage) + etcdName, series: etcdTitle + ", " + setUp,
		trial: t, system: etcd})
}

func (l streamLoad) trial(o *Options, transport string, storage cluster.Storage) trial {
	t := o.defaults(transport)
	t.Layout, t.Storage = rig.LayoutReplicas, storage
	t.Encrypted, t.Bridge = true, true
	t.Load.Clients, t.Load.Outstanding, _ = spreadOver(l.outstanding)
	t.Load.Size = l.size
	t.Load.Sampled = true
	if storage == cluster.StorageWAL {
		t.disk = o.disk()
	}
	return t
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

// streamAims compares each stream with the other senders and with etcd/raft under its load.
func streamAims(s *bench.Scenario) []bench.Aim {
	l := storeAimList{run: s}
	for _, storage := range streamStorages {
		for _, load := range streamLoads {
			for _, transport := range Transports {
				load.addAims(&l, transport, storage)
			}
		}
	}
	return l.aims
}

func (l streamLoad) addAims(list *storeAimList, transport string, storage cluster.Storage) {
	prefix := transport + "-" + l.name(storage) + "-"
	stream := prefix + string(rig.SenderStream)
	client, etcd := prefix+"client", l.name(storage)+etcdName
	what := fmt.Sprintf("%s, %s, %d bytes, %d outstanding: ", titles[transport], storage, l.size,
		l.outstanding)
	if l.outstanding == 1 {
		median := func(r *bench.Run) float64 { return r.LatencyUs.P50 }
		list.atMost(1, list.ratio(stream, client, median), what+"median / wirepaxos client")
		list.atMost(1, list.ratio(stream, etcd, median), what+"median / etcd/raft")
		return
	}
	aim := l.inMemory
	if storage == cluster.StorageWAL {
		aim = l.onDisk
	}
	list.faster(0.9, stream, client, what+"values/s / wirepaxos client")
	list.faster(aim, stream, etcd, what+"values/s / etcd/raft")
	if l.size == defaultStreamSize {
		list.faster(3, stream, prefix+string(rig.SenderStart), what+"values/s / Client.Start")
	}
}
