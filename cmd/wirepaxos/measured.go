package main

import (
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// measured returns a function that opens loops with delivery checking (--check) or a load
// generator.
func (o *nodeFlags) measured(check bool, client *rig.ClientConfig) func([]*cluster.File,
	[]uint16) (running, error) {
	return func(files []*cluster.File, ids []uint16) (running, error) {
		h, err := rig.OpenHost(rig.HostConfig{
			Files: files, Nodes: ids, Check: check, Stages: o.stages, Client: client, Ring: o.ring,
			Padding: o.padding, Sampled: o.sampled, WriteTime: o.writeTime,
			Spec: func(f *cluster.File) node.Spec { return o.spec(f, len(files) > 1) },
		})
		if err != nil {
			return nil, err // not a nil *rig.Host in a non-nil interface
		}
		return h, nil
	}
}
