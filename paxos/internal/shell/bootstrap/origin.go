package bootstrap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
)

// Origin says where a cluster comes from. The rules that stop a cluster (F8, N4) decide by it,
// since present addresses prove nothing. It is a word of the settings, which older releases pass on
// without reading it. The zero Origin is unknown.
type Origin struct {
	Root   uint64 // the cluster that was founded from empty directories: this one, or an ancestor
	Parent uint64 // the cluster that this one was recovered from; 0: none
	Born   uint64 // of its founding or recovery, in Unix milliseconds; 0: unknown
	// Homes has a hash of id and address for each founder of Root that has neither moved nor left.
	Homes []uint16
}

const originKey = "origin="

func (o Origin) isKnown() bool { return o.Root != 0 || o.Parent != 0 }

// word returns "origin=ROOT/PARENT/BORN/HOME,HOME", all hexadecimal.
func (o Origin) word() string {
	var homes []string
	for _, h := range o.Homes {
		homes = append(homes, fmt.Sprintf("%x", h))
	}
	return fmt.Sprintf("%s%x/%x/%x/%s", originKey, o.Root, o.Parent, o.Born,
		strings.Join(homes, ","))
}

// takeOrigin moves the origin out of the settings. Parse detects errors.
func (c *Charter) takeOrigin() {
	last := len(c.Settings) - 1
	if last < 0 || !strings.HasPrefix(c.Settings[last], originKey) {
		return
	}
	parts := append(strings.Split(c.Settings[last], "/"), "", "", "")
	c.Settings = c.Settings[:last]
	c.Origin = Origin{Root: number(parts[0], 16), Parent: number(parts[1], 16),
		Born: number(parts[2], 16)}
	for _, home := range strings.FieldsFunc(parts[3], func(r rune) bool { return r == ',' }) {
		c.Origin.Homes = append(c.Origin.Homes, uint16(number(home, 16)))
	}
}

func homeOf(n Server) uint16 {
	return uint16(crc32c.Update(0, []byte(decimal(n.ID)+"="+n.Address)))
}

// origin returns c.Origin. An older release has recorded none. But the id of a founded cluster is
// the digest of its first charter, so it proves that all founders have their first addresses.
func (c Charter) origin() Origin {
	first := Charter{Settings: c.Settings, Servers: c.founders()}
	if c.Origin.isKnown() || first.digest() != c.Cluster {
		return c.Origin
	}
	o := Origin{Root: c.Cluster}
	for _, n := range first.Servers {
		o.Homes = append(o.Homes, homeOf(n))
	}
	return o
}

// OriginOfRecovery returns the origin of a cluster that is recovered from the cluster parent. c is
// the charter of parent, or of an earlier recovery from it. Another one contributes nothing.
func (c Charter) OriginOfRecovery(parent, born uint64) (o Origin) {
	if c.Cluster == parent || c.Origin.Parent == parent {
		o = c.origin()
	}
	o.Parent, o.Born = parent, born
	return o
}

// leaveHomes forgets the homes at which the roster no longer has a founder. A node that returns to
// such an address may find that another cluster was founded there meanwhile.
func (c *Charter) leaveHomes() {
	members := c.Current().Servers
	c.Origin.Homes = slices.DeleteFunc(slices.Clone(c.Origin.Homes), func(home uint16) bool {
		return !slices.ContainsFunc(members, func(n Server) bool { return homeOf(n) == home })
	})
}

// isHome reports whether a member has had an address ever since the founding of the root cluster.
func (c Charter) isHome(address string) bool {
	n := c.At(address)
	return c.Lists(n.ID) && c.Roster.Of(paxos.NodeID(n.ID)).Since <= 1 &&
		slices.Contains(c.origin().Homes, homeOf(n))
}

// first returns the instance at which the cluster's own log begins. It is 0 unless the cluster was
// recovered, and grows with each recovery.
func (c Charter) first() uint64 {
	for _, setting := range c.Settings {
		if strings.HasPrefix(setting, "first=") {
			return number(setting, 10)
		}
	}
	return 0
}

// sharesDirectory reports whether two clusters have a state directory in common, or copies of one.
func (s *Status) sharesDirectory(other *Status) bool {
	has := func(s *Status, identity uint64) bool {
		return identity != 0 && (s.Identity == identity ||
			s.find(func(n Server) bool { return n.Identity == identity }).ID != 0)
	}
	return has(s, other.Identity) ||
		slices.ContainsFunc(other.Servers, func(n Server) bool { return has(s, n.Identity) })
}

// IsSecondTo reports whether this node has founded its cluster at the address of a member of the
// cluster that answers (F8). In doubt it has not.
func (s *Status) IsSecondTo(a *Status) bool {
	own := s.Node(s.ID)
	ours := s.origin()
	theirs := a.origin()
	foundedHere := ours.Root == s.Cluster && own.Identity == s.Identity && s.isHome(own.Address)
	wasTheirs := a.claims(own.Address) && a.isHome(own.Address)
	related := theirs.Root == s.Cluster || s.sharesDirectory(a)
	older := theirs.Born == 0 || theirs.Born < ours.Born
	return foundedHere && wasTheirs && !related && older && a.Roster.Version >= s.Roster.Version
}

// IsRecovered reports whether the cluster began by a disaster recovery.
func (c Charter) IsRecovered() bool { return c.first() != 0 || c.Origin.Parent != 0 }

// isRelatedTo reports whether a is another cluster with the same root (N4). Release 0.5.0 recorded
// no roots, so parents and directories count too. Clusters that it recovered all have parent 0.
func (s *Status) isRelatedTo(a *Status) bool {
	ours, theirs := s.origin(), a.origin()
	switch {
	case a.Cluster == s.Cluster:
		return false
	case ours.Root != 0 && theirs.Root != 0:
		return ours.Root == theirs.Root
	}
	siblings := s.IsRecovered() && a.IsRecovered() && ours.Parent == theirs.Parent
	return siblings || ours.Parent == a.Cluster || theirs.Parent == s.Cluster ||
		s.sharesDirectory(a)
}

// relationOf names the cluster of a for an operator of this one.
func (s *Status) relationOf(a *Status) string {
	switch {
	case a.Origin.Parent == s.Cluster || a.Origin.Root == s.Cluster:
		return "a recovered copy of this cluster"
	case s.Origin.Parent == a.Cluster || s.Origin.Root == a.Cluster:
		return "the cluster that this one was recovered from"
	case s.isRelatedTo(a):
		return "another cluster with the same past"
	}
	return "another cluster"
}

// CompareAge orders two clusters by the time of their founding or recovery. A cluster of a release
// that has recorded no time is the older one, and among those the one that begins earlier.
func (c Charter) CompareAge(other Charter) int {
	return cmp.Or(cmp.Compare(c.Origin.Born, other.Origin.Born),
		cmp.Compare(c.first(), other.first()))
}
