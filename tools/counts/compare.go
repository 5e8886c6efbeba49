package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// row compares a figure with its expected value.
type row struct {
	figure  // the new count, or the expected one if there is none
	kept    string
	now     string
	verdict string
	differs bool
}

// compare returns a row for each figure that was counted or expected, sorted by name.
func compare(kept, now counts) (rows []row) {
	seen := map[string]bool{}
	for _, f := range now.figures {
		seen[f.key()] = true
		r := row{figure: f, now: numberText(f.value), kept: "-"}
		old, ok := kept.find(f.key())
		switch {
		case !ok:
			r.verdict, r.differs = "NEW", true
		default:
			r.kept = numberText(old.value)
			r.verdict, r.differs = judge(old, f.value)
		}
		if now.skipped(f) { // not comparable with the expected count
			r.verdict, r.differs = "not compared", false
		}
		rows = append(rows, r)
	}
	for _, f := range kept.figures {
		if seen[f.key()] {
			continue
		}
		r := row{figure: f, kept: numberText(f.value), now: "-", verdict: "GONE", differs: true}
		if now.skipped(f) {
			r.verdict, r.differs = "skipped", false
		}
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b row) int { return byName(a.figure, b.figure) })
	return rows
}

// judge compares a count with the expected one. A lower count differs too, so that the file stays
// exact.
func judge(kept figure, now float64) (verdict string, differs bool) {
	change := now - kept.value
	if change == 0 {
		return "same", false
	}
	share := math.Inf(1)
	if kept.value != 0 {
		share = change / kept.value
	}
	text := fmt.Sprintf("%+.1f%%", share*fullPercent)
	if math.IsInf(share, 0) {
		text = fmt.Sprintf("%+g", change)
	}
	switch {
	case math.Abs(share) <= kept.tolerance:
		return "same within " + toleranceText(kept.tolerance), false
	case change > 0:
		return "MORE " + text, true
	}
	return "FEWER " + text, true
}

// merge returns what an update writes: the new counts, and the old ones of what cannot be counted
// here.
func merge(kept, now counts) counts {
	c := counts{toolchain: now.toolchain}
	c.figures = append(c.figures, now.figures...)
	for _, f := range kept.figures {
		_, counted := now.find(f.key())
		if !counted && now.skipped(f) &&
			(f.unit != unitInstructions || kept.toolchain == now.toolchain) {
			c.figures = append(c.figures, f)
		}
	}
	slices.SortFunc(c.figures, byName)
	return c
}

// byName sorts as the file does.
func byName(a, b figure) int { return strings.Compare(a.key(), b.key()) }

// differing counts the rows that differ.
func differing(rows []row) (n int) {
	for _, r := range rows {
		if r.differs {
			n++
		}
	}
	return n
}

// printRows prints the rows that differ, and what was skipped.
func printRows(out io.Writer, rows []row, skips []skip) {
	for _, r := range rows {
		if r.differs {
			fmt.Fprintf(out, "%-*s %-16s expected %10s, is %10s  %s\n", widest, r.name, r.unit,
				r.kept, r.now, r.verdict)
		}
	}
	for _, line := range skipLines(skips) {
		fmt.Fprintf(out, "skipped: %s\n", line)
	}
}

// skipLines returns each reason once, with what was skipped for it.
func skipLines(skips []skip) (lines []string) {
	for i, s := range skips {
		same := func(other skip) bool { return other.reason == s.reason }
		if slices.IndexFunc(skips, same) < i {
			continue
		}
		what := strings.TrimSpace(s.name + " " + s.unit)
		if n := len(slices.DeleteFunc(slices.Clone(skips),
			func(other skip) bool { return !same(other) })); n > 1 {
			what += fmt.Sprintf(" and %d more", n-1)
		}
		lines = append(lines, what+": "+s.reason)
	}
	return lines
}
