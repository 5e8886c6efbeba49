package main

import (
	"runtime/debug"
	"slices"
)

// peer is another system.
type peer struct {
	name    string // on the command line
	title   string // as it calls itself
	module  string // whose version the build knows
	memory  string // its storage without --durable
	durable string // its storage with --durable
	unlike  string // how its set-up differs from ours, besides unlikeAll
	files   bool   // it writes files also without --durable
	start   func(nodeConfig, *front) (replica, error)
}

// unlikeAll is how the set-up of every library differs from our own.
const unlikeAll = "one TCP connection from the client to a front end in the leader; GOGC=400"

var libraries = []peer{etcdPeer, hashicorpPeer, dragonboatPeer}

// system returns the peer's name and version.
func (p *peer) system() string {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return p.title
	}
	for _, m := range build.Deps {
		if m.Path == p.module {
			return p.title + " " + m.Version
		}
	}
	return p.title
}

func (p *peer) storage(durable bool) string {
	if durable {
		return p.durable
	}
	return p.memory
}

func findLibrary(name string) *peer {
	if i := slices.IndexFunc(libraries, func(p peer) bool { return p.name == name }); i >= 0 {
		return &libraries[i]
	}
	return nil
}

// nodeConfig is the configuration of a node.
type nodeConfig struct {
	Peer      string   `json:"peer"`
	ID        int      `json:"id"`        // from 1
	Addresses []string `json:"addresses"` // of all nodes, by id
	Front     string   `json:"front"`     // where it listens for the client
	Dir       string   `json:"dir"`       // its own, empty at the start; "" if it writes no files
	Durable   bool     `json:"durable"`

	TLS credentials `json:"tls"`
}

func (c *nodeConfig) address() string { return c.Addresses[c.ID-1] }

// standing is the leader that a replica knows, and its term; 0: none.
type standing struct {
	Leader int    `json:"leader"`
	Term   uint64 `json:"term"` // 0 if the library does not tell
}

// replica is one node of a peer's cluster.
type replica interface {
	standing() standing

	// propose proposes values to the replica, which is the leader, and may block. The replica keeps
	// the values, but not their list. Its state machine tells the front end of each.
	propose(values [][]byte)
}
