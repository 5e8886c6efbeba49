package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/dataplane/capture"
	"wirepaxos/paxos/control"
)

// NewCapture returns the command "capture".
func NewCapture() *cobra.Command {
	var file string
	var length time.Duration
	var o capture.Options
	c := &cobra.Command{
		Use: "capture [SOCKET]", Args: cobra.MaximumNArgs(1),
		Short: "Record a node's packets for Wireshark; tcpdump sees none of AF_XDP",
		Long: `Asks a node for the packets that its ports send and receive, and writes them as pcapng. Wireshark and tshark show all
fields with tools/dissector/wirepaxos.lua. Ctrl-C ends it early. Packets are
recorded as they are on the wire: of an encrypted one only the header is shown.

If the capture's buffer is full, packets are left out of it and counted.`,
		Example: `  wirepaxos capture --out node4.pcapng
  wirepaxos capture --out - | tshark -X lua_script:wirepaxos.lua -r -`,
	}
	addFinder(c).run(0, func(sockets, _ []string) error {
		return cli.Interruptible(func(ctx context.Context) error {
			count, err := control.Capture(ctx, sockets[0], file, length, o)
			if err == nil {
				fmt.Fprintf(stderr, "%s: %v\n", file, count)
			}
			return err
		})(c, nil)
	})
	f := c.Flags()
	f.StringVar(&file, "out", "wirepaxos.pcapng", "file to write; - is standard output")
	f.DurationVar(&length, "duration", 5*time.Second, "how long to record")
	f.IntVar(&o.Snap, "snap", 256, "bytes to keep of each packet")
	f.IntVar(&o.Every, "every", 1, "record one packet in this many")
	return c
}
