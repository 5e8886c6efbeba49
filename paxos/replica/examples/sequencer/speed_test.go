package main

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"wirepaxos/paxos/replica"
)

const (
	commandSize = 64
	warmup      = 300 * time.Millisecond
	length      = time.Second
)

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
