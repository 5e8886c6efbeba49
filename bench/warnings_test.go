//go:build system || long

package bench

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos/loopsurvey"
)

// surveyedNode returns a tuned node that had faults before its run, and the given one in it.
func surveyedNode(name string, fault func(*loopsurvey.Survey)) Node {
	before := loopsurvey.Survey{
		Setup: loopsurvey.Setup{Interface: "eth1", Core: 2, Idle: "spin",
			Mode: "zerocopy", BusyPoll: "prefer",
			DeferralNs: 200e3},
		Activity: loopsurvey.Activity{Ns: 9e9, BusyNs: 1e9, OthersNs: 1e9, HostNs: 1e9,
			RuntimeNs: 1e9, LongestPauseNs: 1e9, Slow: 1e6, Drops: 1e6, Retransmissions: 1e6,
			IgnoredVotes: 1e6, NIC: map[string]uint64{"rx_missed_errors": 1e6}},
	}
	after := before
	a := &after.Activity
	a.Ns, a.BusyNs, a.Frames, a.LongestPauseNs = 10e9, 1.25e9, 1e5, 30e3
	a.NIC = map[string]uint64{"rx_missed_errors": 1e6 + 1}
	a.Drops, a.OthersNs = a.Drops+1, a.OthersNs+1e6 // too little to matter
	fault(&after)
	return NewNode(name, &before, &after, 1e5)
}

func TestWarningNamesNodeAndCause(t *testing.T) {
	type survey = *loopsurvey.Survey
	sound := surveyedNode("acceptor 1", func(survey) {})
	for want, fault := range map[string]func(survey){
		"generic mode":     func(s survey) { s.Setup.Mode = "generic" },
		"copy mode":        func(s survey) { s.Setup.Mode = "copy" },
		"wait up to 200µs": func(s survey) { s.Setup.BusyPoll = "" },
		"did not work": func(s survey) {
			s.Setup.BusyPoll, s.Setup.DeferralNs = "stalled", 0
		},
		"tune eth1 --defer":  func(s survey) { s.Setup.BusyPoll = "" },
		"did not replace":    func(s survey) { s.Setup.DeferralNs = 0 },
		"--busy-poll prefer": func(s survey) { s.Setup.BusyPoll, s.Setup.DeferralNs = "off", 0 },
		"not pinned":         func(s survey) { s.Setup.Core = -1 },
		"idle block":         func(s survey) { s.Setup.Idle = "block" },
		"needs Go 1.26":      func(s survey) { s.Setup.NotQuiet = "that needs Go 1.26" },
		"50 % of the time":   func(s survey) { s.Activity.OthersNs += 5e8 },
		"hypervisor":         func(s survey) { s.Activity.HostNs += 2e7 },
		"20 % of the time)":  func(s survey) { s.Activity.Ticks, s.Activity.StealTicks = 100, 20 },
		"page faults":        func(s survey) { s.Activity.RuntimeNs += 2e7 },
		"50.0 ms":            func(s survey) { s.Activity.LongestPauseNs = 5e7 },
		"slow path":          func(s survey) { s.Activity.Slow += 200 },
		"dropped by":         func(s survey) { s.Activity.Drops += 200 },
		"sent again":         func(s survey) { s.Activity.Retransmissions += 200 },
		"were ignored":       func(s survey) { s.Activity.IgnoredVotes += 200 },
		"errors rose by 201": func(s survey) { s.Activity.NIC["rx_missed_errors"] += 200 },
		"Pause frames":       func(s survey) { s.Activity.NIC["rx_flow_control_xoff"]++ },
		"Shared memory":      func(s survey) { s.Activity.Shared = 1 },
		"A restart":          func(s survey) { s.Incarnation++ },
	} {
		s := Scenario{Points: []Point{{Config: Config{Clients: 1}, Nodes: []Node{sound}},
			{Config: Config{Clients: 2}, Nodes: []Node{sound, surveyedNode("acceptor 2", fault)}}}}
		got := s.Warnings()
		has := func(text string) bool { return strings.Contains(got[0], text) }
		if len(got) != 1 || !has(want) || !has("acceptor 2") || has("acceptor 1") ||
			!has(", with 2 clients: ") {
			t.Errorf("%s: the warnings are %q", want, got)
		}
	}
}

