// Command meter runs in vmlab's counting guest, where a nanosecond is an instruction. It starts
// three replicas and a client, each on a NIC of its own, and writes their instructions for a value.
//
// The total is the time of an undisturbed window, divided by the values that the leader delivered
// in it. It is valid only if the CPU was never idle. Two later windows are sampled, and give the
// shares of the leader and of the kernel (shares.go).
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/tools/vmlab/script"
)

// The lengths of a run's parts. A millisecond is a million instructions.
const (
	// In the warm-up, congestion windows open and buffers are touched for the first time.
	warmUp        = 200 * time.Millisecond
	sampledWindow = 60 * time.Millisecond
	tracedWindow  = 30 * time.Millisecond

	startBound = 60 * time.Second // most of a start is idle, which costs the host little
	startPause = 600 * time.Millisecond
)

// countedWindows returns how many windows are counted, and their length. The lowest count is kept.
//
// With small values the loops wait for each other, and poll in vain more or less often, depending
// on the order of their turns. That order lasts until the meter's questions disturb it. Large
// values keep all loops busy, but are delivered in bursts, which need a long window.
func countedWindows(p script.Point) (n int, length time.Duration) {
	if p.Size <= 64 {
		return 6, 80 * time.Millisecond
	}
	return 1, 200*time.Millisecond + time.Duration(p.Size)*20*time.Microsecond
}

// maxStarts bounds the starts of a cluster that end with errFar.
const maxStarts = 10

// maxIdle is the share of the counted window in which the CPU may be idle.
const maxIdle = 0.01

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
	for try := 1; ; try++ {
		err := measure(p, hosts)
		if !errors.Is(err, errFar) || try == maxStarts {
			return err
		}
		fmt.Printf("%v: the cluster starts again\n", err)
	}
}

// measure starts a cluster, writes its count, and ends it.
func measure(p script.Point, hosts hosts) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer hosts.wait()
	defer cancel()
	var s system = &wirepaxos{point: p, hosts: hosts}
	if p.Setup == script.Etcd {
		s = &etcd{point: p, hosts: hosts}
	}
	leader, err := s.start(ctx)
	if err != nil {
		return err
	}
	if _, err := s.losses(); err != nil { // a wrong set-up fails at once
		return err
	}
	if err := takeTurns(); err != nil { // no sooner: a start would hold up the first round trips
		return err
	}
	time.Sleep(warmUp)
	windows, length := countedWindows(p)
	total, packets, err := lowestCount(windows, func() (float64, float64, error) {
		return count(s, hosts, length)
	})
	if err != nil {
		return err
	}
	result, err := divide(total, hosts, leader, p.Profile)
	if err != nil {
		return err
	}
	result.Packets = packets
	text, err := json.Marshal(result)
	if err != nil {
		return err
	}
	return os.WriteFile(script.CountFile, text, 0o644)
}

// maxIdleWindows is how many windows of a point may be counted again because the CPU was idle.
const maxIdleWindows = 3

var errIdle = errors.New("the CPU was idle")

// lowestCount counts some valid windows, and returns the one with the fewest instructions.
func lowestCount(windows int, count func() (instructions, packets float64, err error)) (lowest,
	packets float64, err error) {
	lowest = math.Inf(1)
	for idle := 0; windows > 0; {
		instructions, sent, err := count()
		if errors.Is(err, errIdle) && idle < maxIdleWindows {
			idle++
			fmt.Printf("%v: the window is counted again\n", err)
			continue
		}
		if err != nil {
			return 0, 0, err
		}
		windows--
		fmt.Printf("a window has %.0f instructions for a value\n", instructions)
		if instructions < lowest {
			lowest, packets = instructions, sent
		}
	}
	return lowest, packets, nil
}

// takeTurns gives SCHED_FIFO to this process and to those of the hosts. A loop then keeps the
// CPU until it has nothing to do, as on a core of its own. Under the default scheduler the lengths
// of the batches drift, and the count with them. The kernel's threads that system calls wait for
// get it too, or they would starve.
func takeTurns() error {
	attr := &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}
	concerned := regexp.MustCompile(`^(meter|wirepaxos|rcu_|kworker/|ksoftirqd/)`)
	threads, err := filepath.Glob("/proc/[0-9]*/task/*")
	for _, thread := range threads {
		name, _ := os.ReadFile(thread + "/comm") // it may have ended
		id, _ := strconv.Atoi(filepath.Base(thread))
		if !concerned.Match(name) {
			continue
		}
		if err := unix.SchedSetAttr(id, attr, 0); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("SCHED_FIFO for %s: %w", thread, err)
		}
	}
	return err
}

// coalescing returns the microseconds for which the NICs delay an interrupt. A lone value would
// spend them in idle polls.
func coalescing(p script.Point) uint32 {
	if p.InFlight == 1 {
		return 0
	}
	return 20
}

// reading is the state of the guest at one end of the counted window.
type reading struct {
	values  uint64
	at      time.Duration // of values
	now     time.Time
	busy    time.Duration
	packets uint64
}

func read(s system, hosts hosts) (r reading, err error) {
	r.values, r.at, err = s.progress()
	if err != nil {
		return r, err
	}
	r.now = time.Now()
	r.busy, err = busyTime()
	if err != nil {
		return r, err
	}
	r.packets, err = hosts.sentPackets()
	return r, err
}

// count returns the instructions and the packets for a value.
func count(s system, hosts hosts, window time.Duration) (instructions, packets float64, err error) {
	lostBefore, err := s.losses()
	if err != nil {
		return 0, 0, err
	}
	begin, err := read(s, hosts)
	if err != nil {
		return 0, 0, err
	}
	time.Sleep(window)
	end, err := read(s, hosts)
	if err != nil {
		return 0, 0, err
	}
	lost, err := s.losses()
	if err != nil {
		return 0, 0, err
	}
	return perValue(begin, end, lost-lostBefore)
}

// perValue divides a window by its values, unless its time is no count of their instructions.
func perValue(begin, end reading, lost uint64) (instructions, packets float64, err error) {
	window := float64(end.now.Sub(begin.now))
	idle := 1 - float64(end.busy-begin.busy)/window
	switch {
	case end.values == begin.values:
		return 0, 0, errors.New("no value was delivered")
	case lost > 0:
		return 0, 0, fmt.Errorf("%d frames were lost or sent again", lost)
	case idle > maxIdle:
		return 0, 0, fmt.Errorf("%w for %.1f %% of the time", errIdle, 100*idle)
	}
	instructions = float64(end.at-begin.at) / float64(end.values-begin.values)
	return instructions, float64(end.packets-begin.packets) / window * instructions, nil
}

// busyTime returns how long the CPU has run tasks other than the idle one
// (Documentation/scheduler/sched-stats.rst).
func busyTime() (time.Duration, error) {
	const runningField = 7
	text, err := os.ReadFile("/proc/schedstat")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) > runningField && fields[0] == "cpu0" {
			ns, err := strconv.ParseInt(fields[runningField], 10, 64)
			return time.Duration(ns), err
		}
	}
	return 0, errors.New("/proc/schedstat has no line for cpu0")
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
