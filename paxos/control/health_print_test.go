package control

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPrintHealth(t *testing.T) {
	status := func(group uint16, v Verdict, role string, unready ...string) ProcessAnswer {
		return ProcessAnswer{Status: &Status{Group: group, Unready: unready,
			Trouble: []string{"own", "effect"}, Effects: []string{"effect"},
			Health: &ClusterHealth{Verdict: v, Leader: 1, Voters: 1, Working: 1,
				Members: []MemberHealth{{ID: 1, Local: true, Role: role,
					Version: "v1.0.0-dev+20260101000000.0123456789ab.dirty"}}}}}
	}
	well, dead := status(1, Well, "leader"), ProcessAnswer{Error: "a.sock: starting: it waits"}
	for _, c := range []struct {
		answers []ProcessAnswer
		want    Verdict
		once    string
	}{
		{[]ProcessAnswer{well}, Well, " v1.0.0-dev+0123456\n"},
		{[]ProcessAnswer{well, well}, Well, "\n- own\n"},
		{[]ProcessAnswer{well, status(1, Degraded, "voter")}, Degraded, "address"},
		{[]ProcessAnswer{status(1, Well, "voter", "loading")}, Degraded, "degraded: "},
		{[]ProcessAnswer{status(1, Well, "spare", "no vote")}, Well, "well: "},
		{[]ProcessAnswer{status(1, Well, "spare")}, Well, "`admin members add 1` makes it a voter"},
		{[]ProcessAnswer{dead, well}, Unknown, "unknown: the node is starting: it waits\n"},
		{[]ProcessAnswer{dead, well, status(2, Down, "voter")}, Down, "group 2\ndown: "},
		{[]ProcessAnswer{{Status: &Status{}}}, Unknown, "of a release without verdicts"},
	} {
		var answers []ProcessAnswer
		text, err := json.Marshal(c.answers)
		if err != nil || json.Unmarshal(text, &answers) != nil {
			t.Fatalf("%s: %v", text, err)
		}
		var b strings.Builder
		got := PrintHealth(&b, answers)
		if got != c.want || strings.Count(b.String(), c.once) != 1 ||
			strings.Contains(b.String(), "effect") {
			t.Errorf("%v, want %v and once %q:\n%s", got, c.want, c.once, &b)
		}
	}
}

func TestCutOffNodeDoesNotSpeakForTheCluster(t *testing.T) {
	cutOff := ProcessAnswer{Status: &Status{Health: &ClusterHealth{Verdict: Down, Voters: 3,
		Working: 1, Members: []MemberHealth{{ID: 1, Local: true}}}}}
	serving := ProcessAnswer{Status: &Status{Health: &ClusterHealth{Verdict: Degraded, Leader: 3}}}
	for want, group := range map[string][]ProcessAnswer{
		"node 1 cannot serve, but others do": {serving, cutOff},
		"there is no quorum":                 {cutOff, cutOff},
	} {
		if verdict, got := Judge(group); verdict != Down || !strings.HasPrefix(got, want) {
			t.Errorf("%v: %s; want %s", verdict, got, want)
		}
	}
}
