package rig

import (
	"errors"
	"fmt"
	"io"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane"
	"wirepaxos/internal/english"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/replica"
)

// Layouts: which roles share a process.
const (
	// LayoutAuto is a process per role if there are enough cores. Otherwise it is LayoutReplicas,
	// or LayoutPacked over memory.
	LayoutAuto = "auto"
	// an acceptor, a proposer and a learner on one loop, as in production; a separate client
	LayoutReplicas = "replicas"
	// client and proposers on one loop, acceptors and learners on another
	LayoutPacked = "packed"
	// acceptors and learners on one loop; the client and each proposer a process of its own
	LayoutProposersApart = "proposers-apart"
	LayoutProcessPerRole = "process-per-role" // each its own process and port
	LayoutSharedNIC      = "shared-nic"       // two processes behind one MAC, each with a queue
)

const layouts = LayoutAuto + ", " + LayoutReplicas + ", " + LayoutPacked + ", " +
	LayoutProposersApart + ", " + LayoutProcessPerRole + ", " + LayoutSharedNIC

// LeastMTU is the minimum Config.MTU, which every IPv4 host accepts.
const LeastMTU = 576

// MaxLearners is the maximum Config.Learners.
const MaxLearners = 16

// Config is a cluster on this machine and its load. NewConfig returns the defaults.
type Config struct {
	Transport cluster.Transport
	Link      cluster.Link // under AF_XDP
	Layout    string
	Batch     cluster.Batch
	Idle      cluster.Idle
	Multicast string // as cluster.File.SetMulticast takes it

	// In LayoutReplicas each acceptor is also a proposer and a learner. Only proposers and learners
	// in excess of Acceptors get processes of their own.
	Acceptors, Proposers, Learners int
	Spares                         int  // extra acceptors that do not vote until they join
	Sealed                         bool // authenticate frames with keys generated for this run
	Encrypted                      bool // authenticate and encrypt frames
	Groups                         int  // every process runs all of them, each on a loop of its own

	Storage  cluster.Storage // of the acceptors
	StateDir string          // kept after the run; "": a temporary directory
	// WriteTime emulates a slow disk: each write to a log takes this long, unsynced. Concurrent
	// writes do not wait for each other.
	WriteTime time.Duration

	LeaderTimeout, Heartbeat time.Duration
	Nice                     int // of all processes

	Drop, Duplicate float64 // fractions of frames that the lab's switch drops and duplicates
	Stranger        int     // attacker: hostile frames per second from a lab host without keys

	Path     netlab.Link // the emulated link of every host, the client's too
	PathNode int         // only the host of this node has that link; 0: all have

	// MTU sets the MTU of the lab's links, and a matching mtu in the cluster file. 0 means
	// Ethernet's MTU and no setting in the file.
	MTU    int
	Bridge bool  // more than two hosts are joined by the kernel's bridge, as in netlab.Spec
	Cores  []int // that loops take, in this order; nil: all usable ones, isolated ones first

	Segmented bool // with Bridge, hosts get only packets of the MTU, as in netlab.Spec

	ClientApart bool // the client has a process and a host of its own in every layout
	Loopback    bool // over UDP: on 127.0.0.1, also where a lab can be built
	OwnProcess  bool // over memory: in a process of its own, with nothing else on its heap
	Shared      bool // over memory: in a process for each endpoint, through shared memory
	Stages      uint // trace one value in this many through the roles; 0: none
	Padding     uint // as in HostConfig, for processes of their own

	// Machine, if not nil, creates the learners' state machine. It applies only to an in-process
	// cluster over memory.
	Machine func() replica.Machine

	Load    Load
	Strikes Strikes

	Program string    // path of wirepaxos; "": this executable
	Output  io.Writer // if not nil, gets the client's progress every second
	Verbose io.Writer // if not nil, gets the standard error of every process
}

// NewConfig returns the defaults: three acceptors, a proposer and a learner over AF_XDP, and a
// client with one outstanding value.
func NewConfig() Config {
	timing := cluster.New().Timing
	return Config{
		Transport: cluster.TransportAFXDP, Link: cluster.LinkEthernet, Layout: LayoutAuto,
		Batch: cluster.BatchInstance, Idle: cluster.IdleAuto, Multicast: "false",
		Acceptors: 3, Proposers: 1, Learners: 1, Groups: 1,
		Storage:       cluster.StorageMemory,
		LeaderTimeout: timing.LeaderTimeout, Heartbeat: timing.Heartbeat, Nice: dataplane.UsualNice,
		Load: NewLoad(),
	}
}

