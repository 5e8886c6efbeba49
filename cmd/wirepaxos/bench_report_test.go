package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/internal/tier"
)

// writeSuite writes a small suite, of made-up figures.
func writeSuite(t *testing.T, path string, rates ...float64) {
	t.Helper()
	p := bench.Point{Series: "memory", Config: bench.Config{System: "wirepaxos", Transport: "mem",
		Outstanding: 1}}
	for i, rate := range rates {
		p.Runs = append(p.Runs, bench.Run{Round: i + 1, ValuesPerS: rate,
			LatencyUs: bench.Latency{P50: 1, P99: 2}})
	}
	s := &bench.Suite{
		Schema: bench.SuiteSchema, Command: "wirepaxos bench latency",
		Scenarios: []bench.Scenario{{Name: "latency", X: "outstanding",
			Command: "wirepaxos bench latency", Points: []bench.Point{p}}},
	}
	if err := s.WriteJSON(path); err != nil {
		t.Fatal(err)
	}
}

func TestBenchReport(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "su[i]tes*"), 0o755); err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(dir, "su[i]tes*") // names that patterns give a meaning
	writeSuite(t, filepath.Join(dir, "suite.json"), 1, 2)
	for name, text := range map[string]string{"failover.json": `{"transport": "udp"}`,
		"other.json": `[1]`, "broken.json": `{`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if status, _, stderr := runProgram(t, "bench", "report", dir); status != 0 {
		t.Fatalf("status %d: %s", status, stderr)
	}
	for _, name := range []string{"index.html", "plots/latency-median.svg"} {
		if info, err := os.Stat(filepath.Join(dir, "report", name)); err != nil ||
			info.Size() == 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
	out := filepath.Join(t.TempDir(), "a", "b")
	status, stdout, stderr := runProgram(t, "bench", "report", filepath.Join(dir, "suite.json"),
		dir, "--out", out)
	if status != 0 || !strings.Contains(stdout, "the report of 1 suite,") {
		// named twice, it counts once
		t.Errorf("status %d: %s%s", status, stdout, stderr)
	}
	if _, err := os.Stat(filepath.Join(out, "index.html")); err != nil {
		t.Error(err)
	}
}

func TestBenchCompare(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	a, b, result := filepath.Join(dir, "a.json"), filepath.Join(dir, "b.json"),
		filepath.Join(dir, "result.json")
	writeSuite(t, a, 100, 110)
	writeSuite(t, b, 50, 60)
	status, stdout, stderr := runProgram(t, "bench", "compare", a, b, "--json", result)
	if status != 0 || !strings.Contains(stdout, "worse, by") {
		t.Errorf("status %d, want 0 although it is worse: %s%s", status, stdout, stderr)
	}
	var got struct {
		Changes []struct{ Figure, Verdict string }
	}
	text, err := os.ReadFile(result)
	if err == nil {
		err = json.Unmarshal(text, &got)
	}
	if err != nil || len(got.Changes) != 3 || got.Changes[0].Verdict != "worse" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestBadSuitesAreRefused(t *testing.T) {
	tier.System(t)
	dir, empty := t.TempDir(), t.TempDir()
	writeSuite(t, filepath.Join(dir, "a.json"), 1)
	writeSuite(t, filepath.Join(dir, "b.json"), 2)
	broken := filepath.Join(empty, "broken.txt")
	if err := os.WriteFile(broken, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"report"}, "such as `wirepaxos bench report "},
		{[]string{"report", filepath.Join(dir, "none.json")}, "no such file"},
		{[]string{"report", empty}, "has no suite among 0 JSON files"},
		{[]string{"report", broken}, "is not what"},
		{[]string{"report", dir, "--out", filepath.Join(dir, "a.json")},
			"name another directory with --out"},
		{[]string{"compare", dir}, "`wirepaxos bench compare A B [flags]`"},
		{[]string{"compare", dir, dir}, "several suites: name the file"},
		{[]string{"compare", filepath.Join(dir, "a.json"), broken}, "is not what"},
	} {
		status, _, stderr := runProgram(t, append([]string{"bench"}, c.args...)...)
		if status != 2 || !strings.Contains(stderr, c.want) || strings.Count(stderr, "\n") != 1 {
			t.Errorf("%q: status %d, %q, want 2 and one line with %q", c.args, status,
				stderr, c.want)
		}
	}
}

// writeSweep writes the file of a client's sweep, of made-up figures.
func writeSweep(t *testing.T, path string, c bench.Config, latencyUs float64) {
	t.Helper()
	s := bench.NewSweep("wirepaxos client")
	c.System = "wirepaxos"
	for _, c.Clients = range []int{1, 8} {
		c.Outstanding = c.Clients
		run := bench.Run{Round: 1, ValuesPerS: float64(c.Clients) * 1e6 / latencyUs,
			LatencyUs: bench.Latency{P50: latencyUs, P99: 4000 * latencyUs}}
		s.Scenarios[0].Points = append(s.Scenarios[0].Points,
			bench.Point{Series: c.System, Config: c, Runs: []bench.Run{run}})
	}
	s.Scenarios[0].Notes = []string{"a note of each file"}
	if err := s.WriteJSON(path); err != nil {
		t.Fatal(err)
	}
}

func TestCompareJudgesRepeatedSweeps(t *testing.T) {
	tier.System(t)
	a, b := t.TempDir(), t.TempDir()
	for i, name := range []string{"/1.json", "/2.json"} {
		writeSweep(t, a+name, bench.Config{Transport: "afxdp"}, float64(100+i))
		writeSweep(t, b+name, bench.Config{Transport: "afxdp"}, float64(50+i))
	}
	writeSweep(t, a+"/3.json", bench.Config{Transport: "udp"}, 10) // no run of the same set-up
	for _, before := range []string{a, a + "/1.json," + a + "/2.json"} {
		_, stdout, stderr := runProgram(t, "bench", "compare", before, b)
		if !strings.Contains(stdout, "6 figures: 6 better") {
			t.Errorf("%s:\n%s%s", before, stdout, stderr)
		}
	}
}

func TestReportOfUnequalSweeps(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	writeSweep(t, dir+"/afxdp.json", bench.Config{Transport: "afxdp", Key: "none"}, 50)
	writeSweep(t, dir+"/udp.json", bench.Config{Transport: "udp", Key: "encrypted"}, 100)
	_, stdout, stderr := runProgram(t, "bench", "report", dir)
	const differ = "The set-ups differ in key: none (afxdp) against encrypted (udp)."
	if !strings.Contains(stdout, differ) {
		t.Errorf("the output lacks the difference:\n%s%s", stdout, stderr)
	}
	page, _ := os.ReadFile(dir + "/report/index.html")
	rest := string(page)
	for _, want := range []string{differ, "<th>afxdp</th><th>udp</th>",
		"afxdp has the lowest latency, 50 % below that of udp; one run", "<svg", "Unequal in key",
		">500 ms<", ">afxdp: from 50.0 µs", ">8</text>", "afxdp, udp: a note of each file"} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("the page lacks %q, or has it too early:\n%s", want, page)
		}
	}
}
