package hosts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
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

// transports are those that set-ups use.
var transports = []cluster.Transport{cluster.TransportAFXDP, cluster.TransportUDP}

// setup is one way to run the cluster with one size of values, and one line of the plot.
type setup struct {
	name      string // "UDP with busy polling"
	series    string // the name, with the size if there are several
	transport cluster.Transport
	busyPoll  bool
	floor     bool

	load   rig.Load
	steps  []int // as in Config; a closed loop's later rounds take those of its first
	kills  bool  // the leader is killed, in place of a sweep
	failed bool  // so later rounds leave it out
}

// setups returns the chosen set-ups for each size.
func (c *Config) setups() (all []*setup) {
	sizes := c.Sizes
	if len(sizes) == 0 {
		sizes = []int{c.Cluster.Load.Size}
	}
	for _, size := range sizes {
		for _, s := range c.chosenSetups() {
			s.series, s.steps = s.name, c.Steps
			s.load, s.kills = c.Cluster.Load, c.Kills > 0
			s.load.Size = size
			if len(sizes) > 1 {
				s.series = bench.SeriesOfSize(s.name, size)
			}
			all = append(all, &s)
		}
	}
	return all
}

// chosenSetups returns the set-ups of one size. With busy polling, all others that are chosen poll
// in a set-up of their own too. The floor runs over UDP only if nothing else is chosen beside UDP.
func (c *Config) chosenSetups() (all []setup) {
	has := func(name string) bool { return slices.Contains(c.Setups, name) }
	add := func(chosen bool, s setup) {
		if chosen {
			all = append(all, s)
		}
	}
	const afxdp, udp = cluster.TransportAFXDP, cluster.TransportUDP
	floor := afxdp
	if has(setupUDP) && !has(setupAFXDP) && !has(setupBusyPoll) {
		floor = udp
	}
	polls, hasFloor := has(setupBusyPoll), has(setupFloor) && c.Kills == 0
	add(has(setupAFXDP), setup{name: "AF_XDP with interrupts", transport: afxdp})
	add(polls, setup{name: "AF_XDP with busy polling", transport: afxdp, busyPoll: true})
	add(has(setupUDP), setup{name: "UDP", transport: udp})
	add(has(setupUDP) && polls, setup{name: "UDP with busy polling", transport: udp,
		busyPoll: true})
	add(hasFloor, setup{name: "floor", transport: floor, floor: true})
	add(hasFloor && polls, setup{name: "floor with busy polling", transport: afxdp, busyPoll: true,
		floor: true})
	return all
}

func (s *setup) usesAFXDP() bool { return s.transport == cluster.TransportAFXDP }
func (s *setup) usesUDP() bool   { return s.transport == cluster.TransportUDP }

// place plans a new cluster for a set-up.
func (m *measurement) place(s *setup) (*rig.Plan, error) {
	p, err := m.plan(s.transport, s.load)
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
	return p, p.Place(places, cores, hostsOfNodes(len(p.File.Nodes), len(m.hosts)))
}

// jobs returns the job of each host in a run. A host that the floor does not need has none.
func (m *measurement) jobs(s *setup) ([]*job, error) {
	p, err := m.place(s)
	if err != nil {
		return nil, err
	}
	keys := seal.Keys{seal.NewKey()}
	clientKeys, err := keys.ForClient(paxos.NodeID(p.Client))
	if err != nil {
		return nil, err
	}
	keyed := (m.Cluster.Sealed || m.Cluster.Encrypted) && !s.floor
	jobs := make([]*job, len(m.hosts))
	for i, h := range m.hosts {
		j := &job{Name: h.role(), Args: m.command(h, s), Cluster: p.File.Encode(),
			IsClient: h.runs(cluster.Client), Tuning: m.tuningOf(h, s)}
		if j.Args == nil {
			continue
		}
		j.Args = append(j.Args, "--config", clusterFile, "--id", h.ids(), "--state-dir", stateDir)
		switch {
		case !keyed:
			j.Args = append(j.Args, "--insecure") // the values are made up
		case j.IsClient && len(h.nodes) == 1:
			j.Args, j.Key = append(j.Args, "--key", keyFile), []byte(clientKeys.String())
		default:
			j.Args, j.Key = append(j.Args, "--key", keyFile), []byte(keys.String())
		}
		if m.Cluster.Stages > 0 && !s.floor {
			j.Args = append(j.Args, "--stages", fmt.Sprint(m.Cluster.Stages))
		}
		if j.IsClient {
			j.Args = append(j.Args, m.loadFlags(s)...)
		}
		if !s.floor {
			j.Args = append(j.Args, "--control", socketFile)
		}
		jobs[i] = j
	}
	return jobs, nil
}

