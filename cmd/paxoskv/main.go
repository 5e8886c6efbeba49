// Command paxoskv is a replicated store for Redis clients. An answered write is on a majority of
// the replicas, and any replica takes any command.
//
// Exit status: 0 done; 1 it could not run. Errors are one line that says what to do.
package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/admin"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/logs"
	"wirepaxos/paxos/node"
)

func main() { os.Exit(run(os.Args[1:])) }

// programName begins warnings and errors.
const programName = "paxoskv"

func warn(format string, args ...any) { slog.Warn(admin.Rename(fmt.Sprintf(format, args...))) }

func run(args []string) int {
	_ = node.SetLog(programName, node.LogText) // the form is known
	defer logs.Flush()
	root := newRoot()
	root.SetArgs(args)
	err := root.Execute()
	if err == nil {
		return 0
	}
	if status, ok := errors.AsType[admin.Exit](err); ok {
		return int(status)
	}
	slog.Error(admin.Rename(err.Error()))
	return 1
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   programName,
		Short: "A replicated store for Redis clients that loses no answered write",
		Long: `paxoskv keeps what Redis clients write on several replicas. A write is answered
once a majority of them has it. Clients may use any replica.`,
		Example: `  paxoskv local                 # three replicas on this machine
  paxoskv admin status --id 1   # the health of the cluster, as node 1 sees it
  paxoskv import dump.rdb       # data from Redis or its files
  paxoskv export dump.rdb       # a backup, which Redis loads too`,
	}
	root.AddCommand(newServe(), newLocal(), newImport(), newExport(), newWait())
	admin.Add(root)
	usage.Group(root, "Run", "serve", "local")
	usage.Group(root, "Operate", "admin", "top", "wait", "import", "export")
	usage.Group(root, "Set up", "key")
	usage.Complete(root)
	return root
}
