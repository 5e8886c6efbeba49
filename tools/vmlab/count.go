package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"

	"wirepaxos/tools/vmlab/internal/script"
)

// With -count, QEMU's clock advances by a nanosecond for each instruction of the guest, and its
// NICs move packets in no guest time. So the meter's times are counts, whatever else the host does.

// countingLab is igbLab with one counted CPU. QEMU's igb tests unicast addresses against its
// multicast filter too, so all NICs on the hub would take frames for an address that ends in 01.
var countingLab = &lab{name: igbLab.name, flavour: igbLab.flavour, newQEMU: true, counts: true,
	modules: igbLab.modules,
	nics: []machineNIC{
		{"igb-1", "02:00:00:00:00:71", plugHubs + 1, ""},
		{"igb-2", "02:00:00:00:00:72", plugHubs + 1, ""},
		{"igb-3", "02:00:00:00:00:73", plugHubs + 1, ""},
		{"igb-4", "02:00:00:00:00:74", plugHubs + 1, ""},
	}}

// countingShape has that CPU. Each byte of `rep movsb` would count as an
// instruction, so the CPU does not claim that it is fast (erms, fsrm). Idle time is skipped.
//
// Random numbers and the date are fixed, so that runs repeat. For that QEMU also records the run,
// although nobody replays it: its main loop and the CPU's thread then exclude each other.
var countingShape = shape{kernel: "nokaslr", qemu: "-smp 1 -m 2048 -accel tcg " +
	"-cpu " + emulatedCPU + " -icount shift=0,sleep=off,rr=record,rrfile=/dev/null " +
	"-seed 1 -rtc clock=vm,base=2026-01-01"}

// countedSetups are the columns of the table. Busy polling is not among them: it needs a loop that
// never sleeps, and the same system call runs the driver whether or not a packet waits.
var countedSetups = []string{script.ZeroCopy, script.Copy, script.UDP, script.Etcd}

// countedLoads are the rows of the table, as points without a set-up.
func countedLoads() (loads []script.Point) {
	for _, key := range []bool{true, false} {
		loads = append(loads, script.Point{Key: key, Size: 64, InFlight: 1})
		for _, size := range []int{64, 1000, 4096} {
			loads = append(loads, script.Point{Key: key, Size: size, InFlight: 64})
		}
	}
	return loads
}

// pointsOf returns the points of a set-up. Streams are counted in lockstep, with zero-copy.
func (o *options) pointsOf(setup string) []script.Point {
	points := countedLoads()
	for _, p := range countedLoads() {
		if p.Key && setup == script.ZeroCopy && !o.processes {
			p.Stream = true
			points = append(points, p)
		}
	}
	return points
}

// countSteps returns a step for each point. Only wirepaxos can run in lockstep.
func (o *options) countSteps() (steps []script.Step) {
	for _, setup := range countedSetups {
		if setup == script.Etcd && !o.processes {
			continue
		}
		for _, p := range o.pointsOf(setup) {
			p.Setup, p.Profile = setup, o.profile
			p.Lockstep = !o.processes
			argument, _ := json.Marshal(p) // strings and numbers always marshal
			step := script.Step{Name: p.Name(), Title: "instructions for a value",
				Commands: [][]string{{"/bin/meter", string(argument)}}, TimeoutS: stepTimeS,
				Show: script.CountFile, Programs: map[string]string{"meter": "./tools/vmlab/meter"}}
			if setup == script.Etcd {
				step.Programs["wirepaxos-peers"] = "./bench/peers"
			}
			steps = append(steps, step)
		}
	}
	return steps
}

// count counts the instructions of steps, and prints them. It compares those in lockstep with the
// recorded ones.
func (o *options) count(ctx context.Context, steps []script.Step, out io.Writer) error {
	r := o.newReport(steps, out)
	failure := o.checkIn(ctx, countingLab, r)
	r.counts.writeProfiles(out)
	if o.processes && len(r.counts) > 0 {
		r.counts.writeTables(out)
	}
	if o.processes || failure != nil {
		return failure
	}
	recorded, err := readRecord(".")
	if err != nil {
		return err
	}
	now := newRecord(runtime.Version()+" and Linux "+r.kernel, r.counts)
	if o.update {
		return os.WriteFile(recordFile, []byte(recorded.with(now).String()), 0o644)
	}
	if recorded.tools != now.tools {
		fmt.Fprintf(out, "%s was counted with %s, and this is %s: its commit is counted again\n",
			recordFile, recorded.tools, now.tools)
		recorded, err = o.recount(ctx, out)
		if err != nil {
			return err
		}
	}
	return recorded.compare(now, out)
}
