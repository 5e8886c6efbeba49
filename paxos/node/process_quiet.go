package node

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/control"
)

// quietness returns the loop's rates since the oldest sample, or since its start.
func (h *faultHistory) quietness(s *control.Status) control.Quietness {
	h.mu.Lock()
	defer h.mu.Unlock()
	old := h.samples[0]
	if old == nil || old.UptimeS >= s.UptimeS {
		old = &control.Status{}
	}
	seconds := max(s.UptimeS-old.UptimeS, 1e-3) // JSON has no NaN
	sleeps := float64(s.Loop.VoluntarySwitches - old.Loop.VoluntarySwitches)
	preemptions := float64(s.Loop.InvoluntarySwitches - old.Loop.InvoluntarySwitches)
	q := control.Quietness{SwitchesPerS: (sleeps + preemptions) / seconds,
		SyscallsPerS: float64(s.Usage.Syscalls-old.Usage.Syscalls) / seconds}
	// The kernel has a little work on every core, and a start or a collection takes a few switches.
	tolerated := 20 + 2*seconds
	why := s.Loop.NotQuiet
	switch {
	case s.Core == dataplane.NoCore || s.Idle != dataplane.IdleSpin.String():
		return q
	case why != "":
	case preemptions > max(tolerated, sleeps):
		why = fmt.Sprintf("other threads take the core %.0f times a second: isolate it, as "+
			"`wirepaxos doctor --core %d` advises", preemptions/seconds, s.Core)
	case sleeps > tolerated:
		why = fmt.Sprintf("it waits %.0f times a second for Go's scheduler, a garbage collection "+
			"or a page fault", sleeps/seconds)
	default:
		return q
	}
	q.Why = fmt.Sprintf("the loop on core %d is not quiet: %s", s.Core, why)
	return q
}
