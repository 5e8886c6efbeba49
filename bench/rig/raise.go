package rig

import (
	"context"
	"errors"
	"os"

	"wirepaxos/bench/netlab"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// Raise builds a lab for the cluster and writes the cluster into dir, replacing its contents: the
// file cluster.toml, and a state directory with the acceptors' identities. The caller owns the lab.
func (p *Plan) Raise(ctx context.Context, name string, faults netlab.Faults,
	dir string) (*netlab.Lab, error) {
	lab, err := netlab.Up(ctx, netlab.Spec{Name: name, Hosts: p.Hosts(), Faults: faults,
		ForceSwitch: true})
	if err != nil {
		return nil, err
	}
	if err = os.RemoveAll(dir); err == nil {
		err = p.address(lab.Hosts(), 0)
	}
	if err == nil {
		err = p.write(dir)
	}
	if err != nil {
		return nil, errors.Join(err, lab.Down())
	}
	return lab, nil
}

// Sweep removes a cluster that was written into dir, and the shared-memory rings that its killed
// processes left behind. None of its processes may be running.
func Sweep(dir string) error {
	var errs []error
	if f, _, err := cluster.Load(FileIn(dir)); err == nil {
		errs = append(errs, node.RemoveRings(f.Cluster))
	}
	return errors.Join(append(errs, os.RemoveAll(dir))...)
}
