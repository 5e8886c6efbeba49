package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/cmd/paxoskv/internal/server"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/watch"
)

// asService adds flags for operators to a command, and wraps its RunE. Health checks and the
// control socket answer from the start on. The first signal ends the command's context, the second
// one the process.
func asService(c *cobra.Command, o *server.Options, place *placeFlags) *cobra.Command {
	address := c.Flags().String("http", "",
		"address to answer /readyz, /healthz and /metrics on, such as :9464")
	c.Flags().BoolVar(&o.HoldLevel, "hold-level", false,
		"during an upgrade, keep the feature level from rising, so that you can go back; "+
			"not for a new cluster")
	log := c.Flags().String("log", node.LogText,
		"log format on standard error: text, or json, which also logs events and dropped frames")
	sockets.AddFlag(c)
	run := c.RunE
	c.RunE = cli.Service(func(ctx context.Context) error {
		if err := node.SetLog(programName, *log); err != nil {
			return err
		}
		if *log == node.LogJSON {
			o.Log = slog.Default()
		}
		checks, err := watch.Listen(*address)
		if err != nil {
			return fmt.Errorf("--http: %w", err)
		}
		defer checks.Close()
		place.socket, err = sockets.Open(c, true)
		if err != nil {
			return err
		}
		defer place.socket.Close()
		checks.Attach(place.socket.Status)
		o.Control = place.socket.Path
		o.Opened = func(status func() ([]*control.Status, error)) {
			checks.Attach(status)
			place.socket.Runs()
		}
		context.AfterFunc(ctx, checks.Stopping)
		c.SetContext(ctx)
		return run(c, nil)
	})
	return c
}
