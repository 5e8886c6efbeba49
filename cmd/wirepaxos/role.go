package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/gctune"
	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/internal/logs"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/watch"
)

// newRole returns the command that runs nodes of a role.
func newRole(name string) *cobra.Command {
	var o nodeFlags
	var check bool
	role, err := cluster.ParseRole(name)
	if err != nil {
		panic(err)
	}
	c := &cobra.Command{
		Use:     name + " --peers LIST|--id N [flags]",
		Short:   roleTexts[name].short,
		Long:    roleHelp(name),
		Example: roleExamples(name),
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			open := o.open
			if check || o.stages > 0 {
				open = o.measured(check, nil)
			}
			h, stop, err := o.start(role, open)
			if errors.Is(err, context.Canceled) { // by a signal, while it waited for its cluster
				return nil
			}
			if err != nil {
				return err
			}
			defer stop()
			return h.Run()
		},
	}
	if role.Has(cluster.Acceptor) {
		c.AddCommand(newInit(name))
	}
	o.add(c)
	c.Flags().BoolVar(&check, "check", false,
		"learners record every delivery, to be compared by \"wirepaxos demo\" and tests")
	c.Flags().UintVar(&o.padding, "snapshot-padding", 0,
		"with --check, bytes to add to each snapshot, for \"wirepaxos bench links\"")
	c.Flags().Lookup("snapshot-padding").Hidden = true
	if role.Has(cluster.Learner) {
		addRing(c.Flags(), &o.ring)
		c.Flags().BoolVar(&o.holdLevel, "hold-level", false,
			"during an upgrade, keep the feature level from rising, so that you can go back")
		c.MarkFlagsMutuallyExclusive("ring", "check")
	}
	if role != cluster.Replica {
		narrowToSingleRole(c, role)
	}
	groupRoleFlags(c)
	return c
}

// running is a process's set of loops: a host.Host, or a rig.Host for measurements.
type running interface {
	Run() error
	StepDown(context.Context)
	Status() ([]*control.Status, error)
	Stop()
	Close()
	Listen(socket string) error
	Describe() []string
	ReloadKeys() error
}

// start opens the nodes that the flags name, the first of which has the role, and their control
// socket. One signal ends Run gracefully, and a second ends the process. stop releases everything.
func (o *nodeFlags) start(role cluster.Roles,
	open func(files []*cluster.File, ids []uint16) (running, error)) (h running, stop func(),
	err error) {
	hangUps := make(chan os.Signal, 1)
	if role != cluster.Client {
		signal.Notify(hangUps, syscall.SIGHUP)
		logs.Detach()
	}
	checks, err := watch.Listen(o.http) // first: the start may take long
	if err != nil {
		return nil, nil, fmt.Errorf("--http: %w", err)
	}
	if err = node.SetLog(programName, o.log); err != nil {
		return nil, nil, err
	}
	o.socket, err = sockets.Open(o.command, role != cluster.Client)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			o.socket.Close()
			o.closeExperiment()
		}
	}()
	checks.Attach(o.socket.Status)
	files, ids, err := o.prepare(role)
	if err != nil {
		return nil, nil, err
	}
	o.socket.Reads(o.state)
	h, err = open(files, ids)
	if err != nil {
		return nil, nil, err
	}
	gctune.CollectLate(o.gc == gcOff)
	if o.socket.Path != "" {
		if err := h.Listen(o.socket.Path); err != nil {
			h.Close()
			return nil, nil, err
		}
	}
	checks.Attach(h.Status)
	forget := stopOnSignal(h, role, checks) // before logging: a reader of the log may signal
	go o.reloadKeys(h, hangUps)
	if !o.quiet {
		for _, line := range h.Describe() {
			slog.Info(line)
		}
	}
	return h, func() {
		forget()
		checks.Close()
		o.socket.Close()
		h.Close()
		o.closeExperiment()
	}, nil
}

// reloadKeys reads the key file again on each SIGHUP, for the life of the process.
func (o *nodeFlags) reloadKeys(h running, hangUps <-chan os.Signal) {
	for range hangUps {
		if err := h.ReloadKeys(); err != nil {
			warn("%v", err)
		} else {
			slog.Info(o.key + " was read again")
		}
	}
}

// open opens the loops of the nodes in each group.
func (o *nodeFlags) open(files []*cluster.File, ids []uint16) (running, error) {
	var all []*host.Loop
	for _, f := range files {
		s := o.spec(f, len(files) > 1)
		s.File, s.Nodes = f, ids
		loops, err := host.Loops(s)
		if err != nil {
			return nil, err
		}
		all = append(all, loops...)
	}
	if o.ring.Name != "" {
		if err := host.Publish(all, o.ring); err != nil {
			return nil, err
		}
	}
	h, err := host.Open(all)
	if err != nil {
		return nil, err
	}
	return service{h}, nil
}

// service tells systemd when its loops run.
type service struct{ *host.Host }

func (s service) Run() error { return s.Serve() }

// prepare returns the cluster file with the flags applied, as each group to run sees it, and the
// nodes to run.
func (o *nodeFlags) prepare(role cluster.Roles) (files []*cluster.File, ids []uint16, err error) {
	if err = checkGC(o.gc); err != nil {
		return nil, nil, err
	}
	f, err := o.load()
	if err == nil {
		err = checkSingleRole(f, role)
	}
	if err == nil && o.experiment {
		err = o.openExperiment(f)
	}
	if err == nil && role != cluster.Client {
		err = peers.CheckStateDir(o.command, f, o.state)
	}
	if err != nil {
		return nil, nil, err
	}
	o.warnOfUDP(f, role)
	if f.Cluster == 0 {
		f, ids, err = o.found(f, role)
	} else {
		ids, err = o.find(f, role)
	}
	if err == nil {
		f, err = chooseGroup(f, o.group)
	}
	if err != nil {
		return nil, nil, err
	}
	if err = o.place(f, ids); err != nil {
		return nil, nil, err
	}
	files = f.Split()
	if err = o.checkFIFO(files, ids); err != nil {
		return nil, nil, err
	}
	if err = o.checkStrict(files, ids); err != nil {
		return nil, nil, err
	}
	return files, ids, setNice(o.hold.nice, o.flags)
}

// stepDownBound is how long a leader that stops waits for its successor.
const stepDownBound = 2 * time.Second

// endSignals returns the signals that end a process. Only a client ends with its terminal.
func endSignals(role cluster.Roles) []os.Signal {
	if role == cluster.Client {
		return cli.EndSignals()
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM}
}

// stopOnSignal transfers leadership and stops the host on the first signal, and ends the process on
// the second, until forget is called.
func stopOnSignal(h running, role cluster.Roles, checks *watch.Service) (forget func()) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, endSignals(role)...)
	done := make(chan struct{})
	go func() {
		select {
		case <-signals:
			checks.Stopping()
			go func() {
				ctx, cancel := context.WithTimeout(context.Background(), stepDownBound)
				defer cancel()
				h.StepDown(ctx)
				h.Stop()
			}()
		case <-done:
			return
		}
		for {
			select {
			case second := <-signals:
				if second != syscall.SIGHUP { // both the shell and the kernel send one
					os.Exit(1)
				}
			case <-done:
				return
			}
		}
	}()
	return func() {
		close(done)
		signal.Stop(signals)
	}
}
