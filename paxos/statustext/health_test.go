package statustext

import (
	"encoding/json"
	"strings"
	"testing"

	"wirepaxos/paxos/control"
)

func TestPrintHealth(t *testing.T) {
	status := func(group uint16, v control.Verdict, role string,
		unready ...string) control.ProcessAnswer {
		return control.ProcessAnswer{Status: &control.Status{Group: group, Unready: unready,
			Trouble: []string{"own", "effect"}, Effects: []string{"effect"},
			Health: &control.ClusterHealth{Verdict: v, Leader: 1, Voters: 1, Working: 1,
				Members: []control.MemberHealth{{ID: 1, Local: true, Role: role,
					Version: "v1.0.0-dev+20260101000000.0123456789ab.dirty"}}}}}
	}
	well := status(1, control.Well, "leader")
	dead := control.ProcessAnswer{Error: "a.sock: starting: it waits"}
	for _, c := range []struct {
		answers []control.ProcessAnswer
		want    control.Verdict
		once    string
	}{
		{[]control.ProcessAnswer{well}, control.Well, " v1.0.0-dev+0123456\n"},
		{[]control.ProcessAnswer{well, well}, control.Well, "\n- own\n"},
		{[]control.ProcessAnswer{well, status(1, control.Degraded, "voter")},
			control.Degraded, "address"},
		{[]control.ProcessAnswer{status(1, control.Well, "voter", "loading")},
			control.Degraded, "degraded: "},
		{[]control.ProcessAnswer{status(1, control.Well, "spare", "no vote")},
			control.Well, "well: "},
		{[]control.ProcessAnswer{status(1, control.Well, "spare")},
			control.Well, "`admin members add 1` makes it a voter"},
		{[]control.ProcessAnswer{dead, well},
			control.Unknown, "unknown: the node is starting: it waits\n"},
		{[]control.ProcessAnswer{dead, well, status(2, control.Down, "voter")},
			control.Down, "group 2\ndown: "},
		{[]control.ProcessAnswer{{Status: &control.Status{}}},
			control.Unknown, "of a release without verdicts"},
	} {
		var answers []control.ProcessAnswer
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

func TestRedundancyNamesTheScarceRole(t *testing.T) {
	h := control.ClusterHealth{Verdict: control.Well, Voters: 3, Working: 3, Scarce: "proposers"}
	if got := redundancy(&h); !strings.HasSuffix(got, "too few proposers run.") {
		t.Errorf("got %q", got)
	}
}
