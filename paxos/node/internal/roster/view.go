package roster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// View is the cluster according to one roster. It is immutable, so any goroutine may read it.
type View struct {
	status    bootstrap.Status // its ID is 0 on a client
	file      *cluster.File
	endpoints []cluster.Endpoint
	members   paxos.Members
	seeds     []seed // those that the last view had too are at the same positions

	addresses string // of the members, separated by blanks
	joinText  []byte // this replica's request for a place on the roster
	moveText  string // its request to have its address recorded

	exclusion error  // why the node serves nothing; nil: it serves
	claim     []byte // the answer that shows its cluster to be a second one: see claims.go
}

func newView(s bootstrap.Status, f *cluster.File, seeds []seed) *View {
	v := &View{status: s, file: f, endpoints: f.Endpoints(), members: f.Members()}
	v.seeds = withSeeds(seeds, s.Servers, false, config.PortOffset(f, s.Charter))
	for _, member := range s.Current().Servers {
		v.addresses = strings.TrimPrefix(v.addresses+" "+member.Address, " ")
	}
	v.joinText = bootstrap.JoinText(bootstrap.JoinVoter, s.ID, v.address())
	v.moveText = fmt.Sprintf("%s %d=%s", MoveWord, s.ID, v.address())
	if v.Removed() {
		v.exclusion = fmt.Errorf("node %d was removed from the cluster, and serves nothing: "+
			"stop it for good, or add it again with `wirepaxos admin members add %[1]d=%s`. After "+
			"a disaster recovery, also empty its state directory", s.ID, v.address())
	}
	return v
}

// File returns the cluster file with the replicas of the roster.
func (v *View) File() *cluster.File { return v.file }

// Members returns the nodes of that file by role. The caller must not change the lists.
func (v *View) Members() paxos.Members { return v.members }

// Addresses returns the roster's version, and the members' addresses, separated by blanks.
func (v *View) Addresses() (version uint32, addresses string) {
	return v.status.Roster.Version, v.addresses
}

// Has reports whether a node is on the view's roster.
func (v *View) Has(id paxos.NodeID) bool { return v.status.Roster.Has(id) }

// Exclusion returns why the node serves nothing, or nil.
func (v *View) Exclusion() error { return v.exclusion }

// IsClaimed reports whether the node knows that its cluster is a second one.
func (v *View) IsClaimed() bool { return v.claim != nil }

// Removed reports whether this node is a replica that the roster does not have.
func (v *View) Removed() bool { return v.status.ID != 0 && !v.status.Lists(v.status.ID) }

// address returns the address of this node.
func (v *View) address() string { return v.status.Node(v.status.ID).Address }

// seed is an address at which a replica runs or ran: one of the list of peers, or of a roster.
type seed struct {
	bootstrap.Server
	given  bool           // it is in the list of peers
	member bool           // it is or was a member's
	name   string         // its host name; "": addr has the address
	addr   dataplane.Addr // only the port, if it has a name
}

const maxSeeds = 128

// withSeeds returns a copy of seeds that also has the addresses of servers.
func withSeeds(seeds []seed, servers []bootstrap.Server, given bool, portOffset uint16) []seed {
	seeds = slices.Clone(seeds)
	for _, s := range servers {
		i := slices.IndexFunc(seeds, func(o seed) bool { return o.Address == s.Address })
		n, err := config.ParseAddress(s.Address, portOffset)
		switch {
		case i >= 0:
			seeds[i].ID, seeds[i].member = s.ID, !given
		case err == nil && (n.Port != 0 || !n.MAC.IsZero()):
			seeds = addSeed(seeds, servers, seed{s, given, !given, n.Address,
				dataplane.Addr{MAC: [6]byte(n.MAC), IP: netip.AddrPortFrom(n.IP, n.Port)}})
		}
	}
	return seeds
}

// addSeed adds a seed. In a full table it replaces an address that the members have left.
func addSeed(seeds []seed, members []bootstrap.Server, s seed) []seed {
	if len(seeds) < maxSeeds {
		return append(seeds, s)
	}
	for i, old := range seeds {
		isThere := func(m bootstrap.Server) bool { return m.Address == old.Address }
		if !old.given && !slices.ContainsFunc(members, isThere) {
			seeds[i] = s
			break
		}
	}
	return seeds
}

// isWanted reports whether a replica may be at a seed's address now.
func (v *View) isWanted(s *seed) bool {
	return s.Address != v.address() && (s.given || v.status.Roster.At(s.Address).Node != 0)
}

// formerAddress returns the last known address of a node, or "".
func (v *View) formerAddress(id paxos.NodeID) string {
	for _, s := range slices.Backward(v.seeds) {
		if s.ID == uint16(id) {
			return s.Address
		}
	}
	return ""
}

// NamedSeeds calls visit with each host name at which a replica may be now. index identifies it to
// Tracker.NeedsLookup and Tracker.SetSeedAddr.
func (v *View) NamedSeeds(visit func(index int, name string, port uint16)) {
	for i, s := range v.seeds {
		if s.name != "" && v.isWanted(&s) {
			visit(i, s.name, s.addr.IP.Port())
		}
	}
}
