package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Setup is one series of a client's scenario: the steps of a sweep, or a single run. Its points
// have only runs that passed the check.
type Setup struct {
	Name        string
	First, Peak *Point // under the lightest load, and with the highest rate

	points []*Point
}

// Setups returns the series that have any run that passed the check.
func (s *Scenario) Setups() (all []Setup) {
	if !s.IsOfClient() {
		return nil
	}
	for _, p := range s.soundPoints() {
		if len(all) == 0 || all[len(all)-1].Name != p.Series {
			all = append(all, Setup{Name: p.Series, First: p, Peak: p})
		}
		last := &all[len(all)-1]
		last.points = append(last.points, p)
		if p.Over((*Run).Rate).Median > last.rate().Median {
			last.Peak = p
		}
	}
	return all
}

func (s *Setup) latency() Spread { return s.First.Over(medianUs) }
func (s *Setup) rate() Spread    { return s.Peak.Over((*Run).Rate) }

// Line returns the latency under the lightest load and the highest rate, in one line.
func (s *Setup) Line() string {
	line := fmt.Sprintf("p50 %v µs with %s", s.latency(), s.First.Config.LoadText())
	if limit := s.limitLine(); limit != "" {
		return line + "; " + limit
	}
	return fmt.Sprintf("%s, %s values/s with %s", line, s.rate().text(grouped),
		s.Peak.Config.LoadText())
}

// Overview returns a table with the set-ups side by side: a row for each figure, and then for each
// setting. It is nil unless a client measured the scenario.
func (s *Scenario) Overview() (rows [][]string) {
	setups := s.Setups()
	if len(setups) == 0 {
		return nil
	}
	add := func(head string, cell func(*Setup) string) {
		row, known := []string{head}, false
		for i := range setups {
			text := cell(&setups[i])
			known = known || text != ""
			row = append(row, cmp.Or(text, "-"))
		}
		if known {
			rows = append(rows, row)
		}
	}
	add("", s.titleOf)
	for _, limit := range limitsOf(setups) {
		add(limit+", values/s", func(u *Setup) string { return u.cellOf(limit) })
	}
	add("median latency, µs", func(u *Setup) string { return u.latency().String() })
	add("99th percentile, µs", func(u *Setup) string { return u.First.Over(p99Us).String() })
	add("load for these latencies", func(u *Setup) string { return u.First.Config.LoadText() })
	add("runs with that load", func(u *Setup) string { return fmt.Sprint(len(u.First.Runs)) })
	add("highest rate, values/s", func(u *Setup) string { return s.rateText(u) })
	add("load for that rate", func(u *Setup) string { return u.Peak.Config.LoadText() })
	add("length of a run", func(u *Setup) string {
		seconds := u.First.Over(func(r *Run) float64 { return r.DurationS }).Median
		return time.Duration(seconds * 1e9).Round(10 * time.Millisecond).String()
	})
	add("system", func(u *Setup) string { return u.First.Config.System })
	add("transport", func(u *Setup) string {
		return transportText(u.First.Config.Transport, u.First.Config.SharedMemory)
	})
	add("link", func(u *Setup) string { return u.First.Config.Link })
	add("mode", func(u *Setup) string { return u.First.Config.Mode })
	add("busy polling", func(u *Setup) string { return u.First.Config.BusyPoll })
	for _, l := range labels {
		if l.ofFile != nil {
			add(l.name, func(u *Setup) string { return l.ofFile(&u.First.Config) })
		}
	}
	return rows
}

// titleOf returns the name of a set-up for a table.
func (s *Scenario) titleOf(u *Setup) string {
	if slices.Contains(s.Incomplete, u.Name) {
		return u.Name + " (incomplete)"
	}
	return u.Name
}

// isSaturated reports whether a set-up's sweep has found its highest rate.
func (s *Scenario) isSaturated(u *Setup) bool {
	var own Scenario
	for _, p := range u.points {
		own.Points = append(own.Points, *p)
	}
	return own.Saturated()
}

// rateText returns the highest rate of a set-up. It marks that of a sweep that ended too early.
func (s *Scenario) rateText(u *Setup) string {
	if s.Name == SweepScenario && !s.isSaturated(u) {
		return "≥ " + u.rate().text(grouped)
	}
	return u.rate().text(grouped)
}

// contenders returns the complete set-ups other than the floor, the one with the lowest latency
// first. It returns none if their lightest loads differ.
func (s *Scenario) contenders() []Setup {
	all := slices.DeleteFunc(s.Setups(), func(u Setup) bool {
		return u.First.Config.System == FloorSystem || slices.Contains(s.Incomplete, u.Name)
	})
	for i := range all {
		if all[i].First.Config.LoadText() != all[0].First.Config.LoadText() {
			return nil
		}
	}
	slices.SortStableFunc(all, func(a, b Setup) int {
		return cmp.Compare(a.latency().Median, b.latency().Median)
	})
	return all
}

