package admin

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/control"
)

const (
	// bootstrapPoll is the pause between two requests, each of which renews the permission.
	bootstrapPoll = control.PermitFor / 20
	// startGrace is how long the command looks for a node that was started just before it.
	startGrace = 3 * time.Second
	// A new cluster gets serviceBound to serve, and wellGrace more until all its members do.
	serviceBound, wellGrace = time.Minute, 5 * time.Second
)

func newAdminBootstrap() *cobra.Command {
	c := &cobra.Command{
		Use:   "bootstrap [SOCKET]",
		Short: "Begin a new, empty cluster",
		Long: `Begins a new cluster from nodes that wait with empty state directories. Run it
once, at any of them. It waits for all listed nodes, and names those that are
missing. It returns when the new cluster serves. If the cluster exists, it
changes nothing.

Do not run it for a cluster that has had data, whose disks may only be missing.` + usage.More +
			`The permission ends two seconds after the command, and is stored nowhere. A node
with --no-bootstrap takes part in no new cluster.`,
		Example: "  wirepaxos admin bootstrap",
		Args:    cobra.MaximumNArgs(1),
	}
	f := addFinder(c)
	c.RunE = func(_ *cobra.Command, args []string) error {
		socket, first, err := askFirst(f, args)
		if err != nil {
			return err
		}
		if first.State == control.BootstrapBegan { // before this command
			first.State = control.BootstrapExists
		}
		return awaitBootstrap(socket, first)
	}
	return c
}

// askFirst finds the node, and returns its first answer.
func askFirst(f *finder, args []string) (socket string, b control.Bootstrap, err error) {
	for end := time.Now().Add(startGrace); ; time.Sleep(bootstrapPoll) {
		isLast := time.Now().After(end)
		f.quiet = !isLast
		var sockets []string
		sockets, err = f.sockets(args)
		if err == nil {
			socket = sockets[0]
			b, err = askBootstrap(socket)
		}
		if err == nil || isLast {
			return socket, b, err
		}
	}
}

func askBootstrap(socket string) (b control.Bootstrap, err error) {
	err = control.Ask(socket, control.BootstrapRequest, &b)
	if err == nil {
		return b, nil
	}
	if isRunning(socket) { // it is of a release that lacks the request
		return control.Bootstrap{State: control.BootstrapExists}, nil
	}
	return b, control.Failed("%w", err)
}

func isRunning(socket string) bool { return control.Ask(socket, "status", new(any)) == nil }

// awaitBootstrap renews the permission until the node has an outcome, which it prints. It prints
// each thing that the node waits for once that has lasted for a second.
func awaitBootstrap(socket string, b control.Bootstrap) (err error) {
	var waits, printed string
	var since time.Time
	isOpening := func() bool { return b.State == control.BootstrapBegan && !isRunning(socket) }
	for b.State == control.BootstrapWaits || isOpening() {
		if b.Text != waits {
			waits, since = b.Text, time.Now()
		}
		if waits != "" && waits != printed && time.Since(since) > time.Second {
			printed = waits
			fmt.Fprintln(stderr, waits)
		}
		time.Sleep(bootstrapPoll)
		b, err = askBootstrap(socket)
		if err != nil {
			return err
		}
	}
	switch {
	case b.State == control.BootstrapForbidden:
		return control.Failed("this node runs with --no-bootstrap, or with the variable that " +
			"ends in _NO_BOOTSTRAP: for a new cluster, restart all listed nodes without it")
	case b.State == control.BootstrapBegan:
		fmt.Fprintln(stdout, "a new cluster has begun")
		return awaitService(socket)
	case b.Text != "":
		fmt.Fprintf(stdout, "the cluster exists already: nothing was changed. This node is %s\n",
			b.Text)
	default:
		fmt.Fprintln(stdout, "the cluster exists already: nothing was changed")
	}
	return nil
}

// awaitService waits until a new cluster serves.
func awaitService(socket string) error {
	began := time.Now()
	downAt := began
	for ; ; time.Sleep(bootstrapPoll) {
		worst, why := control.Well, ""
		answers := control.AskProcesses([]string{socket}, 0)
		for i, a := range answers { // one for each group
			if a.Status == nil {
				return control.Failed("the node does not serve: see its log. %s", a.Error)
			}
			if verdict, text := control.Judge(answers[i : i+1]); verdict > worst {
				worst, why = verdict, text
			}
		}
		switch {
		case worst == control.Well:
			return nil
		case worst == control.Degraded && time.Since(downAt) > wellGrace:
			fmt.Fprintln(stderr, "it serves, but needs attention: see `wirepaxos admin status`")
			return nil
		case worst == control.Degraded:
		case time.Since(began) > serviceBound:
			return control.Failed("it does not serve yet: %s; see `wirepaxos admin status`", why)
		default:
			downAt = time.Now()
		}
	}
}
