package script

import "fmt"

// The set-ups whose instructions are counted.
const (
	ZeroCopy = "zerocopy"
	Copy     = "copy"
	UDP      = "udp"
	Etcd     = "etcd" // etcd/raft over TCP
)

// Point is a set-up under a load. It is the argument of the guest's meter, as JSON.
type Point struct {
	Setup    string `json:"setup"`
	Key      bool   `json:"key"` // for etcd/raft: mutual TLS
	Size     int    `json:"size"`
	InFlight int    `json:"in_flight"`
	Profile  bool   `json:"profile"` // also count by function
	// Lockstep runs all nodes on one thread, in fixed batches. Otherwise each is a process.
	Lockstep bool `json:"lockstep"`
	// Stream has a replica.Stream load replicas with a state machine. It needs Lockstep and Key.
	Stream bool `json:"stream"`
}

// Name returns the name of the point's step, such as "udp-1000x64-key".
func (p Point) Name() string {
	name := fmt.Sprintf("%s-%dx%d", p.Setup, p.Size, p.InFlight)
	if p.Stream {
		return name + "-stream"
	}
	if p.Key {
		return name + "-key"
	}
	return name + "-plain"
}

// CountFile is where the meter writes its Count, as JSON.
const CountFile = "/tmp/count.json"

// Count has the instructions for one value.
type Count struct {
	All Split `json:"all"` // of three replicas and the client
	// Leader includes the interrupts of its NIC. In lockstep it includes those that it causes.
	Leader Split `json:"leader"`

	Packets float64 `json:"packets"` // that all hosts send for one value
	// Functions are the instructions of all hosts by function. Those of the kernel begin with
	// "kernel.".
	Functions map[string]float64 `json:"functions,omitempty"`
}

// Split has a number of instructions, and the kernel's part of them.
type Split struct {
	Total  float64 `json:"total"`
	Kernel float64 `json:"kernel"` // not counted in lockstep
}
