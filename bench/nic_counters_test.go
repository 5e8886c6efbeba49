//go:build system || long

package bench

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos/loopsurvey"
)

// sweepOf returns a sweep whose steps have 1, 2, 4 and so on clients, with one run each.
func sweepOf(runs ...Run) *Scenario {
	s := &Scenario{Name: SweepScenario}
	var points []Point
	for i, r := range runs {
		points = append(points,
			Point{Config: Config{Clients: 1 << i}, Runs: []Run{r}, Nodes: r.Nodes})
	}
	s.AddRound("afxdp", 1, points)
	return s
}

func textOf(t *testing.T, s *Scenario) string {
	var b strings.Builder
	if err := s.Text(&b); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// The node that sends again is not the one whose NIC has lost the frames.
func TestLossOfANICIsNamedWithItsCounter(t *testing.T) {
	step := func(missed uint64) Run {
		return Run{Nodes: []Node{
			surveyedNode("replica 1", func(s *loopsurvey.Survey) {
				s.Activity.Retransmissions += missed
			}),
			surveyedNode("replica 2", func(s *loopsurvey.Survey) {
				s.Activity.NIC["rx_missed_errors"] += missed
				s.Activity.NIC["link.rx_missed_errors"] = missed
			})}}
	}
	s := sweepOf(step(0), step(300), step(700))
	got := s.Warnings()
	if len(got) != 1 || !strings.Contains(got[0], "lost packets of replica 2") {
		t.Errorf("the warnings are %q", got)
	}
	text := textOf(t, s)
	for _, want := range []string{"NIC drops", "afxdp replica 2 rx_missed_errors 1,003 3 4 clients",
		"afxdp replica 2 link.rx_missed_errors 1,000 2 4 clients"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in: %s", want, text)
		}
	}
}

func TestOnlyCountersThatWereReadAreQuiet(t *testing.T) {
	for quiet, counters := range map[bool]map[string]uint64{true: {}, false: nil} {
		n := surveyedNode("replica 1", func(s *loopsurvey.Survey) { s.Activity.NIC = counters })
		text := textOf(t, sweepOf(Run{Nodes: []Node{n}}))
		if strings.Contains(text, "No interface counted") != quiet {
			t.Errorf("with the counters %#v: %s", counters, text)
		}
	}
}

func TestNodeSaysWhichWayItsFramesTook(t *testing.T) {
	type survey = *loopsurvey.Survey
	for want, path := range map[string]func(survey){
		"NIC":                          func(survey) {},
		"shared memory":                func(s survey) { s.Activity.Shared = 1e5 },
		"NIC 40 %, shared memory 60 %": func(s survey) { s.Activity.Shared = 6e4 },
		"NIC 100 %, slow path <1 %":    func(s survey) { s.Activity.Slow++ },
		"NIC 75 %, loopback 25 %":      func(s survey) { s.Activity.Loopback = 25e3 },
		"loopback":                     func(s survey) { s.Setup.Interface = "lo" },
		"NIC, it forwarded 50 %":       func(s survey) { s.Activity.Forwarded = 5e4 },
		"-":                            func(s survey) { s.Activity.NIC = nil }, // an older result
	} {
		n := surveyedNode("acceptor 1", path)
		if got := n.pathsText(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		r := Report{Transport: "afxdp", Nodes: []Node{n}}
		if text := summaryOf(&r); strings.Contains(text, "over afxdp and shared memory") !=
			strings.Contains(want, "shared memory") {
			t.Errorf("with %s, the summary is %s", want, text)
		}
	}
}

func TestPausesGetAColumnAndOneWarning(t *testing.T) {
	var runs []Run
	for i := range 6 {
		ms := float64(20 * (i + 1))
		runs = append(runs, Run{DurationS: 1,
			Timelines: []*Timeline{{PauseCount: 2, PausedMs: ms, ClientMs: ms,
				Pauses: []Pause{{Ms: ms / 2}, {Ms: ms / 2}}}}})
	}
	s := sweepOf(runs...)
	got := s.Warnings()
	if len(got) != 1 || !strings.Contains(got[0], "up to 120.0 ms, in 6 of 6 runs") {
		t.Errorf("the warnings are %q", got)
	}
	text := textOf(t, s)
	for i := range runs {
		if want := fmt.Sprintf(" 2 (%d.0 ms)", 20*(i+1)); !strings.Contains(text, want) {
			t.Errorf("%q is not in: %s", want, text)
		}
	}
	if strings.Count(text, "answers stopped") != 1 {
		t.Errorf("want one remark about pauses in: %s", text)
	}
}
