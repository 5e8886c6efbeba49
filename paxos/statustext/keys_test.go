package statustext

import (
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
)

// A line of a key file must stay while a node is heard by it. Nodes that never talk to this one do
// not hold it back.
func TestWhichKeysMayGo(t *testing.T) {
	for _, c := range []struct {
		heard []string
		says  string
	}{
		{[]string{"send", "take", ""}, "must stay"},
		{[]string{"send", "send", ""}, "may go if the nodes that were not heard send with another"},
		{[]string{"send", "send", "send"}, "may go: every node"},
	} {
		s := &control.Status{Keys: []string{"send", "take"}}
		for i, key := range c.heard {
			s.Seals = append(s.Seals, control.SealStatus{Node: paxos.NodeID(i + 1),
				Heard: seal.Heard{Key: key}})
		}
		var text strings.Builder
		if !PrintKeys(&text, []control.ProcessAnswer{{Status: s}}) ||
			!strings.Contains(text.String(), c.says) {
			t.Errorf("heard by %q: it says\n%swant %q", c.heard, text.String(), c.says)
		}
		if strings.Contains(text.String(), "The new key: keep it") == (c.says == "must stay") {
			t.Errorf("heard by %q: the next step is wrong in\n%s", c.heard, text.String())
		}
	}
}

// An id that is reserved for clients holds a key back only if a client has used it.
func TestUnusedClientsHoldNoKeyBack(t *testing.T) {
	for ran, want := range map[bool]string{false: "may go: every node", true: "may go if"} {
		s := &control.Status{Keys: []string{"send", "take"},
			Peers: []control.PeerStatus{{Node: 51, Heard: ran}},
			Seals: []control.SealStatus{{Node: 51, Address: "client 51"}}}
		var text strings.Builder
		PrintKeys(&text, []control.ProcessAnswer{{Status: s}})
		got := text.String()
		if !strings.Contains(got, want) || strings.Contains(got, "51") != ran {
			t.Errorf("a client has run (%v): it says\n%s", ran, got)
		}
	}
}