func TestShortStallsExplainNoLongPause(t *testing.T) {
	n := surveyedNode("client 4", func(s *loopsurvey.Survey) {
		s.Activity.OthersNs += 2e7
		s.Activity.LongestPauseNs = 5e8
	})
	if weight, _ := longPause(&n, nil); weight == 0 {
		t.Error("a pause of 500 ms is not named, beside stalls of 20 ms")
	}
}

func TestOtherValuesShareTheCosts(t *testing.T) {
	nodes := []Node{surveyedNode("acceptor 1", func(*loopsurvey.Survey) {})}
	nodes[0].CountOtherValues(5e5, 1e5)
	got := warningsOf([]surveyed{{nodes: nodes}})
	if len(got) != 1 || !strings.Contains(got[0].text, "acceptor 1 (80 % of the values)") {
		t.Errorf("the warnings are %q", got)
	}
	if row := activityRows("", nodes)[1]; row[2] != "0.500" {
		t.Errorf("%q, want 0.5 µs for each value of all clients", row)
	}
}

func TestSilentNodeIsUnknown(t *testing.T) {
	nodes := []Node{surveyedNode("a", func(*loopsurvey.Survey) {}), NewNode("b", nil, nil, 1),
		NewNode("c", &loopsurvey.Survey{Setup: loopsurvey.Setup{Kernel: "6.1", Idle: "spin"}}, nil,
			1)}
	setup, run := setupRows("", nodes), activityRows("", nodes)
	if !slices.Equal(run[1], []string{"a", "25 %", "2.50", "30.0", "1, NIC 1", "0", "NIC"}) ||
		setup[2][1] != "unknown" || setup[3][1] != "6.1" || run[3][1] != "unknown" {
		t.Errorf("the tables are %q and %q", setup, run)
	}
	got := warningsOf([]surveyed{{nodes: nodes}})
	if len(got) != 1 || !strings.Contains(got[0].text, "unknown for b, c:") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestLostNodeAndNewLeaderAreNamed(t *testing.T) {
	follows := &loopsurvey.Survey{Setup: loopsurvey.Setup{Idle: "spin"}}
	leads := &loopsurvey.Survey{Setup: follows.Setup, Ballot: 7}
	nodes := []Node{NewNode("replica 1", nil, nil, 1), NewNode("replica 2", leads, leads, 1),
		NewNode("replica 3", leads, leads, 1)}
	nodes[0].Since(leads, nil)
	nodes[1].Since(follows, leads)
	nodes[2].Since(leads, leads)
	got := (&Scenario{Points: []Point{{Nodes: nodes}}}).Warnings()
	if len(got) != 2 || !strings.Contains(got[0], "stopped answering: replica 1:") ||
		!strings.Contains(got[1], "leader changed to replica 2:") {
		t.Errorf("the warnings are %q", got)
	}
}

// A warning is said once for all series, also if only an early round has its cause.
func TestWarningIsSaidOnce(t *testing.T) {
	sound := []Node{surveyedNode("a", func(*loopsurvey.Survey) {})}
	spoiled := []Node{surveyedNode("a", func(s *loopsurvey.Survey) { s.Setup.Core = -1 })}
	s := Scenario{Name: SweepScenario}
	for round, nodes := range [][]Node{spoiled, sound} {
		for _, series := range []string{"one", "two"} {
			s.AddRound(series, round+1, []Point{{Nodes: nodes, Runs: []Run{{}}}})
		}
		s.AddRound("three", round+1, []Point{{Nodes: sound, Runs: []Run{{}}}})
	}
	if got := s.Warnings(); len(got) != 1 || !strings.HasPrefix(got[0], "one, two: Wake-ups") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestSetupWithInterruptsGetsNoAdviceToPoll(t *testing.T) {
	nodes := []Node{surveyedNode("a", func(s *loopsurvey.Survey) {
		s.Setup.BusyPoll, s.Setup.DeferralNs = "off", 0
	})}
	s := Scenario{Points: []Point{{setup: "with interrupts", Runs: []Run{{Nodes: nodes}}}}}
	if got := s.Warnings(); got != nil || nodes[0].Setup.BusyPoll != "off" {
		t.Errorf("the warnings are %q", got)
	}
}
