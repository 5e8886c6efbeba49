package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// holdFlags select the machine resources that a process reserves while it runs.
type holdFlags struct {
	memory, latency, fifo bool
	nice                  int
}

func (h *holdFlags) add(flags *pflag.FlagSet) {
	flags.BoolVar(&h.memory, "lock-memory", false,
		"lock the process's memory, so that it is never swapped out")
	flags.BoolVar(&h.latency, "dma-latency", false,
		"hold /dev/cpu_dma_latency at 0: cores wake fast; for loops that sleep (--idle block)")
	addNice(flags, &h.nice)
	flags.BoolVar(&h.fifo, "fifo", false,
		"run the loop under SCHED_FIFO on its core; given up if it keeps others off the core for 3 s")
}

// addNice adds --nice to a command that runs loops.
func addNice(flags *pflag.FlagSet, nice *int) {
	flags.IntVar(nice, "nice", dataplane.UsualNice,
		"priority of the process: from -20, the highest, to 19; if refused, it runs without")
}

// setNice sets the priority of this process. If that is not permitted it continues, with a warning
// if the flag was given.
func setNice(nice int, flags *pflag.FlagSet) error {
	err := dataplane.SetNice(nice)
	if !errors.Is(err, os.ErrPermission) {
		return err
	}
	if flags.Changed("nice") {
		warn("running without --nice: %v", err)
	}
	return nil
}

func (h *holdFlags) spec() node.Hold {
	return node.Hold{Memory: h.memory, DMALatency: h.latency, FIFO: h.fifo}
}

// Values of --gc.
const (
	gcBounded = "bounded"
	gcOff     = "off" // as late as possible
)

func checkGC(word string) error {
	if word != gcBounded && word != gcOff {
		return fmt.Errorf("--gc %s: want %s or %s", word, gcBounded, gcOff)
	}
	return nil
}

// checkFIFO rejects real-time loops that would starve each other or occupy all cores.
func (o *nodeFlags) checkFIFO(files []*cluster.File, ids []uint16) error {
	if !o.hold.fifo || len(files) == 1 {
		return nil
	}
	set, err := dataplane.Cores()
	if err != nil {
		return err
	}
	left := slices.Clone(set.Allowed)
	taken := map[int]bool{}
	for _, f := range files {
		e, err := f.EndpointOf(ids[0])
		if err != nil {
			return err
		}
		if e.Core != dataplane.NoCore && taken[e.Core] {
			return fmt.Errorf("--fifo: group %d shares core %d with another group, and one would "+
				"keep the other from running: give each group a core of its own (cores), or run "+
				"without --fifo", f.Group, e.Core)
		}
		taken[e.Core] = true
		left = slices.DeleteFunc(left, func(core int) bool { return core == e.Core })
	}
	if len(left) == 0 {
		return fmt.Errorf("--fifo: the loops of %d groups need all cores of this process (%s), and "+
			"nothing else could run: leave one, or run without --fifo", len(files),
			dataplane.FormatCores(set.Allowed))
	}
	return nil
}
