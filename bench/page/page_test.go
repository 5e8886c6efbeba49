//go:build system || long

package page

import (
	"encoding/xml"
	"errors"
	"io"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
)

// measured reads a part of a real suite, with one run of each point.
func measured(t *testing.T) *bench.Suite {
	t.Helper()
	s, err := bench.ReadSuite("testdata/suite.json")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// report makes the files of suites by name.
func report(t *testing.T, suites ...*bench.Suite) map[string]string {
	t.Helper()
	list, err := Files(suites)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, f := range list {
		if _, twice := files[f.Name]; twice {
			t.Errorf("%s is made twice", f.Name)
		}
		files[f.Name] = string(f.Data)
	}
	return files
}

// small is a suite of one scenario with a point for each rate.
func small(name string, rates ...float64) *bench.Suite {
	sc := bench.Scenario{Name: name, X: "acceptors"}
	for i, rate := range rates {
		sc.Points = append(sc.Points, bench.Point{
			Name: "p", Series: "AF_XDP", Config: bench.Config{Acceptors: i + 1},
			Runs: []bench.Run{{ValuesPerS: rate, LatencyUs: bench.Latency{P50: 1e6 / rate}}},
		})
	}
	return &bench.Suite{Scenarios: []bench.Scenario{sc}}
}

func TestReportHasEveryScenario(t *testing.T) {
	s := measured(t)
	files := report(t, s)
	for name, text := range files {
		wellFormed(t, name, text)
	}
	for _, sc := range s.Scenarios {
		_, section, found := strings.Cut(files["index.html"], `<section id="`+sc.Name+`"`)
		section, _, _ = strings.Cut(section, "</section>")
		if !found || !strings.Contains(section, sc.Command) {
			t.Errorf("%s has no section with its command", sc.Name)
		}
		for _, p := range sc.Points {
			if !strings.Contains(section, "<td>"+p.Series+"</td>") {
				t.Errorf("the tables of %s have no %s", sc.Name, p.Series)
			}
		}
	}
	for _, want := range []string{"peers-median", "latency-packed-percentiles",
		"sizes-throughput", "curve-1000-median", "open-percentiles-last"} {
		if files["plots/"+want+".svg"] == "" {
			t.Errorf("no plot %s", want)
		}
	}
}

// Eight systems share one plot, each with a colour of its own.
func TestPeersShareOnePlot(t *testing.T) {
	s := small("peers", 1, 2, 3, 4, 5, 6, 7, 8)
	for i := range s.Scenarios[0].Points {
		p := &s.Scenarios[0].Points[i]
		p.Series, p.Config.Layout = string(rune('a'+i)), []string{"replicas", "packed"}[i%2]
	}
	plot := report(t, s)["plots/peers-median.svg"]
	if !strings.Contains(plot, `<g class="c7" fill="#`) || !strings.Contains(plot, ".c7{") {
		t.Errorf("no eighth line in %q", plot)
	}
	if strings.Contains(plot, "var(") {
		t.Error("the plot has CSS variables, which only browsers resolve")
	}
}

func TestPageOpensWithFindings(t *testing.T) {
	top, _, _ := strings.Cut(report(t, measured(t))["index.html"], "<section")
	n, plots := strings.Count(top, "<article>"), strings.Count(top, "<svg")
	if n != 5 || plots != 5 {
		t.Errorf("%d findings with %d plots, want 5 of each", n, plots)
	}
	// The best other system counts, also if it wins. The floor and failed runs do not.
	s := small("peers", 2000, 1000, 4000, 9000, 8000)
	points := s.Scenarios[0].Points
	for i, name := range []string{"wirepaxos", "slow", "fast", bench.FloorSystem, "wrong"} {
		points[i].Series, points[i].Config = name, bench.Config{System: name, Outstanding: 64}
	}
	s.Scenarios[0].X, points[4].Runs[0].Problems = "", []string{"lost a value"}
	const want = "2,000 values/s (wirepaxos) against 4,000 values/s (fast), a ratio of 0.5."
	if !strings.Contains(report(t, s)["index.html"], want) {
		t.Errorf("the page does not say %q", want)
	}
}

// wellFormed reads a page as XML does, with the elements that HTML never closes.
func wellFormed(t *testing.T, name, text string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(text))
	d.Strict, d.AutoClose = false, []string{"meta", "br"}
	depth := 0
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		switch token.(type) {
		case xml.StartElement:
			depth++
		case xml.EndElement:
			depth--
		}
	}
	if depth != 0 {
		t.Errorf("%s: %d elements are not closed", name, depth)
	}
}

// The page must be readable from a disk, in a mail, behind a firewall; and without the suites that
// it was made of it says how to measure again.
func TestPageStandsAlone(t *testing.T) {
	s := small("hops", 100, 200)
	s.Command = "wirepaxos bench hops --json hops.json"
	text := report(t, s)["index.html"]
	for _, want := range []string{s.Command, "wirepaxos bench report"} {
		if !strings.Contains(text, "<code>"+want) {
			t.Errorf("the page does not name the command %q", want)
		}
	}
	text = strings.ReplaceAll(text, `xmlns="http://www.w3.org/2000/svg"`, "")
	if foreign := regexp.MustCompile(`https?:|@import|url\(|<link|<img|<script|src=`).FindString(
		text); foreign != "" {
		t.Errorf("the page has %q: something outside itself", foreign)
	}
}

