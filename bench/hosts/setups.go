package hosts

import (
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

// The names by which set-ups are chosen.
const (
	setupAFXDP    = "afxdp"
	setupBusyPoll = "busy-poll"
	setupUDP      = "udp"
	setupFloor    = "floor"
)

// SetupNames returns the names that Config.Setups takes.
func SetupNames() []string { return []string{setupAFXDP, setupBusyPoll, setupUDP, setupFloor} }

// setup is one way to run the cluster, and one line of the plot.
type setup struct {
	series    string
	transport cluster.Transport
	busyPoll  bool
	floor     bool

	steps  []int // numbers of clients; nil until a sweep has found them
	failed bool  // so later rounds leave it out
}

// setups returns the chosen set-ups. Each way to use AF_XDP has a floor of its own; the floor runs
// over UDP only if nothing else is chosen beside UDP.
func (c *Config) setups() (all []*setup) {
	has := func(name string) bool { return slices.Contains(c.Setups, name) }
	add := func(chosen bool, s setup) {
		if chosen {
			s.steps = c.Steps
			all = append(all, &s)
		}
	}
	const afxdp, udp = cluster.TransportAFXDP, cluster.TransportUDP
	floor := afxdp
	if has(setupUDP) && !has(setupAFXDP) && !has(setupBusyPoll) {
		floor = udp
	}
	add(has(setupAFXDP), setup{series: "AF_XDP with interrupts", transport: afxdp})
	add(has(setupBusyPoll), setup{series: "AF_XDP with busy polling", transport: afxdp,
		busyPoll: true})
	add(has(setupUDP), setup{series: "UDP", transport: udp})
	add(has(setupFloor), setup{series: "floor", transport: floor, floor: true})
	add(has(setupFloor) && has(setupBusyPoll), setup{series: "floor with busy polling",
		transport: afxdp, busyPoll: true, floor: true})
	return all
}

func (s *setup) usesAFXDP() bool { return s.transport == cluster.TransportAFXDP }
func (s *setup) usesUDP() bool   { return s.transport == cluster.TransportUDP }
func (s *setup) polls() bool     { return s.busyPoll }

// place plans a new cluster for a set-up. Node i+1 is on host i.
func (m *measurement) place(s *setup) (*rig.Plan, error) {
	p, err := m.plan(s.transport)
	if err != nil {
		return nil, err
	}
	if s.busyPoll {
		p.File.BusyPoll = cluster.BusyPollPrefer
	}
	for i := range p.File.Nodes {
		if n := &p.File.Nodes[i]; n.Roles.Has(cluster.Acceptor) {
			n.Identity = sys.Random()
		}
	}
	var places []netlab.Host
	var cores []int
	for i, h := range m.hosts {
		place := netlab.Host{Name: fmt.Sprint("host", i+1), Interface: h.iface, MAC: h.facts.MAC,
			IP: h.facts.IP}
		if m.Cluster.Link == cluster.LinkUDP4 && m.isRouted() {
			place.MAC = make([]byte, len(place.MAC)) // unknown: the nodes ask for the router's
		}
		places = append(places, place)
		cores = append(cores, h.core)
	}
	return p, p.Place(places, cores)
}

// jobs returns the job of each host in a sweep. A host that the floor does not need has none.
func (m *measurement) jobs(s *setup, load rig.Load) ([]*job, error) {
	p, err := m.place(s)
	if err != nil {
		return nil, err
	}
	keys := seal.Keys{seal.NewKey()}
	clientKeys, err := keys.ForClient(paxos.NodeID(p.Client))
	if err != nil {
		return nil, err
	}
	keyed := m.Cluster.Sealed || m.Cluster.Encrypted
	jobs := make([]*job, len(m.hosts))
	for i, h := range m.hosts {
		n := &p.File.Nodes[i]
		j := &job{Name: fmt.Sprint(n.Roles, " ", n.ID), Cluster: p.File.Encode(),
			IsClient: n.ID == p.Client, Tuning: m.tuningOf(h, s)}
		switch {
		case !s.floor:
			j.Args = []string{n.Roles.String()}
		case j.IsClient:
			j.Args = []string{"bench", "floor", "client"}
		case n.Roles.Has(cluster.Acceptor):
			j.Args = []string{"bench", "floor", "replica",
				fmt.Sprint("--durable=", p.File.Storage == cluster.StorageWAL)}
		default:
			continue
		}
		j.Args = append(j.Args, "--config", clusterFile, "--id", fmt.Sprint(n.ID),
			"--state-dir", stateDir)
		if keyed && !s.floor {
			j.Args, j.Key = append(j.Args, "--key", keyFile), []byte(keys.String())
			if j.IsClient {
				j.Key = []byte(clientKeys.String())
			}
		} else {
			j.Args = append(j.Args, "--insecure") // the values are made up
		}
		if m.Cluster.Stages > 0 && !s.floor {
			j.Args = append(j.Args, "--stages", fmt.Sprint(m.Cluster.Stages))
		}
		if j.IsClient {
			j.Args = append(j.Args, sweepFlags(load, s.steps)...)
		} else if !s.floor {
			j.Args = append(j.Args, "--control", socketFile)
		}
		jobs[i] = j
	}
	return jobs, nil
}

func sweepFlags(l rig.Load, steps []int) []string {
	flags := []string{"--sweep", "clients", "--json", resultFile, "--size", fmt.Sprint(l.Size),
		"--outstanding", fmt.Sprint(l.Outstanding), "--duration", l.Duration.String(),
		"--warmup", l.Warmup.String(), "--ready", l.Ready.String()}
	for _, step := range steps {
		flags = append(flags, "--steps", fmt.Sprint(step))
	}
	return flags
}

func (m *measurement) tuningOf(h *host, s *setup) tuning {
	idle := m.Cluster.Idle
	return tuning{Core: h.core, Spins: idle == cluster.IdleAuto || idle == cluster.IdleSpin,
		AFXDP: s.usesAFXDP(), BusyPoll: s.busyPoll, Queues: m.Queues, Frames: m.frames(),
		Steers: m.steers(h)}
}

// steers reports whether a host's NIC would spread the frames of AF_XDP over several queues.
func (m *measurement) steers(h *host) bool {
	return m.Cluster.Link == cluster.LinkUDP4 && cmp.Or(m.Queues, h.facts.Queues) > 1
}

// frames returns the rule that matches the frames of AF_XDP.
func (m *measurement) frames() nic.Rule {
	if m.Cluster.Link == cluster.LinkUDP4 {
		return nic.Rule{UDPPort: cluster.New().UDPPort}
	}
	return nic.Rule{EtherType: cluster.New().EtherType}
}

// recipe returns the tuning and the flags with which a host runs a set-up by hand.
func (m *measurement) recipe(h *host, s *setup) []string {
	tune := "wirepaxos nic tune " + h.iface
	flags := fmt.Sprint("--transport ", s.transport)
	if m.Queues > 0 {
		tune += fmt.Sprint(" --queues ", m.Queues)
	}
	var steer []string
	switch {
	case !s.usesAFXDP():
	case m.Cluster.Link == cluster.LinkEthernet:
		tune += " --loop-queue 0"
		flags += " --interface " + h.iface
	default:
		if m.steers(h) {
			steer = []string{fmt.Sprintf("wirepaxos nic steer %s --udp-port %d --queue 0", h.iface,
				cluster.New().UDPPort)}
		}
		flags += fmt.Sprintf(" --link %s --interface %s", m.Cluster.Link, h.iface)
	}
	if h.core != dataplane.NoCore {
		tune += fmt.Sprint(" --loop-cores ", h.core)
		flags += fmt.Sprint(" --core ", h.core)
	}
	if m.Cluster.Idle != cluster.IdleAuto {
		flags += fmt.Sprint(" --idle ", m.Cluster.Idle)
	}
	tune += " --coalesce-usecs 0"
	if s.busyPoll {
		tune += " --busy-poll"
		flags += " --busy-poll prefer"
	}
	return slices.Concat([]string{tune}, steer, []string{"give the node " + flags})
}
