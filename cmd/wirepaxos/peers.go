package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/signal"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/host"
	"wirepaxos/paxos/node"
)

// found locates this process's node in a cluster that has no cluster id yet, and waits for the
// bootstrap. It returns the complete file and the node's id in it.
func (o *nodeFlags) found(f *cluster.File, role cluster.Roles) (*cluster.File, []uint16, error) {
	ctx, stop := signal.NotifyContext(context.Background(), endSignals(role)...)
	defer stop()
	if o.ready > 0 {
		ctx, stop = context.WithTimeoutCause(ctx, o.ready, fmt.Errorf("--ready %v passed", o.ready))
		defer stop()
	}
	o.state = peers.StateDir(o.command, o.state)
	s := o.spec(f, false)
	s.File, s.Nodes = f, []uint16{0}
	var notListed error
	if o.ids != "" || role == cluster.Client {
		s.Nodes, notListed = o.find(f, role)
	}
	if notListed != nil && role == cluster.Client {
		return nil, nil, notListed
	}
	if notListed != nil { // the list may lack a replica that has run before
		s.Nodes = []uint16{unlisted}
	}
	start := host.Start{Socket: o.socket, Interface: o.iface, NoFound: o.noFound,
		IsClient: role == cluster.Client}
	start.Prepare = func(id uint16) error {
		if id == unlisted {
			return notListed
		}
		s.Nodes[0] = id
		return o.prepareFounding(f, role, s.Nodes)
	}
	founded, err := wait.Call(ctx, func() (node.Spec, error) { return start.Find(ctx, s) })
	if err == nil && o.experiment && founded.File.Storage != cluster.StorageMemory {
		err = errors.New("--experiment: these peers run a cluster with a log on disk: stop it, " +
			"or name other addresses")
	}
	return founded.File, founded.Nodes, err
}

// unlisted is the id of no node in a list of peers.
const unlisted = 1<<16 - 1

// prepareFounding applies the flags to the located node, and checks them.
func (o *nodeFlags) prepareFounding(f *cluster.File, role cluster.Roles, ids []uint16) error {
	err := errors.Join(o.checkFounding(f, ids[0]), o.place(f, ids))
	if err == nil && role != cluster.Client { // which may run only one group
		err = o.checkFIFO(f.Split(), ids)
	}
	return err
}

// checkFounding refuses a node that would wait for ever, or run only a part of its cluster.
func (o *nodeFlags) checkFounding(f *cluster.File, id uint16) error {
	e, err := f.EndpointOf(id)
	switch {
	case err != nil:
		return err
	case e.Listed() && o.group != 0:
		return fmt.Errorf("--group %d: a replica of %s runs all groups: leave it out", o.group,
			f.Name)
	case e.Listed():
		return nil
	case f.LinkLayer() != cluster.LinkEthernet && o.key == "":
		return errors.New("over UDP replicas answer a client that they do not list only if it " +
			"has their key: give all nodes --key (see `wirepaxos key`)")
	case f.Transport != cluster.TransportAFXDP:
		return nil
	case o.iface == "":
		return errors.New("--interface is missing: name the NIC that reaches the replicas")
	}
	replica, err := host.Locate(context.Background(), f, 0, o.iface)
	if err == nil {
		return fmt.Errorf("%s is the NIC of replica %d, and a switch sends no frame back to it: run "+
			"the client on another machine, or list it in the cluster file of all nodes, with "+
			"this NIC's address and a queue of its own", o.iface, replica)
	}
	return nil
}

// load returns the cluster to examine. If it has no cluster id, load finds this machine's replica.
func (o *doctorFlags) load() (*cluster.File, error) {
	f, err := o.source.Load(warn)
	if err == nil && o.experiment {
		err = asExperiment(f, o.command.Flags())
	}
	if err != nil {
		return nil, err
	}
	ids, iface := []uint16{0}, ""
	if len(o.interfaces) == 1 {
		iface = o.interfaces[0]
	}
	if f.Cluster != 0 {
		for i := range f.Nodes {
			f.Nodes[i].Interface = cmp.Or(f.Nodes[i].Interface, iface)
		}
		return f, nil
	}
	o.state = peers.StateDir(o.command, o.state)
	if o.ids != "" {
		ids, err = cluster.ParseIDs(o.ids)
		if err != nil {
			return nil, fmt.Errorf("--id %w", err)
		}
	}
	id, err := host.Locate(o.command.Context(), f, ids[0], iface)
	o.ids = cmp.Or(o.ids, fmt.Sprint(id))
	return f, err
}
