package admin

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/statustext"
)

func newKey() *cobra.Command {
	var id uint8
	client := newKeyDerive("client --id N FILE",
		"Print a key file that authenticates only one client",
		func(keys seal.Keys) (seal.Keys, error) { return keys.ForClient(paxos.NodeID(id)) })
	caller := newKeyDerive("caller FILE", "Print a key file that can only call and query a service",
		seal.Keys.ForCallers)
	client.Flags().Uint8Var(&id, "id", 0,
		"node id of the client, which has no other role; with --peers, client N is node 50+N")
	client.Example = "  wirepaxos key client --id 54 cluster.key > client4.key"
	caller.Example = "  wirepaxos key caller cluster.key > caller.key"
	c := &cobra.Command{
		Use:   "key",
		Short: "Manage the keys that authenticate and encrypt traffic",
		Long: `With a key file (--key FILE) nodes authenticate the frames between machines, and
drop forged, altered and replayed ones. The file has a line "send KEY", and up
to two lines "take KEY" for other accepted keys. KEY may be the word plain. Key
rotation, also to or from plain, has three steps: accept the new key too; send
with it and still accept the old one; drop the old one. For each step edit and
reload the files on all machines.` + usage.More +
			`A key also encrypts the frames, unless the cluster file says encrypt = false.
Then see upgrading.md, "Turning encryption on".`,
		Example: `  wirepaxos key new cluster.key
  wirepaxos key client --id 54 cluster.key > client4.key
  wirepaxos key caller cluster.key > caller.key    # for replica.Dial`,
	}
	c.AddCommand(client, caller, &cobra.Command{
		Use: "new [FILE]", Short: "Write a key file with a new key, or print it",
		Example: "  wirepaxos key new cluster.key",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			to := os.Stdout
			if len(args) > 0 {
				var err error
				to, err = os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
				if err != nil {
					return fmt.Errorf("%w: name another file: a key is never overwritten", err)
				}
			}
			return errors.Join(seal.Keys{seal.NewKey()}.Print(to), to.Close())
		},
	}, newKeyReload(), newKeyStatus())
	return c
}

// newKeyDerive returns a command that prints the keys that it derives from a key file.
func newKeyDerive(use, short string, derive func(seal.Keys) (seal.Keys, error)) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			keys, err := seal.Load(args[0])
			if err == nil {
				keys, err = derive(keys)
			}
			if err != nil {
				return err
			}
			return keys.Print(os.Stdout)
		},
	}
}

func newKeyReload() *cobra.Command {
	c := &cobra.Command{Use: "reload [SOCKET...]", Short: "Have nodes read their key files again",
		Example: "  wirepaxos key reload"}
	addFinder(c).run(0, func(sockets, _ []string) (err error) {
		for _, s := range sockets {
			err = errors.Join(err, control.Ask(s, "reload", new(any)))
		}
		return err
	})
	return c
}

func newKeyStatus() *cobra.Command {
	c := &cobra.Command{Use: "status [SOCKET...]",
		Short:   "Show the keys that nodes and callers use, and which can be dropped",
		Example: "  wirepaxos key status"}
	addFinder(c).run(0, func(sockets, _ []string) error {
		if !statustext.PrintKeys(stdout, control.AskProcesses(sockets, 0)) {
			return control.Failed("not every process answered")
		}
		return nil
	})
	return c
}
