//go:build system || long

package rig

import (
	"testing"

	"wirepaxos/bench"
	"wirepaxos/paxos/control"
)

func TestCostsBetween(t *testing.T) {
	a := &control.Usage{PID: 1, Values: 100, CPUNs: 5e9, Voluntary: 10, Involuntary: 20,
		Allocations: 1000, AllocatedBytes: 1 << 20, GCCycles: 3}
	b := &control.Usage{PID: 1, LoopVoluntary: 1, LoopInvoluntary: 2, Syscalls: 3, Frames: 4,
		FrameBytes: 5, Drops: 7, CPUNs: 5e9}
	after := func(u control.Usage) *control.Usage {
		u.Values += 50
		u.CPUNs += 2e9
		u.Voluntary, u.Involuntary = u.Voluntary+1, u.Involuntary+2
		u.Allocations, u.AllocatedBytes, u.GCCycles = u.Allocations+30,
			u.AllocatedBytes+400, u.GCCycles+1
		u.LoopVoluntary, u.LoopInvoluntary = u.LoopVoluntary+5, u.LoopInvoluntary+6
		u.Syscalls, u.Frames, u.FrameBytes = u.Syscalls+7, u.Frames+8, u.FrameBytes+9
		u.Retries, u.Drops = u.Retries+10, u.Drops+11
		return &u
	}
	first := []*control.Usage{a, b}
	last := []*control.Usage{after(*a), after(*b)}
	// Both loops count, their process once.
	want := bench.Costs{
		Values: 100, CPUS: 2, Voluntary: 1, Involuntary: 2, Allocations: 30, AllocatedBytes: 400,
		GCCycles: 1, LoopVoluntary: 10, LoopInvoluntary: 12,
		Syscalls: 14, Frames: 16, FrameBytes: 18, Retries: 20, Drops: 22,
	}
	if c := costsBetween(first, last); c == nil || *c != want {
		t.Errorf("costs %+v, want %+v", c, want)
	}
	last[1].PID = 2
	if c := costsBetween(first, last); c != nil {
		t.Errorf("of a process that began anew: %+v", c)
	}
	if c := costsBetween(first, first[:1]); c != nil {
		t.Errorf("of other processes: %+v", c)
	}
	if c := costsBetween(first, first); c != nil {
		t.Errorf("of no values: %+v", c)
	}
}
