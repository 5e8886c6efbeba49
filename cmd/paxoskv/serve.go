package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/cmd/paxoskv/internal/server"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/host"
)

// ringFrames sizes the shared-memory rings for a leader's values in flight, at 16 MB per replica.
const ringFrames = 1024

func newServe() *cobra.Command {
	var o server.Options
	o.Warn = warn
	o.Info = func(line string) { slog.Info(line) }
	o.Version, _ = host.ReadBuild()
	var place placeFlags
	var memory string
	var rings bool
	c := &cobra.Command{
		Use:   "serve --peers LIST|--id N [flags]",
		Short: "Run a replica and serve Redis clients",
		Long:  serveText,
		Example: `  paxoskv serve --peers kv1.example,kv2.example,kv3.example \
      --key cluster.key --listen :6379 --password-file secret
  paxoskv serve --config cluster.toml --id 1 --key cluster.key
  paxoskv serve --peers MAC1,MAC2,MAC3 --key cluster.key --core 2   # AF_XDP`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			o.MaxMemory, err = parseMaxMemory(memory)
			if err != nil {
				return fmt.Errorf("--max-memory: %w", err)
			}
			_, err = wait.Call(c.Context(), func() (any, error) { return nil, place.load(c, &o) })
			if errors.Is(err, context.Canceled) { // by a signal, while it waited for its cluster
				return nil
			}
			if err != nil {
				return err
			}
			if rings {
				o.File.Transport, o.File.RingFrames = cluster.TransportMem, ringFrames
			}
			return runInCgroup(c.Context(), o)
		},
	}
	f := c.Flags()
	place.add(c)
	f.BoolVar(&rings, "shared-memory", false,
		"all replicas run on this machine with this flag, and talk through rings in /dev/shm")
	f.Uint16Var(&o.Node, "id", 0, `node to run; its roles are ["replica", "client"]`)
	f.StringVar(&o.StateDir, "state-dir", "/var/lib/paxoskv", "directory of what must survive a restart")
	f.StringVar(&o.Listen, "listen", "127.0.0.1:6379", "address for clients")
	f.StringVar(&o.SentinelListen, "sentinel-listen", "",
		"address on which the replica is only a Sentinel, and asks for no password, such as :26379")
	f.StringVar(&o.ReadOnlyListen, "read-only-listen", "",
		"address on which it refuses writes: Sentinels list it for clients that want to read from a replica")
	f.StringVar(&o.Announce, "announce", "",
		"address that Sentinels tell clients, if it is not that of --listen; its host counts for all ports")
	f.StringVar(&o.PasswordFile, "password-file", "",
		"file with the clients' password, read again on SIGHUP; without it only this machine "+
			"is served")
	f.StringVar(&o.KeyFile, "key", "",
		"key file to authenticate and encrypt the replicas' frames, read again on SIGHUP: "+
			"see \"paxoskv key\"")
	peers.AddInsecure(c, &o.Insecure)
	f.StringVar(&o.Cert, "tls-cert", "",
		"PEM file with the certificate to serve clients over TLS, read again on SIGHUP")
	f.StringVar(&o.Key, "tls-key", "", "PEM file with its key")
	f.StringVar(&memory, "max-memory", "auto",
		"refuse writes that add data above this size, such as 4gb; auto: a third of the smallest "+
			"replica's cgroup or machine; 0: none")
	f.IntVar(&o.Sharers, "replicas-here", 1,
		"number of replicas that share the memory of this cgroup or machine")
	f.DurationVar(&o.VerifyEvery, "verify-every", time.Hour,
		"time between two comparisons of the replicas' data, see \"paxoskv admin verify\"; 0: none")
	f.StringVar(&o.Primary, "master-name", "mymaster", "name by which clients ask a Sentinel for the store")
	return asService(withLimits(c, &o), &o, &place)
}

// limitFlags have the names and the syntax of Redis's settings. Each has a default and a usage.
var limitFlags = [][3]string{
	{"maxclients", "10000", "maximum `number` of clients; " +
		"lower if the limit on open files requires it, and by default in less than 1.4 GB of memory"},
	{"idle-timeout", "0", "`seconds` after which an idle client is closed, unless it is " +
		"subscribed or blocked; 0: never"},
	{"maxmemory-clients", "auto", "`size` of the clients' memory beyond which the largest " +
		"client is closed, such as 1gb, or 10% of --max-memory; auto: a fifth of the cgroup's " +
		"or machine's memory; 0: none"},
	{"client-query-buffer-limit", "1gb",
		"`size` of a client's unprocessed commands beyond which it is closed"},
	{"client-output-buffer-limit", `"normal 0 0 0 pubsub 32mb 0 0"`,
		"`limits` on a client's unread replies (normal) and messages (pubsub), each as " +
			"CLASS HARD SOFT SECONDS; 0: none"},
	{"slowlog-log-slower-than", "10000",
		"log requests slower than this many `microseconds` in SLOWLOG; -1: none"},
	{"slowlog-max-len", "128", "`number` of requests that are kept for SLOWLOG"},
}

func withLimits(c *cobra.Command, o *server.Options) *cobra.Command {
	for _, flag := range limitFlags {
		name := strings.TrimPrefix(flag[0], "idle-") // PAXOSKV_TIMEOUT is that of other commands
		c.Flags().Func(flag[0], flag[2], func(value string) error { return o.Set(name, value) })
		c.Flags().Lookup(flag[0]).DefValue = flag[1]
	}
	groupServeFlags(c)
	return c
}

func groupServeFlags(c *cobra.Command) {
	usage.GroupFlags(c, "Common", "peers key listen password-file state-dir max-memory http")
	usage.GroupFlags(c, "Cluster",
		"config id storage set join bootstrap no-bootstrap hold-level verify-every replicas-here")
	usage.GroupFlags(c, "Network between replicas",
		"interface queue core bind shared-memory insecure")
	usage.GroupFlags(c, "Clients", `tls-cert tls-key maxclients idle-timeout maxmemory-clients
		client-output-buffer-limit client-query-buffer-limit`)
	usage.GroupFlags(c, "Sentinel", "sentinel-listen read-only-listen announce master-name")
	usage.GroupFlags(c, "Monitoring", "control log slowlog-log-slower-than slowlog-max-len")
}
