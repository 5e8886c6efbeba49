package control

import (
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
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
		s := &Status{Keys: []string{"send", "take"}}
		for i, key := range c.heard {
			s.Seals = append(s.Seals, SealStatus{Node: paxos.NodeID(i + 1),
				Heard: seal.Heard{Key: key}})
		}
		var text strings.Builder
		if !PrintKeys(&text, []ProcessAnswer{{Status: s}}) ||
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
		s := &Status{Keys: []string{"send", "take"}, Peers: []PeerStatus{{Node: 51, Heard: ran}},
			Seals: []SealStatus{{Node: 51, Address: "client 51"}}}
		var text strings.Builder
		PrintKeys(&text, []ProcessAnswer{{Status: s}})
		got := text.String()
		if !strings.Contains(got, want) || strings.Contains(got, "51") != ran {
			t.Errorf("a client has run (%v): it says\n%s", ran, got)
		}
	}
}

// A process that encrypts names the peers that do not.
func TestEncryptionTrouble(t *testing.T) {
	for _, c := range []struct {
		encrypts bool
		peer     PeerStatus
		says     string
	}{
		{true, PeerStatus{Heard: true}, "does not encrypt"},
		{true, PeerStatus{Heard: true, Encrypted: true}, ""},
		{true, PeerStatus{Heard: true, HeardS: recentS}, ""},
		{true, PeerStatus{}, ""},
		{false, PeerStatus{Heard: true}, ""},
	} {
		s := &Status{Encrypted: c.encrypts, Peers: []PeerStatus{c.peer}}
		got := Trouble(cluster.New(), "", s)
		if len(got) != min(1, len(c.says)) || !strings.Contains(strings.Join(got, ""), c.says) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
