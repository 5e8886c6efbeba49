package main

import (
	"github.com/spf13/pflag"

	"wirepaxos/paxos/cluster"
)

// queueFlags say how AF_XDP queues are opened, in place of the cluster file.
type queueFlags struct {
	mode, hugepages, busyPoll string
	chunk                     int
}

// queueFlagNames are the names of these flags.
var queueFlagNames = []string{"mode", "chunk", "hugepages", "busy-poll"}

func (q *queueFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&q.mode, "mode", "", "AF_XDP mode: auto, copy, or zerocopy (or fail)")
	flags.IntVar(&q.chunk, "chunk", 0, "AF_XDP: bytes of a UMEM chunk: 2048, or 4096 for an "+
		"MTU of more than 1500; the same on all nodes")
	flags.StringVar(&q.hugepages, "hugepages", "", "AF_XDP: whether the UMEM lies in reserved hugepages: "+
		"auto (if there are enough), on (or fail), off")
	flags.StringVar(&q.busyPoll, "busy-poll", "", "off, or prefer: the loop runs the NIC's "+
		"driver; needs --core and deferred interrupts: see \"wirepaxos nic tune\"")
}

// apply changes the file as the given flags say.
func (q *queueFlags) apply(f *cluster.File, given func(name string, set func())) {
	given("mode", func() { f.Mode = cluster.Mode(q.mode) })
	given("chunk", func() { f.Chunk = q.chunk })
	given("hugepages", func() { f.Hugepages = cluster.Hugepages(q.hugepages) })
	given("busy-poll", func() { f.BusyPoll = cluster.BusyPoll(q.busyPoll) })
}
