package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/tools/vmlab/internal/script"
)

const (
	countedWindows = 5
	// maxDisturbed is how many windows of a count may be repeated.
	maxDisturbed = 3
	// maxIdle is the share of a window in which the CPU may be idle.
	maxIdle = 0.01
)

var errDisturbed = errors.New("the window is no count")

// windowOf returns the length of a point's windows. Values are delivered in bursts, and a window
// must hold many of those.
func windowOf(p script.Point) time.Duration {
	return 40*time.Millisecond + time.Duration(p.Size)*15*time.Microsecond
}

// meter counts the instructions of a system under load.
type meter struct {
	system system
	hosts  hosts
	leader *host
	turns  turns
	window time.Duration
}

// cost is what all hosts spend on a value.
type cost struct{ instructions, packets float64 }

// usualCost counts countedWindows valid windows, and returns the second lowest. That leaves out
// occasional work, such as a garbage collection, and a window that a burst has favoured.
func usualCost(count func() (cost, error)) (cost, error) {
	var costs []cost
	for range countedWindows {
		c, err := undisturbed(count)
		if err != nil {
			return c, err
		}
		fmt.Printf("a window has %.0f instructions for a value\n", c.instructions)
		costs = append(costs, c)
	}
	slices.SortFunc(costs, func(a, b cost) int {
		return cmp.Compare(a.instructions, b.instructions)
	})
	return costs[1], nil
}

// undisturbed repeats a window that ends with errDisturbed, up to maxDisturbed times.
func undisturbed[T any](window func() (T, error)) (T, error) {
	for repeated := 0; ; repeated++ {
		result, err := window()
		if !errors.Is(err, errDisturbed) || repeated == maxDisturbed {
			return result, err
		}
		fmt.Printf("%v: it is repeated\n", err)
	}
}

// count counts one window.
func (m *meter) count() (cost, error) {
	lostBefore, err := m.system.losses()
	if err != nil {
		return cost{}, err
	}
	begin, err := m.read()
	if err != nil {
		return cost{}, err
	}
	if err := m.turns.run(m.window); err != nil {
		return cost{}, err
	}
	end, err := m.read()
	if err != nil {
		return cost{}, err
	}
	lost, err := m.system.losses()
	if err != nil {
		return cost{}, err
	}
	return perValue(begin, end, lost-lostBefore)
}

// reading is the state of the guest at one end of a window.
type reading struct {
	values  uint64
	at      time.Duration // of values
	now     time.Time
	busy    time.Duration
	packets uint64
}

func (m *meter) read() (r reading, err error) {
	r.values, r.at, err = m.system.progress()
	if err != nil {
		return r, err
	}
	r.now = time.Now()
	r.busy, err = busyTime()
	if err != nil {
		return r, err
	}
	r.packets, err = m.hosts.sentPackets()
	return r, err
}

// perValue divides a window by its values, unless its time is no count of their instructions.
func perValue(begin, end reading, lost uint64) (cost, error) {
	window := float64(end.now.Sub(begin.now))
	idle := 1 - float64(end.busy-begin.busy)/window
	switch {
	case end.values == begin.values:
		return cost{}, fmt.Errorf("%w: no value was delivered", errDisturbed)
	case lost > 0:
		return cost{}, fmt.Errorf("%w: %d frames were lost or sent again", errDisturbed, lost)
	case idle > maxIdle:
		return cost{}, fmt.Errorf("%w: the CPU was idle for %.1f %% of it", errDisturbed, 100*idle)
	}
	instructions := float64(end.at-begin.at) / float64(end.values-begin.values)
	packets := float64(end.packets-begin.packets) / window * instructions
	return cost{instructions, packets}, nil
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
