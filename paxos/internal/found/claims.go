package found

import (
	"bytes"

	"wirepaxos/paxos"
)

// A running cluster asks all its members each second (G4). So it reaches a member that has lost its
// disk, whatever that node's list says. PROTOCOL.md, F7 and F8.

// Leadership is what the sender of an answer knows of its cluster's leader.
type Leadership uint8

// The values of Leadership.
const (
	Untold     Leadership = iota // it is of an earlier release, or does not run its roles yet
	Leaderless                   // it has heard no leader lately
	Led                          // it has
	Claimed                      // its cluster is a second one, and must not serve (F8)
)

// claims reports whether an answer is from a member of a cluster whose roster has an address.
func (s *Status) claims(address string) bool {
	return s.Phase == Begun && s.Lists(s.ID) && s.Roster.At(address).Node != 0
}

// claimLasts is how long a member's answer counts for Claims, in nanoseconds.
const claimLasts = 5e9

// Claims tells a node that has founded a cluster that it is a member of an earlier one (F8). It
// allocates only when an answer changes.
type Claims struct {
	self Status
	by   [paxos.MaxNodes]claim // by the id of the sender
}

// claim is the last answer of a node.
type claim struct {
	text    []byte
	at      paxos.Time
	cluster uint64 // that claims this node; 0: none
	enough  int    // answers of that cluster, if it has no leader
}

// NewClaims returns the Claims of a running node.
func NewClaims(self Status) *Claims { return &Claims{self: self} }

// Take handles the answer of a node that is no peer of this one. It reports whether this node must
// stop serving: the other cluster has had its address on the roster from the beginning, and could
// serve. An address that was added later may be a typing error, and has no list that founds.
func (c *Claims) Take(now paxos.Time, h Header, text []byte) bool {
	id, _ := Peek(text)
	last := &c.by[id]
	if !bytes.Equal(last.text, text) {
		*last = claim{text: append(last.text[:0], text...)}
		own := c.self.Node(c.self.ID).Address
		a, err := Parse(text)
		if err == nil && a.Cluster != c.self.Cluster && a.claims(own) &&
			a.Roster.At(own).Since == 1 {
			last.cluster, last.enough = a.Cluster, a.enoughClaims()
		}
	}
	last.at = now
	count := 0
	for i := range c.by {
		if other := &c.by[i]; other.cluster == last.cluster && now-other.at < claimLasts {
			count++
		}
	}
	return last.cluster != 0 && (h.Leadership == Led || count >= last.enough)
}

// enoughClaims returns how many members must answer if none has a leader: a majority, so that one
// forgotten machine stops nothing. Under the first roster the founders are the only voters, and a
// majority of them is enough. After a disaster recovery they may have no leader only because the
// second cluster fences them (N4).
func (c Charter) enoughClaims() int {
	enough := paxos.Quorum(len(c.Roster.Replicas))
	if c.Roster.Version == 1 {
		enough = min(enough, paxos.Quorum(len(c.founders())))
	}
	return enough
}
