package control

import (
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
)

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
