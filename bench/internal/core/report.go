package core

import (
	"fmt"
	"io"
	"slices"

	"wirepaxos/bench"
)

// The aim: with a key, a value of aimSize bytes costs the leader at most aimRatio times the floor.
const (
	aimSize  = 1000
	aimRatio = 2
)

// model says what the figures are. Both the text and the JSON have it.
const model = "A model, not a NIC: real nodes take turns on one thread over ideal zero-copy ports."

// Report is the output of a run. It is printed while it grows.
type Report struct {
	Command string        `json:"command"`
	Model   string        `json:"model"`
	Machine bench.Machine `json:"machine"`
	Rounds  int           `json:"rounds"`
	Results []Result      `json:"results"`
	Aim     *Aim          `json:"aim,omitempty"` // nil: its point did not run

	output io.Writer
}

// Aim is the leader's ratio to the floor at the point that has a target.
type Aim struct {
	Size     int     `json:"value_size"`
	Measured float64 `json:"measured"`
	Bound    float64 `json:"bound"`
	Met      bool    `json:"met"`
}

// Begin prints the head of a report whose points have the MTU and the load of p.
func Begin(output io.Writer, command string, p Point, rounds int) *Report {
	r := &Report{Command: command, Model: model, Machine: bench.ReadMachine(), Rounds: rounds,
		output: output}
	storage := "in memory"
	if p.Log {
		storage = "with a log"
	}
	fmt.Fprintf(output, `%s
Only their own cycles are timed: no driver, system call or disk.
%s; %s, MTU %d, %d outstanding, lower quartile of %d rounds.

                            ns   packets a value       Gbit/s     floor, ns   leader
  bytes  key  node     a value       in      out     in    out      a value  / floor
`, model, r.Machine.CPU, storage, p.MTU, p.Outstanding, rounds)
	return r
}

// Add prints a result.
func (r *Report) Add(result Result) {
	r.Results = append(r.Results, result)
	if result.Key && !result.Log && result.Size == aimSize {
		r.Aim = &Aim{Size: aimSize, Measured: result.Ratio, Bound: aimRatio,
			Met: result.Ratio <= aimRatio}
	}
	key := "no"
	if result.Key {
		key = "yes"
	}
	fmt.Fprintf(r.output, "%7d  %-3s  %s %12.0f %8.2f\n", result.Size, key,
		result.Leader.text("leader"), result.FloorNs, result.Ratio)
	fmt.Fprintf(r.output, "%14s%s\n", "", result.Follower.text("follower"))
	fmt.Fprintf(r.output, "%14s%s\n", "", result.Client.text("client"))
	if p := result.Path; p != nil {
		fmt.Fprintf(r.output, "%14spath     %7.0f = client %.0f + leader %.0f + follower %.0f; "+
			"%.2f packets\n", "", p.Ns, p.Client.Ns, p.Leader.Ns, p.Follower.Ns, p.Packets)
		fmt.Fprintf(r.output, "%14san empty cycle:    client %.0f, leader %.0f, follower %.0f\n",
			"", p.Client.EmptyNs, p.Leader.EmptyNs, p.Follower.EmptyNs)
	}
	if result.Dropped > 0 {
		fmt.Fprintf(r.output, "%14sfull ports dropped %d packets\n", "", result.Dropped)
	}
}

func (c *Cost) text(name string) string {
	return fmt.Sprintf("%-8s %7.0f %8.2f %8.2f %6.1f %6.1f", name, c.Ns, c.In.Packets,
		c.Out.Packets, c.In.Gbits, c.Out.Gbits)
}

// End prints the legend and the aim.
func (r *Report) End() {
	verdict := "not measured"
	switch {
	case r.Aim == nil:
	case r.Aim.Met:
		verdict = fmt.Sprintf("%.2f, met", r.Aim.Measured)
	default:
		verdict = fmt.Sprintf("%.2f, missed", r.Aim.Measured)
	}
	if slices.ContainsFunc(r.Results, func(r Result) bool { return r.Path != nil }) {
		fmt.Fprint(r.output, `
The path is a lone value's: at each hop, the ns from the start of the cycle until the port has the
packet that the value waits for. Before that, a packet waits for half of an empty cycle.`)
	}
	fmt.Fprintf(r.output, `
Gbit/s are on the wire, if that node's core is never idle. The follower is the busier of two.
The floor is one AES-128-GCM decryption and one encryption of a value's bytes, in runs of 16 KiB.
Every replica delivered every value, once and in order.

Aim: the leader at most %d times the floor at %d bytes with a key, in memory: %s
`, aimRatio, aimSize, verdict)
}
