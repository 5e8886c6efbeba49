package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"wirepaxos/paxos/host"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/remedy"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/node"
)

// OpenContext is Open with a limit on the wait for the cluster's bootstrap, and for the recovery of
// the state from disk. If ctx ends, it returns an error that wraps that of ctx, and the state
// machine may hold a part of the state: see "Ending" in the package's description. ctx has no
// effect once OpenContext has returned.
//
// With a File of cluster.FromPeers, a start with an empty state directory waits until a running
// cluster has sent it the configuration. For a new cluster it waits for all other replicas, and for
// the permission of Config.Bootstrap. Warn or Log reports what it waits for.
//
// Such clusters can share a state directory if they differ in the setting "group" and in all
// addresses. The first one uses the directory itself, and each later one its subdirectory group-N.
func OpenContext(ctx context.Context, c Config) (r *Replica, err error) {
	if err := cmp.Or(c.File.CheckDurable(), c.checkEvents()); err != nil {
		return nil, err
	}
	if c.File.Cluster != 0 {
		return open(ctx, c, c.spec(), nil)
	}
	release, err := claimDirectory(&c)
	if err != nil {
		return nil, err
	}
	defer release()
	socket, err := host.Reserve(c.Control)
	if err != nil {
		return nil, err
	}
	start := host.Start{Socket: socket, NoFound: c.NoFound}
	s, err := start.Find(ctx, c.spec())
	if err == nil {
		c.File, c.Node = s.File, s.Nodes[0]
		r, err = open(ctx, c, c.spec(), nil)
	}
	if err != nil {
		socket.Close()
		return nil, err
	}
	r.socket = socket
	return r, nil
}

// spec returns the settings that the replica's node takes over.
func (c *Config) spec() node.Spec {
	return node.Spec{File: c.File, Nodes: []uint16{c.Node}, StateDir: c.StateDir,
		KeyFile: c.KeyFile, Insecure: c.Insecure, Core: node.CoreOfFile, Level: c.Level,
		HoldLevel: c.HoldLevel, Join: c.Join, Bootstrap: c.Bootstrap,
		Warn: c.Warn, Info: c.Info, Log: c.Log}
}

// opening has the clusters that this program is opening, by state directory. Their bootstrap state
// is locked, or not on disk yet.
var (
	openingMu sync.Mutex
	opening   = map[string]bootstrap.Charter{}
)

// claimDirectory moves c to a subdirectory if another cluster has its state directory. Call release
// when the replica is open.
func claimDirectory(c *Config) (release func(), err error) {
	list, err := config.Charter(c.File)
	if err != nil || c.StateDir == "" {
		return func() {}, err
	}
	dir, err := filepath.Abs(c.StateDir)
	if err != nil {
		return nil, err
	}
	openingMu.Lock()
	defer openingMu.Unlock()
	own := filepath.Join(c.StateDir, fmt.Sprint("group-", c.File.Group))
	first, claimed := opening[dir]
	_, missing := os.Stat(own)
	if missing != nil && !errors.Is(missing, fs.ErrNotExist) &&
		!errors.Is(missing, syscall.ENOTDIR) {
		return nil, fmt.Errorf("%w: %s", missing, remedy.For(own, missing)) // it may exist
	}
	if missing != nil && !claimed {
		pin, kept, err := storage.OpenPin(c.StateDir)
		if err != nil {
			return nil, err
		}
		pin.Close()
		if kept != nil {
			first, claimed = kept.Charter, true
		}
	}
	isTaken := claimed && isAnother(list, first)
	if missing == nil || isTaken {
		c.StateDir = own
		return func() {}, nil
	}
	opening[dir] = list
	return func() {
		openingMu.Lock()
		defer openingMu.Unlock()
		delete(opening, dir)
	}, nil
}

// isAnother reports whether two lists are of different clusters. A changed group alone has no
// effect on a cluster, and neither have new addresses alone.
func isAnother(a, b bootstrap.Charter) bool {
	sameGroup := func(setting string) bool {
		return strings.HasPrefix(setting, "group=") && slices.Contains(b.Settings, setting)
	}
	sameAddress := func(s bootstrap.Server) bool { return b.At(s.Address).ID != 0 }
	return !slices.ContainsFunc(a.Settings, sameGroup) &&
		!slices.ContainsFunc(a.Servers, sameAddress)
}
