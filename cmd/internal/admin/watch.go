package admin

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/screen"
	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/logs"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/watch"
)

// NewMetrics returns the command "metrics".
func NewMetrics() *cobra.Command {
	var listen string
	c := &cobra.Command{
		Use:   "metrics [SOCKET...]",
		Short: "Serve the metrics of running processes to Prometheus",
		Long: `Asks nodes at each scrape, and shows all numbers of "wirepaxos status" as
metrics. wirepaxos_up is 0 where a loop does not answer.

Without a SOCKET it asks all nodes that it finds on this machine. A SOCKET may
be a pattern in quotes. Both are looked up at each scrape.`,
		Example: `  wirepaxos metrics
  wirepaxos metrics '/run/wirepaxos/*/control' --listen :9464`,
		RunE: func(c *cobra.Command, args []string) error {
			s, err := allSources(args)
			if err != nil {
				return err
			}
			return cli.Service(func(ctx context.Context) error {
				return watch.NewExporter(s, warn).Serve(ctx, listen, func(a net.Addr) {
					fmt.Fprintf(logs.Stderr, "listening on http://%v%s\n", a, watch.MetricsPath)
				})
			})(c, args)
		},
	}
	c.Flags().StringVar(&listen, "listen", "127.0.0.1:9464", "address")
	return c
}

func newTop() *cobra.Command {
	s := screen.Screen{Output: stdout}
	c := &cobra.Command{
		Use:   "top [SOCKET|URL...]",
		Short: "Show a running cluster on one screen, health warnings first",
		Long: `Asks the nodes of this machine, or the named ones, once a second; q ends it. It
shows health warnings, the leader, the commit latency, and a row for each role.
The commit latency runs from the leader's proposal of an instance until a quorum
has accepted it. Rates and latencies are those of the last second.

  instance  the instance that the role has reached; behind: how many it lacks
  per s     instances of acceptors and proposers, values of learners and clients
  busy      share of the time in which the loop had work, as in a run's result
  cores     CPU time of the whole process; a loop that spins uses 1.00
  drops     frames a second that the process dropped

A second table has a row for each port of a loop, with its queue and its core:

  rx/s      frames that it received a second; tx/s: that it sent
  rx ring   how full the RX ring is now, or the receive buffer of a UDP socket
  tx ring   the same for sending; compl is AF_XDP's ring of completions
  fill      empty frames that wait for the driver; at 0% it drops packets

A third table has a row for each link from a process to another node:

  rtt       smoothed round-trip time; min rtt is the shortest
  window    congestion window in bytes (0: none); flight: unacknowledged bytes
  queued    bytes that wait for the window
  loss      share of the recent frames that were lost; mtu is the path MTU` + usage.More +
			`On a shared core, busy includes the time for which the loop waits for its turn,
so it may exceed cores. The 99th percentile of the commit latency is rounded up
to a power of two of nanoseconds.

A URL is the --http address of a node, or that of "wirepaxos metrics". In a
terminal top shows what fits, and --once prints everything. The exit status is 1
if a process did not answer the last time.

With --json, the column busy is the field "busy_time". The field "busy"
estimates the share of a core that the loop's work took.`,
		Example: `  wirepaxos top
  wirepaxos top http://node1:9464 http://node2:9464 --once`,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if len(args) == 0 && len(sockets.Find()) == 0 {
				return errNoNode()
			}
			s.Sources, err = allSources(args)
			if err != nil {
				return err
			}
			return cli.Interruptible(func(ctx context.Context) error {
				if !s.Once && !s.JSON && isTerminal(os.Stdout) {
					var t *terminal
					t, ctx = openTerminal(ctx, os.Stdin, os.Stdout)
					defer t.close()
					s.Draw = t
				}
				whole, err := s.Run(ctx)
				if err == nil && !whole {
					err = control.Failed("not every process answered")
				}
				return err
			})(c, args)
		},
	}
	c.Flags().BoolVar(&s.Once, "once", false, "print one picture")
	c.Flags().BoolVar(&s.JSON, "json", false, "print a JSON array of groups, a line each second")
	return c
}
