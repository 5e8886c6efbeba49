//go:build system || long

package bench

import (
	"strings"
	"testing"
)

// drifting returns nine rounds on a machine that gets slower in each, so that all ranges overlap.
func drifting(series string, c Config, us float64) Point {
	p := Point{Name: series, Series: series, Config: c}
	for round := 1; round <= 9; round++ {
		took := us * float64(round)
		p.Runs = append(p.Runs, Run{Round: round, ValuesPerS: 1e6 / took,
			LatencyUs: Latency{P50: took, P99: 1000}})
	}
	return p
}

func replicasOver(transport string, outstanding int) Config {
	return Config{Transport: transport, Layout: "replicas", Outstanding: outstanding}
}

// wantWords checks that a scenario's text has some phrases, whatever the spaces in them.
func wantWords(t *testing.T, s *Scenario, phrases ...string) {
	t.Helper()
	var b strings.Builder
	if err := s.Text(&b); err != nil {
		t.Fatal(err)
	}
	for _, phrase := range phrases {
		if !strings.Contains(strings.Join(strings.Fields(b.String()), " "), phrase) {
			t.Errorf("%q is missing in:\n%s", phrase, &b)
		}
	}
}

func TestRatiosAreTakenWithinRounds(t *testing.T) {
	for _, name := range []string{"paper", "peers-1000-deployed"} {
		s := &Scenario{Name: name, Points: []Point{
			drifting("a", replicasOver("afxdp", 1), 10), drifting("u", replicasOver("udp", 1), 20),
			drifting("u", replicasOver("udp", 64), 30),
			drifting(etcdSeries, Config{System: "etcd", Outstanding: 1}, 40),
		}}
		s.Points[1].Runs[0].Problems = []string{"lost"} // the other rounds stay paired
		wantWords(t, s, "no difference is shown",
			"AF_XDP replicas / UDP replicas 1 2.00 (2.00–2.00) 0.50 (0.50–0.50) ~1.00 (1.00–1.00)",
			"AF_XDP replicas / etcd/raft 1 4.00 (", "UDP replicas / etcd/raft 1 2.00 (")
		if rows := s.ratioRows(); len(rows) != 1+3 {
			t.Errorf("want three ratios, all of one load: %q", rows)
		}
	}
}

func TestDemoNamesTheWinner(t *testing.T) {
	for want, c := range map[string]struct {
		outstanding int
		udpUs       float64
	}{
		"latency 0.50 (0.50–0.50) AF_XDP wins":         {1, 20},
		"latency 2.00 (2.00–2.00) UDP wins":            {1, 5},
		"latency 1.00 (1.00–1.00) no difference shown": {1, 10},
		"values/s 2.00 (2.00–2.00) AF_XDP wins":        {64, 20},
		"values/s 0.50 (0.50–0.50) UDP wins":           {64, 5},
	} {
		wantWords(t, &Scenario{Name: "demo", Points: []Point{
			drifting("set-up", replicasOver("afxdp", c.outstanding), 10),
			drifting("set-up", replicasOver("udp", c.outstanding), c.udpUs),
		}}, want)
	}
}

// veth's batches explain a higher rate of UDP, and no other verdict.
func TestDemoSaysWhyUDPWins(t *testing.T) {
	for _, c := range []struct {
		outstanding int
		udpUs       float64
		want        bool
	}{{64, 5, true}, {64, 20, false}, {1, 5, false}} {
		var b strings.Builder
		afxdp := drifting("set-up", replicasOver("afxdp", c.outstanding), 10)
		udp := drifting("set-up", replicasOver("udp", c.outstanding), c.udpUs)
		demoVerdicts(&b, [][]*Point{{&afxdp, &udp}})
		text := b.String()
		if strings.Contains(text, "UDP wins\n  (Unlike a wire") != c.want ||
			strings.Count(text, "\n") != 5 {
			t.Errorf("%+v:\n%s", c, text)
		}
	}
	if len(whyUDPWins) > screenWidth+1 {
		t.Errorf("the reason has %d columns", len(whyUDPWins)-1)
	}
}
