package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/internal/systemtest"
	"wirepaxos/paxos/replica"
)

const (
	commandSize = 64
	warmup      = 300 * time.Millisecond
	length      = time.Second
)

// BenchmarkAgainstRawLog compares calls of the sequencer with "wirepaxos client" on the raw log.
// Both have three replica processes on loopback, storage "memory" and a key. They take turns:
//
//	go test -run - -bench RawLog -benchtime 5x ./paxos/replica/examples/sequencer
func BenchmarkAgainstRawLog(b *testing.B) {
	program := systemtest.Program(b, "cmd/wirepaxos")
	names := []string{"raw log, median µs", "Submit, median µs", "raw log, 64 in flight, 1/s",
		"Start, 64 in flight, 1/s", "Submit, 64 goroutines, 1/s"}
	rows := make([][]float64, len(names))
	for b.Loop() {
		rawMedian, rawRate := measureRaw(b, program)
		median, async, blocking := measureCalls(b)
		for i, x := range []float64{rawMedian, median, rawRate, async, blocking} {
			rows[i] = append(rows[i], x)
		}
	}
	for i, row := range rows {
		slices.Sort(row)
		raw := rows[min(i/2*2, 2)]
		b.Logf("%-28s %7.0f (%.0f to %.0f), %.2f of the raw log", names[i], row[len(row)/2], row[0],
			row[len(row)-1], row[len(row)/2]/raw[len(raw)/2])
	}
}

// BenchmarkQuery compares Query with Submit on three replica processes on loopback, with a key and
// a log on the disk of TMPDIR. They take turns on one cluster:
//
//	go test -run - -bench Query -benchtime 7x ./paxos/replica/examples/sequencer
func BenchmarkQuery(b *testing.B) {
	r := onLoopback(b)
	for i := range r.replicas {
		r.startReplica(i)
	}
	r.leader()
	ctx, request := b.Context(), make([]byte, commandSize)
	c, err := replica.Dial(ctx, replica.ClientConfig{Peers: r.peers, KeyFile: r.path("key", 0)})
	must(b, err)
	defer c.Close()
	var medians, rates [3][]float64
	for b.Loop() {
		for i, call := range []func(context.Context, []byte) ([]byte, error){c.Submit, c.Query,
			c.QueryStale} {
			chain := func(next func(error) bool) {
				for more := true; more; {
					_, err := call(ctx, request)
					more = next(err)
				}
			}
			lone := closedLoop(b, 1, chain)
			slices.Sort(lone)
			medians[i] = append(medians[i], float64(lone[len(lone)/2])/1e3)
			rates[i] = append(rates[i], float64(len(closedLoop(b, 64, chain)))/length.Seconds())
		}
	}
	report := func(unit string, rows [3][]float64) {
		for i, name := range []string{"Submit", "Query", "QueryStale"} {
			row := rows[i]
			slices.Sort(row)
			b.Logf("%-10s %-18s %7.0f (%.0f to %.0f), %.2f of Submit", name, unit, row[len(row)/2],
				row[0], row[len(row)-1], row[len(row)/2]/rows[0][len(row)/2])
		}
	}
	report("median µs", medians)
	report("64 goroutines, 1/s", rates)
}

func (r *rig) stop() {
	for _, p := range r.replicas {
		p.Kill()
	}
}

func measureRaw(b *testing.B, program string) (medianUs, perS float64) {
	r := onLoopback(b)
	defer r.stop()
	command := func(args ...string) *exec.Cmd {
		return exec.Command(program, append(args, "--peers", r.peers, "--key", r.path("key", 0),
			"--storage", "memory", "--bootstrap", "--nice", "0", "--quiet")...)
	}
	for i := range r.replicas {
		r.replicas[i] = r.start("", command("replica", "--id", fmt.Sprint(i+1), "--state-dir",
			r.path("state", i)))
	}
	load := func(outstanding int) (report bench.Report) {
		out, err := command("client", "--id", "1", "--state-dir", r.path("state", 3), "--json",
			r.path("json", 0), "--outstanding", fmt.Sprint(outstanding), "--size",
			fmt.Sprint(commandSize), "--warmup", warmup.String(), "--duration",
			length.String()).CombinedOutput()
		if err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		text, err := os.ReadFile(r.path("json", 0))
		must(b, err)
		must(b, json.Unmarshal(text, &report))
		return report
	}
	return load(1).LatencyUs.P50, load(64).ValuesPerS
}

func measureCalls(b *testing.B) (medianUs, asyncPerS, blockingPerS float64) {
	r := onLoopback(b)
	defer r.stop()
	for i := range r.replicas {
		r.startReplica(i, "-storage", "memory")
	}
	ctx, command := b.Context(), make([]byte, commandSize)
	c, err := replica.Dial(ctx, replica.ClientConfig{Peers: r.peers, KeyFile: r.path("key", 0)})
	must(b, err)
	defer c.Close()
	blocking := func(next func(error) bool) {
		for more := true; more; {
			_, err := c.Submit(ctx, command)
			more = next(err)
		}
	}
	async := func(next func(error) bool) {
		var done func([]byte, error)
		done = func(_ []byte, err error) {
			if next(err) {
				c.Start(ctx, command, done)
			}
		}
		c.Start(ctx, command, done)
	}
	lone := closedLoop(b, 1, blocking)
	slices.Sort(lone)
	return float64(lone[len(lone)/2]) / 1e3,
		float64(len(closedLoop(b, 64, async))) / length.Seconds(),
		float64(len(closedLoop(b, 64, blocking))) / length.Seconds()
}

// closedLoop runs n chains of calls, and returns the latencies after the warm-up. A chain calls
// next after each call, and ends when that reports false.
func closedLoop(b *testing.B, n int, chain func(next func(error) bool)) []time.Duration {
	latencies, start := make([][]time.Duration, n), time.Now()
	var running sync.WaitGroup
	running.Add(n)
	for i := range n {
		var last time.Duration
		go chain(func(err error) bool {
			now := time.Since(start)
			if err != nil {
				b.Error(err)
			}
			if err != nil || now > warmup+length {
				running.Done()
				return false
			}
			if now > warmup {
				latencies[i] = append(latencies[i], now-last)
			}
			last = now
			return true
		})
	}
	running.Wait()
	return slices.Concat(latencies...)
}
