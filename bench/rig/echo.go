package rig

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/mem"
	"wirepaxos/dataplane/udp"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// EchoResult is what an echo measured, and over which kind of port.
type EchoResult struct {
	bench.EchoResult
	Mode string `json:"mode"`
	Note string `json:"note"`
}

// Text formats the latency per hop and the echo rate for display.
func (e *EchoResult) Text(t cluster.Transport) string {
	mode := string(t)
	if e.Mode != "" {
		mode += " (" + e.Mode + " mode)"
	}
	rate := "not measured"
	if e.PerS > 0 {
		rate = fmt.Sprintf("%.0f frames/s with %d in flight", e.PerS, e.UnderWay)
	}
	return fmt.Sprintf(`%s, frames of %d bytes
round trip  p50 %.2f µs, p99 %.2f µs, min %.2f µs, of %d
hop         %.2f µs, half of the median
echo        %s, %d lost
`, mode, e.Size, e.RoundUs.P50, e.RoundUs.P99, e.RoundUs.Min, e.Rounds, e.RoundUs.P50/2, rate,
		e.Lost)
}

// Echo measures a plan's baseline latency without the protocol. It bounces frames the size of a
// one-value Accept between two loops, with the plan's kind of ports, cores and network. It first
// keeps one frame in flight, then inFlight frames. The cluster must not be running. If ctx ends,
// the result so far may come with the error.
func (p *Plan) Echo(ctx context.Context, d time.Duration, inFlight int) (*EchoResult, error) {
	r, err := p.echo(ctx, p.echoConfig(d, inFlight), nil)
	return r, ended(ctx, err)
}

func (p *Plan) echoConfig(d time.Duration, inFlight int) bench.EchoConfig {
	return bench.EchoConfig{
		WarmupNs: int64(d / 10), HopNs: int64(d * 45 / 100), RateNs: int64(d * 45 / 100),
		Size:     paxos.AcceptOverhead + paxos.ValueOverhead + p.Config.Load.Size,
		UnderWay: min(inFlight, bench.MaxUnderWay),
	}
}

// Under adds the baseline to the report of the plan's cluster.
func (e *EchoResult) Under(r *bench.Report, p *Plan) {
	r.Wire = bench.NewWire(cmp.Or(r.LoopHops, p.Hops()), &e.EchoResult, r.LatencyUs.P50)
}

// EchoEnd is one end of an echo: a process of its own, which gets this as JSON. Over memory one
// process has both ends.
type EchoEnd struct {
	Transport cluster.Transport `json:"transport"`
	Link      cluster.Link      `json:"link"`
	Mode      cluster.Mode      `json:"mode"`
	Interface string            `json:"interface"`
	Local     netip.AddrPort    `json:"local"`
	Peer      netip.AddrPort    `json:"peer"`
	PeerMAC   net.HardwareAddr  `json:"peer_mac"`
	MTU       int               `json:"mtu"`
	Core      int               `json:"core"`
	FarCore   int               `json:"far_core"` // over memory: of the loop that reflects
	Idle      cluster.Idle      `json:"idle"`
	Nice      int               `json:"nice"`
	Reflects  bool              `json:"reflects"`
	Echo      bench.EchoConfig  `json:"echo"`

	other *exec.Cmd // runs in place of this program; may be nil
}

// echoPort is the UDP port of both ends in a lab.
const echoPort = 7471

// echo runs both ends. other is nil, or returns another program as the reflector in a lab.
func (p *Plan) echo(ctx context.Context, c bench.EchoConfig,
	other func(*EchoEnd) *exec.Cmd) (r *EchoResult, err error) {
	far := EchoEnd{Transport: p.File.Transport, Link: p.File.LinkLayer(), Mode: p.File.Mode,
		MTU: p.File.MTU, Core: p.procs[0].core, Idle: p.File.Idle, Nice: p.Config.Nice,
		Reflects: true}
	near := far
	near.Core, near.FarCore = p.procs[len(p.procs)-1].core, far.Core
	near.Reflects, near.Echo = false, c
	if p.File.Transport == cluster.TransportMem {
		return p.runEcho(ctx, nil, &near)
	}
	if p.noLab() != nil {
		base, err := cluster.FreePorts(2)
		if err != nil {
			return nil, err
		}
		local := netip.AddrFrom4([4]byte{127, 0, 0, 1})
		far.Local, near.Local = netip.AddrPortFrom(local, base), netip.AddrPortFrom(local, base+1)
		far.Peer, near.Peer = near.Local, far.Local
		return p.runEcho(ctx, nil, &near, &far)
	}
	var hosts []netlab.HostSpec
	for i := range max(2, len(p.hosts)) {
		hosts = append(hosts, netlab.HostSpec{Name: fmt.Sprintf("h%d", i+1)})
	}
	lab, err := netlab.Up(context.WithoutCancel(ctx), netlab.Spec{Hosts: hosts,
		Name: fmt.Sprintf("echo%d", os.Getpid()), MTU: p.Config.MTU, Bridge: p.Config.Bridge,
		Segmented: p.Config.Segmented})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lab.Down()) }()
	a, b := lab.Hosts()[len(hosts)-1], lab.Hosts()[0]
	near.Interface, near.Local, near.PeerMAC = a.Interface,
		netip.AddrPortFrom(a.IP, echoPort), b.MAC
	far.Interface, far.Local, far.PeerMAC = b.Interface, netip.AddrPortFrom(b.IP, echoPort), a.MAC
	far.Peer, near.Peer = near.Local, far.Local
	if other != nil {
		far.other = other(&far)
	}
	return p.runEcho(ctx, lab, &near, &far)
}

