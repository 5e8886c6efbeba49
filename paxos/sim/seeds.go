package sim

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/sim/internal/check"
)

// Seeds runs many seeds of a profile.
type Seeds struct {
	Profile   *Profile
	First, N  uint64
	Workers   int  // seeds at once; 0: one
	KeepGoing bool // after a seed that failed

	Failures io.Writer // gets each seed that failed, and how to replay it
	Progress io.Writer // gets a line a second; may be nil
	Trace    io.Writer // gets a line for each event; may be nil
}

// Run runs the seeds in order, several at once. It stops after a failure, unless KeepGoing is set,
// and when ctx ends.
func (s *Seeds) Run(ctx context.Context) *Report {
	r := newReport(s.Profile.Name, s.First)
	r.Workers = max(s.Workers, 1)
	start, cpuStart := time.Now(), sys.ProcessCPUNs()
	results := make(chan Result)
	var next atomic.Uint64
	var stopped atomic.Bool
	var workers sync.WaitGroup
	for range r.Workers {
		workers.Go(func() {
			for !stopped.Load() {
				i := next.Add(1) - 1
				if i >= s.N {
					return
				}
				cfg := Config{Seed: s.First + i, Profile: s.Profile, Trace: s.Trace}
				results <- runAndShrink(cfg)
			}
		})
	}
	go func() {
		workers.Wait()
		close(results)
	}()
	progress := time.NewTicker(time.Second)
	defer progress.Stop()
	for {
		select {
		case run, ok := <-results:
			if !ok {
				r.finish(time.Since(start), time.Duration(sys.ProcessCPUNs()-cpuStart))
				return r
			}
			r.add(&run)
			if run.Violation != nil {
				printFailure(s.Failures, &run)
				stopped.Store(stopped.Load() || !s.KeepGoing)
			}
		case <-progress.C:
			if s.Progress != nil {
				fmt.Fprintf(s.Progress, "%4.0f s  %d of %d seeds, %d failed\n",
					time.Since(start).Seconds(), r.Seeds, s.N, len(r.Failed))
			}
		case <-ctx.Done():
			stopped.Store(true)
			ctx = context.Background() // wait for the seeds that run
		}
	}
}

// runGuarded is Run, and turns a panic of the product or the simulator into a failure of the seed.
func runGuarded(cfg Config) (r Result) {
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		text := fmt.Sprintf("%v\n%s", cause, debug.Stack())
		r = Result{Seed: cfg.Seed, Profile: cfg.Profile.Name,
			Violation: &check.Violation{Rule: "panic", Text: text}}
	}()
	return Run(cfg)
}

// Report sums up the results of all seeds.
type Report struct {
	Profile        string   `json:"profile"`
	Seed           uint64   `json:"seed"`  // the first
	Seeds          uint64   `json:"seeds"` // that ran
	Workers        int      `json:"workers"`
	Failed         []Result `json:"failed"`
	Faults         []Count  `json:"faults"`
	Features       []Count  `json:"features"` // number of seeds that used each
	RealS          float64  `json:"real_s"`
	CPUS           float64  `json:"cpu_s"`
	VirtualS       float64  `json:"virtual_s"`
	VirtualPerCPU  float64  `json:"virtual_s_per_cpu_s"`
	Messages       uint64   `json:"messages"`
	MessagesPerCPU float64  `json:"messages_per_cpu_s"`
	Values         uint64   `json:"values"`
	Leaders        uint64   `json:"leaders"`
	LateLeaders    uint64   `json:"late_leaders"`     // elected after the faults
	Slowest        []Result `json:"slowest"`          // to recover, the slowest first
	Last           *Result  `json:"result,omitempty"` // if there was one seed

	virtualNs        int64
	faults, features Tally
	uses             Tally // of each feature, in all seeds
}

func newReport(profile string, seed uint64) *Report {
	return &Report{Profile: profile, Seed: seed, Failed: []Result{}, Slowest: []Result{},
		faults: Tally{}, features: Tally{}, uses: Tally{}}
}

// maxSlowest is the number of slowest seeds in the report.
const maxSlowest = 5

