package replica

import (
	"context"

	"wirepaxos/paxos/host"
	"wirepaxos/paxos/node"
)

// OpenContext is Open with a limit on the wait for the cluster's bootstrap. ctx has no effect once
// OpenContext has returned.
//
// With a File of cluster.FromPeers, the first start waits for all other replicas. A start with an
// empty state directory waits until they have sent it the configuration. Warn or Log reports the
// replicas that it waits for.
func OpenContext(ctx context.Context, c Config) (r *Replica, err error) {
	if c.File.Cluster == 0 {
		c.Node, err = host.Locate(ctx, c.File, c.Node, "")
		if err != nil {
			return nil, err
		}
	}
	s, err := node.Found(ctx, node.Spec{File: c.File, Nodes: []uint16{c.Node}, StateDir: c.StateDir,
		KeyFile: c.KeyFile, Core: node.CoreOfFile, Warn: c.Warn, Log: c.Log}, c.NoFound)
	if err != nil {
		return nil, err
	}
	c.File, c.Node = s.File, s.Nodes[0]
	return open(c, node.Spec{})
}
