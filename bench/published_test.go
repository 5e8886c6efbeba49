//go:build system || long

package bench

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/paxos/loopsurvey"
)

// hostsSweep returns a result of `bench hosts` whose steps have these rates, as a report reads it.
func hostsSweep(t *testing.T, c Config, rates ...float64) *Scenario {
	s := NewSweep("")
	sc := &s.Scenarios[0]
	sc.Hosts = []Host{{Name: "a", SpeedMbps: 2500, MTU: 9001}}
	sc.Findings, sc.Incomplete = []string{"a: slow"}, []string{"UDP"}
	c.System, c.Mode = "wirepaxos", "generic"
	for i, rate := range rates {
		c.Clients, c.Outstanding = 1<<i, 1<<i
		sc.AddRound("AF_XDP", 1, []Point{{Config: c,
			Nodes: []Node{{Name: "replica 1", Setup: &loopsurvey.Setup{Mode: c.Mode}}},
			Runs:  []Run{{ValuesPerS: rate, LatencyUs: Latency{P50: 30}}}}})
	}
	path := filepath.Join(t.TempDir(), "suite.json")
	if err := s.WriteJSON(path); err != nil {
		t.Fatal(err)
	}
	suites, _, err := ReadSuites([]string{path})
	if err != nil {
		t.Fatal(err)
	}
	return &suites[0].Scenarios[0]
}

func TestResultStandsBesideThePaper(t *testing.T) {
	paper := Config{Batch: "off", Storage: "memory", ValueSize: 64, Acceptors: 3, Proposers: 1,
		Learners: 1}
	batched := paper
	batched.Batch = "instance"
	for sc, wants := range map[*Scenario][]string{
		hostsSweep(t, paper, 1000, 1000, 1000): {"52 µs", "170,000", "unbatched",
			"30.0 µs with 1 client and up to 1,000", "These are the settings"},
		hostsSweep(t, batched, 1000, 2000): {"≥ 2,000", "Not saturated: AF_XDP.", "at least 2,000",
			"this one has: batching. To repeat it", "--batch off"},
	} {
		text := strings.Join(strings.Fields(sc.OverviewText()), " ")
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("%q is missing in %s", want, text)
			}
		}
		if strings.Contains(text, "≥") != (len(sc.Points) == 2) {
			t.Errorf("with %d steps: %s", len(sc.Points), text)
		}
	}
}

func TestReportKeepsWhatHostsFound(t *testing.T) {
	sc := hostsSweep(t, Config{}, 1000)
	if len(sc.Findings) != 1 || len(sc.Incomplete) != 1 ||
		sc.NetworkText() != "2.5 Gbit/s, MTU 9001, AF_XDP in generic mode" {
		t.Errorf("%q, of %+v", sc.NetworkText(), sc)
	}
	if got := sc.Warnings()[0]; !strings.Contains(got, "the findings about its host") {
		t.Errorf("the first warning is %s", got)
	}
}

func TestWarningsOnHostsNameOnlyTheirFlags(t *testing.T) {
	own := regexp.MustCompile(`--(core|idle|leader-timeout|queues|steps|outstanding)\b`)
	for _, c := range causes {
		fix := c.hostsFix
		if fix == "" {
			fix = c.fix
		}
		if rest := own.ReplaceAllString(fix, ""); strings.Contains(rest, "--") ||
			strings.Contains(rest, "wirepaxos") {
			t.Errorf("%s: %s", c.what, fix)
		}
	}
}
