// Command meter runs in vmlab's counting guest, where a nanosecond is an instruction. It starts
// three replicas and a client, each on a NIC of its own, and writes their instructions for a value.
//
// In lockstep the nodes share one thread and a virtual clock, so that the batches are fixed and the
// count repeats (lockstep.go).
//
// Otherwise they are processes, like those of etcd/raft with which they are compared.
// The processes take turns on one CPU (turns.go). The total is the time of a window, divided by the
// values that the leader delivered in it (window.go). It is valid only if the CPU was never idle.
// Two later windows are sampled, and give the shares of the leader and of the kernel (shares.go).
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"wirepaxos/tools/vmlab/internal/script"
)

const (
	// In the warm-up, congestion windows open and buffers are touched for the first time. A
	// millisecond is a million instructions.
	warmUp = 200 * time.Millisecond

	startBound = 60 * time.Second // most of a start is idle, which costs the host little
	startPause = 600 * time.Millisecond
)

// maxStarts bounds the starts of a cluster that end with errFar.
const maxStarts = 10

// system is a replicated log that runs on the hosts. Its processes end with the context.
type system interface {
	// start returns the leader once the client's load runs.
	start(ctx context.Context) (leader *host, err error)
	// progress returns the leader's delivered values, and their time on a clock of its own.
	progress() (values uint64, at time.Duration, err error)
	// losses returns what was lost or sent again so far. It fails if the set-up is not the one that
	// was asked for, or the leader has changed.
	losses() (uint64, error)
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "meter:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	var p script.Point
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &p) != nil || os.Getppid() != 1 {
		return errors.New("it runs only in a virtual machine: use `make instructions`")
	}
	hosts, err := openHosts(coalescing(p))
	if err != nil {
		return err
	}
	count := countProcesses
	if p.Lockstep {
		count = countInLockstep
	}
	result, err := count(p, hosts)
	if err != nil {
		return err
	}
	text, err := json.Marshal(result)
	if err != nil {
		return err
	}
	return os.WriteFile(script.CountFile, text, 0o644)
}

// countProcesses repeats measure until the links have not taken their paths for far ones.
func countProcesses(p script.Point, hosts hosts) (script.Count, error) {
	for try := 1; ; try++ {
		result, err := measure(p, hosts)
		if !errors.Is(err, errFar) || try == maxStarts {
			return result, err
		}
		fmt.Printf("%v: the cluster starts again\n", err)
	}
}

// measure starts a cluster of processes, counts its instructions, and ends it.
func measure(p script.Point, hosts hosts) (result script.Count, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer hosts.wait()
	defer cancel()
	var s system = &wirepaxos{point: p, hosts: hosts}
	if p.Setup == script.Etcd {
		s = &etcd{point: p, hosts: hosts}
	}
	leader, err := s.start(ctx)
	if err != nil {
		return result, err
	}
	turns, err := takeTurns(hosts, leader) // no sooner: a start would hold up the first round trips
	if err != nil {
		return result, err
	}
	time.Sleep(warmUp)
	m := &meter{system: s, hosts: hosts, leader: leader, turns: turns, window: windowOf(p)}
	usual, err := usualCost(m.count)
	if err != nil {
		return result, err
	}
	result, err = m.divide(usual.instructions, p.Profile)
	result.Packets = usual.packets
	return result, err
}

// coalescing returns the microseconds for which the NICs delay an interrupt. A lone value would
// spend them in idle polls, and in lockstep a packet must have arrived when its sender's turn ends.
func coalescing(p script.Point) uint32 {
	if p.InFlight == 1 || p.Lockstep {
		return 0
	}
	return 20
}

// await calls try until it succeeds, and otherwise returns its last error.
func await(try func() error) error {
	for began := time.Now(); ; time.Sleep(startPause) {
		err := try()
		if err == nil || time.Since(began) > startBound {
			return err
		}
	}
}
