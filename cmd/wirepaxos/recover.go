package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/atomicfile"
	"wirepaxos/internal/housekeeping"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

const recoverText = `Disaster recovery forces a new cluster from the state directories of one that
has lost its quorum. It can lose answered writes. Stop all nodes first, and run
it ONCE, for all survivors together. It writes into the directories, and keeps
the old cluster's logs and checkpoints. Follow the steps in RUNBOOK.md, which
the package installs in /usr/share/doc/wirepaxos:

  --state, --keep  "A lost quorum"
  --from, --out    "Recovery with a cluster file"
  --before         "A command that never ends"
  --drill          "Trying out a backup"
  --backup         "Backing up", in operations.md` + usage.More +
	`A cluster that runs with --peers needs only --state: its directories describe it
in founded.toml, and they hold the new cluster afterwards. A cluster that runs
with a file needs that file as --from, and goes on with the file of --out.

With --backup the directories are empty, and get the state in that file. --peers
or --from lists the new cluster's nodes, and the directories are theirs in that
order.

The command also reads the files that a node has set aside, lost-* and
*.damaged, so leave them as they are.

--before drops the named instance and all later ones. But if your service keeps
its state in a database (replica.DiskMachine), it keeps those commands of that
instance that are ahead of the one that never ends. If the recovery says that
the databases may have later commands, start one replica, wait until it names
the instance, and stop it. Then run the recovery again.

With storage = "memory" there is nothing to recover. "wirepaxos cluster new
--from FILE" prints the file of an empty cluster with the same nodes.`

func refuseBareDirectories(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q: write --state before each directory", args[0])
	}
	return nil
}

func newClusterRecover() *cobra.Command {
	var from, out, backup, peers string
	dirs := node.HostDirs(nil)
	c := &cobra.Command{
		Use:   "recover",
		Short: "Force a new cluster from state directories, or from a backup",
		Long:  recoverText,
		Example: `  wirepaxos cluster recover --state /var/lib/paxoskv
  wirepaxos cluster recover --state dir1 --state dir2
  wirepaxos cluster recover --state dir1 --from cluster.toml --out new.toml
  wirepaxos cluster recover --backup ledger.backup --peers a,b,c --state dir`,
		Args: refuseBareDirectories,
		RunE: func(c *cobra.Command, _ []string) error {
			if backup != "" || peers != "" {
				return runRestore(dirs, backup, peers, from, out)
			}
			if len(dirs.Names) == 0 {
				return errors.New("--state is missing: name each surviving state directory. With " +
					"storage \"memory\", begin an empty cluster by " +
					"`wirepaxos cluster new --from FILE`")
			}
			if err := checkRecoveryFlags(c); err != nil {
				return err
			}
			return runRecover(dirs, from, out)
		},
	}
	c.Flags().StringArrayVar(&dirs.Names, "state", nil,
		"state directory to recover from; name all survivors in one run")
	c.Flags().Uint16Var(&dirs.Keep, "keep", 0,
		"learner whose history and state to keep; also accepts a loss")
	c.Flags().Uint64Var((*uint64)(&dirs.Before), "before", 0,
		"drop the log from this instance on")
	c.Flags().BoolVar(&dirs.Drill, "drill", false,
		"try out a backup: the first directory's node becomes the only member")
	c.Flags().StringVar(&from, "from", "",
		"file of the old cluster (default: "+foundedFile+" in the state directories)")
	c.Flags().StringVar(&out, "out", "",
		"file to create for the new cluster; one that runs with --peers needs none")
	c.Flags().StringVar(&backup, "backup", "", "file of admin backup to recover from")
	c.Flags().StringVar(&peers, "peers", "",
		"with --backup: addresses of the new cluster's replicas")
	return c
}

