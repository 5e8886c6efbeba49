package rig

import (
	"errors"
	"fmt"
	"io"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/replica"
)

// Layouts: which roles share a process.
const (
	// a process for each role where there are cores for all, else replicas; over memory packed
	LayoutAuto = "auto"
	// an acceptor, a proposer and a learner on one loop, as a machine has them; the client apart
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

// LeastMTU is the least Config.MTU: every IPv4 host takes such packets.
const LeastMTU = 576

// Config is a cluster on this machine and its load. NewConfig returns the defaults.
type Config struct {
	Transport cluster.Transport
	Link      cluster.Link // under AF_XDP
	Layout    string
	Batch     cluster.Batch
	Idle      cluster.Idle
	Multicast string // as cluster.File.SetMulticast takes it

	// In LayoutReplicas each acceptor is a proposer and a learner as well: only those beyond that
	// have processes of their own.
	Acceptors, Proposers, Learners int
	Spares                         int  // more acceptors, without a vote until they are let in
	Sealed                         bool // frames between processes have seals, by keys for this run
	Encrypted                      bool // as Sealed, and they are encrypted too
	Groups                         int  // every process runs all of them, each on a loop of its own

	Storage  cluster.Storage // of the acceptors
	StateDir string          // stays at the end; "": beside the cluster file, and goes with it

	LeaderTimeout, Heartbeat time.Duration
	Nice                     int // of all processes

	Drop, Duplicate float64 // rates of the frames that the lab's switch drops and sends twice
	Stranger        int     // hostile frames a second, of a host in the lab that was given nothing

	Path     netlab.Link // the emulated link of every host, the client's too
	PathNode int         // only the host of this node has that link; 0: all have

	// MTU is that of the lab's links, and the cluster file asks for frames that fill them. 0: the
	// links have Ethernet's, and the file names none.
	MTU    int
	Bridge bool  // more than two hosts are joined by the kernel's bridge, as in netlab.Spec
	Cores  []int // that loops may be pinned to; nil: all that this process may use

	ClientApart bool // the client has a process and a host of its own in every layout
	Loopback    bool // over UDP: on 127.0.0.1, also where a lab can be built
	OwnProcess  bool // over memory: in a process of its own, with nothing else on its heap
	Shared      bool // over memory: in a process for each endpoint, through shared memory
	Stages      uint // follow one value in so many from role to role; 0: none
	Padding     uint // as in HostConfig, for processes of their own

	// Over memory in this process: makes the machine that learners apply values to; nil: none.
	Machine func() replica.Machine

	Load    Load
	Strikes Strikes

	Program string    // the program wirepaxos; "": the one that runs
	Output  io.Writer // gets a line a second of the client; nil: nobody does
	Verbose io.Writer // gets what every process writes to standard error; nil: nobody does
}

// NewConfig returns the defaults: three acceptors, a proposer and a learner over AF_XDP, and a
// client with one value under way.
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

// check refuses what no machine could run. Its errors begin with the name of the flag that
// wirepaxos has for the field.
func (c *Config) check() error {
	for _, n := range []struct {
		name       string
		have, most int
	}{{"acceptors", c.Acceptors, paxos.MaxAcceptors},
		{"proposers", c.Proposers, cluster.MaxProposers}, {"learners", c.Learners, 16},
		{"groups", c.Groups, netlab.MaxQueues}} {
		if n.have < 1 || n.have > n.most {
			return fmt.Errorf("%s %d: want 1 to %d", n.name, n.have, n.most)
		}
	}
	if _, err := dataplane.ParseIdle(string(c.Idle)); err != nil && c.Idle != cluster.IdleAuto {
		return fmt.Errorf("idle %s: want auto, spin, yield, backoff or block", c.Idle)
	}
	if most := paxos.MaxAcceptors - c.Acceptors; c.Spares < 0 || c.Spares > most {
		return fmt.Errorf("spares %d: want 0 to %d, with %d acceptors that vote", c.Spares, most,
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
		return errors.New("sealed: frames through memory have no seals: use transport afxdp or udp")
	case overMemory && c.lossy():
		return errors.New("drop: memory has no switch that could lose frames: use transport " +
			"afxdp or udp")
	}
	if err := c.checkPath(); err != nil {
		return err
	}
	return c.checkStranger()
}

func (c *Config) lossy() bool { return c.Drop > 0 || c.Duplicate > 0 }

// NeedsLab returns the flags of what only a lab has, or "".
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

// Faults are those of the lab's switch.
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
	Outstanding int  // values under way at once, of each session; of an open loop at most
	Clients     int  // sessions
	Sampled     bool // as in bench.LoadConfig

	Rate     float64 // values/s that are due, answered or not: an open loop; 0: a closed one
	Arrivals string  // of an open loop: bench.ArrivalsPoisson or bench.ArrivalsConstant

	Duration time.Duration // of the measurement; 0: Values alone end it
	Values   uint64        // end after so many; 0: Duration alone ends it
	Warmup   time.Duration // before the measurement, from the first delivered value on
	Ready    time.Duration // how long to wait for that value
}

// NewLoad returns the defaults: one session with one value of 64 bytes under way, for ten seconds.
func NewLoad() Load {
	return Load{Size: 64, Outstanding: 1, Clients: 1, Arrivals: bench.ArrivalsPoisson,
		Duration: 10 * time.Second, Warmup: time.Second, Ready: bench.UsualReadyNs}
}

// Check refuses what no cluster could take. Its errors begin as those of Plan do.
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
		return fmt.Errorf("outstanding %d: want 1 to %d; for more under way use more clients",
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

// config returns the load as a closed loop.
func (l *Load) config() bench.LoadConfig {
	return bench.LoadConfig{
		Sessions: l.Clients, Outstanding: l.Outstanding, Size: l.Size, Values: l.Values,
		DurationNs: int64(l.Duration), WarmupNs: int64(l.Warmup), ReadyNs: int64(l.Ready),
		Sampled: l.Sampled,
	}
}

// start returns the load of one client. The seed is that of an open loop's times: the clients of
// one run differ in it.
func (l *Load) start(seed uint64) (*bench.Load, error) {
	c := l.config()
	if l.Rate != 0 {
		c.Rate, c.Arrivals, c.Seed = l.Rate, l.Arrivals, seed
	}
	return bench.NewLoad(c)
}

// flags are those of `wirepaxos client`.
func (l *Load) flags() []string {
	w := []string{
		"--size", fmt.Sprint(l.Size), "--outstanding", fmt.Sprint(l.Outstanding),
		"--clients", fmt.Sprint(l.Clients), "--warmup", l.Warmup.String(),
		"--ready", l.Ready.String(), "--values", fmt.Sprint(l.Values),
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
	under := fmt.Sprintf("%d outstanding value(s) of %d bytes", l.Outstanding, l.Size)
	if l.Rate != 0 {
		under = fmt.Sprintf("%.0f values/s of %d bytes due (%s), at most %d each in flight", l.Rate,
			l.Size, l.Arrivals, l.Outstanding)
	}
	return fmt.Sprintf("%d client(s) with %s", l.Clients, under)
}

// makeRoom makes room in the cluster file for values of the load's size.
func (l *Load) makeRoom(f *cluster.File) {
	if l.Size > paxos.MaxValue(node.MTU(f)) {
		f.MaxValue = int64(l.Size)
	}
}
