package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Run returns the report as one run of a point, with the problems that the check found.
func (r *Report) Run(round int) (Run, error) {
	encoded, err := encodeHistogram(r.measured)
	if err != nil {
		return Run{}, err
	}
	run := Run{
		Round: round, DurationS: r.DurationS, Values: r.Values, ValuesPerS: r.ValuesPerS,
		LatencyUs:   r.LatencyUs,
		HistogramV2: encoded, Behind: r.Behind, Wire: r.Wire, StealPercent: r.StealPercent,
		Problems: r.Problems, Costs: r.counted(),
	}
	if r.Arrivals == "" {
		corrected := r.LatencyCorrectedUs
		run.LatencyCorrectedUs = &corrected
	}
	run.Stages, run.Outage = r.Stages, r.Outage
	run.Breakdown = r.Breakdown
	run.Timelines = withoutIntervals(r.timelines())
	switch {
	case len(run.Problems) == 0 && !r.Equal:
		run.Problems = []string{"the learners did not deliver the same"}
	case r.Values == 0:
		run.Problems = append(run.Problems, "no value was delivered")
	}
	return run, nil
}

// Run returns the result of one client as a run, without costs and problems.
func (c *ClientResult) Run() (*Run, error) {
	merged, err := Merge([]ClientResult{*c})
	if err != nil {
		return nil, err
	}
	var r Report
	r.TakeClients(&merged)
	return &Run{
		DurationS: r.DurationS, Values: r.Values, ValuesPerS: r.ValuesPerS, LatencyUs: r.LatencyUs,
		LatencyCorrectedUs: &r.LatencyCorrectedUs, HistogramV2: c.HistogramV2,
	}, nil
}

// counted returns the costs; if they were not read, the report's counts of the whole run, with the
// warm-up.
func (r *Report) counted() Costs {
	if r.Costs != nil {
		return *r.Costs
	}
	return Costs{
		Values: r.Values, CPUS: -1, Voluntary: -1, Involuntary: -1, LoopVoluntary: -1,
		LoopInvoluntary: -1, Allocations: -1, AllocatedBytes: -1, GCCycles: -1,
		FrameBytes: -1, LogBytes: -1, Frames: int64(r.FramesPerValue*float64(r.Values) + 0.5),
		Syscalls: int64(r.Syscalls), Retries: int64(r.Retries), Drops: int64(r.Drops),
	}
}

// Config fills in the fields of the configuration that the report knows.
func (r *Report) Config(c *Config) {
	c.Transport, c.Link, c.Layout, c.Batch, c.Idle = r.Transport, r.Link, r.Layout, r.Batch, r.Idle
	c.Multicast, c.Nice, c.Storage = r.Multicast, r.Nice, r.Storage
	c.Acceptors, c.Proposers, c.Learners = r.Acceptors, r.Proposers, r.learners()
	c.ValueSize, c.WireHops, c.Mode = r.ValueSize, r.WireHops, r.Mode
	c.SharedMemory = r.usedSharedMemory()
}

// Histogram returns the latencies of all runs of a point, in nanoseconds. It is empty for a system
// that reports no percentiles.
func (p *Point) Histogram() (*hdrhistogram.Histogram, error) {
	all := newHistogram()
	for i := range p.Runs {
		if p.Runs[i].HistogramV2 == "" {
			continue
		}
		if _, err := mergeEncoded(all, p.Runs[i].HistogramV2); err != nil {
			return nil, fmt.Errorf("point %s, round %d: %w", p.Name, p.Runs[i].Round, err)
		}
	}
	return all, nil
}

