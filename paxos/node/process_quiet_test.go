package node

import (
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/control"
)

func TestQuietness(t *testing.T) {
	var h faultHistory
	h.samples[0] = &control.Status{UptimeS: 100, Usage: control.Usage{Syscalls: 500},
		Loop: dataplane.LoopStats{InvoluntarySwitches: 9000}}
	for _, c := range []struct {
		idle, known         string
		sleeps, preemptions uint64
		want                string
	}{
		{"spin", "", 10, 30, ""},
		{"spin", "", 100, 900, "core 2 is not quiet: other threads take the core 45 times"},
		{"spin", "", 1000, 0, "waits 50 times"},
		{"spin", "no other core", 0, 0, "not quiet: no other core"},
		{"block", "", 1000, 1000, ""},
	} {
		q := h.quietness(&control.Status{UptimeS: 120, Core: 2, Idle: c.idle,
			Usage: control.Usage{Syscalls: 700}, Loop: dataplane.LoopStats{NotQuiet: c.known,
				VoluntarySwitches: c.sleeps, InvoluntarySwitches: 9000 + c.preemptions}})
		if !strings.Contains(q.Why, c.want) || (q.Why == "") != (c.want == "") ||
			q.SyscallsPerS != 10 || q.SwitchesPerS != float64(c.sleeps+c.preemptions)/20 {
			t.Errorf("%+v: %+v", c, q)
		}
	}
}
