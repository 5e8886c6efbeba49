package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"wirepaxos/bench/rig"
	"wirepaxos/cmd/internal/cli"
)

// newServiceEnd is a process of the service that `bench stream` measures.
func newServiceEnd() *cobra.Command {
	var c *cobra.Command
	c = &cobra.Command{
		Use:    "service-end SPEC",
		Short:  "Be a replica or the sender of a service; bench stream starts it",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: cli.Interruptible(func(ctx context.Context) error {
			var e rig.ServiceEnd
			if err := json.Unmarshal([]byte(c.Flags().Arg(0)), &e); err != nil {
				return fmt.Errorf("the description of this process cannot be read: %w", err)
			}
			if err := setNice(e.Nice, c.Flags()); err != nil {
				return err
			}
			return e.Run(ctx)
		}),
	}
	return c
}