// Fastest names the set-up with the lowest median latency under the lightest load, or returns "".
func (s *Scenario) Fastest() string {
	if all := s.contenders(); len(all) > 0 {
		return all[0].Name
	}
	return ""
}

// Winners says which set-up of a sweep has the lowest latency and which the highest rate, by how
// much, and whether that exceeds the spread of the runs. It also names the set-ups that were not
// saturated, whose rates may rank otherwise under a higher load.
func (s *Scenario) Winners() []string {
	if s.Name != SweepScenario {
		return nil
	}
	lines := append(rankByLimit(s.contenders()), rank(s.contenders())...)
	var unsaturated []string
	for _, u := range s.Setups() {
		if !s.isSaturated(&u) {
			unsaturated = append(unsaturated, u.Name)
		}
	}
	if unsaturated != nil {
		lines = append(lines, "Not saturated: "+strings.Join(unsaturated, ", ")+". A rate with ≥ is "+
			"a lower bound, and may rank otherwise with higher --steps or --outstanding.")
	}
	return lines
}

// rank compares the best two contenders in latency, and the best two in rate.
func rank(all []Setup) []string {
	if len(all) < 2 {
		return nil
	}
	a, b := all[0].latency(), all[1].latency()
	latency := fmt.Sprintf("%s has the lowest latency, %s below that of %s; %s.", all[0].Name,
		percent(1-a.Median/b.Median), all[1].Name, beyondSpread(a, b))
	sortByRate(all, (*Setup).rate)
	a, b = all[0].rate(), all[1].rate()
	rate := fmt.Sprintf("%s has the highest rate, %s above that of %s; %s.", all[0].Name,
		percent(a.Median/b.Median-1), all[1].Name, beyondSpread(a, b))
	return []string{latency, rate}
}

// sortByRate puts the set-up with the highest rate first.
func sortByRate(all []Setup, rate func(*Setup) Spread) {
	slices.SortStableFunc(all, func(a, b Setup) int {
		return cmp.Compare(rate(&b).Median, rate(&a).Median)
	})
}

// beyondSpread judges a difference by the rule of `bench compare`.
func beyondSpread(a, b Spread) string {
	switch {
	case a.N < 2 || b.N < 2:
		return "one run does not show whether that is noise"
	case a.Min > b.Max || b.Min > a.Max:
		return "the ranges of their runs do not overlap"
	}
	return "that is within noise, since the ranges of their runs overlap"
}

// OverviewText returns for each size the figures of Overview with a row for each set-up, and the
// winners. The kills of leaders, the NICs' counters and the figures of Kernel Paxos follow.
func (s *Scenario) OverviewText() string {
	if len(s.Setups()) == 0 {
		return ""
	}
	var b strings.Builder
	paragraph := func(lines []string) {
		for _, line := range lines {
			b.WriteString(wrapped("", line, textWidth))
		}
		if lines != nil {
			b.WriteByte('\n')
		}
	}
	table := func(rows [][]string) {
		if len(rows) > 1 {
			writeTable(&b, rows)
			b.WriteByte('\n')
		}
	}
	for _, part := range s.BySize() {
		table(part.setupFigures())
		paragraph(part.Winners())
	}
	table(s.killRows())
	paragraph(s.rejoinRemarks())
	table(s.counterRows())
	paragraph(s.BesidePaper())
	return strings.TrimSuffix(b.String(), "\n")
}

// setupFigures returns a table with a row for each set-up.
func (s *Scenario) setupFigures() [][]string {
	setups := s.Setups()
	limits := limitsOf(setups)
	rows := [][]string{append([]string{"", "mode", "load", "p50 µs", "p99 µs", "highest values/s"},
		limits...)}
	for i := range setups {
		u := &setups[i]
		row := []string{s.titleOf(u), cmp.Or(u.First.Config.Mode, "-"), u.First.Config.LoadText(),
			u.latency().String(), u.First.Over(p99Us).String(), s.rateText(u)}
		for _, limit := range limits {
			row = append(row, u.cellOf(limit))
		}
		rows = append(rows, row)
	}
	return rows
}

// SharedSettings names the settings that all set-ups have in common, for the caption of a plot.
func (s *Scenario) SharedSettings() string {
	var shared, unequal []string
	for _, l := range labels {
		var values []string
		for _, u := range s.Setups() {
			if l.ofFile != nil {
				values = addNew(values, l.ofFile(&u.First.Config))
			}
		}
		switch {
		case len(values) > 1:
			unequal = append(unequal, l.name)
		case len(values) == 0, l.name == rolesLabel:
		case l.name == "multicast" && values[0] == "off":
		case l.name == "key":
			shared = append(shared, keyText(values[0]))
		default:
			shared = append(shared, l.name+" "+values[0])
		}
	}
	text := strings.Join(shared, ", ")
	if len(unequal) > 0 {
		return "Unequal in " + strings.Join(unequal, ", ") + "; " + text
	}
	return text
}
