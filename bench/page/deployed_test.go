//go:build system || long

package page

import (
	"strings"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
)

// latencies has 90 values of that many microseconds, and 10 that took ten times as long.
func latencies(t *testing.T, us int64) *hdrhistogram.Histogram {
	t.Helper()
	h := hdrhistogram.New(1, 1e10, 3)
	if h.RecordValues(us*1e3, 90) != nil || h.RecordValues(us*1e4, 10) != nil {
		t.Fatal("the latencies are out of range")
	}
	return h
}

// deployed is a comparison in which AF_XDP has the lower latency, and UDP the higher rate.
func deployed(t *testing.T, name string, size int) bench.Scenario {
	t.Helper()
	sc := bench.Scenario{Name: name, X: "outstanding"}
	add := func(series, system, layout string, rate float64, us int64) {
		encoded, err := latencies(t, us).Encode(hdrhistogram.V2CompressedEncodingCookieBase)
		if err != nil {
			t.Fatal(err)
		}
		for _, outstanding := range []int{1, 64} {
			sc.Points = append(sc.Points, bench.Point{Series: series,
				Config: bench.Config{System: system, Layout: layout, Storage: "wal",
					Encrypted: true, Outstanding: outstanding, ValueSize: size},
				Runs: []bench.Run{{ValuesPerS: rate, HistogramV2: string(encoded),
					LatencyUs: bench.Latency{P50: float64(us), P99: float64(10 * us)}}}})
		}
	}
	add("AF_XDP", "wirepaxos", "replicas", 2000, 200)
	add("UDP", "wirepaxos", "replicas", 3000, 300)
	add("packed", "wirepaxos", "packed", 9000, 30)
	add(etcdSeries, "etcd/raft v3", "replicas", 1000, 400)
	return sc
}

func TestPageLeadsWithTheDeployedLayout(t *testing.T) {
	s := measured(t)
	aims := bench.Scenario{Name: "peers-aims-deployed", Aims: []bench.Aim{{What: "rate"}}}
	s.Scenarios = append([]bench.Scenario{aims}, s.Scenarios...)
	s.Scenarios = append(s.Scenarios, deployed(t, "peers-deployed", 64),
		deployed(t, "peers-1000-deployed", 1000))
	files := report(t, s)
	top, sections, _ := strings.Cut(files["index.html"], "<section")
	articles := strings.Split(top, "<article>")[1:]
	if len(articles) != maxFindings || !strings.HasPrefix(sections, ` id="peers-deployed"`) {
		t.Fatalf("%d findings, and then the section%.30s", len(articles), sections)
	}
	last := sections[strings.LastIndex(sections, "<section"):]
	if !strings.Contains(last, aims.Name) {
		t.Errorf("the aims are not last, but %.40s", last)
	}
	for i, wants := range [][]string{
		{"1000-byte values and 1 outstanding: 200.0 µs at the median (wirepaxos, AF_XDP) " +
			"against 400.0",
			"Latency histogram, 1 outstanding", "wirepaxos, AF_XDP: p50 200", "etcd/raft: p50 400"},
		{"2,000 µs at the 99th percentile (wirepaxos, AF_XDP) against 4,000 (etcd/raft), " +
			"a ratio of 0.5.",
			"Latency histogram, 64 outstanding"},
		{"3,000 values/s (wirepaxos, UDP) against 1,000 (etcd/raft), a ratio of 3."},
	} {
		for _, want := range wants {
			if !strings.Contains(articles[i], want) {
				t.Errorf("finding %d does not say %q:\n%.400s", i+1, want, articles[i])
			}
		}
	}
	plot := files["plots/peers-deployed-histogram-64.svg"]
	wellFormed(t, "the histogram", plot)
	if lines := strings.Count(plot, ": p50 ") / 2; lines != 3 { // in the legend and its tooltip
		t.Errorf("the histogram has %d lines, want both transports and etcd/raft", lines)
	}
}

func TestComparisonStaysInOnePlot(t *testing.T) {
	sc := deployed(t, "any", 64)
	for _, p := range sc.Points {
		p.Series, p.Config.System = "floor of "+p.Series, bench.FloorSystem
		sc.Points = append(sc.Points, p)
	}
	plot := report(t, &bench.Suite{Scenarios: []bench.Scenario{sc}})["plots/any-median.svg"]
	if lines := strings.Count(plot, "<g "); lines != 8 {
		t.Errorf("the plot has %d lines, want all 8", lines)
	}
}

// The pooled latencies of several runs have other percentiles than the median run.
func TestLegendsAgreeWithTheTable(t *testing.T) {
	sc := deployed(t, "peers-deployed", 64)
	for _, us := range []float64{222, 250} {
		run := sc.Points[0].Runs[0]
		run.LatencyUs.P50, run.ValuesPerS = us, 100*us
		sc.Points[0].Runs = append(sc.Points[0].Runs, run)
	}
	files := report(t, &bench.Suite{Scenarios: []bench.Scenario{sc}})
	for name, want := range map[string]string{
		"index.html":                           "<td>22,200 (2,000–25,000)</td><td>222.0 (",
		"plots/peers-deployed-histogram-1.svg": ">wirepaxos, AF_XDP: p50 222.0,",
		"plots/peers-deployed-median.svg":      ">wirepaxos, AF_XDP: from 222.0 µs, up to 22,200/s",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q", name, want)
		}
	}
}
