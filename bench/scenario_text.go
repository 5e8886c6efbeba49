package bench

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/internal/ratio"
)

// Text writes a scenario for people: what ran, a table with a row for each point (benchmark
// configuration), and remarks.
func (s *Scenario) Text(w io.Writer) error {
	if s.Name == "demo" {
		return s.demoText(w)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", s.Name, s.Title)
	for _, line := range s.Differences() {
		b.WriteString(wrapped("  warning: ", line, textWidth))
	}
	for _, line := range s.Conditions() {
		b.WriteString(wrapped("  ", line, textWidth))
	}
	b.WriteByte('\n')
	for _, table := range slices.Concat(s.Tables(textWidth), s.NodeTables()) {
		writeTable(&b, table)
		b.WriteByte('\n')
	}
	for _, u := range s.Setups() {
		if line := u.limitLine(); line != "" {
			b.WriteString(wrapped("  * ", s.prefixFor([]string{u.Name})+line, textWidth))
		}
	}
	for _, line := range append(s.Remarks(), s.Warnings()...) {
		b.WriteString(wrapped("  * ", line, textWidth))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Conditions returns a line each: the command with the length of its runs, the configuration that
// all points share, the modes that the sockets got, and how the loops ran.
func (s *Scenario) Conditions() []string {
	if s.IsOfClient() {
		return s.runConditions()
	}
	line := s.Command
	runs, longest := 0, 0.0
	for i := range s.Points {
		runs = max(runs, len(s.Points[i].Runs))
		for k := range s.Points[i].Runs {
			longest = max(longest, s.Points[i].Runs[k].DurationS)
		}
	}
	if runs > 0 {
		line += fmt.Sprintf(", %s of %.3g s a point, in turn", count(runs, "run"), longest)
	}
	if len(s.Points) > 0 { // a table of aims measures nothing itself
		line += fmt.Sprintf(", %.0f s in all", s.TookS)
	}
	lines := []string{line}
	if shared := s.shared(); len(shared) > 0 {
		lines = append(lines, strings.Join(shared, ", "))
	}
	var sockets, loops []string
	for i := range s.Points {
		p := &s.Points[i]
		if len(p.Runs) == 0 {
			continue
		}
		sockets = addNew(sockets, p.Config.sockets())
		if p.Config.Idle == "" { // not ours
			continue
		}
		cores := "a core for each loop"
		if slices.ContainsFunc(p.Cores, func(u CoreUse) bool { return u.Core < 0 }) {
			cores = "no cores of their own"
		}
		loops = addNew(loops, fmt.Sprintf("%s: idle %s, %s", p.Config.Layout, p.Config.Idle, cores))
	}
	if len(loops) > 0 {
		lines = append(lines, strings.Join(sockets, ", "), strings.Join(loops, "; "))
	}
	return lines
}

// shared returns what the configurations of all points have in common: "value size 64".
func (s *Scenario) shared() (list []string) {
	for _, name := range []string{"value_size", "clients", "outstanding", "acceptors", "proposers",
		"learners", "batch", "storage"} {
		if len(s.Points) == 0 || reflect.ValueOf(s.Points[0].Config.Field(name)).IsZero() {
			continue
		}
		first := s.Points[0].Config.Field(name)
		if !slices.ContainsFunc(s.Points, func(p Point) bool {
			return p.Config.Field(name) != first
		}) {
			list = append(list, fmt.Sprintf("%s %v", strings.ReplaceAll(name, "_", " "), first))
		}
	}
	return list
}

func addNew(list []string, text string) []string {
	if text == "" || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// Remarks returns what a reader of the tables has to know: what was skipped or failed, which runs
// failed the check, how other systems were set up, and the notes.
func (s *Scenario) Remarks() (lines []string) {
	if s.Skipped != "" {
		lines = append(lines, "skipped: "+s.Skipped)
	}
	for i := range s.Points {
		p := s.Points[i].Sound()
		if p.Failed != "" {
			lines = append(lines, p.Name+": "+p.Failed)
		}
		if !s.IsOfClient() && endedInOutage(*p) {
			lines = append(lines, p.Name+": a run ended in an outage: its latencies are too low")
		}
		for _, line := range notQuietWarnings(p.Cores, p.Nodes) {
			lines = addNew(lines, line)
		}
		// Other open loops may have so few values that chance decides their rate.
		if strings.HasPrefix(s.Name, "peers") && p.roundsBehind() > 0 {
			lines = append(lines, fmt.Sprintf("%s did not keep up with %s values/s in %d of %s: "+
				"its latencies are not comparable", p.Name, grouped(p.Config.RatePerS),
				p.roundsBehind(), count(len(p.Runs), "run")))
		}
	}
	for i := range s.Failovers {
		if p := &s.Failovers[i]; p.Failed != "" {
			lines = append(lines, p.Name+": "+p.Failed)
		}
	}
	for _, problem := range s.problems() {
		lines = append(lines, "PROBLEM: "+problem)
	}
	for i := range s.Points {
		if p := &s.Points[i]; p.Unlike != "" {
			lines = addNew(lines, p.Series+": "+p.Unlike)
		}
	}
	lines = append(lines, s.rejoinRemarks()...)
	lines = slices.Concat(lines, s.pauseRemarks(), s.breakdownRemarks(), sharedLoops(s.surveyed()),
		s.quietNICsRemark())
	if len(s.ratioRows()) > 1 {
		lines = append(lines, ratio.Legend)
	}
	return append(lines, s.Notes...)
}

// problems returns what the checks of all runs found, a line each.
func (s *Scenario) problems() (lines []string) {
	for i := range s.Points {
		p := &s.Points[i]
		for k := range p.Runs {
			r := &p.Runs[k]
			for _, what := range r.Problems {
				lines = append(lines, fmt.Sprintf("%s, round %d: %s", p.Name, r.Round, what))
			}
		}
	}
	for i := range s.Failovers {
		for _, what := range s.Failovers[i].Problems {
			lines = append(lines, s.Failovers[i].Name+": "+what)
		}
	}
	return lines
}

// Tables returns the scenario's tables except NodeTables; the first row is the head. A table wider
// than width shows medians without their ranges, from the right; 0: no limit.
func (s *Scenario) Tables(width int) (tables [][][]string) {
	for _, rows := range [][][]string{s.pointRows(width), s.ratioRows(), s.aimRows(),
		s.ownAimRows(), s.failoverRows(), s.microRows(), s.counterRows()} {
		if len(rows) > 1 {
			tables = append(tables, rows)
		}
	}
	return append(tables, s.breakdownTables()...)
}

func (s *Scenario) pointRows(width int) [][]string {
	points := s.soundPoints()
	columns := s.columns(points)
	rows := rowsOf(points, columns)
	for i := len(columns) - 1; i >= 0 && width > 0 && tableWidth(rows) > width; i-- {
		if columns[i].short != nil {
			columns[i].cell = columns[i].short
			rows = rowsOf(points, columns)
		}
	}
	return rows
}

// soundPoints returns the points with runs that passed the check, those of one series together.
func (s *Scenario) soundPoints() (points []*Point) {
	var series []string
	for i := range s.Points {
		series = addNew(series, s.Points[i].Series)
	}
	for _, name := range series {
		for i := range s.Points {
			if p := s.Points[i].Sound(); p.Series == name && len(p.Runs) > 0 {
				points = append(points, p)
			}
		}
	}
	return points
}

func rowsOf(points []*Point, columns []column) [][]string {
	rows := [][]string{nil}
	for _, c := range columns {
		rows[0] = append(rows[0], c.head)
	}
	for _, p := range points {
		var row []string
		for _, c := range columns {
			row = append(row, c.cell(p))
		}
		rows = append(rows, row)
	}
	return rows
}

// failoverRows returns the table of failover times.
func (s *Scenario) failoverRows() [][]string {
	if s.IsOfClient() {
		return s.killRows()
	}
	rows := [][]string{{"", "kills", "leads ms, median", "worst", "next value ms, median", "90 %",
		"worst", "outage's end ms, worst"}}
	ms := func(x float64) string { return strconv.FormatFloat(x, 'f', 1, 64) }
	for i := range s.Failovers {
		if p := &s.Failovers[i]; p.Failed == "" {
			rows = append(rows, []string{
				p.Series, strconv.Itoa(p.Kills), ms(p.LeadsMs.Median), ms(p.LeadsMs.Max),
				ms(p.ValueMs.Median), ms(p.ValueMs.P90), ms(p.ValueMs.Max), ms(p.OutageMs.Max),
			})
		}
	}
	return rows
}

// microRows has the Go benchmarks.
func (s *Scenario) microRows() [][]string {
	rows := [][]string{{"", "ns/op", "ns each", "CPU ns each", "allocs/op", "B/op"}}
	each := func(ns []float64) string {
		if len(ns) == 0 {
			return ""
		}
		return SpreadOf(ns).String()
	}
	plain := func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }
	for i := range s.Micro {
		m := &s.Micro[i]
		rows = append(rows, []string{m.Name, SpreadOf(m.NsPerOp).String(), each(m.NsEach),
			each(m.CPUNsEach), plain(m.AllocsPerOp), plain(m.BytesPerOp)})
	}
	return rows
}
