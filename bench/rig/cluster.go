package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// Cluster is a cluster on this machine. Its methods are not safe for concurrent use.
type Cluster struct {
	*Plan
	Processes []*Process // in the order of the plan
	Dir       string     // of the cluster file, the state and the control sockets

	// Earlier holds the acknowledgements of clients that were killed before the current one.
	Earlier []bench.SessionAcks

	made      bool        // Dir is temporary, and Stop removes it
	Lab       *netlab.Lab // nil: none
	program   string
	cpu       bench.CPUTimes // when the load began
	failovers []bench.Failover
	restarts  int
	acceptors int       // how many were killed
	disks     int       // how many hung
	intruder  *intruder // the attacker, or nil

	loadEnded atomic.Bool // by EndLoad
}

// Process is one process of a cluster: the nodes of an endpoint, or over memory all of them.
type Process struct {
	Child
	Nodes    []uint16
	Socket   string   // of its control socket
	Args     []string // of the program wirepaxos
	IsClient bool

	cluster *Cluster
	Host    string // of the lab
}

// clusters numbers this process's labs, to keep their names unique.
var clusters atomic.Uint32

// Start plans a cluster, builds its network and starts its servers. AF_XDP requires a lab; UDP
// falls back to loopback. On error it leaves nothing behind.
func Start(ctx context.Context, config Config) (*Cluster, error) {
	p, err := config.Plan()
	if err != nil {
		return nil, err
	}
	return p.Start(ctx)
}

