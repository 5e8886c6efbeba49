package cluster

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// These constants have moved, and remain for compatibility.
const (
	// Deprecated: use dataplane.NoCore.
	NoCore = dataplane.NoCore
	// Deprecated: use paxos.MaxNodes.
	MaxNodes = paxos.MaxNodes
	// Deprecated: use paxos.MaxAcceptors.
	MaxAcceptors = paxos.MaxAcceptors
)

// ParseCluster reads a cluster id as a file has it: "0x" and 16 hexadecimal digits, not all zero.
func ParseCluster(s string) (uint64, error) { return parseID(s) }