// check validates the configuration. Errors begin with the name of the field's wirepaxos flag.
func (c *Config) check() error {
	for _, n := range []struct {
		name        string
		have, limit int
	}{{"acceptors", c.Acceptors, paxos.MaxAcceptors},
		{"proposers", c.Proposers, cluster.MaxProposers}, {"learners", c.Learners, MaxLearners},
		{"groups", c.Groups, netlab.MaxQueues}} {
		if n.have < 1 || n.have > n.limit {
			return fmt.Errorf("%s %d: want 1 to %d", n.name, n.have, n.limit)
		}
	}
	if _, err := dataplane.ParseIdle(string(c.Idle)); err != nil && c.Idle != cluster.IdleAuto {
		return fmt.Errorf("idle %s: want auto, spin, yield, backoff or block", c.Idle)
	}
	if limit := paxos.MaxAcceptors - c.Acceptors; c.Spares < 0 || c.Spares > limit {
		return fmt.Errorf("spares %d: want 0 to %d, with %d acceptors that vote", c.Spares, limit,
			c.Acceptors)
	}
	overMemory := c.Transport == cluster.TransportMem
	switch {
	case c.Transport != cluster.TransportAFXDP &&
		c.Transport != cluster.TransportUDP && !overMemory:
		return fmt.Errorf("transport %s does not exist: afxdp, udp or mem", c.Transport)
	case c.Link != cluster.LinkEthernet && c.Link != cluster.LinkUDP4:
		return fmt.Errorf("link %s does not exist: ethernet or udp4", c.Link)
	case c.Storage != cluster.StorageMemory && c.Storage != cluster.StorageWAL:
		return fmt.Errorf("storage %s does not exist: memory or wal", c.Storage)
	case c.WriteTime < 0 || c.WriteTime > 0 && c.Storage != cluster.StorageWAL:
		return fmt.Errorf("write-time %v: want a positive time, and --storage wal", c.WriteTime)
	case c.LeaderTimeout <= 0 || c.Heartbeat <= 0:
		return fmt.Errorf("leader-timeout %v, heartbeat %v: want positive times", c.LeaderTimeout,
			c.Heartbeat)
	case c.MTU != 0 && (c.MTU < LeastMTU || c.MTU > netlab.MaxMTU):
		return fmt.Errorf("mtu %d: want %d to %d", c.MTU, LeastMTU, netlab.MaxMTU)
	case c.Nice < -20 || c.Nice > 19:
		return fmt.Errorf("nice %d: want -20 to 19", c.Nice)
	case c.Drop < 0 || c.Drop >= 1 || c.Duplicate < 0 || c.Duplicate >= 1 || c.Drop+c.Duplicate > 1:
		return fmt.Errorf("drop %v, dup %v: want rates from 0 to below 1", c.Drop, c.Duplicate)
	case overMemory && c.keyed():
		return errors.New("sealed: frames through memory are not authenticated: " +
			"use transport afxdp or udp")
	case overMemory && c.lossy():
		return errors.New("drop: memory has no switch that could lose frames: use transport " +
			"afxdp or udp")
	}
	if err := c.checkPath(); err != nil {
		return err
	}
	return c.checkAttacker()
}

func (c *Config) lossy() bool { return c.Drop > 0 || c.Duplicate > 0 }

// NeedsLab returns the flags in use that require a lab, or "".
func (c *Config) NeedsLab() string {
	switch {
	case c.lossy():
		return "--drop and --dup"
	case c.Stranger > 0:
		return "--stranger"
	case c.shaped():
		return pathFlags
	}
	return ""
}

// Faults returns the faults for the lab's switch to inject.
func (c *Config) Faults() netlab.Faults {
	return netlab.Faults{DropPPM: uint32(c.Drop * 1e6), DuplicatePPM: uint32(c.Duplicate * 1e6)}
}

// frameBytes returns the mtu of the cluster file.
func (c *Config) frameBytes() int {
	const ipAndUDP = 20 + 8
	if c.MTU == 0 || c.Transport == cluster.TransportAFXDP && c.Link == cluster.LinkEthernet {
		return c.MTU
	}
	return c.MTU - ipAndUDP
}

