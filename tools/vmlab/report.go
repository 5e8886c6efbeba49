package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/tools/vmlab/internal/script"
)

// errFailed says that a step failed.
var errFailed = errors.New("failed")

// report prints what a guest does, and keeps what it measured.
type report struct {
	say     func(string, ...any)
	verbose bool
	steps   []script.Step
	accel   string
	kernel  string

	now     []string // output of the current step
	passed  []string
	failed  []string
	figures map[string][]float64
	got     map[string]string // the real kind of socket, by mode
	results map[string]clusterResult
	counts  counts
	down    string // why the guest stopped early

	wireIn, wireDropped uint64
}

// clusterResult is what the report needs of the client's --json output.
type clusterResult struct {
	Mode      string  `json:"mode"` // the slowest mode among its sockets
	ValuesPS  float64 `json:"values_per_s"`
	LatencyUs struct {
		P50 float64 `json:"p50"`
		P99 float64 `json:"p99"`
	} `json:"latency_us"`
	Problems []string `json:"problems"`
}

func newReport(say func(string, ...any), steps []script.Step, verbose bool) *report {
	return &report{say: say, steps: steps, verbose: verbose, figures: map[string][]float64{},
		got: map[string]string{}, counts: counts{},
		results: map[string]clusterResult{}}
}

// ended returns how many steps have ended.
func (r *report) ended() int { return len(r.passed) + len(r.failed) }

// maxOutput is how many lines of a step are kept, in case it fails.
const maxOutput = 400

// output handles a line that a step wrote.
func (r *report) output(line string) {
	if r.verbose {
		r.say("    %s", line)
	}
	if rest, ok := strings.CutPrefix(line, "figure "); ok {
		if at := strings.LastIndexByte(rest, ' '); at > 0 {
			if value, err := strconv.ParseFloat(rest[at+1:], 64); err == nil {
				r.figures[rest[:at]] = append(r.figures[rest[:at]], value)
			}
		}
	}
	if rest, ok := strings.CutPrefix(line, "got "); ok {
		if mode, what, ok := strings.Cut(rest, ": "); ok {
			r.got[mode] = what
		}
	}
	r.now = append(r.now, line)
	if len(r.now) > maxOutput {
		r.now = r.now[1:]
	}
}

// heard handles an event of the guest.
func (r *report) heard(e script.Event) {
	switch e.Event {
	case script.Up:
		r.say("the guest is up: kernel %s, %s", e.Text, strings.ToUpper(r.accel))
	case script.Begin:
		r.now = nil
	case script.End:
		r.end(e)
		r.now = nil
	case script.Down:
		r.down = e.Text
	}
}

// end handles the end of a step. A skipped test counts as a failure, unless the step allows it.
func (r *report) end(e script.Event) {
	title, maySkip := e.Step, false
	isCount := false
	for _, s := range r.steps {
		if s.Name == e.Step {
			title, maySkip = title+": "+s.Title, s.MaySkip
			isCount = s.Show == script.CountFile
		}
	}
	wrong := e.Text
	if isCount && wrong == "" {
		var n script.Count
		if err := json.Unmarshal([]byte(e.Shown), &n); err != nil {
			wrong = "its result: " + err.Error()
		} else {
			r.counts[e.Step] = n
			r.passed = append(r.passed, e.Step)
			// The guest's seconds are no time, so the line has none.
			r.say("ok    %s: %.0f instructions and %.2f packets for a value", e.Step, n.All.Total,
				n.Packets)
			return
		}
	}
	if e.Shown != "" && !isCount {
		var result clusterResult
		if err := json.Unmarshal([]byte(e.Shown), &result); err != nil && wrong == "" {
			wrong = "its result: " + err.Error()
		}
		if want := modeOf(e.Step); result.Mode != want && wrong == "" {
			wrong = fmt.Sprintf("its sockets were in mode %q, not %q", result.Mode, want)
		}
		if len(result.Problems) > 0 {
			wrong = strings.TrimSpace(wrong + " " + strings.Join(result.Problems, "; "))
		}
		r.results[e.Step] = result
	}
	for _, line := range r.now {
		isSkip := strings.Contains(line, "--- SKIP") && !maySkip
		if wrong == "" && (isSkip || strings.Contains(line, "no tests to run")) {
			wrong = strings.TrimSpace(line)
		}
	}
	if maySkip {
		all := strings.Join(r.now, "\n")
		passed := strings.Count(all, "--- PASS")
		title += fmt.Sprintf(": %d passed, %d skipped", passed, strings.Count(all, "--- SKIP"))
		if passed == 0 && wrong == "" {
			wrong = "no test passed"
		}
	}
	if wrong == "" {
		r.passed = append(r.passed, e.Step)
		r.say("ok    %s (%.1f s)", title, e.TookS)
		return
	}
	r.failed = append(r.failed, e.Step)
	if !r.verbose {
		for _, line := range r.now {
			r.say("    %s", line)
		}
	}
	r.say("FAIL  %s: %s (%.1f s)", title, wrong, e.TookS)
}