func (r *Report) add(run *Result) {
	r.Seeds++
	r.virtualNs += run.VirtualNs
	r.Messages += run.Messages
	r.Values += run.Values
	r.Leaders += run.Leaders
	r.LateLeaders += run.Late
	for _, f := range run.Faults {
		r.faults[f.Name] += f.N
	}
	for _, f := range run.Features {
		r.features[f.Name]++
		r.uses[f.Name] += f.N
	}
	r.Last = run
	if run.Violation != nil {
		r.Failed = append(r.Failed, *run)
		return
	}
	r.Slowest = append(r.Slowest, *run)
	slices.SortFunc(r.Slowest, func(a, b Result) int {
		return cmp.Or(cmp.Compare(b.HealNs+b.SettleNs, a.HealNs+a.SettleNs),
			cmp.Compare(a.Seed, b.Seed))
	})
	r.Slowest = r.Slowest[:min(len(r.Slowest), maxSlowest)]
}

// finish computes the totals. CPU time includes the garbage collector.
func (r *Report) finish(real, cpu time.Duration) {
	r.Faults, r.Features = r.faults.Counts(), r.features.Counts()
	r.RealS, r.CPUS, r.VirtualS = real.Seconds(), cpu.Seconds(), float64(r.virtualNs)/1e9
	if cpu > 0 {
		r.VirtualPerCPU, r.MessagesPerCPU = r.VirtualS/r.CPUS, float64(r.Messages)/r.CPUS
	}
	if r.Seeds > 1 {
		r.Last = nil
	}
}

// printFailure prints a failed seed and how to replay it.
func printFailure(w io.Writer, f *Result) {
	fmt.Fprintf(w, "seed %d FAILED: %s\n", f.Seed, f.Violation)
	fmt.Fprintf(w, "  cluster: %s\n  faults:  %s\n", f.Cluster, countsText(f.Faults))
	for _, sentence := range f.History {
		fmt.Fprintf(w, "  %s\n", sentence)
	}
	fmt.Fprintf(w, "  replay:  wirepaxos sim --profile %s --seed %d --trace\n", f.Profile, f.Seed)
}

// Print prints the report, a line for each kind of fact.
func (r *Report) Print(w io.Writer) {
	if r.Last != nil {
		fmt.Fprintf(w, "cluster: %s\ntrace:   %016x\n", r.Last.Cluster, r.Last.Trace)
	}
	fmt.Fprintf(w, "faults:  %s\n", countsText(r.Faults))
	fmt.Fprintf(w, "used:    %s (number of seeds)\n", countsText(r.Features))
	r.printPromise(w)
	fmt.Fprintf(w,
		"speed:   %.1f virtual s in %.1f s; a second of CPU time: %.0f virtual s, %.0f messages\n",
		r.VirtualS, r.RealS, r.VirtualPerCPU, r.MessagesPerCPU)
	fmt.Fprintf(w, "result:  %d values delivered, %d elections, %d of them after the faults\n",
		r.Values, r.Leaders, r.LateLeaders)
	for _, s := range r.Slowest {
		fmt.Fprintf(w,
			"slowest: seed %d served every client %d ms after the faults and settled in %d ms; the bound is %d ms each\n",
			s.Seed, s.HealNs/1e6, s.SettleNs/1e6, s.BoundNs/1e6)
	}
	fmt.Fprintf(w, "seeds:   %d to %d, profile %s: %d failed\n", r.Seed, r.Seed+r.Seeds-1,
		r.Profile, len(r.Failed))
}

// printPromise prints the share of the histories that were judged to their end.
func (r *Report) printPromise(w io.Writer) {
	inside := Count{}
	isJudged := false
	for _, c := range r.Features {
		if c.Name == insidePromise {
			inside = c
		}
		isJudged = isJudged || c.Name == insidePromise || strings.HasPrefix(c.Name, outsidePromise)
	}
	if isJudged {
		fmt.Fprintf(w, "promise: %d of %d histories stayed inside it (%d %%); the others "+
			"were judged until they left it\n", inside.N, r.Seeds, 100*inside.N/r.Seeds)
		fmt.Fprintf(w, "service: %d quiet periods; a replica had to answer in %d, and every "+
			"replica in %d\n", r.uses[quietPeriods],
			r.uses[servicesOwed], r.uses[allAnswersOwed])
	}
}

func countsText(list []Count) string {
	if len(list) == 0 {
		return "none"
	}
	words := make([]string, len(list))
	for i, c := range list {
		words[i] = fmt.Sprintf("%s %d", c.Name, c.N)
	}
	return strings.Join(words, ", ")
}