// Load is what a client submits.
type Load struct {
	Size        int  // bytes of a value
	Outstanding int  // values in flight per session; the maximum in an open loop
	Clients     int  // sessions
	Sampled     bool // as in bench.LoadConfig

	Rate     float64 // open-loop arrival rate in values/s; 0: a closed loop
	Arrivals string  // of an open loop: bench.ArrivalsPoisson or bench.ArrivalsConstant

	Duration time.Duration // of the measurement; 0: no time limit
	Values   uint64        // stop after this many values; 0: no limit
	Warmup   time.Duration // before the measurement, from the first delivered value on
	Ready    time.Duration // how long to wait for that value
}

// NewLoad returns the defaults: one session with one value of 64 bytes in flight, for ten seconds.
func NewLoad() Load {
	return Load{Size: 64, Outstanding: 1, Clients: 1, Arrivals: bench.ArrivalsPoisson,
		Duration: 10 * time.Second, Warmup: time.Second, Ready: bench.UsualReadyNs}
}

// Check validates the load. Errors begin with a flag name, like those of Plan.
func (l *Load) Check() error {
	if l.Rate != 0 {
		if err := bench.CheckArrivals(l.Rate, l.Arrivals); err != nil {
			return fmt.Errorf("rate %g, arrivals %s: %w", l.Rate, l.Arrivals, err)
		}
	}
	switch {
	case l.Size < 1:
		return fmt.Errorf("size %d: a value has at least 1 byte", l.Size)
	case l.Size > paxos.MaxValueBytes:
		return fmt.Errorf(
			"size %d: a value has at most %d bytes, and that only where max_value of "+
				"the cluster file says so", l.Size, paxos.MaxValueBytes)
	case l.Outstanding < 1 || l.Outstanding > paxos.SessionSpan:
		return fmt.Errorf("outstanding %d: want 1 to %d; for more in flight use more clients",
			l.Outstanding, paxos.SessionSpan)
	case l.Clients < 1 || l.Clients > paxos.MaxSessions:
		return fmt.Errorf("clients %d: want 1 to %d", l.Clients, paxos.MaxSessions)
	case l.Duration < 0 || l.Warmup < 0 || l.Duration == 0 && l.Values == 0:
		return fmt.Errorf("duration %v, warmup %v: want positive times", l.Duration, l.Warmup)
	case l.Ready <= 0:
		return fmt.Errorf("ready %v: want a positive time", l.Ready)
	}
	return nil
}

// config returns the load of one client. seed determines its open-loop arrival times.
func (l *Load) config(seed uint64) bench.LoadConfig {
	c := bench.LoadConfig{
		Sessions: l.Clients, Outstanding: l.Outstanding, Size: l.Size, Values: l.Values,
		DurationNs: int64(l.Duration), WarmupNs: int64(l.Warmup), ReadyNs: int64(l.Ready),
		Sampled: l.Sampled,
	}
	if l.Rate != 0 {
		c.Rate, c.Arrivals, c.Seed = l.Rate, l.Arrivals, seed
	}
	return c
}

// Flags returns the load as flags of `wirepaxos client`.
func (l *Load) Flags() []string {
	w := []string{
		"--size", fmt.Sprint(l.Size), "--outstanding", fmt.Sprint(l.Outstanding),
		"--clients", fmt.Sprint(l.Clients), "--warmup", l.Warmup.String(),
		"--ready", l.Ready.String(),
	}
	if l.Values > 0 {
		w = append(w, "--values", fmt.Sprint(l.Values))
	}
	if l.Duration > 0 {
		w = append(w, "--duration", l.Duration.String())
	}
	if l.Rate != 0 {
		w = append(w, "--rate", fmt.Sprint(l.Rate), "--arrivals", l.Arrivals)
	}
	return w
}

// String says what the load is.
func (l Load) String() string {
	clients, size := english.Count(l.Clients, "client"), english.Count(l.Size, "byte")
	if l.Rate == 0 {
		return fmt.Sprintf("%s with %s of %s", clients,
			english.Count(l.Outstanding, "outstanding value"), size)
	}
	times := "random times"
	if l.Arrivals == bench.ArrivalsConstant {
		times = "even intervals"
	}
	return fmt.Sprintf("An open loop of %.0f values/s (%s each, sent at %s, with at most %d "+
		"unanswered)", l.Rate, size, times, l.Clients*l.Outstanding)
}

// raiseMaxValue raises the cluster file's max_value if the load needs it.
func (l *Load) raiseMaxValue(f *cluster.File) {
	if l.Size > paxos.MaxValue(node.MTU(f)) {
		f.MaxValue = int64(l.Size)
	}
}
