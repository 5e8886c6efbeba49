//go:build system || long

package compare

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
)

// files writes the results of clients into a directory. No two have the same figures.
type files struct {
	*testing.T
	dir string
	n   int
}

func (f *files) write(name string, text []byte) string {
	path := filepath.Join(f.dir, name)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		f.Fatal(err)
	}
	return path
}

// run writes a single run as release 0.10 did, without a kind. Each client adds 1,000 values/s.
func (f *files) run(transport string, clients int, outage bool) string {
	f.n++
	histogram, _ := hdrhistogram.New(1, 1e9, 3).EncodeV2()
	text, _ := json.Marshal(&bench.Report{Load: "closed", Transport: transport, Clients: clients,
		Outstanding: 1, Equal: true, Values: 1, ValuesPerS: float64(1000*clients + f.n),
		Outage: outage, HistogramV2: string(histogram)})
	return f.write(fmt.Sprint(f.n, ".json"), text)
}

func (f *files) runs(transport string, clients ...int) (paths []string) {
	for _, n := range clients {
		paths = append(paths, f.run(transport, n, false))
	}
	return paths
}

func (f *files) compare(a, b []string) *Result {
	var sides []*bench.Suite
	for _, names := range [][]string{a, b} {
		suites, _, err := bench.ReadSuites(names)
		if err != nil {
			f.Fatal(err)
		}
		sides = append(sides, suites[0])
	}
	bench.JoinRepeats(sides[0], sides[1])
	return Suites(sides[0], sides[1])
}

func TestFilesMatchByTheirSettings(t *testing.T) {
	f := &files{T: t, dir: t.TempDir()}
	for name, c := range map[string]struct {
		b     []string
		pairs int
	}{
		"in another order":       {f.runs("udp", 64, 1, 64, 1), 2},
		"over another transport": {f.runs("afxdp", 64, 64, 1, 1), 2},
		"with one of the loads":  {f.runs("udp", 64, 64), 1},
		"with other loads":       {f.runs("udp", 8, 8, 16, 16), 0},
		"with two candidates":    {append(f.runs("afxdp", 1, 1), f.runs("mem", 1, 1)...), 0},
	} {
		r := f.compare(f.runs("udp", 1, 1, 64, 64), c.b)
		if len(r.Changes) != c.pairs || len(r.OnlyA) != 2-c.pairs {
			t.Errorf("%s: %+v, and only in A %v", name, r.Changes, r.OnlyA)
		}
		for _, change := range r.Changes {
			if strings.Contains(change.Note, "clients") || change.B.N != 2 {
				t.Errorf("%s: %+v", name, change)
			}
		}
	}
}

func TestCopiesAndOutagesAreNoRuns(t *testing.T) {
	f := &files{T: t, dir: t.TempDir()}
	good := f.run("udp", 1, false)
	text, _ := os.ReadFile(good)
	var indented bytes.Buffer
	_ = json.Indent(&indented, text, "", "\t")
	for want, second := range map[string]string{
		"is a copy of " + good:           f.write("copy.json", indented.Bytes()),
		"1 of 2 runs ended in an outage": f.run("udp", 1, true),
	} {
		r := f.compare(f.runs("udp", 1, 1), []string{good, second})
		if r.Changes[0].Verdict != NoVerdict || !strings.Contains(fmt.Sprint(r.Left), want) {
			t.Errorf("%+v, and left out %q, want %q", r.Changes, r.Left, want)
		}
	}
}

func TestEachFileOfADirectoryCountsOrIsNamed(t *testing.T) {
	f := &files{T: t, dir: t.TempDir()}
	suite := suiteOf(1, 2)
	suite.Schema = bench.SuiteSchema
	path := filepath.Join(f.dir, "suite.json")
	if err := suite.WriteJSON(path); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(path)
	others := []string{f.write("cut.json", text[:len(text)/2]), f.run("udp", 1, false),
		f.write("with-mark.json", append([]byte("\ufeff"), text...)), f.write("empty.json.gz", nil),
		f.write("newer.json", []byte(`{"kind": "trace"}`))}
	r := f.compare([]string{f.dir}, []string{path})
	for _, other := range others {
		if len(r.Changes) == 0 || !strings.Contains(fmt.Sprint(r.Left), "A: "+other) {
			t.Errorf("%d changes; %s is not among %q", len(r.Changes), other, r.Left)
		}
	}
}

// A verdict from two runs a side is chance one time in three.
func TestFewRunsGetAWarning(t *testing.T) {
	f := &files{T: t, dir: t.TempDir()}
	for runs, want := range map[int]bool{2: true, 4: false} {
		clients := slices.Repeat([]int{1}, runs)
		r := f.compare(f.runs("udp", clients...), f.runs("udp", clients...))
		warned := strings.Contains(fmt.Sprint(r.Warnings), "by chance")
		if r.Changes[0].Verdict != Better || warned != want {
			t.Errorf("%d runs a side: %s, with the warnings %q", runs, r.Changes[0].Verdict,
				r.Warnings)
		}
	}
}
