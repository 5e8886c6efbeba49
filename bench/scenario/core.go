package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/bench/internal/core"
	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
)

// CoreOptions are the flags of `wirepaxos bench core`. None has a default.
type CoreOptions struct {
	Sizes       []int  // of a value, in bytes
	Key         string // "yes", "no" or "both"
	Log         bool   // the replicas have a log
	Outstanding int
	MTU         int
	Rounds      int // timed rounds of each point

	JSON       string // file for the result; "": none
	CPUProfile string // file for a CPU profile; "": none
	Command    string // the command line, for the JSON
	Output     io.Writer
}

const (
	coreMaxRounds = 100_000
	// coreWarmup is the number of rounds before the timed ones, unless those are fewer.
	coreWarmup = 10
)

// Core measures what one dedicated core carries, in a model: real nodes over an ideal NIC. An error
// is a bench.Failure, or begins with the name of a flag.
func Core(ctx context.Context, o CoreOptions) (err error) {
	points, err := o.points()
	if err != nil {
		return err
	}
	if err := CheckFiles(o.JSON, ""); err != nil {
		return err
	}
	if o.CPUProfile != "" {
		stop, failed := startProfile(o.CPUProfile)
		if failed != nil {
			return fmt.Errorf("cpuprofile: %w", failed)
		}
		defer func() {
			if failed := stop(); err == nil && failed != nil {
				err = fmt.Errorf("cpuprofile: %w", failed)
			}
		}()
	}
	report := core.Begin(o.Output, o.Command, points[0], o.Rounds)
	defer pinThread()()
	var memory core.Memory
	var interrupted error
	for _, p := range points {
		result, err := core.Measure(ctx, p, &memory, min(coreWarmup, o.Rounds), o.Rounds)
		if ctx.Err() != nil {
			interrupted = bench.Failed("interrupted")
			break
		}
		if err != nil {
			return bench.Failed("values of %d bytes: %v", p.Size, err)
		}
		report.Add(result)
		runtime.GC() // keeps the collector out of the next point
	}
	if len(report.Results) == 0 {
		return interrupted
	}
	report.End()
	if o.JSON != "" {
		if err := bench.WriteJSON(o.JSON, report); err != nil {
			return fmt.Errorf("json: %w", err)
		}
	}
	return interrupted
}

// points checks the options and returns at least one point.
func (o *CoreOptions) points() (points []core.Point, err error) {
	keys := map[string][]bool{"yes": {true}, "no": {false}, "both": {false, true}}[o.Key]
	switch {
	case keys == nil:
		return nil, fmt.Errorf("key %s: want yes, no or both", o.Key)
	case o.Rounds < 1 || o.Rounds > coreMaxRounds:
		return nil, fmt.Errorf("rounds %d: want 1 to %d", o.Rounds, coreMaxRounds)
	case len(o.Sizes) == 0:
		return nil, errors.New("size: want at least one")
	}
	for _, size := range o.Sizes {
		for _, key := range keys {
			p := core.Point{Size: size, Key: key, Log: o.Log, Outstanding: o.Outstanding,
				MTU: o.MTU}
			if err := p.Check(); err != nil {
				return nil, err
			}
			points = append(points, p)
		}
	}
	return points, nil
}

// startProfile writes a CPU profile to a file until stop is called.
func startProfile(path string) (stop func() error, err error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() error {
		pprof.StopCPUProfile()
		return f.Close()
	}, nil
}

// pinThread moves the calling goroutine to the best core for a loop, until restore is called. If
// the kernel refuses, the measurement is only noisier.
func pinThread() (restore func()) {
	runtime.LockOSThread()
	var former, mask unix.CPUSet
	cores := topology.Choose(topology.Usable(dataplane.Cores()), topology.NoNode)
	if len(cores) == 0 || unix.SchedGetaffinity(0, &former) != nil {
		return runtime.UnlockOSThread
	}
	mask.Set(cores[0])
	_ = unix.SchedSetaffinity(0, &mask)
	return func() {
		_ = unix.SchedSetaffinity(0, &former)
		runtime.UnlockOSThread()
	}
}