// runEcho starts a process for each end, on the lab's last and first host if there is a lab, and
// returns the first end's result. If the other end exits early, both are stopped.
func (p *Plan) runEcho(ctx context.Context, lab *netlab.Lab,
	ends ...*EchoEnd) (*EchoResult, error) {
	hosts := []string{"", ""}
	if lab != nil {
		hosts = []string{fmt.Sprintf("h%d", len(lab.Hosts())), "h1"}
	}
	program := p.Config.Program
	if program == "" {
		var err error
		program, err = os.Executable()
		if err != nil {
			return nil, fmt.Errorf("cannot find the program to start for an echo: %w", err)
		}
	}
	var out bytes.Buffer
	children := make([]*Child, len(ends))
	for i := len(ends) - 1; i >= 0; i-- { // the reflector first
		spec, err := json.Marshal(ends[i])
		if err != nil {
			return nil, err
		}
		children[i] = &Child{Name: "the echo"}
		defer children[i].Kill()
		cmd := cmp.Or(ends[i].other, exec.Command(program, "bench", "echo-end", string(spec)))
		if i == 0 {
			cmd.Stdout = &out
		}
		if err := children[i].Start(cmd, lab, hosts[i]); err != nil {
			return nil, err
		}
	}
	far := children[len(children)-1]
	select {
	case <-ctx.Done():
		End(children[0]) // it prints what it has measured
	case <-far.Done():
	case <-children[0].Done():
	}
	for _, c := range children {
		c.Kill()
	}
	r := &EchoResult{}
	if json.Unmarshal(out.Bytes(), r) != nil {
		said := strings.TrimSpace(far.Said() + "\n" + children[0].Said())
		return nil, bench.Failed("the echo did not end well: %s", strings.TrimPrefix(said,
			"wirepaxos: "))
	}
	return r, context.Cause(ctx)
}

// Run is the main function of an end. The sending end returns its measurement, also on SIGTERM.
func (e *EchoEnd) Run() (*EchoResult, error) {
	_ = dataplane.SetNice(e.Nice) // if this fails, it fails for the roles too
	if e.Transport == cluster.TransportMem {
		return e.runInMemory()
	}
	port, err := e.open()
	if err != nil {
		return nil, err
	}
	defer port.Close()
	if !e.Reflects {
		return e.send(port)
	}
	loop, err := newLoop("reflector", e.Idle, e.Core, port, bench.NewReflector(port))
	if err != nil {
		return nil, err
	}
	return nil, loop.Run()
}

func (e *EchoEnd) runInMemory() (*EchoResult, error) {
	near, far, err := mem.NewPair(mem.Config{Name: "echo", MTU: e.MTU, Frames: 2048})
	if err != nil {
		return nil, err
	}
	defer near.Close()
	defer far.Close()
	reflector, err := newLoop("reflector", e.Idle, e.FarCore, far, bench.NewReflector(far))
	if err != nil {
		return nil, err
	}
	stopped := make(chan error, 1)
	go func() { stopped <- reflector.Run() }()
	r, err := e.send(near)
	reflector.Stop()
	return r, errors.Join(err, <-stopped)
}

func (e *EchoEnd) open() (dataplane.Port, error) {
	if e.Transport == cluster.TransportUDP {
		const frames = 4096 // as the node opens it
		return udp.Open(udp.Config{Listen: e.Local, Peers: []netip.AddrPort{e.Peer},
			Frames: frames, MTU: e.MTU})
	}
	peer := afxdp.PeerAddr{MAC: e.PeerMAC}
	c := afxdp.Config{Interface: e.Interface, Mode: string(e.Mode), Link: string(e.Link),
		MTU: e.MTU}
	if e.Link == cluster.LinkUDP4 {
		c.UDPPort, c.LocalIP = e.Local.Port(), e.Local.Addr()
		peer.IP, peer.UDPPort = e.Peer.Addr(), e.Peer.Port()
	}
	c.Peers = []afxdp.PeerAddr{peer}
	return afxdp.Open(c)
}

// newLoop runs a task over a port as a node's loop would.
func newLoop(name string, idle cluster.Idle, core int, port dataplane.Port,
	task dataplane.Task) (*dataplane.Loop, error) {
	kind, err := dataplane.ParseIdle(string(idle.Resolve(core != dataplane.NoCore)))
	if err != nil {
		return nil, err
	}
	return dataplane.NewLoop(dataplane.LoopConfig{Name: name, Core: core, Idle: kind,
		Ports: []dataplane.Port{port}}, task)
}

func (e *EchoEnd) send(port dataplane.Port) (*EchoResult, error) {
	var loop *dataplane.Loop
	echo, err := bench.NewEcho(e.Echo, port, 0, func() { loop.Stop() })
	if err != nil {
		return nil, err
	}
	echo.Clock = dataplane.Now
	loop, err = newLoop("echo", e.Idle, e.Core, port, echo)
	if err != nil {
		return nil, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	defer context.AfterFunc(ctx, loop.Stop)()
	if err := loop.Run(); err != nil {
		return nil, err
	}
	r, err := echo.Result()
	if err != nil {
		return nil, bench.Failed("%v", err)
	}
	return &EchoResult{EchoResult: r, Mode: port.Info().Mode, Note: port.Info().Note}, nil
}
