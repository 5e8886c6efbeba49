package main

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/paxoskv/internal/server"
	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/host"
	"wirepaxos/paxos/node"
)

// placeFlags select a replica's cluster, node and local resources.
type placeFlags struct {
	source        peers.Flags
	noFound, join bool
	bootstrap     bool
	iface, bind   string
	queue, core   int
	socket        *host.Socket // is told what the start waits for
}

func (p *placeFlags) add(c *cobra.Command) {
	p.source.Add(c, "cluster.toml", `cluster file, the same on all machines: see "wirepaxos cluster"`)
	peers.AddBootstrap(c, &p.bootstrap)
	peers.AddNoBootstrap(c, &p.noFound)
	peers.AddJoin(c, &p.join)
	peers.AddBind(c, &p.bind)
	f := c.Flags()
	f.StringVarP(&p.iface, "interface", "i", "", "AF_XDP: interface, in place of the file's")
	f.IntVar(&p.queue, "queue", 0, "AF_XDP: queue of the interface, in place of the file's")
	f.IntVar(&p.core, "core", dataplane.NoCore,
		"core to pin the loop to, in place of the file's; it then spins")
}

// load sets File, Node and StateDir. With --peers it waits for the cluster to bootstrap.
func (p *placeFlags) load(c *cobra.Command, o *server.Options) error {
	f, err := p.source.Load(o.Warn)
	if err == nil {
		err = errors.Join(f.CheckDurable(), peers.CheckStateDir(c, f, o.StateDir))
	}
	if err != nil {
		return err
	}
	if f.Cluster == 0 {
		if c.Flags().Changed("shared-memory") {
			return errors.New("--shared-memory needs a file: see `wirepaxos cluster new --local 3`")
		}
		o.StateDir = peers.StateDir(c, o.StateDir)
	}
	start := host.Start{Socket: p.socket, Interface: p.iface, NoFound: p.noFound}
	start.Prepare = func(id uint16) error {
		o.File, o.Node = f, id
		return p.prepare(c, o)
	}
	s, err := start.Find(c.Context(), node.Spec{File: f, Nodes: []uint16{o.Node},
		StateDir: o.StateDir, KeyFile: o.KeyFile, Core: node.CoreOfFile, Warn: o.Warn, Log: o.Log,
		Join: p.join, Bootstrap: p.bootstrap, Insecure: o.Insecure})
	o.File, o.Node, o.Join = s.File, s.Nodes[0], p.join
	o.Bootstrap = p.bootstrap // for the warning if the node had its cluster already
	return err
}

// prepare applies the flags to the located node. If that will wait for its cluster, prepare checks
// the ports and the secrets first.
func (p *placeFlags) prepare(c *cobra.Command, o *server.Options) error {
	if o.File.Cluster != 0 {
		return p.place(c, o.File, o.Node)
	}
	if _, err := o.File.Find(cluster.Replica, o.Node); err != nil {
		return err
	}
	if err := p.place(c, o.File, o.Node); err != nil {
		return err
	}
	return o.Check(c.Context())
}

// place applies the flags to a node of the file.
func (p *placeFlags) place(c *cobra.Command, f *cluster.File, id uint16) error {
	for i := range f.Nodes {
		n := &f.Nodes[i]
		if n.ID != id {
			continue
		}
		n.Interface, n.Bind = cmp.Or(p.iface, n.Interface), cmp.Or(p.bind, n.Bind)
		if c.Flags().Changed("queue") {
			n.Queue, n.Queues = p.queue, nil
		}
		if c.Flags().Changed("core") {
			n.Core, n.Cores = p.core, nil
		}
	}
	return f.Validate()
}