// JoinRuns joins the runs of several clusters that ran at the same time: rates and counts are sums,
// latencies are of all values. None are corrected for coordinated omission, since each cluster had
// an expected interval of its own.
func JoinRuns(runs []Run) (Run, error) {
	if len(runs) == 1 {
		return runs[0], nil
	}
	all, joined := newHistogram(), Run{}
	for i := range runs {
		r := &runs[i]
		if _, err := mergeEncoded(all, r.HistogramV2); err != nil {
			return Run{}, err
		}
		joined.Round, joined.DurationS = r.Round, max(joined.DurationS, r.DurationS)
		joined.StealPercent = max(joined.StealPercent, r.StealPercent)
		joined.Values += r.Values
		joined.ValuesPerS += r.ValuesPerS
		joined.Behind += r.Behind
		joined.Outage = joined.Outage || r.Outage
		joined.Costs.add(&r.Costs)
		for _, p := range r.Problems {
			joined.Problems = append(joined.Problems, fmt.Sprintf("group %d: %s", i+1, p))
		}
	}
	var err error
	joined.LatencyUs = latencyOf(all)
	joined.HistogramV2, err = encodeHistogram(all)
	return joined, err
}

// add adds counts. A sum is -1 if one of the two was not counted.
func (c *Costs) add(o *Costs) {
	c.Values += o.Values
	c.CPUS += o.CPUS
	if o.CPUS < 0 {
		c.CPUS = -1
	}
	for _, n := range []struct{ to, of *int64 }{
		{&c.Voluntary, &o.Voluntary}, {&c.Involuntary, &o.Involuntary},
		{&c.LoopVoluntary, &o.LoopVoluntary}, {&c.LoopInvoluntary, &o.LoopInvoluntary},
		{&c.Syscalls, &o.Syscalls}, {&c.Allocations, &o.Allocations},
		{&c.AllocatedBytes, &o.AllocatedBytes}, {&c.GCCycles, &o.GCCycles},
		{&c.Frames, &o.Frames}, {&c.FrameBytes, &o.FrameBytes}, {&c.LogBytes, &o.LogBytes},
		{&c.Retries, &o.Retries}, {&c.Drops, &o.Drops},
	} {
		*n.to = sum(*n.to, *n.of)
	}
}

// Problems returns what the checks of all runs found, a line each.
func (s *Suite) Problems() (lines []string) {
	for i := range s.Scenarios {
		for _, problem := range s.Scenarios[i].problems() {
			lines = append(lines, s.Scenarios[i].Name+", "+problem)
		}
	}
	return lines
}

// WriteFiles writes suite.json into a new or old folder, and the latencies of each point, all runs
// together, in microseconds: SCENARIO-POINT.hgrm in HdrHistogram's percentile format, and
// SCENARIO-POINT.csv.
func (s *Suite) WriteFiles(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("bench: cannot make %s: %w", dir, err)
	}
	var errs []error
	for i := range s.Scenarios {
		sc := &s.Scenarios[i]
		for k := range sc.Points {
			if p := &sc.Points[k]; len(p.Runs) > 0 {
				all, err := p.Histogram()
				errs = append(errs, err,
					writeDistribution(filepath.Join(dir, sc.Name+"-"+FileName(p.Name)), all))
			}
		}
		for k := range sc.Failovers {
			if p := &sc.Failovers[k]; p.HistogramV2 != "" {
				all, err := mergeEncoded(newHistogram(), p.HistogramV2)
				errs = append(errs, err,
					writeDistribution(filepath.Join(dir, sc.Name+"-"+FileName(p.Name)), all))
			}
		}
	}
	return errors.Join(append(errs, s.WriteJSON(filepath.Join(dir, "suite.json")))...)
}

// FileName makes the name of a sweep's point fit for a shell: "UDP-4-clients", "UDP-2000-per-s".
func FileName(point string) string {
	return strings.NewReplacer(" values/s offered", "-per-s", ",", "", "(", "", ")", "", " ", "-").
		Replace(point)
}

// writeDistribution writes path.hgrm and path.csv.
func writeDistribution(path string, h *hdrhistogram.Histogram) error {
	if h == nil {
		return nil
	}
	return errors.Join(writeHgrm(path+".hgrm", h), writeCSV(path+".csv", h))
}
