package main

import (
	"testing"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// In the steady state of real processes nothing is allocated for a burst, and a burst costs at most
// one system call. What little is allocated is for the lines and answers of other goroutines, and
// does not grow with the bursts. The test is not parallel: its loops spin, and would crawl beside
// others that do.
func TestLongSteadyState(t *testing.T) {
	tier.Long(t)
	for _, layout := range []string{rig.LayoutPacked, rig.LayoutProcessPerRole} {
		t.Run(layout, func(t *testing.T) {
			b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Layout: layout,
				Load: fullSpeed(), Nice: dataplane.UsualNice})
			b.startAll()
			b.goesOn("the start")
			var first []*control.Status
			for _, q := range b.Processes {
				first = append(first, b.status(q.Nodes[0]))
			}
			const bursts = 20_000
			pause := 125 * time.Millisecond
			eventually(t, "many bursts", func() bool {
				pause *= 2 // each answer allocates some hundred objects: a busy machine gets few
				time.Sleep(pause)
				for i, q := range b.Processes {
					if b.status(q.Nodes[0]).Loop.BusyCycles < first[i].Loop.BusyCycles+bursts {
						return false
					}
				}
				return true
			}, b.describe)
			for i, q := range b.Processes {
				now, then := b.status(q.Nodes[0]), first[i]
				busy := now.Loop.BusyCycles - then.Loop.BusyCycles
				// An answer to eventually costs some hundred objects; one object a burst would be
				// many more than all of them.
				if allocs := now.HeapAllocs - then.HeapAllocs; allocs > busy/2 {
					t.Errorf("%s allocated %d objects in %d bursts", b.Processes[i].Name,
						allocs, busy)
				}
				calls := uint64(0)
				for k := range now.Ports {
					calls += now.Ports[k].Syscalls() - then.Ports[k].Syscalls()
				}
				if calls == 0 || calls > busy+(now.Loop.Cycles-then.Loop.Cycles)/1000 {
					t.Errorf("%s made %d system calls in %d bursts",
						b.Processes[i].Name, calls, busy)
				}
				t.Logf("%s: %d bursts, %d system calls, %d objects allocated by all goroutines",
					b.Processes[i].Name, busy, calls,
					now.HeapAllocs-then.HeapAllocs)
			}
			b.agree()
		})
	}
}
