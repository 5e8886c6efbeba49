package main

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/internal/logs"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/host"
	"wirepaxos/paxos/node"
)

// nodeFlags are the flags of all commands that run nodes.
type nodeFlags struct {
	source                 peers.Flags
	noFound, join          bool
	bootstrap, insecure    bool
	state                  string
	experiment             bool
	scratch                string // the state directory of an experiment
	key, http, bind        string
	ids                    string
	iface, idle            string
	transport, link, batch string
	group                  uint16
	mtu                    int
	queues, cores          []int
	multicast, udpSegment  string
	heartbeat, timeout     time.Duration
	writeTime              time.Duration
	ready                  time.Duration // limits the wait for the bootstrap; 0: no limit
	extra                  []string
	quiet, sampled         bool
	log                    string
	stages, padding        uint
	hold                   holdFlags
	rings                  queueFlags
	gc                     string
	strict, holdLevel      bool
	ring                   delivery.Config
	socket                 *host.Socket // from the start on
	command                *cobra.Command
	flags                  *pflag.FlagSet
}

// defaultState is where nodes keep what must survive a restart and a reboot.
const defaultState = "/var/lib/wirepaxos"

func addState(flags *pflag.FlagSet, dir *string) {
	flags.StringVar(dir, "state-dir", defaultState,
		"directory for persistent state: proposer rounds, acceptor identities (\"wirepaxos acceptor init\") and logs")
}

func (o *nodeFlags) add(c *cobra.Command) {
	flags := c.Flags()
	o.command, o.flags = c, flags
	o.source.Add(c, "cluster.toml",
		"cluster file: cluster.toml, or a paxos.conf of Kernel Paxos or libpaxos")
	peers.AddBootstrap(c, &o.bootstrap)
	peers.AddNoBootstrap(c, &o.noFound)
	peers.AddInsecure(c, &o.insecure)
	peers.AddJoin(c, &o.join)
	peers.AddBind(c, &o.bind)
	flags.StringVar(&o.ids, "id", "",
		"node to run, or several of one endpoint: 1,2,3 (in a paxos.conf: the role's number)")
	addState(flags, &o.state)
	addExperiment(flags, &o.experiment)
	flags.StringVar(&o.key, "key", "",
		"key file, to authenticate and encrypt frames between machines: see \"wirepaxos key\"")
	sockets.AddFlag(c)
	flags.StringVar(&o.http, "http", "",
		"address to answer /readyz, /healthz and /metrics on, such as :9464")
	flags.StringVarP(&o.iface, "interface", "i", "",
		"interface to bind a queue of, in place of the file's")
	flags.Uint16Var(&o.group, "group", 0,
		"run only this group of the cluster file; 0: all, each on its own loop")
	flags.IntSliceVar(&o.queues, "queue", nil,
		"queue of the interface, in place of the file's; of several groups the first one's, or one for each: 0,2")
	flags.IntSliceVar(&o.cores, "core", nil,
		"core to pin the loop to, in place of the file's; -1: none; of several groups the first one's, or one for each: 2,4")
	flags.StringVar(&o.idle, "idle", "",
		"idle strategy: spin, yield, backoff, block; auto: spin on a dedicated core, else block")
	flags.StringVar(&o.transport, "transport", "",
		"afxdp, udp or mem, in place of the file's; the same on all nodes")
	flags.StringVar(&o.link, "link", "",
		"ethernet or udp4 under AF_XDP, in place of the file's; the same on all nodes")
	flags.StringVar(&o.batch, "batch", "",
		"instance, frame or off, in place of the file's; the same on all nodes")
	addMulticast(flags, &o.multicast)
	flags.StringVar(&o.udpSegment, "udp-segment", "",
		"UDP segmentation offload (UDP_SEGMENT): auto or off, in place of the file's")
	flags.IntVar(&o.mtu, "mtu", 0,
		"largest payload of a frame, in place of the file's; the same on all nodes")
	flags.DurationVar(&o.heartbeat, "heartbeat", 0,
		"time between two heartbeats of the leader, in place of the file's; the same on all nodes")
	flags.DurationVar(&o.timeout, "leader-timeout", 0,
		"election timeout, in place of the file's, at least 3 heartbeats; the same on all nodes")
	flags.StringArrayVar(&o.extra, "node", nil,
		"a node that the file does not name, as ROLE@MAC, ROLE@IP or ROLE@IP:PORT; repeat it, the same on all nodes")
	flags.UintVar(&o.stages, "stages", 0,
		"time one value in this many at each role; with it on all nodes, the client shows where "+
			"the time went")
	flags.BoolVar(&o.sampled, "sampled", false,
		"write and check the bytes of one value in 16, for \"wirepaxos bench peers\"")
	flags.DurationVar(&o.writeTime, "write-time", 0, "with --check, as in \"wirepaxos demo\"")
	flags.Lookup("sampled").Hidden, flags.Lookup("write-time").Hidden = true, true
	o.hold.add(flags)
	o.rings.add(flags)
	flags.StringVar(&o.gc, "gc", gcBounded,
		"garbage collector, once all is allocated: bounded (a loop leaves it nothing to do), or off until 1 GiB is garbage")
	flags.BoolVar(&o.strict, "strict", false,
		"refuse to start where \"wirepaxos doctor\" has a yellow or red line about these nodes")
	flags.BoolVarP(&o.quiet, "quiet", "q", false, "do not log events")
	flags.StringVar(&o.log, "log", node.LogText,
		"log format on standard error: text, or json, which also logs dropped frames")
}