func TestNamesAreEscaped(t *testing.T) {
	const evil = `<script>alert("1")</script>`
	s := small(evil, 100, 200)
	s.Command, s.Kernel = evil, evil
	sc := &s.Scenarios[0]
	sc.Title, sc.Command, sc.Notes = evil, evil, []string{evil}
	for i := range sc.Points {
		sc.Points[i].Series, sc.Points[i].Name = evil, evil
	}
	for name, text := range report(t, s) {
		if strings.Contains(text, "<script") || strings.ContainsAny(name, `<>"()`) {
			t.Errorf("%s has a name unescaped", name)
		}
	}
}

func TestRunsThatFailedTheCheckAreInNoFigure(t *testing.T) {
	s := small("hops", 100, 987_654_321)
	s.Scenarios[0].Points[1].Runs[0].Problems = []string{"2 values came twice"}
	text := report(t, s)["index.html"]
	if strings.Contains(text, "987,") || !strings.Contains(text, "2 values came twice") {
		t.Error("a run that failed the check is in a figure, or is not named")
	}
}

func TestSuitesWithTheSameScenario(t *testing.T) {
	files := report(t, small("hops", 100), small("hops", 200))
	if files["plots/hops-median.svg"] == "" || files["plots/hops-2-median.svg"] == "" {
		t.Error("the page does not hold both suites")
	}
}

func TestWhatCannotBeDrawn(t *testing.T) {
	if _, err := Files(nil); err == nil {
		t.Error("no suite at all makes a page")
	}
	if !strings.Contains(report(t, &bench.Suite{})["index.html"], "hold no scenario") {
		t.Error("the page of an empty suite does not say so")
	}
	s := small("hops", 100)
	s.Scenarios[0].Points[0].Runs[0].HistogramV2 = "damaged"
	if _, err := Files([]*bench.Suite{s}); err == nil || !strings.Contains(err.Error(), "hops") {
		t.Errorf("%v, want an error that names the scenario", err)
	}
}

func TestScales(t *testing.T) {
	for _, c := range []struct {
		figures     []float64
		logarithmic bool
		lo, hi      float64
	}{
		{[]float64{7, 13}, false, 0, 15}, {[]float64{13, 1200}, true, 10, 2000},
		{[]float64{1, 9e6}, true, 1, 1e7}, {[]float64{0, 5, 300}, true, 5, 500},
		{[]float64{1, 2, 3, 4}, false, 0, 4}, {nil, false, 0, 1}, {[]float64{0}, false, 0, 1},
	} {
		s := newScale(c.figures)
		if s.logarithmic != c.logarithmic || s.lo != c.lo || math.Abs(s.hi-c.hi) > 1e-9*c.hi {
			t.Errorf("%v: logarithmic %t, %g to %g, want %t, %g to %g", c.figures, s.logarithmic,
				s.lo, s.hi, c.logarithmic, c.lo, c.hi)
		}
		if len(s.ticks) < 2 || len(s.ticks) > 14 {
			t.Errorf("%v: ticks %v", c.figures, s.ticks)
		}
		s.from, s.to = 100, 0
		if s.at(s.lo) != 100 || math.Abs(s.at(s.hi)) > 1e-9 || s.at(s.hi*2) != 0 {
			t.Errorf("%v: the ends are at %g and %g", c.figures, s.at(s.lo), s.at(s.hi))
		}
	}
	for v, want := range map[float64]string{0.2: "0.2", 5000: "5000", 250e3: "250k",
		1.5e6: "1.5M"} {
		if got := tick(v); got != want {
			t.Errorf("%g: %s, want %s", v, got, want)
		}
	}
	if got := percent(3); got != "99.9 %" {
		t.Errorf("three nines: %s", got)
	}
}

func TestPercentilesShowOneSlowValue(t *testing.T) {
	for _, quick := range []int64{0, 999, 5000, 3e6} {
		h := hdrhistogram.New(1, 1e10, 3)
		if h.RecordValues(1000, quick) != nil || h.RecordValue(6e9) != nil {
			t.Fatal("the histogram refuses a value")
		}
		marks := percentileLine("", h).marks
		if us := marks[len(marks)-1].y.Median; us < 6e6 {
			t.Errorf("beside %d quick values the curve ends at %v µs", quick, us)
		}
	}
}

func TestFindingSaysWhenNoDifferenceIsShown(t *testing.T) {
	var a, b bench.Point
	for round, perS := range []float64{90, 110, 120, 120, 130, 140} {
		a.Runs = append(a.Runs, bench.Run{Round: round, ValuesPerS: perS})
		b.Runs = append(b.Runs, bench.Run{Round: round, ValuesPerS: 100})
	}
	const want = "1.2 (0.9 to 1.4 with 95 % confidence), which shows no difference"
	if got := ratioText(&a, &b, rate); !strings.HasSuffix(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestPlotsAreXML(t *testing.T) {
	c := chart{title: "gr\xf6\xdfe \x1b <b>"}
	one := bench.SpreadOf([]float64{1})
	c.lines = []line{{label: "a\x00", marks: []mark{{x: one, y: one}}}}
	if err := xml.Unmarshal([]byte(c.svg()), new(struct{})); err != nil {
		t.Error(err)
	}
}

func TestSweepBeginsWithItsTables(t *testing.T) {
	s := bench.NewSweep("")
	s.Scenarios[0].AddRound("afxdp", 1, []bench.Point{{Config: bench.Config{Clients: 1},
		Runs: []bench.Run{{ValuesPerS: 1000, DurationS: 1,
			Timelines: []*bench.Timeline{{ClientMs: 500}}}}}})
	page := report(t, s)["index.html"]
	table, warning := strings.Index(page, "<td>1 client"), strings.Index(page, "was suspended")
	if table < 0 || warning < table || strings.Contains(page, `class="warn"`) {
		t.Errorf("want the table, and then a warning that is not bold:\n%s", page)
	}
}
