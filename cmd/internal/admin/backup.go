package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/atomicfile"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
)

func newAdminBackup() *cobra.Command {
	var out string
	c := &cobra.Command{
		Use:   "backup [SOCKET] --out FILE",
		Short: "Save the state of a running cluster in one file",
		Long: `Saves the cluster's state at one instance, with every write that was answered
before the command began. Any replica can do that while the cluster serves. It
needs a quorum, and free space for one more copy of its state.

The file has mode 0600, and replaces an earlier one only when it is complete.
"wirepaxos log inspect FILE" verifies it, and "wirepaxos cluster recover
--backup FILE" makes a new cluster of it.` + usage.More +
			`The file is not encrypted, and has no key. If the process runs several groups, it
has each at an instance of its own.

With --out - a failure leaves a cut file behind the pipe: check the exit status
with "set -o pipefail" before you replace a good one. A command that is killed
by SIGKILL leaves .FILE.partial-*, which you may delete.`,
		Example: `  wirepaxos admin backup --out /var/backups/ledger.backup
  wirepaxos admin backup --out - | wirepaxos log inspect -`,
		Args: cobra.MaximumNArgs(1),
	}
	find := addFinder(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkBackupOutput(out); err != nil {
			return err
		}
		sockets, err := find.sockets(args)
		if err != nil {
			return err
		}
		return cli.Interruptible(func(ctx context.Context) error {
			return saveBackup(ctx, sockets[0], out)
		})(c, nil)
	}
	c.Flags().StringVar(&out, "out", "", "file to write; - is standard output")
	return c
}

func checkBackupOutput(out string) error {
	info, err := os.Lstat(out)
	switch {
	case out == "":
		return errors.New("--out is missing: name the file to write, or - for standard output")
	case out == "-" && isTerminal(os.Stdout):
		return errors.New("--out -: standard output is a terminal: redirect it, or name a file")
	case out != "-" && err == nil && !info.Mode().IsRegular():
		return fmt.Errorf("--out %s: that is a directory, a link or a device: name a file, or - "+
			"for standard output", out)
	}
	return nil
}

func saveBackup(ctx context.Context, socket, out string) (err error) {
	var saved *node.Backup
	fetch := func(w io.Writer) (err error) {
		saved, err = node.FetchBackup(ctx, socket, w, func(s string) { fmt.Fprintln(stderr, s) })
		return err
	}
	if out == "-" {
		err = fetch(os.Stdout)
		out = "standard output"
	} else {
		err = atomicfile.Replace(out, 0o600, atomicfile.Unique|atomicfile.Durable, fetch)
	}
	if err != nil {
		return control.Failed("no backup was made: %v", err)
	}
	fmt.Fprintf(stderr, "%s: %v\n", out, saved)
	return nil
}
