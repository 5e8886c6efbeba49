package main

import (
	"context"
	"os"
	"os/signal"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/cmd/paxoskv/internal/move"
)

const aboutAddresses = `An address is host:port, redis://[[user:]password@]host[:port], the same with
rediss:// for TLS, or unix:///path. valkey:// and valkeys:// work too.`

const exportDetails = `The program that reads the output of "export -" may pause for a minute at
most.

Redis 8.8 and Valkey 9.1 changed how an RDB file stores a stream's field of
exactly 16,378 or 2,097,146 bytes, and crash on the earlier form. No RDB file
suits both them and earlier releases, so without --aof such a field fails the
export. With --aof, all releases from Redis 7.0 on load the file: name it
appendonly.aof, and start the server beside it with "--appendonly yes".

An export stores expiry times as wall-clock times. If a key has lived past its
wall-clock expiry time in the store, it expires when the export is loaded.

"redis-cli --rdb" makes an export too, with such fields as Redis 7.0 writes them.
A Redis server cannot be a replica of the store.`

func newExport() *cobra.Command {
	e := move.Export{Out: os.Stdout, Warn: warn}
	c := &cobra.Command{
		Use:   "export FILE",
		Short: "Write all keys to an RDB file: a backup, which Redis loads too",
		Long: `Writes the keys of all databases as they are at one moment, with every write that
was answered before. Clients go on meanwhile. FILE is replaced only by a whole
file, which was checked and is on the disk. With - for FILE the keys go to
standard output, and the progress to standard error.

Redis loads the file from version 5 on, or from 7.0 on if it has streams.
"paxoskv import" loads it too.

` + aboutAddresses + usage.More + exportDetails,
		Example: `  paxoskv export dump.rdb --from 10.0.0.1:6379 --password-file secret
  paxoskv export - | zstd > dump.rdb.zst`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			e.File = args[0]
			if e.File == "-" {
				e.Out = os.Stderr
			}
			return untilSignal(c.Context(), e.Run)
		},
	}
	storeFlags(c.Flags(), "from", &e.From)
	c.Flags().BoolVar(&e.AOF, "aof", false,
		"write an append-only file, whose streams all releases of Redis and Valkey read")
	c.Flags().BoolVar(&e.Stale, "stale", false,
		"take what this replica has, also without a quorum; it may lack the latest writes")
	return c
}

const importDetails = `Files may be compressed with gzip or zstd. They are checked before the store gets
anything of them, and --flush deletes nothing before the source is known to be
whole and to fit in maxmemory. For that a pipe's data or a server's keys are kept
in $TMPDIR.

To be followed, a server must allow INFO, PING, REPLCONF and PSYNC. One that
refuses PSYNC, as hosted ones do, is copied with SCAN and DUMP, without its
functions. That follows no writes: stop its clients first. If the server's INFO
shows writes during the copy, nothing is imported. With --once, such writes
cause only a warning.

A cluster of one shard is imported like any server, if it allows CLUSTER NODES.
For several shards, import an RDB file of each master with --add. If the store
already has a key of the file, nothing is imported and the key is named. With
--skip the store keeps its value, and gets the file's other keys.

With --skip a key is either as in the source or absent. A key that misses a
write is deleted, and so is one that is computed from a key that is left out.
It comes back only if the source replaces it as a whole, as by SET, or by DEL
and new writes. The last lines count these keys, and name the first 20. The
source may have emptied some of them since. If every key is left out, the import
fails.

If an import fails, the error says whether the store now has nothing of the
source, a part of it, or an earlier state of it. If an append-only file was
cut off between two commands, it looks complete to import. For the rare
cases, see store-reference.md, "Import and export".

` + aboutAddresses

func newImport() *cobra.Command {
	i := move.Import{Source: move.Server{Flags: "--source-"}, Out: os.Stdout, Warn: warn}
	c := &cobra.Command{
		Use:   "import SOURCE",
		Short: "Fill an empty store from a running Redis, or from its files",
		Long: `Copies the keys of all databases, with their deadlines, into a store that runs.
Keep the store's clients away until the command says "done". SOURCE is one of:

  dump.rdb         an RDB file of Redis, Valkey or "paxoskv export"
  appendonlydir    the append-only files of Redis 7 and later, or their manifest
  appendonly.aof   an append-only file of an older Redis
  /var/lib/redis   a data directory that has one of these
  -                standard input
  redis://host     a running server

A server is copied as its replica would copy it, and then its writes are
followed. When the command says "in step", stop the server's clients and press
Ctrl-C. It takes the last writes and says when to switch the clients over. No
key of the store expires before that.` + usage.More + importDetails,
		Example: `  paxoskv import dump.rdb --to 127.0.0.1:7001
  paxoskv import redis://10.0.0.9:6379 --source-password-file old \
      --password-file secret`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			i.Source.Address = args[0]
			return untilSignal(c.Context(), i.Run)
		},
	}
	f := c.Flags()
	storeFlags(f, "to", &i.To)
	f.StringVar(&i.Source.PasswordFile, "source-password-file", "", "file with the source's password")
	f.StringVar(&i.Source.CAFile, "source-tls-ca", "", "like --tls-ca, for the source")
	f.StringVar(&i.Source.CertFile, "source-tls-cert", "", "PEM file with a client certificate")
	f.StringVar(&i.Source.KeyFile, "source-tls-key", "",
		"PEM file with its private key (default: the same file)")
	f.BoolVar(&i.Flush, "flush", false, "delete all keys of the store, once the source is checked")
	f.BoolVar(&i.Add, "add", false, "add an RDB file to the store's keys, as for a cluster's shards")
	f.BoolVar(&i.Skip, "skip", false,
		"leave out keys and commands that the store cannot take, and name each")
	f.BoolVar(&i.Once, "once", false, "end by itself when the copy of a server has caught up")
	usage.GroupFlags(c, "Common", "to password-file source-password-file flush add skip once")
	usage.GroupFlags(c, "TLS", "tls-ca source-tls-ca source-tls-cert source-tls-key")
	return c
}

// storeFlags adds the flags that say how to reach the store.
func storeFlags(f *pflag.FlagSet, name string, s *move.Server) {
	s.Flags = "--"
	f.StringVar(&s.Address, name, "127.0.0.1:6379", "address of any replica of the store")
	f.StringVar(&s.PasswordFile, "password-file", "", "file with the store's password")
	f.StringVar(&s.CAFile, "tls-ca", "",
		"PEM file with the certificates to trust for rediss:// (default: those of the system)")
}

// untilSignal calls run with a context that ends at a signal. A second one ends the process.
func untilSignal(ctx context.Context, run func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(ctx, cli.EndSignals()...)
	defer stop()
	context.AfterFunc(ctx, stop)
	return run(ctx)
}
