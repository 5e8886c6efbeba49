// Package bootstrap runs a found.Founder over a port and a state directory. It opens nothing and
// reads no clock, so node.Found and the simulator run the same code.
//
//  1. New resumes from the node's pin. A node that has begun before is Done at once.
//  2. Otherwise the caller opens a port, passes it to Connect, and calls Step until Done.
//  3. Result returns the cluster file with which the node runs.
package bootstrap

import (
	"cmp"
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/found"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/seal"
)

// Config describes one start of a node.
type Config struct {
	File *cluster.File // without a cluster id
	Node uint16        // its id in File
	Pin  *storage.Pin  // nil: the node is a client
	Kept *found.Status // what Pin holds; nil: nothing

	NoFound, Join bool          // as in found.Config
	Permitted     bool          // likewise; SetPermitted changes it
	Draw          func() uint64 // returns random bits, never 0
	Now           func() uint64 // as in found.Config
	Warn          func(format string, args ...any)
}

// Run is the bootstrap of one node. It is not safe for concurrent use.
type Run struct {
	*found.Founder
	config Config
	owner  paxos.NodeID // as in found.Header

	port    dataplane.Port
	roamer  dataplane.Roamer // nil: the port takes only frames of its peers
	unknown dataplane.Peer   // of frames from other addresses
	peers   []dataplane.Peer // by index in the list; NoPeer: this node
	detours []detour         // by index in the list
	guard   *seal.Guard      // nil: the node has no keys
	rx      [32]dataplane.Frame
	tx      [1]dataplane.Frame

	askedNonce uint64
	askAt      paxos.Time
	began      paxos.Time     // the first Step
	listenFor  paxos.Time     // from then on
	refused    paxos.Drop     // the first reason for which a frame was dropped
	doubted    dataplane.Addr // of the last member of a cluster that asked, and was not believed
}

// New resumes the bootstrap of a node, and writes its identity into the pin.
func New(c Config) (*Run, error) {
	list, err := config.Charter(c.File)
	if err != nil {
		return nil, err
	}
	r := &Run{config: c}
	fc := found.Config{List: list, Plain: list.Settings, Join: c.Join, Draw: c.Draw, Now: c.Now,
		Listens: true, Permitted: c.Permitted}
	fc.List.Settings = config.Defaults(c.File)
	if c.Pin == nil {
		r.owner = paxos.NodeID(c.Node)
	} else {
		fc.Address, fc.Lost = list.Node(c.Node).Address, c.Pin.Lost()
		fc.NoFound = c.NoFound || fc.Lost // the directory has the files of a cluster
	}
	r.Founder, err = found.New(fc, c.Kept)
	if err != nil {
		return nil, fmt.Errorf("state directory %s: %w: start each node with its own directory",
			c.Pin.Dir(), err)
	}
	if k := c.Kept; k != nil && k.Roster.Version != 0 && k.Node(k.ID).Address != fc.Address {
		c.Warn("%s is the state directory of node %d, which has moved from %s to %s", c.Pin.Dir(),
			k.ID, k.Node(k.ID).Address, fc.Address)
	}
	return r, c.Pin.Save(r.Kept())
}

// Done reports whether the node may run its roles.
func (r *Run) Done() bool { return r.Status().Phase == found.Begun }

// OnlyListens reports whether the node waits for nothing but the end of its listening time.
func (r *Run) OnlyListens() bool {
	return r.Listens && r.MayFound() && len(r.List.Servers) == 1 && r.refused == paxos.DropNone
}

// HearsCluster is that of found.Founder, and also counts a cluster that this node cannot believe.
func (r *Run) HearsCluster() bool { return r.Founder.HearsCluster() || r.isDoubting() }

// isDoubting reports whether a cluster asks for this node, and cannot be believed.
func (r *Run) isDoubting() bool { return r.Listens && r.doubted != (dataplane.Addr{}) }

// Waits describes what the node waits for, and what may be wrong with its key.
func (r *Run) Waits() string {
	text, dropped := r.Founder.Waits(), fmt.Sprintf("frames were dropped (%v)", r.refused)
	text += r.describeDetours()
	if r.isDoubting() {
		text += fmt.Sprintf("; it bootstraps nothing while a running cluster asks for it from %v",
			r.doubted)
	}
	switch {
	case r.refused == paxos.DropSource:
		text += "; " + dropped + ": without a key, list a running member in --peers"
	case r.refused != paxos.DropNone:
		text += "; " + dropped + ": give all nodes the same key and release"
	case r.guard == nil && r.Join && r.config.File.LinkLayer() != cluster.LinkEthernet:
		text += "; without a key members do not answer a new address, so --join has no effect: " +
			"run `wirepaxos admin members add " + r.Address + "` on a member"
	}
	return text
}

// Result returns a copy of the file with the cluster's id, settings and members, and the node's
// persistent id. Call it once the run is Done.
func (r *Run) Result() (*cluster.File, uint16, error) {
	c, status := &r.config, r.Status()
	f, err := config.Complete(c.File, r.List, status)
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
	asked := found.Charter{Settings: config.Settings(&given)}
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
