package sim

import (
	"fmt"
	"slices"
)

// runAndShrink is runGuarded, and shrinks a history of small steps that fails.
func runAndShrink(cfg Config) Result {
	r := runGuarded(cfg)
	if r.Violation == nil || len(r.steps) == 0 {
		return r
	}
	cfg.Trace = nil
	return shrink(r, func(steps []step) Result {
		cfg.steps = &steps
		return runGuarded(cfg)
	})
}

// shrink gives a failed result the shortest history that it finds to violate the same rule. It
// drops ever smaller runs of steps, and then shortens the waits between the rest.
func shrink(failed Result, run func([]step) Result) Result {
	best := failed
	try := func(steps []step) {
		r := run(steps)
		if r.Violation != nil && r.Violation.Rule == failed.Violation.Rule {
			best = r
		}
	}
	for size := max(len(best.steps)/4, 1); size > 0; {
		before := len(best.steps)
		for end := before; end > 0; end = min(end-size, len(best.steps)) {
			try(withoutSteps(best.steps, max(end-size, 0), end))
		}
		if size > 1 || len(best.steps) == before {
			size /= 2
		}
	}
	for i := 0; i < len(best.steps); i++ {
		for _, afterMs := range []int64{0, 1000} {
			steps := slices.Clone(best.steps)
			if i < len(steps) && steps[i].afterMs > afterMs {
				steps[i].afterMs = afterMs
				try(steps)
			}
		}
	}
	for i, st := range best.steps {
		failed.History = append(failed.History, fmt.Sprintf("%d. %v", i+1, st))
	}
	failed.Violation, failed.steps = best.Violation, best.steps
	return failed
}

// withoutSteps returns a history without steps[from:to]. The others keep their times.
func withoutSteps(steps []step, from, to int) []step {
	rest := slices.Concat(steps[:from], steps[to:])
	for _, dropped := range steps[from:to] {
		if from < len(rest) {
			rest[from].afterMs += dropped.afterMs
		}
	}
	return rest
}
