package storage

import (
	"cmp"
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// BootstrapConfig describes one start of a node.
type BootstrapConfig struct {
	File *cluster.File     // without a cluster id
	Node uint16            // its id in File
	Pin  *Pin              // nil: the node is a client
	Kept *bootstrap.Status // what Pin holds; nil: nothing

	NoFound, Join bool          // as in bootstrap.Config
	Permitted     bool          // likewise; SetPermitted changes it
	Draw          func() uint64 // returns random bits, never 0
	Now           func() uint64 // as in bootstrap.Config
	Warn          func(format string, args ...any)
}

// Bootstrap is a bootstrap.Run that begins with a cluster file and a state directory.
type Bootstrap struct {
	*bootstrap.Run
	config BootstrapConfig
}

// ResumeBootstrap resumes the bootstrap of a node, and writes its identity into the pin.
func ResumeBootstrap(c BootstrapConfig) (*Bootstrap, error) {
	list, err := config.Charter(c.File)
	if err != nil {
		return nil, err
	}
	fc := bootstrap.Config{List: list, Plain: list.Settings, Join: c.Join, Draw: c.Draw, Now: c.Now,
		Listens: true, Permitted: c.Permitted}
	fc.List.Settings = config.Defaults(c.File)
	if c.Pin != nil {
		fc.Address, fc.Lost = list.Node(c.Node).Address, c.Pin.Lost()
		fc.NoFound = c.NoFound || fc.Lost // the directory has the files of a cluster
	}
	founder, err := bootstrap.New(fc, c.Kept)
	if err != nil {
		return nil, fmt.Errorf("state directory %s: %w: start each node with its own directory",
			c.Pin.Dir(), err)
	}
	if k := c.Kept; k != nil && k.Roster.Version != 0 && k.Node(k.ID).Address != fc.Address {
		c.Warn("%s is the state directory of node %d, which has moved from %s to %s", c.Pin.Dir(),
			k.ID, k.Node(k.ID).Address, fc.Address)
	}
	run := bootstrap.NewRun(founder, bootstrap.RunConfig{Group: paxos.Group(c.File.Group),
		Node: paxos.NodeID(c.Node), Pin: c.Pin,
		IsEthernet: c.File.LinkLayer() == cluster.LinkEthernet})
	return &Bootstrap{Run: run, config: c}, c.Pin.Save(run.Kept())
}

// Result returns a copy of the file with the cluster's id, settings and members, and the node's
// persistent id. Call it once the run is Done.
func (b *Bootstrap) Result() (*cluster.File, uint16, error) {
	c, status := &b.config, b.Status()
	f, err := config.Complete(c.File, b.List, status)
	if err != nil {
		return nil, 0, err
	}
	if c.Pin == nil {
		status.ID = status.Servers[0].ID // so that it can be parsed
		f.Charter = status.Encode()
		return f, c.Node, nil
	}
	if c.File.Storage == cluster.StorageWAL && f.Storage != cluster.StorageWAL {
		return nil, 0, fmt.Errorf("cluster 0x%016x keeps its data in memory, and cannot change "+
			"that: start the node with --storage memory, or move the data to a new cluster",
			f.Cluster)
	}
	given := *c.File
	given.MaxValue = cmp.Or(given.MaxValue, f.MaxValue)
	given.First, given.Firsts = f.First, f.Firsts // set by disaster recovery, not by the operator
	asked := bootstrap.Charter{Settings: config.Settings(&given)}
	ignored := asked.Beyond(status.Charter)
	if ignored != "" {
		c.Warn("%s has no effect: the cluster was bootstrapped with %s", ignored,
			status.Beyond(asked))
	}
	f.Charter = status.Encode()
	err = c.Pin.Update("toml", f.Encode())
	if err != nil {
		c.Warn("founded.toml cannot be updated, and is out of date: %v", err)
	}
	return f, status.ID, nil
}