// command returns the subcommand that a host runs, or nil.
func (m *measurement) command(h *host, s *setup) []string {
	durable := fmt.Sprint("--durable=", m.Cluster.Storage == cluster.StorageWAL)
	switch {
	case s.floor && h.runs(cluster.Client):
		return []string{"bench", "floor", "client", durable}
	case s.floor && h.runs(cluster.Acceptor):
		return []string{"bench", "floor", "replica", durable}
	case s.floor:
		return nil
	case h.runs(cluster.Client):
		return []string{"client"}
	}
	return []string{h.nodes[0].Roles.String()}
}

// loadFlags returns the flags that say what the client of a set-up measures.
func (m *measurement) loadFlags(s *setup) []string {
	l := s.load
	if s.kills {
		l.Duration = 24 * time.Hour // the load is stopped after the last kill
	}
	flags := append(l.Flags(), "--json", resultFile)
	if !s.floor {
		flags = append(flags, "--hlog", intervalsFile)
	}
	if m.choosesLeader(s) {
		flags = append(flags, "--await-leader", fmt.Sprint(leaderID))
	}
	switch {
	case s.kills:
		return flags
	case l.Rate != 0:
		flags = append(flags, "--sweep", "rate", "--p99", m.P99.String())
	default:
		flags = append(flags, "--sweep", "clients")
	}
	for _, step := range s.steps {
		flags = append(flags, "--steps", fmt.Sprint(step))
	}
	return flags
}

func (m *measurement) tuningOf(h *host, s *setup) tuning {
	idle := m.Cluster.Idle
	return tuning{Core: h.core, Spins: idle == cluster.IdleAuto || idle == cluster.IdleSpin,
		AFXDP: s.usesAFXDP(), BusyPoll: s.busyPoll, Queues: m.Queues, Frames: m.frames(s.transport),
		Steers: m.steers(h, s)}
}

// steers reports whether a host's NIC would spread the frames of a set-up over several queues,
// although its loop serves only one.
func (m *measurement) steers(h *host, s *setup) bool {
	needsOneQueue := s.usesAFXDP() || s.busyPoll
	isIP := m.frames(s.transport).UDPPort != 0
	return needsOneQueue && isIP && cmp.Or(m.Queues, h.facts.Queues) > 1
}

// frames returns the rule that matches the frames of a transport.
func (m *measurement) frames(transport cluster.Transport) nic.Rule {
	if transport == cluster.TransportUDP || m.Cluster.Link == cluster.LinkUDP4 {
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
	var more []string
	if m.steers(h, s) {
		more = append(more, fmt.Sprintf("wirepaxos nic steer %s --udp-port %d --queue 0", h.iface,
			cluster.New().UDPPort))
	}
	switch {
	case !s.usesAFXDP():
	case m.Cluster.Link == cluster.LinkEthernet:
		tune += " --loop-queue 0"
		flags += " --interface " + h.iface
	default:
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
		flags += " --busy-poll prefer"
		if s.usesAFXDP() {
			tune += " --busy-poll"
		} else {
			more = append(more, netdev.UDPDeferralCommand(h.iface))
		}
	}
	for _, setting := range m.Settings {
		flags += " --set " + setting
	}
	return slices.Concat([]string{tune}, more, []string{"give the node " + flags})
}
