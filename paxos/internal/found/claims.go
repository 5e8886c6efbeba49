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
	Led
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
// stop serving: the other cluster has it on its roster, and has a leader or enough members.
func (c *Claims) Take(now paxos.Time, h Header, text []byte) bool {
	id, _ := Peek(text)
	last := &c.by[id]
	if !bytes.Equal(last.text, text) {
		*last = claim{text: append(last.text[:0], text...)}
		own := c.self.Node(c.self.ID)
		a, err := Parse(text)
		if err == nil && a.Cluster != c.self.Cluster && a.claims(own.Address) &&
			a.Roster.At(own.Address).Node == paxos.NodeID(own.ID) {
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

// enoughClaims returns how many members make a majority with the node that they claim. Under the
// first roster a quorum of the founders is enough: after a disaster recovery they are the only
// voters, and the claimed node's cluster may keep them from electing a leader (N4).
func (c Charter) enoughClaims() int {
	enough := paxos.Quorum(len(c.Roster.Replicas)) - 1
	if c.Roster.Version == 1 {
		enough = min(enough, paxos.Quorum(len(c.founders())))
	}
	return enough
}