// modeOf returns the mode that all sockets of a cluster run must have had.
func modeOf(step string) string {
	for _, run := range clusterRuns() {
		if run.name() == step {
			return run.mode
		}
	}
	return ""
}

// close prints the results and returns an error if anything failed.
func (r *report) close(err error, machines int) error {
	if err != nil && !r.verbose {
		for _, line := range r.now {
			r.say("    %s", line)
		}
	}
	for _, line := range r.table() {
		r.say("%s", line)
	}
	if slow := r.figures["slow/frame"]; len(slow) > 0 {
		r.say("over udp4, %.0f %% of the frames took the slow path", 100*slow[0])
	}
	if kicks := r.figures["kicks/frame"]; len(kicks) > 0 {
		r.say("the replicas made %.2f kicks (sendto) a frame", median(kicks))
	} else if r.wireIn > 0 {
		r.say("the switch carried %d frames and dropped %d because a NIC's queue was full",
			r.wireIn, r.wireDropped)
	}
	r.say("%d steps passed, %d failed, on %s with kernel %s, in %d virtual machine%s",
		len(r.passed), len(r.failed), strings.ToUpper(r.accel), r.kernel,
		machines, strings.Repeat("s", min(machines-1, 1)))
	switch {
	case err != nil:
		return err
	case r.down != "":
		return fmt.Errorf("%w: the guest gave up: %s", errFailed, r.down)
	case len(r.failed) > 0:
		return fmt.Errorf("%w: %s", errFailed, strings.Join(r.failed, ", "))
	case len(r.passed) < len(r.steps):
		return fmt.Errorf("%w: %d of %d steps ran", errFailed, len(r.passed), len(r.steps))
	}
	return nil
}

// table compares copy and zero-copy.
func (r *report) table() []string {
	var t [][3]string
	row := func(what, copied, zero string) { t = append(t, [3]string{what, copied, zero}) }
	if r.got["copy"] != "" || r.got["zerocopy"] != "" {
		row("sockets", r.got["copy"], r.got["zerocopy"])
	}
	copied, zero := r.figures["frames/s copy"], r.figures["frames/s zerocopy"]
	if len(copied) > 0 && len(zero) > 0 {
		row("frames/s, 64 bytes", spread(copied), fmt.Sprintf("%s, %.1f times", spread(zero),
			median(zero)/median(copied)))
	}
	if ordinary := r.figures["frames/s zerocopy, ordinary pages"]; len(ordinary) > 0 {
		row("  UMEM in ordinary pages", "", spread(ordinary))
	}
	for _, kind := range kinds() {
		copied, zero := r.latencies("copy", kind), r.latencies("zerocopy", kind)
		if copied != "" || zero != "" {
			row("commit µs, "+kind, copied, zero)
		}
	}
	if len(t) == 0 {
		return nil
	}
	lines := []string{"",
		"NIC to NIC in one guest: median (lowest to highest). This compares the modes; it says nothing about a real NIC."}
	for _, row := range append([][3]string{{"", "copy", "zerocopy"}}, t...) {
		lines = append(lines, strings.TrimRight(fmt.Sprintf("  %-35s  %-38s  %s", row[0], row[1],
			row[2]), " "))
	}
	return append(lines, "")
}

// kinds returns the kinds of cluster runs, in order.
func kinds() []string {
	var all []string
	for _, run := range clusterRuns() {
		if !slices.Contains(all, run.kind()) {
			all = append(all, run.kind())
		}
	}
	return all
}

// latencies returns the median commit latencies of the runs of a kind, and the 99th percentile and
// rate of the last.
func (r *report) latencies(mode, kind string) string {
	var medians []float64
	var last clusterResult
	for _, run := range clusterRuns() {
		if result, ok := r.results[run.name()]; ok && run.mode == mode && run.kind() == kind {
			medians, last = append(medians, result.LatencyUs.P50), result
		}
	}
	if len(medians) == 0 {
		return ""
	}
	return fmt.Sprintf("%s, 99 %%: %.0f, %.0f/s", spread(medians), last.LatencyUs.P99,
		last.ValuesPS)
}

// spread returns the median of several measurements, and their range.
func spread(values []float64) string {
	if len(values) == 1 {
		return fmt.Sprintf("%.0f", values[0])
	}
	return fmt.Sprintf("%.0f (%.0f to %.0f)", median(values), slices.Min(values),
		slices.Max(values))
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	if n%2 == 1 {
		return sorted[n/2]
	}
	return (sorted[n/2-1] + sorted[n/2]) / 2
}
