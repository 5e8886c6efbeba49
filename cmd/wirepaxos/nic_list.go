package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/dataplane/nic"
)

func newNICList() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "list [INTERFACE...]",
		Short: "Show interfaces as a poll-mode program sees them",
		Long: `Shows the named interfaces, or all of this network namespace but the loopback:
their driver, queues, NUMA node, XDP and zero-copy support, and who holds a
queue.

XDP and zero-copy support are what the driver claims; a role reports the mode
that it got. Kernels with CONFIG_XDP_SOCKETS_DIAG say exactly who holds a queue;
for others, list names the candidates.` + usage.More +
			`--json prints an array of objects with these fields. All are always there; new ones may be added.
` + nic.InterfaceFields,
		Example: `  wirepaxos nic list
  wirepaxos nic list eth1 --json`,
		RunE: func(_ *cobra.Command, args []string) error {
			all, err := nic.List(nic.DefaultDirs(), args...)
			if err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(all)
			}
			if len(all) == 0 {
				fmt.Println("no interfaces but the loopback")
			}
			for i := range all {
				fmt.Print(&all[i])
			}
			return nil
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}
