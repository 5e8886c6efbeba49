package cluster

import (
	"fmt"
	"slices"
)

// This file has the questions by which a start refuses an unsafe choice that nobody has named.

// IsLocal reports whether no other machine can reach the cluster's nodes: they use shared memory,
// or sockets on the loopback. After a bootstrap the list of peers decides, since no address that
// the log has accepted may keep a node from starting.
func (f *File) IsLocal() bool {
	if f.Seeds != nil {
		listed := *f
		listed.Nodes, listed.Seeds = f.Seeds, nil
		return listed.IsLocal()
	}
	isReachable := func(e Endpoint) bool {
		bind, _ := e.BindAddr()
		onLoopback := e.IP.IsLoopback() || e.Address == "localhost"
		bindsBeyond := bind.IsValid() && !bind.IsLoopback()
		return e.Listed() && (!onLoopback || bindsBeyond)
	}
	onLoopback := f.Transport == TransportUDP && !slices.ContainsFunc(f.Endpoints(), isReachable)
	return onLoopback || f.Transport == TransportMem
}

// NamesStorage reports whether Set has chosen the storage.
func (f *File) NamesStorage() bool { return f.namesStorage }

// CheckDurable returns an error if the cluster keeps its data in memory, unless Set has named that.
// A line of the file does not count: earlier releases have printed it by default.
func (f *File) CheckDurable() error {
	if f.Storage != StorageMemory || f.namesStorage {
		return nil
	}
	return fmt.Errorf(`%s keeps the data in memory, so a restart of most replicas loses it: for a `+
		`new cluster, write storage = "wal" there. To run in memory, add --storage memory, or in `+
		`a program call File.Set("storage=memory")`, f.Name)
}
