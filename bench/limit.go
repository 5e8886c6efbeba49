package bench

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// The figure of an open loop is the highest offered rate at which the 99th percentile stays within
// a limit. Each round of a sweep searches for it anew.

// KeptLimit reports whether a run of an open loop kept up, with a 99th percentile within a limit.
func (r *Run) KeptLimit(limitUs float64) bool {
	return len(r.Problems) == 0 && !r.FellBehind() && r.LatencyUs.P99 <= limitUs
}

// LimitText names the figure of a set-up's limit: "highest rate with p99 ≤ 1ms". It returns "" if
// the sweep had none.
func (s *Setup) LimitText() string {
	us := s.First.Config.P99LimitUs
	if us == 0 {
		return ""
	}
	return fmt.Sprint("highest rate with p99 ≤ ", time.Duration(us*1e3))
}

// RatesWithinLimit returns for each round the highest offered rate that kept the limit, or 0.
func (s *Setup) RatesWithinLimit() []float64 {
	byRound := map[int]float64{}
	for _, p := range s.points {
		for i := range p.Runs {
			r := &p.Runs[i]
			rate := p.Config.RatePerS * weightOf(r.KeptLimit(p.Config.P99LimitUs))
			byRound[r.Round] = max(byRound[r.Round], rate)
		}
	}
	return slices.Sorted(maps.Values(byRound))
}

func (s *Setup) rateWithinLimit() Spread { return SpreadOf(s.RatesWithinLimit()) }

// limitCell returns the rate within the limit for a table. It marks a rate that is the highest
// one offered, since a higher one might keep the limit too.
func (s *Setup) limitCell() string {
	rate := s.rateWithinLimit()
	switch {
	case s.LimitText() == "":
		return ""
	case rate.Max == 0:
		return "none"
	case rate.Median == s.points[len(s.points)-1].Config.RatePerS:
		return "≥ " + rate.text(grouped)
	}
	return rate.text(grouped)
}

// limitsOf returns the distinct LimitTexts of set-ups.
func limitsOf(setups []Setup) (limits []string) {
	for i := range setups {
		limits = addNew(limits, setups[i].LimitText())
	}
	return limits
}

// cellOf is limitCell if the set-up has that LimitText, and otherwise "".
func (s *Setup) cellOf(limit string) string {
	if s.LimitText() != limit {
		return ""
	}
	return s.limitCell()
}

// limitLine returns the rate within the limit as a sentence, or "".
func (s *Setup) limitLine() string {
	switch cell := s.limitCell(); cell {
	case "":
		return ""
	case "none":
		return s.LimitText() + ": none of those offered; raise --p99, or begin with a lower --rate"
	default:
		return s.LimitText() + ": " + cell + " values/s"
	}
}

// BestWithinLimit names the set-up with the highest rate within the limit of the 99th percentile,
// and returns its LimitText. It returns "" unless all have the same limit, and one has kept it.
func (s *Scenario) BestWithinLimit() (name, limit string) {
	all := s.contenders()
	if !haveOneLimit(all) {
		return "", ""
	}
	sortByRate(all, (*Setup).rateWithinLimit)
	if all[0].rateWithinLimit().Median == 0 {
		return "", ""
	}
	return all[0].Name, all[0].LimitText()
}

// haveOneLimit reports whether there are several set-ups, and all have the same limit.
func haveOneLimit(all []Setup) bool {
	differs := func(u Setup) bool { return u.LimitText() != all[0].LimitText() }
	return len(all) > 1 && all[0].LimitText() != "" && !slices.ContainsFunc(all, differs)
}

// rankByLimit compares the best two contenders by their rates within the same limit.
func rankByLimit(all []Setup) []string {
	if !haveOneLimit(all) {
		return nil
	}
	sortByRate(all, (*Setup).rateWithinLimit)
	a, b := all[0].rateWithinLimit(), all[1].rateWithinLimit()
	switch {
	case a.Median == 0:
		return []string{"No set-up kept the limit of the 99th percentile: raise --p99."}
	case b.Median == 0:
		return []string{"Only " + all[0].Name + " kept the limit of the 99th percentile."}
	}
	return []string{fmt.Sprintf("%s has the %s, %s above that of %s; %s.", all[0].Name,
		all[0].LimitText(), percent(a.Median/b.Median-1), all[1].Name, beyondSpread(a, b))}
}
