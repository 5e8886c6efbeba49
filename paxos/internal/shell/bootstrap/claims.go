package bootstrap

import (
	"bytes"
	"fmt"

	"wirepaxos/paxos"
)

// A running cluster asks all its members each second (G4). So it reaches a member that has lost its
// disk, whatever that node's list says. PROTOCOL.md, F7 to F9.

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

// claimLasts is how long an answer counts for Claims, in nanoseconds.
const claimLasts = 5e9

// Claims has what other clusters have lately answered a running node. It tells a second cluster,
// which must stop (F8), from any other conflict, which is worth a warning (F9). It allocates only
// when an answer changes. The zero value is ready for use.
type Claims struct {
	heard [2 * paxos.MaxAcceptors]claim
}

// claim is the last answer of a node.
type claim struct {
	text     []byte
	answer   Status // zero if the text is malformed
	at       paxos.Time
	overlap  bool // one of the two clusters has a member at the address of the other's node
	second   bool // this node's cluster is second to the sender's
	related  bool // the two clusters have the same root
	namesake bool // the sender has the address of a member of this node's cluster
}

// Forget must be called when the node's own status has changed.
func (c *Claims) Forget() {
	for i := range c.heard {
		c.heard[i].text = c.heard[i].text[:0]
		c.heard[i].second = false
	}
}

// Take handles an answer of another cluster. It reports whether this node must stop serving: its
// cluster is second to that one, and that one could serve. So one forgotten machine stops nothing.
// Nor does a sender with the address of one of this cluster's members: a host name may stand for
// another machine in each cluster.
func (c *Claims) Take(now paxos.Time, self *Status, h Header, text []byte) bool {
	last := c.slot(text)
	if !bytes.Equal(last.text, text) {
		*last = claim{text: append(last.text[:0], text...)}
		if a, err := Parse(text); err == nil {
			last.answer, last.second = a, self.IsSecondTo(&a)
			last.namesake = a.Phase == Begun && self.claims(a.Node(a.ID).Address)
			last.overlap = a.claims(self.Node(self.ID).Address) || last.namesake
			last.related = self.isRelatedTo(&a)
		}
	}
	last.at = now
	count := 0
	for i := range c.heard {
		other := &c.heard[i]
		if other.second && other.answer.Cluster == last.answer.Cluster &&
			now-other.at < claimLasts {
			count++
		}
	}
	return last.second && !last.namesake &&
		(h.Leadership == Led || count >= paxos.Quorum(len(last.answer.Roster.Replicas)))
}

// slot returns the last answer of the sender of a text, or else the oldest answer.
func (c *Claims) slot(text []byte) *claim {
	id, cluster := Peek(text)
	oldest := &c.heard[0]
	for i := range c.heard {
		other := &c.heard[i]
		if other.answer.ID == uint16(id) && other.answer.Cluster == uint64(cluster) {
			return other
		}
		if other.at < oldest.at {
			oldest = other
		}
	}
	return oldest
}

// Conflict returns a recent answer of a cluster that shares an address with this node's, or nil.
// The result is valid until the next Take.
func (c *Claims) Conflict(now paxos.Time) *Status {
	for i := range c.heard {
		if other := &c.heard[i]; other.overlap && now-other.at < claimLasts {
			return &other.answer
		}
	}
	return nil
}

// HasRival reports whether one of the clusters in conflict has the same root as this node's.
func (c *Claims) HasRival(now paxos.Time) bool {
	for i := range c.heard {
		if other := &c.heard[i]; other.overlap && other.related && now-other.at < claimLasts {
			return true
		}
	}
	return false
}

// DescribeConflict returns the warning for a result of Conflict.
func (s *Status) DescribeConflict(a *Status) string {
	overlap := "has this node's address among its members"
	if !a.claims(s.Node(s.ID).Address) {
		overlap = "runs at the address of a member of this cluster"
	}
	return fmt.Sprintf("node %d (%s) of %s, 0x%016x, %s. The two clusters share no writes: make "+
		"sure that clients reach only the right one (RUNBOOK.md, \"Two clusters that meet\")", a.ID,
		a.Node(a.ID).Address, s.relationOf(a), a.Cluster, overlap)
}
