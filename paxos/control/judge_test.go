package control

import (
	"strings"
	"testing"
)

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