// Start builds the plan's network and starts its servers.
func (p *Plan) Start(ctx context.Context) (*Cluster, error) {
	c, err := p.Build(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.StartServers(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// StartServers starts every process but the client's, and returns when all answer.
func (c *Cluster) StartServers(ctx context.Context) error {
	for _, p := range c.Processes {
		if p.IsClient {
			continue
		}
		if err := p.Start(); err != nil {
			return ended(ctx, err)
		}
	}
	return ended(ctx, c.Ready(ctx))
}

// Build creates the network and the files, but starts no process.
func (p *Plan) Build(ctx context.Context) (_ *Cluster, err error) {
	lab := p.noLab()
	switch {
	case lab != nil && p.Config.NeedsLab() != "":
		return nil, fmt.Errorf("%s: only a lab has a switch: %w", p.Config.NeedsLab(), lab)
	case lab != nil && p.File.Transport == cluster.TransportAFXDP:
		return nil, lab
	}
	c := &Cluster{Plan: p, made: true, program: p.Config.Program}
	defer func() {
		if err != nil {
			err = errors.Join(ended(ctx, err), c.Stop())
		}
	}()
	if c.program == "" {
		c.program, err = os.Executable()
		if err != nil {
			return nil, fmt.Errorf("cannot find the program to start as a role process: %w", err)
		}
	}
	c.Dir, err = os.MkdirTemp("", "wirepaxos-")
	if err != nil {
		return nil, err
	}
	var hosts []netlab.Host
	var port uint16
	switch {
	case p.File.Transport == cluster.TransportMem:
	case lab != nil:
		port, err = cluster.FreePorts(len(p.procs) * len(p.File.AllGroups()))
		if err != nil {
			return nil, err
		}
	default:
		name := fmt.Sprintf("rig%d_%d", os.Getpid(), clusters.Add(1))
		c.Lab, err = netlab.Up(ctx, netlab.Spec{Name: name, Hosts: p.hosts, MTU: p.Config.MTU,
			Bridge: p.Config.Bridge, Segmented: p.Config.Segmented, Faults: p.Config.Faults(),
			ForceSwitch: p.Config.shaped()})
		if err != nil {
			return nil, err
		}
		hosts = c.Lab.Hosts()
	}
	if err = p.address(hosts, port); err == nil {
		err = p.write(c.Dir)
	}
	c.place()
	if err == nil && p.Config.shaped() {
		err = c.setLinks()
	}
	return c, err
}

// NoLab returns why no lab can be built on this machine, or nil. It tries once.
var NoLab = sync.OnceValue(netlab.Supported)

var errLoopback = errors.New("the cluster shall run on 127.0.0.1")

// noLab returns why the cluster gets no lab, or nil.
func (p *Plan) noLab() error {
	if p.Config.Loopback {
		return errLoopback
	}
	return NoLab()
}

// Where says where the cluster runs.
func (p *Plan) Where() string {
	switch {
	case p.inOneProcess():
		return "one process"
	case p.noLab() != nil:
		return "on 127.0.0.1, without a lab"
	}
	return "a lab of network namespaces"
}

// Driver names what carries the cluster's frames: "veth", "loopback", or "" over memory.
func (p *Plan) Driver() string {
	switch {
	case p.File.Transport == cluster.TransportMem:
		return ""
	case p.noLab() != nil:
		return "loopback"
	}
	return "veth"
}

// In returns the cluster that Plan.Write wrote into dir, in a lab that is up. Stop removes neither.
func In(lab *netlab.Lab, dir string, config Config) (*Cluster, error) {
	f, _, err := cluster.Load(FileIn(dir))
	if err != nil {
		return nil, err
	}
	p := &Plan{Config: config, File: f}
	for i, e := range f.Endpoints() {
		q := proc{host: i, queue: e.Queue, core: e.Core}
		for _, n := range e.Nodes {
			q.nodes = append(q.nodes, n.ID)
			if n.Roles.Has(cluster.Client) {
				p.Client = n.ID
			}
		}
		p.procs = append(p.procs, q)
		p.hosts = append(p.hosts, netlab.HostSpec{Name: e.Host})
	}
	c := &Cluster{Plan: p, Dir: dir, Lab: lab, program: config.Program}
	if c.program == "" {
		c.program, err = os.Executable()
	}
	c.place()
	return c, err
}

// place puts the nodes into processes.
func (c *Cluster) place() {
	procs := c.procs
	if c.inOneProcess() {
		var all proc
		for _, q := range procs {
			all.nodes = append(all.nodes, q.nodes...)
		}
		procs = []proc{all}
	}
	for i, q := range procs {
		p := &Process{Nodes: slices.Clone(q.nodes), cluster: c,
			Socket: filepath.Join(c.Dir, fmt.Sprintf("p%d.sock", i+1))}
		if at := slices.Index(p.Nodes, c.Client); at >= 0 {
			p.IsClient, p.Nodes[0], p.Nodes[at] = true, p.Nodes[at], p.Nodes[0]
		}
		if c.Lab != nil {
			p.Host = c.hosts[q.host].Name
		}
		p.command()
		c.Processes = append(c.Processes, p)
	}
}

// command builds the command line. The first node's role selects the subcommand.
func (p *Process) command() {
	role := cluster.Client
	if !p.IsClient {
		role = p.cluster.File.Nodes[p.Nodes[0]-1].Roles
	}
	words := make([]string, len(p.Nodes))
	for i, id := range p.Nodes {
		words[i] = strconv.Itoa(int(id))
	}
	list := strings.Join(words, ",")
	config := &p.cluster.Config
	p.Name, p.Verbose = fmt.Sprintf("%v %s", role, list), config.Verbose
	command := role.Names()[0]
	if role.Has(cluster.Replica) {
		command = "replica"
	}
	p.Args = []string{command, "--config", FileIn(p.cluster.Dir), "--id", list,
		"--state-dir", p.cluster.stateIn(p.cluster.Dir), "--control", p.Socket, "--check",
		"--nice", strconv.Itoa(config.Nice)}
	if key := KeyIn(p.cluster.Dir, p.IsClient && len(p.Nodes) == 1); key != "" {
		p.Args = append(p.Args, "--key", key)
	} else {
		p.Args = append(p.Args, "--insecure") // the values are made up
	}
	if config.Stages > 0 {
		p.Args = append(p.Args, "--stages", strconv.FormatUint(uint64(config.Stages), 10))
	}
	if config.Load.Sampled {
		p.Args = append(p.Args, "--sampled")
	}
	if config.Padding > 0 && !p.IsClient {
		p.Args = append(p.Args, "--snapshot-padding", fmt.Sprint(config.Padding))
	}
	if config.WriteTime > 0 {
		p.Args = append(p.Args, "--write-time", config.WriteTime.String())
	}
	if p.IsClient {
		p.Args = append(p.Args, config.Load.Flags()...)
		p.Args = append(p.Args, "--linger", fmt.Sprintf("--progress=%v", config.Output != nil))
	}
}

// Again adds a process with the same nodes, a control socket of its own, and more flags.
func (p *Process) Again(name string, flags ...string) *Process {
	q := &Process{Nodes: p.Nodes, Socket: p.Socket + "2", IsClient: p.IsClient, Host: p.Host,
		cluster: p.cluster}
	q.Name = name
	q.Args = append(slices.Clone(p.Args), flags...)
	q.Args[slices.Index(q.Args, p.Socket)] = q.Socket
	p.cluster.Processes = append(p.cluster.Processes, q)
	return q
}

// inOneProcess reports whether all nodes share a process.
func (p *Plan) inOneProcess() bool {
	return p.File.Transport == cluster.TransportMem && !p.Config.Shared
}

// Start starts or restarts the process, without waiting for it.
func (p *Process) Start() error {
	c := p.cluster
	if c.inOneProcess() && !c.Config.OwnProcess {
		return p.startHere()
	}
	cmd := exec.Command(c.program, p.Args...)
	if p.IsClient {
		cmd.Stdout = c.Config.Output
	}
	return p.Child.Start(cmd, c.Lab, p.Host)
}

// readyBound is the timeout for a process's first answer. One that says that it is starting has
// until startBound, since its disk may be slow.
const readyBound, startBound = 20 * time.Second, 2 * time.Minute

// Ready waits until every process that was started answers.
func (c *Cluster) Ready(ctx context.Context) error {
	began := time.Now()
	for _, p := range c.Processes {
		for p.Started() {
			_, err := p.Status()
			if err == nil {
				break
			}
			bound := readyBound
			if strings.Contains(err.Error(), "starting: ") {
				bound = startBound
			}
			switch {
			case p.Ended():
				return ended(ctx, p.Failure())
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case time.Since(began) > bound:
				return fmt.Errorf("%s does not answer: %w", p.Name, err)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	return nil
}

// Load starts the client, which submits the load. It does not wait for it.
func (c *Cluster) Load(ctx context.Context) error {
	c.cpu = bench.ReadCPUTimes()
	c.loadEnded.Store(false)
	return ended(ctx, c.client().Start())
}

func (c *Cluster) client() *Process {
	return c.Processes[slices.IndexFunc(c.Processes, func(p *Process) bool { return p.IsClient })]
}

// Stop shuts the processes down gracefully and removes everything that Start created.
func (c *Cluster) Stop() error {
	var errs []error
	children := make([]*Child, len(c.Processes))
	for i, p := range c.Processes {
		children[i] = &p.Child
	}
	End(children...)
	if !c.made {
		return nil
	}
	if c.Lab != nil {
		errs = append(errs, c.Lab.Down())
	}
	errs = append(errs, node.RemoveRings(c.File.Cluster))
	if c.Dir != "" {
		errs = append(errs, os.RemoveAll(c.Dir))
	}
	return errors.Join(errs...)
}

// ended returns err. If ctx was cancelled it returns the cause instead, since err is then a
// symptom.
func ended(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
