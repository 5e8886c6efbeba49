// Command wirepaxos runs the roles of a Multi-Paxos cluster over AF_XDP, UDP or shared memory, a
// lab to try them in, and a demo of the whole.
//
// The exit status is 0 on success, 1 if the command ran and found a failure, and 2 if it could not
// run because of a flag, the cluster file, a privilege or an interface. An error is one line that
// says what is wrong, where, and what to do.
package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/admin"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/dataplane"
	"wirepaxos/internal/logs"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node"
)

func main() {
	dataplane.DedicateCores()
	os.Exit(run(os.Args[1:]))
}

// programName begins warnings and errors.
const programName = "wirepaxos"

// warn writes a warning on standard error: see node.SetLog.
func warn(format string, args ...any) { slog.Warn(fmt.Sprintf(format, args...)) }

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
	slog.Error(err.Error())
	var f control.Failure
	if errors.As(err, &f) {
		return 1
	}
	return 2
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   programName,
		Short: "Multi-Paxos in user space over AF_XDP: consensus at the speed of the NIC's rings",
		Long: `wirepaxos runs Multi-Paxos over UDP or, for the lowest latency, over AF_XDP: a
process then binds a queue of a NIC, and polls it from a pinned thread.`,
		Example: `  wirepaxos demo                          # measure a cluster on this machine
  wirepaxos bench hosts a,b -i eth1       # measure two machines, over ssh
  wirepaxos replica --peers MAC1,MAC2,MAC3 -i eth1 --core 2 --experiment
  wirepaxos client --peers MAC1,MAC2,MAC3 -i eth1 --core 2 --experiment --id 1
  wirepaxos admin status                  # the health of the cluster`,
	}
	root.AddCommand(
		newRole("acceptor"), newRole("proposer"), newRole("learner"),
		newRole("replica"), newClient(),
		newDemo(), newBench(), newLab(), newNIC(), newCluster(),
		newDoctor(), newSim(), newLog(), newTail(), newRelay(),
		admin.NewStatus(), admin.NewCapture(), admin.NewMetrics(),
	)
	admin.Add(root)
	usage.Group(root, "Run", "replica", "acceptor", "proposer", "learner", "relay")
	usage.Group(root, "Operate", "admin", "top", "status", "metrics", "log", "tail", "capture")
	usage.Group(root, "Set up", "cluster", "key", "nic", "doctor")
	usage.Group(root, "Measure", "demo", "bench", "client", "lab", "sim")
	usage.Complete(root)
	return root
}
