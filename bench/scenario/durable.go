package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"time"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

func durable() *Scenario {
	return &Scenario{
		Name: "durable", Title: "what it costs that acceptors keep their votes on disk",
		x:     "outstanding",
		Short: "What it costs that acceptors keep their votes on disk",
		Long: `One client has 1, 64 and 256 values of 64 bytes in flight in the packed layout, in turn with storage
memory and storage wal. Before each run with storage wal, durable writes of 4 KiB go to as many files at
once as there are acceptors, with nothing else running: in the same directory, and through the code of
the log. A second table holds what was measured against the aims.

--state-dir names the disk. A directory in memory is refused.`,
		Example: "  wirepaxos bench durable --state-dir /var/lib/wirepaxos\n" +
			"  wirepaxos bench durable --quick --points o64",
		bars: func(o *Options) error { return checkDisk(o.disk()) },
		points: func(o *Options) (points []*point) {
			for _, outstanding := range []int{1, 64, 256} {
				for _, t := range o.over("afxdp") {
					c := o.defaults(t)
					c.Load.Outstanding = outstanding
					name := fmt.Sprintf("%s-o%d-", t, outstanding)
					points = append(points, &point{name: name + "memory",
						series: titles[t] + ", storage memory", trial: c})
					c.Storage, c.disk = cluster.StorageWAL, o.disk()
					c.probeDisk = true
					points = append(points, &point{name: name + "wal",
						series: titles[t] + ", storage wal", trial: c})
				}
			}
			return points
		},
		notes: durableNotes,
	}
}

// durableNotes reports the disk's measured write latency and explains the targets.
func durableNotes(s *bench.Scenario) []string {
	var writes []float64
	for i := range s.Points {
		for k := range s.Points[i].Runs {
			if us := s.Points[i].Runs[k].DiskWriteUs; us > 0 {
				writes = append(writes, us)
			}
		}
	}
	if writes == nil {
		return nil
	}
	return []string{fmt.Sprintf("A write takes %v µs: the median of durable writes of 4 KiB, to a file "+
		"for each acceptor at the same time, just before a run and with nothing else running.",
		bench.SpreadOf(writes)), bench.DurableAims}
}

// disk returns the directory below which logs are kept.
func (o *Options) disk() string { return cmp.Or(o.StateDir, os.TempDir()) }

// checkDisk refuses a directory where a log would not be durable.
func checkDisk(dir string) error {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return fmt.Errorf("state-dir %s: there is no such directory", dir)
	}
	if sys.Volatile(dir) {
		return fmt.Errorf("state-dir %s is in memory, where nothing is durable: name a directory "+
			"on a disk", dir)
	}
	return nil
}

// Sizes for the disk probe. A record of probeValue bytes makes a group commit of one block.
const (
	probeValue   = 64
	probeSegment = 4 << 20
)

// durableWrites returns the median latency of a durable 4 KiB write. For the duration d it writes n
// WALs in dir back to back, as acceptors do.
func durableWrites(ctx context.Context, dir string, n int, d time.Duration) (time.Duration, error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0)) // the writers raise it
	logs, files := make([]*wal.Log, n), make([]*wal.Files, n)
	for i := range logs {
		var err error
		files[i], err = wal.OpenDir(dir, fmt.Sprintf("probe%d", i+1), probeSegment)
		if err != nil {
			return 0, err
		}
		defer files[i].Close()
		logs[i], err = wal.New(files[i], wal.Config{Largest: probeValue, Memory: wal.BlockSize,
			Segment: probeSegment, Draw: rand.Uint64}, paxos.LogState{})
		if err != nil {
			return 0, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	writers := make([]*wal.Writer, n)
	for i, l := range logs {
		feed := feeder(ctx, l)
		feed()
		writers[i] = wal.Start(l, files[i], false, feed)
	}
	<-ctx.Done()
	medians := make([]float64, n)
	for i, l := range logs {
		writers[i].Stop()
		s := l.Stats(dataplane.Now())
		if s.Failed != "" {
			return 0, errors.New(s.Failed)
		}
		medians[i] = float64(s.MedianNs)
	}
	return time.Duration(bench.SpreadOf(medians).Median), nil
}

// feeder returns a function that gives a log its next record when the last one is on disk, until
// ctx ends.
func feeder(ctx context.Context, l *wal.Log) func() {
	r := paxos.Record{Kind: paxos.RecordAccept, Ballot: 1, Incarnation: 1,
		Data: make([]byte, probeValue)}
	return func() {
		if ctx.Err() == nil && l.Written() == l.Appended() {
			r.Instance++
			l.Append([]paxos.Record{r}, r.Instance) // earlier records may be trimmed
		}
	}
}
