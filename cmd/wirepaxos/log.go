package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/wal"
)

func newLog() *cobra.Command {
	c := &cobra.Command{
		Use:   "log",
		Short: "Inspect the write-ahead logs of stopped nodes, or a backup",
		Long: `With storage = "wal" a node keeps a log in its state directory: its acceptor's
promises and votes, and what its learner has delivered since the checkpoint.
These commands read all logs in a directory and change nothing. End the nodes
first: a log that is being written may look damaged. "wirepaxos admin verify"
checks a running node. Given a file of "wirepaxos admin backup", they verify it.` + usage.More +
			`For each damage they name file and offset, and say what the next start does. A
learner fetches lost state from another node. An acceptor that has lost votes
rejoins, provided that the others are a majority. Damage to data that no start
needs has no effect. The state record (NAME.state-1 and -2) is not checked.`,
		Example: "  wirepaxos log verify " + defaultState,
	}
	c.AddCommand(
		newLogReader("inspect", "Show what each node has promised, accepted and delivered",
			(*wal.Report).Contents),
		newLogReader("verify", "Check each log for damage", (*wal.Report).Size))
	return c
}

// newLogReader is a command that reads the logs in a directory, and prints a text for each.
func newLogReader(name, short string, text func(*wal.Report) string) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use: name + " DIR|BACKUP", Short: short, Args: cobra.ExactArgs(1),
		Long: short + ".\n\nA file, or - for standard input, is read as a backup. The exit " +
			"status is 1 if that\nis damaged, or if a log has damage that a start cannot ignore.",
		Example: "  wirepaxos log " + name + " " + defaultState,
		RunE: func(_ *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				return inspectBackup(args[0], asJSON)
			}
			all, err := readLogs(args[0])
			if err != nil {
				return err
			}
			damaged := 0
			for _, r := range all {
				if r.Damage != nil {
					damaged++
				}
				if !asJSON {
					fmt.Printf("%s: %s\n", r.Log, text(r))
				}
			}
			if asJSON {
				err = cli.PrintJSON(all)
			}
			if damaged > 0 {
				err = control.Failed("%d of %d logs are damaged", damaged, len(all))
			}
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array, with an object for each log")
	return c
}

func inspectBackup(path string, asJSON bool) (err error) {
	file := os.Stdin
	if path != "-" {
		file, err = os.Open(path)
		if err != nil {
			return fmt.Errorf("%s cannot be read: %w: name a state directory, or a backup", path,
				errors.Unwrap(err))
		}
		defer file.Close()
	}
	b, err := node.VerifyBackup(file)
	if err != nil {
		return control.Failed("%s: %w", path, err)
	}
	if asJSON {
		return cli.PrintJSON(b)
	}
	fmt.Printf("%s: intact %v\n", path, b)
	return nil
}

// readLogs reads all logs in a directory.
func readLogs(dir string) (all []*wal.Report, err error) {
	logs, err := node.Logs(dir)
	if err != nil {
		return nil, err
	}
	if len(logs) == 0 {
		return nil, fmt.Errorf("%s has no log: name the --state-dir of an acceptor with storage = "+
			`"wal"`, dir)
	}
	for _, base := range logs {
		r, err := wal.Inspect(dir, base)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", base, err)
		}
		all = append(all, r)
	}
	return all, nil
}
