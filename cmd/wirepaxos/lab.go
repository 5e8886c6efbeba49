package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// labFlags name and configure a lab.
type labFlags struct {
	rig.Config
	name  string
	late  float64
	delay time.Duration
}

func (o *labFlags) add(f *pflag.FlagSet) {
	o.Config = rig.NewConfig()
	o.Layout, o.ClientApart = rig.LayoutProcessPerRole, true
	f.StringVar(&o.name, "name", defaultLab,
		"name of the lab; labs of different names live side by side")
	f.StringVar((*string)(&o.Transport), "transport", "afxdp", "afxdp or udp")
	addCluster(f, &o.Config)
	addGroups(f, &o.Config)
	addFaults(f, &o.Config)
	f.IntVar(&o.Spares, "spares", 0,
		"number of non-voting acceptors, to be added by \"wirepaxos admin members\"")
	f.Float64Var(&o.late, "late", 0, "rate of frames that the switch holds back for --delay")
	f.DurationVar(&o.delay, "delay", time.Millisecond, "how long --late frames are held back")
}

const (
	defaultLab     = "lab" // its name
	labCommonFlags = "name layout transport link drop duration"
)

func newLab() *cobra.Command {
	c := &cobra.Command{
		Use:   "lab",
		Short: "Build a network of veth pairs on this machine, for a cluster",
		Long: `A lab has a network namespace for each host and one for the switch, joined by
veth pairs. The switch forwards by MAC address in XDP, and can drop, duplicate
and delay frames. A lab needs root, and does not touch the machine's own
interfaces.`,
		Example: `  wirepaxos lab up
  wirepaxos lab exec h1 -- wirepaxos doctor --interface wp0
  wirepaxos lab run
  wirepaxos lab down`,
	}
	c.AddCommand(newLabUp(), newLabRun(), newLabExec(), newLabStatus(), newLabDown(), newLabServe())
	return c
}

// labDir is where the cluster file, the state and the control sockets of a lab are.
func labDir(name string) string { return filepath.Join("/run/wirepaxos/cluster", name) }

// build builds the network of a plan and writes the cluster file beside it. The caller owns the
// lab.
func (o *labFlags) build(ctx context.Context) (*netlab.Lab, error) {
	if o.late < 0 || o.late >= 1 {
		return nil, fmt.Errorf("--late %v: want a rate from 0 to below 1", o.late)
	}
	if o.Transport == cluster.TransportMem {
		return nil, errors.New("--transport mem needs no lab: use afxdp or udp")
	}
	p, err := o.Plan()
	if err != nil {
		return nil, flagged(err)
	}
	faults := o.Faults()
	if o.late > 0 {
		faults.DelayPPM, faults.Delay = uint32(o.late*1e6), o.delay
	}
	return p.Raise(ctx, o.name, faults, labDir(o.name))
}

func newLabUp() *cobra.Command {
	var o labFlags
	c := &cobra.Command{
		Use:   "up",
		Short: "Build a lab and leave it",
		Args:  cobra.NoArgs,
		Long: `Builds a lab that stays until "wirepaxos lab down", and writes a cluster file
for it. It prints the commands that start the nodes and measure them.`,
		Example: `  wirepaxos lab up
  wirepaxos lab up --name lossy --layout replicas --drop 0.01`,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			lab, err := o.build(ctx)
			if err != nil {
				return err
			}
			if err := lab.Detach(); err != nil {
				return errors.Join(err, lab.Down(), rig.Sweep(labDir(o.name)))
			}
			if o.late > 0 {
				if err := serveInBackground(o.name); err != nil {
					return errors.Join(err, lab.Down(), rig.Sweep(labDir(o.name)))
				}
			}
			return errors.Join(o.explain(lab), lab.Close())
		}),
	}
	o.add(c.Flags())
	groupRunFlags(c, labCommonFlags)
	return c
}

// serveInBackground starts a background process that delays frames until the lab is removed.
func serveInBackground(name string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, "lab", "serve", "--name", name)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the process that delays frames: %w", err)
	}
	return cmd.Process.Release()
}

func newLabRun() *cobra.Command {
	var o labFlags
	var duration time.Duration
	var verbose bool
	c := &cobra.Command{
		Use:   "run",
		Short: "Run the servers of a cluster in a lab, until Ctrl-C",
		Long: `Starts a process for each endpoint of the lab's cluster file except the
client's. Prints the leader and the learners' progress every two seconds. If the
lab does not exist, it is built from the flags and removed at the end.`,
		Args: cobra.NoArgs,
		Example: `  wirepaxos lab run
  wirepaxos lab run --name lossy --drop 0.01 --duration 1m`,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			if duration > 0 {
				bounded, cancel := context.WithTimeout(ctx, duration)
				defer cancel()
				ctx = bounded
			}
			return o.run(ctx, verbose)
		}),
	}
	o.add(c.Flags())
	c.Flags().DurationVar(&duration, "duration", 0, "end after this time; 0: at Ctrl-C")
	c.Flags().BoolVar(&verbose, "verbose", false, "show the log of every process")
	groupRunFlags(c, labCommonFlags)
	return c
}

