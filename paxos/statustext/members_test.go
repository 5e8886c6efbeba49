package statustext

import (
	"strings"
	"testing"

	"wirepaxos/paxos/control"
)

// Only a leader is sure to know the last change.
func TestListWithoutALeaderMayBeOld(t *testing.T) {
	for _, leads := range []bool{true, false} {
		var text strings.Builder
		PrintMembers(&text, &control.MembersAnswer{Node: 1, Leads: leads})
		if strings.Contains(text.String(), "out of date") == leads {
			t.Errorf("leads (%v): it says\n%s", leads, text.String())
		}
	}
}