// load reads the cluster file and applies the flags that were given.
func (o *nodeFlags) load() (*cluster.File, error) {
	f, err := o.source.Load(warn)
	if err != nil {
		return nil, err
	}
	for _, e := range o.extra {
		n, err := cluster.ParseNode(e)
		if err == nil {
			_, err = f.AddNode(n)
		}
		if err != nil {
			return nil, fmt.Errorf("--node %s: %w", e, err)
		}
	}
	given := givenOf(o.flags)
	if !o.flags.Changed("quiet") && (f.Verbosity == "quiet" || f.Verbosity == "error") {
		// events are logged at level "info"
		o.quiet = true
	}
	given("transport", func() { f.Transport = cluster.Transport(o.transport) })
	given("link", func() { f.Link = cluster.Link(o.link) })
	given("batch", func() { f.Batch = cluster.Batch(o.batch) })
	var wrong error
	given("multicast", func() { wrong = f.SetMulticast(o.multicast) })
	if wrong != nil {
		return nil, fmt.Errorf("--%w", wrong)
	}
	given("udp-segment", func() { f.UDPSegment = cluster.UDPSegment(o.udpSegment) })
	given("mtu", func() { f.MTU = o.mtu })
	o.rings.apply(f, given)
	given("heartbeat", func() { f.Timing.Heartbeat = o.heartbeat })
	given("leader-timeout", func() { f.Timing.LeaderTimeout = o.timeout })
	return f, f.Validate()
}

// addMulticast adds --multicast.
func addMulticast(flags *pflag.FlagSet, value *string) {
	flags.StringVar(value, "multicast", "false",
		"true: send once and let the switch copy; auto: only to processes that multicast is seen to reach; apart: a frame for each node")
	flags.Lookup("multicast").NoOptDefVal = "true"
}

// givenOf returns a function that calls set if the named flag was given.
func givenOf(flags *pflag.FlagSet) func(name string, set func()) {
	return func(name string, set func()) {
		if flags.Changed(name) {
			set()
		}
	}
}

// chooseGroup returns one group's view of the file, or the whole file for group 0.
func chooseGroup(f *cluster.File, group uint16) (*cluster.File, error) {
	if group == 0 {
		return f, nil
	}
	return f.ForGroup(group)
}

// place applies the flags that say where the nodes of this process run.
func (o *nodeFlags) place(f *cluster.File, ids []uint16) error {
	for i := range f.Nodes {
		n := &f.Nodes[i]
		for _, id := range ids {
			if n.ID != id {
				continue
			}
			if o.flags.Changed("interface") {
				n.Interface = o.iface
			}
			if o.bind != "" {
				n.Bind = o.bind
			}
			if o.flags.Changed("queue") {
				n.Queue, n.Queues = eachOr(o.queues)
			}
			if o.flags.Changed("core") {
				n.Core, n.Cores = eachOr(o.cores)
			}
			if o.flags.Changed("idle") {
				n.Idle = cluster.Idle(o.idle)
			}
		}
	}
	return f.Validate()
}

// eachOr returns the first value of a per-group flag, and the whole list if it has several.
func eachOr(list []int) (first int, each []int) {
	if len(list) == 1 {
		return list[0], nil
	}
	return list[0], list
}

// find turns --id into node ids, the first of which has the role.
func (o *nodeFlags) find(f *cluster.File, role cluster.Roles) (ids []uint16, err error) {
	if o.ids == "" {
		return nil, fmt.Errorf("--id is missing: which node of %s shall run?", f.Name)
	}
	ids, err = cluster.ParseIDs(o.ids)
	if err != nil {
		return nil, fmt.Errorf("--id %w", err)
	}
	return f.FindProcess(role, ids)
}

// spec returns the node.Spec that the flags describe for one group.
func (o *nodeFlags) spec(f *cluster.File, several bool) node.Spec {
	group := ""
	if several {
		group = fmt.Sprintf("group %d: ", f.Group)
	}
	s := node.Spec{StateDir: o.state, KeyFile: o.key, Core: node.CoreOfFile, Hold: o.hold.spec(),
		Parks: true, HoldLevel: o.holdLevel, Join: o.join,
		Bootstrap: o.bootstrap || o.experiment, Insecure: o.insecure || o.experiment}
	s.Warn = func(format string, args ...any) {
		warn(group+format, args...)
	}
	switch {
	case o.quiet:
		s.Notice = func(node.Notice) {}
	case o.log == node.LogJSON:
		s.Log = slog.Default()
	default:
		s.Notice = func(n node.Notice) {
			fmt.Fprintf(logs.Stderr, "%s%v %d: %v\n", group, n.Role, n.Node, n.Event)
		}
	}
	return s
}
