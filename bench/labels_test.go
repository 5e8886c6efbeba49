//go:build system || long

package bench

import (
	"strings"
	"testing"

	"wirepaxos/paxos/loopsurvey"
)

func TestLabelsComeFromTheNodes(t *testing.T) {
	server := loopsurvey.Setup{Batch: "off", Storage: "wal", Key: loopsurvey.KeyEncrypts,
		Idle: "spin", Mode: "copy", Multicast: "on", Nice: 5, LeaderTimeoutNs: 3e6}
	client := loopsurvey.Setup{Batch: "instance", Key: loopsurvey.KeyEncrypts, Idle: "block"}
	own := Report{Batch: "instance", Storage: "memory", Idle: "block", Mode: "zerocopy"}
	r := own
	r.TakeNodes([]Node{{Name: "client 4", Setup: &client}, {Name: "replica 1", Setup: &server,
		Activity: &loopsurvey.Activity{Ticks: 100, StealTicks: 20}}})
	p, _ := r.Point("wirepaxos")
	const want = "storage wal, batch off, encrypted, multicast on, idle block, spin"
	if got := p.Config.settingsText(); got != want || !p.Config.Sealed || r.Mode != "copy" {
		t.Errorf("the labels are %q, of %+v", got, p.Config)
	}
	if r.Nice != 5 || r.LeaderTimeoutMs != 3 || r.StealPercent != 20 {
		t.Errorf("the report is %+v", r)
	}
	var text strings.Builder
	_ = r.Summary(&text) // it has no values
	if !strings.HasPrefix(text.String(), "warning   The nodes differ in batch") {
		t.Errorf("the summary is\n%s", &text)
	}

	r = own
	// This one is of release 0.7.
	r.TakeNodes([]Node{{Name: "replica 1", Setup: &loopsurvey.Setup{Idle: "block"}}})
	if r.Batch != "instance" || r.Storage != "memory" || r.Key != "" {
		t.Errorf("beside a node that reports no settings, the report is %+v", r)
	}
}

func TestWinnersAreJudgedByTheSpread(t *testing.T) {
	s := Scenario{Name: SweepScenario}
	add := func(series, system string, round int, us, rate float64) {
		s.AddRound(series, round, []Point{{Config: Config{System: system, Clients: 1},
			Runs: []Run{{ValuesPerS: rate, LatencyUs: Latency{P50: us}}}}})
	}
	for round, noise := range []float64{-1, 1} {
		add("floor", FloorSystem, round, 1, 1000)
		add("a", "wirepaxos", round, 40+noise, 110+20*noise)
		add("b", "wirepaxos", round, 30+noise, 100)
	}
	got := strings.Join(s.Winners(), "\n")
	const want = "b has the lowest latency, 25 % below that of a; the ranges of their runs do " +
		"not overlap.\na has the highest rate, 10 % above that of b; that is within noise"
	if !strings.HasPrefix(got, want) || s.Fastest() != "b" {
		t.Errorf("%s is the fastest:\n%s", s.Fastest(), got)
	}
	s.Incomplete = []string{"b"}
	if text := s.OverviewText(); s.Fastest() != "a" || !strings.Contains(text, "b (incomplete)") ||
		strings.Contains(text, "has the") {
		t.Errorf("an incomplete set-up is ranked:\n%s", text)
	}
}
