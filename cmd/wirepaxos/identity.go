package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/cluster"
)

// newInit returns the init subcommand of a voting role, which generates an acceptor's identity.
func newInit(role string) *cobra.Command {
	var state string
	c := &cobra.Command{
		Use:   "init",
		Short: "Generate the identity of this machine's acceptor, once",
		Long: `An acceptor votes only if its state directory holds the identity that the
cluster file names for it. This command generates an identity of 64 random bits,
stores it in the state directory, and prints the line for the cluster file.

Run it once for each acceptor, on its machine, before the cluster's first start.
Write the line under the acceptor's [[node]], and give all machines the same
file.` + usage.More +
			`Disaster recovery ("wirepaxos cluster recover") keeps the identities. With a
paxos.conf, which cannot name them, any identity in the directory counts.

Never start a node on a copy of a state directory, such as a backup or an image:
an acceptor that votes twice can lose chosen values. A copy needs a disaster
recovery first (operations.md, "Snapshots and backups").`,
		Example: "  wirepaxos " + role + " init --state-dir " + defaultState,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			identity, err := cluster.DrawIdentity(state)
			if err != nil {
				return err
			}
			fmt.Printf("identity = \"0x%016x\"\n", identity)
			fmt.Fprintln(os.Stderr,
				"Write this line under the acceptor's [[node]] in cluster.toml, on all machines.")
			return nil
		},
	}
	c.Flags().StringVar(&state, "state-dir", defaultState,
		"directory that the acceptor is going to be started with")
	return c
}
