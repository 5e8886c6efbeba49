package control

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// Counters counts the traffic and the drops between ports and roles.
type Counters struct {
	Dropped      [wire.NumDrops]uint64 // received frames and messages, by reason
	Messages     uint64                // received and decoded
	LocalMessage uint64                // sent from role to role on this loop
	Frames       uint64                // sent
	Sent         uint64                // messages in them
	Forwarded    uint64                // received frames sent on to another process of this host
	Ignored      uint64                // received frames for several nodes, none of them here
	InboxFull    uint64                // messages dropped: the role's inbox was full
	NoFrame      uint64                // messages dropped: the port had no free frame
	TxDropped    uint64                // frames dropped: the port's ring stayed full
	NoRoute      uint64                // messages dropped: no such node
	TooLong      uint64                // messages, and frames to forward, that fit no frame
	NoticesLost  uint64                // notices dropped: the process did not read them in time

	// Long frames are cut into packets, and ports count those.
	Cut           uint64 // long frames sent; Frames includes them
	CutPackets    uint64 // their packets
	Joined        uint64 // long frames received
	JoinedPackets uint64 // packets received for them, and for long frames that stayed incomplete
}

// Lost returns how many frames and messages were dropped between ports and roles.
func (c *Counters) Lost() (n uint64) {
	for _, dropped := range c.Dropped {
		n += dropped
	}
	return n + c.InboxFull + c.NoFrame + c.TxDropped + c.NoRoute + c.TooLong
}

// SenderStatus counts the frames from another process since that started.
type SenderStatus struct {
	Node    paxos.NodeID `json:"node"` // lowest id of the process
	Frames  uint64       `json:"frames"`
	Lost    uint64       `json:"lost"`              // damaged ones included
	Differs bool         `json:"differs,omitempty"` // its frames are dropped: another cluster file
	Narrow  bool         `json:"narrow,omitempty"`  // full packets do not reach it
}

// SealStatus is the authentication status of a node on another host.
type SealStatus struct {
	Node    paxos.NodeID `json:"node"`
	Address string       `json:"address"`
	seal.Heard
}

// Usage is a process's resource usage since its start. The difference of two readings, divided by
// the values between them, is the cost per value.
//
// A reading stops the loop for some ten microseconds, wakes other threads and allocates. So the
// loop's own thread is counted apart. The runtime counts objects in blocks: a reading may lack some
// hundreds.
type Usage struct {
	PID    int    `json:"pid"`
	Values uint64 `json:"values"` // of clients of this process, delivered

	// Of the whole process, with all its loops.
	CPUNs          int64  `json:"cpu_ns"`      // user and system time
	Voluntary      int64  `json:"voluntary"`   // context switches where a thread waited
	Involuntary    int64  `json:"involuntary"` // context switches where another took its core
	Allocations    uint64 `json:"allocations"` // heap objects
	AllocatedBytes uint64 `json:"allocated_bytes"`
	GCCycles       uint64 `json:"gc_cycles"`

	// Of the loop and its ports.
	LoopVoluntary   uint64 `json:"loop_voluntary"` // of the loop's thread
	LoopInvoluntary uint64 `json:"loop_involuntary"`
	Syscalls        uint64 `json:"syscalls"` // of the ports, on the hot path
	Frames          uint64 `json:"frames"`   // sent
	FrameBytes      uint64 `json:"frame_bytes"`
	LogBytes        uint64 `json:"log_bytes"` // written by the logs of acceptors
	Retries         uint64 `json:"retries"`   // of clients
	Drops           uint64 `json:"drops"`     // by ports, and between frames and roles
}

// Quietness says how often a loop has left user space, over the last 20 to 30 seconds or since the
// start of its process.
type Quietness struct {
	SwitchesPerS float64 `json:"switches_per_s"` // context switches of its thread
	SyscallsPerS float64 `json:"syscalls_per_s"` // of its ports; over AF_XDP these are kicks

	// Why is one line if the loop is pinned and spins, but does not have its core to itself.
	Why string `json:"why,omitempty"`
}