// runRestore makes a cluster of a backup. Its nodes are those of peers, or of the file from.
func runRestore(dirs *node.StateDirs, backup, peers, from, out string) (err error) {
	var f *cluster.File
	switch {
	case backup == "":
		return errors.New("--peers needs --backup: state directories know their cluster's members")
	case backup == "-":
		return errors.New("--backup -: a backup is read twice, so save it in a file first")
	case dirs.Keep != 0 || dirs.Before != 0 || dirs.Drill:
		return errors.New("--backup takes no --keep, --before or --drill: to try a backup out, " +
			"give --peers one address on the loopback")
	case len(dirs.Names) == 0:
		return errors.New("--state is missing: name an empty state directory for the first replica")
	case peers != "" && from == "" && out == "":
		f, err = cluster.FromPeers(peers)
	case peers == "" && from != "":
		f, err = loadFile(from)
	default:
		return errors.New("--backup needs the new cluster's nodes: either --peers, or a cluster " +
			"file as --from with --out")
	}
	if err != nil {
		return err
	}
	if f.Cluster != 0 && out == "" {
		return errors.New("--out is missing: name the file to create for the new cluster")
	}
	return createClusterFile(out, func() (*cluster.File, error) {
		return f, dirs.Restore(backup, f, cluster.New().Cluster, os.Stderr)
	})
}

// runRecover recovers the cluster in the file from, and creates the file out. Either may be "".
func runRecover(dirs *node.StateDirs, from, out string) (err error) {
	// Without bootstrap state only the new file leads to the new cluster, and a founded.toml may be
	// left over from an earlier one.
	dirs.PeersOnly = from == "" || out == ""
	if from == "" {
		from, err = findFoundedFile(dirs.Names)
		if err != nil {
			return err
		}
	}
	return createClusterFile(out, func() (*cluster.File, error) {
		f, err := loadFile(from)
		if err != nil {
			return nil, err
		}
		dirs.Housekeeping = housekeeping.Is
		_, err = dirs.BeginAnew(f, cluster.New().Cluster, os.Stderr)
		return f, err
	})
}

// createClusterFile runs a recovery, and writes the new cluster's file unless out is "".
func createClusterFile(out string, run func() (*cluster.File, error)) error {
	recoverTo := func(w io.Writer) error {
		f, err := run()
		if err != nil {
			return err
		}
		_, err = w.Write(f.Encode())
		return err
	}
	if out == "" {
		return recoverTo(io.Discard)
	}
	// An existing file may be all that leads to the old cluster, or to an earlier recovery.
	if _, err := os.Lstat(out); err == nil {
		return fmt.Errorf("--out %s: the file exists: name another; nothing was changed", out)
	}
	// Replace creates its file first, so a wrong path fails before a directory changes.
	return atomicfile.Replace(out, 0o644, atomicfile.Unique|atomicfile.Durable, recoverTo)
}

// foundedFile is the cluster file that a node with --peers writes into its state directory.
const foundedFile = "founded.toml"

// findFoundedFile returns the path of the first foundedFile in dirs. All must be of one cluster.
// Their members may differ, since the recovery takes the latest from the bootstrap state.
func findFoundedFile(dirs []string) (first string, err error) {
	var id uint64
	for _, dir := range dirs {
		if _, err := os.ReadDir(dir); err != nil {
			return "", fmt.Errorf("state directory %s cannot be read: %w", dir, errors.Unwrap(err))
		}
		path := filepath.Join(dir, foundedFile)
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		f, _, err := cluster.Load(path)
		switch {
		case err != nil:
			return "", fmt.Errorf("%w; or name another node's %s with --from", err, foundedFile)
		case first == "":
			first = path
			id = f.Cluster
		case f.Cluster != id:
			return "", fmt.Errorf("%s and %s are of different clusters: name the one to recover "+
				`with --from (RUNBOOK.md, "If another disk turns up"); nothing was changed`,
				first, path)
		}
	}
	if first == "" {
		return "", fmt.Errorf("there is no %s in %q: if the cluster runs with a file, name that "+
			"with --from, and the new one with --out", foundedFile, dirs)
	}
	return first, nil
}

func checkRecoveryFlags(c *cobra.Command) error {
	for _, name := range []string{"keep", "before"} {
		f := c.Flags().Lookup(name)
		if f.Changed && f.Value.String() == "0" {
			return fmt.Errorf("--%s 0: want 1 or more", name)
		}
	}
	return nil
}