func (o *labFlags) run(ctx context.Context, verbose bool) (err error) {
	lab, err := netlab.Open(o.name)
	if errors.Is(err, netlab.ErrNotFound) {
		lab, err = o.build(context.WithoutCancel(ctx))
		if err == nil {
			defer func() { err = errors.Join(err, rig.Sweep(labDir(o.name))) }()
		}
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	o.Verbose = nil
	if verbose {
		o.Verbose = os.Stderr
	}
	c, err := rig.In(lab, labDir(o.name), o.Config)
	if err != nil {
		return err
	}
	if err := c.StartServers(ctx); err != nil {
		return err
	}
	for _, n := range c.File.Clients() {
		e, err := c.File.EndpointOf(n.ID)
		if err != nil {
			return err
		}
		fmt.Printf(
			"The servers run. A client: wirepaxos lab exec --name %s %s -- wirepaxos client "+
				"--config %s --id %d%s\n", o.name, e.Host, rig.FileIn(c.Dir), n.ID,
			rig.KeyFlag(c.Dir, len(e.Nodes) == 1))
	}
	return c.Watch(ctx, os.Stdout)
}

func newLabExec() *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:     "exec HOST -- COMMAND [ARGUMENT...]",
		Short:   "Run a command on a host of a lab",
		Args:    cobra.MinimumNArgs(2),
		Example: "  wirepaxos lab exec h1 -- wirepaxos doctor --interface wp0",
		RunE: func(_ *cobra.Command, args []string) error {
			lab, err := netlab.Open(name)
			if err != nil {
				return err
			}
			defer lab.Close()
			program := args[1]
			if program == "wirepaxos" {
				program, err = os.Executable()
				if err != nil {
					return err
				}
			}
			cmd := exec.Command(program, args[2:]...)
			cmd.Env = usage.Environ
			cmd.Stdin, cmd.Stdout, cmd.Stderr = nil, os.Stdout, os.Stderr
			signals := make(chan os.Signal, 4)
			signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
			p, err := lab.Start(args[0], cmd)
			if err != nil {
				return err
			}
			go func() {
				for s := range signals {
					p.Signal(s.(syscall.Signal))
				}
			}()
			if err := p.Wait(); err != nil {
				return control.Failed("%s on %s: %w", args[1], args[0], err)
			}
			return nil
		},
	}
	c.Flags().StringVar(&name, "name", defaultLab, "name of the lab")
	return c
}

func newLabStatus() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "status",
		Short:   "List the labs on this machine",
		Args:    cobra.NoArgs,
		Example: "  wirepaxos lab status",
		RunE: func(*cobra.Command, []string) error {
			labs, err := netlab.List()
			if asJSON {
				return errors.Join(cli.PrintJSON(labs), err)
			}
			if len(labs) == 0 {
				fmt.Println("no labs")
			}
			for _, l := range labs {
				fmt.Print(&l)
			}
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "as JSON")
	return c
}

func newLabDown() *cobra.Command {
	var name string
	var all bool
	c := &cobra.Command{
		Use:     "down",
		Short:   "Stop a lab's processes and remove it",
		Args:    cobra.NoArgs,
		Example: "  wirepaxos lab down\n  wirepaxos lab down --all",
		RunE: func(*cobra.Command, []string) error {
			names := []string{name}
			if all {
				names = nil
				labs, err := netlab.List()
				if err != nil {
					return err
				}
				for _, l := range labs {
					names = append(names, l.Name)
				}
			}
			var errs []error
			for _, n := range names {
				err := netlab.Down(n)
				if errors.Is(err, netlab.ErrNotFound) {
					fmt.Printf("there is no lab %s\n", n)
					err = nil
				}
				errs = append(errs, err, rig.Sweep(labDir(n)))
			}
			return errors.Join(errs...)
		},
	}
	c.Flags().StringVar(&name, "name", defaultLab, "name of the lab")
	c.Flags().BoolVar(&all, "all", false, "all labs on this machine")
	return c
}

func newLabServe() *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:    "serve",
		Short:  "Delay the frames of a lab that was left by `lab up --late`",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return netlab.Serve(ctx, name)
		},
	}
	c.Flags().StringVar(&name, "name", defaultLab, "name of the lab")
	return c
}
