package bootstrap

import (
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// memberOf returns the answer of node id in a cluster that "a" founded alone, and that has grown to
// these addresses.
func memberOf(cluster uint64, id uint16, l Leadership, addresses ...string) Status {
	roster := wire.Roster{Version: 5}
	for i, a := range addresses {
		roster = roster.With(wire.Replica{Node: paxos.NodeID(i + 1), Since: 1, Address: a})
	}
	s := Status{Phase: Begun, ID: id, Identity: 7, Leadership: l, Charter: listOf(addresses...)}
	s.Cluster, s.Servers[0].Identity = cluster, 9
	return s.Adopt(roster)
}

func listening(t *testing.T, address string, list ...string) *Founder {
	t.Helper()
	f, err := New(Config{List: listOf(list...), Address: address, Listens: true, Permitted: true,
		Draw: rand.Uint64}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// F7: a node founds only after it has listened, and never once a cluster has claimed it.
func TestClaimedNodeFoundsNothing(t *testing.T) {
	f := listening(t, "a", "a")
	f.Take(Unlisted, f.Nonce(), memberOf(1, 2, Led, "x", "b", "c")) // it has no member at "a"
	removed := memberOf(1, 2, Led, "a", "b")
	f.Take(Unlisted, f.Nonce(), removed.Adopt(removed.Roster.Without(2)))
	f.Take(Unlisted, f.Nonce()+1, memberOf(1, 2, Led, "a", "b"))
	want(t, f, Listed, "waiting to bootstrap")
	f.Listen(false)
	want(t, f, Begun, "")

	f = listening(t, "a", "a")
	f.Take(Unlisted, f.Nonce(), memberOf(1, 2, Leaderless, "a", "b", "c"))
	f.Listen(false)
	want(t, f, Listed, "node 2 (b) has this node as a member")
	f.Take(Unlisted, f.Nonce(), memberOf(1, 3, Led, "a", "b", "c"))
	if s := f.Status(); s.Phase != Begun || s.Cluster != 1 || s.ID != 1 {
		t.Errorf("after the answer of a member with a leader: %+v", s)
	}
}

// Two members with different lists may lose their disks at once. That is no conflict of founders.
func TestNoConflictWhileListening(t *testing.T) {
	f := listening(t, "a", "a", "b")
	talk(f, start(t, listOf("a", "b", "c", "d", "e"), "b", true))
	if err := f.Conflict(); err != nil {
		t.Error(err)
	}
	if f.Listen(false); f.Conflict() == nil {
		t.Error("no conflict when it has heard no cluster")
	}
}

// A claim that comes in the middle of a founding ends it, also if another founder has pinned.
func TestClaimEndsAFounding(t *testing.T) {
	list := listOf("a", "b")
	a, b := start(t, list, "a", false), start(t, list, "b", false)
	a.Take(1, a.Nonce(), b.Status())
	b.Take(0, b.Nonce(), a.Status())
	b.Take(0, b.Nonce(), a.Status())
	want(t, b, Pinned, "")
	a.Take(Unlisted, a.Nonce(), memberOf(1, 3, Leaderless, "a", "b", "c", "d", "e"))
	talk(a, b)
	want(t, a, Listed, "waiting to rejoin")
	want(t, a, Listed, "A lost quorum")
	want(t, b, Pinned, "")
}

// F5: with a roster, an empty node or a client believes one member that has a leader, or a majority
// of the members. The lengths of its list and of the founders' do not matter.
func TestRosterReplacesTheList(t *testing.T) {
	members := []string{"a", "b", "c", "d", "e"}
	for _, address := range []string{"a", ""} {
		f := listening(t, address, "a", "b", "x", "y", "z")
		f.Take(1, f.Nonce(), memberOf(1, 2, Leaderless, members...))
		want(t, f, Listed, "node 2 (b) runs cluster 0x0000000000000001, and hears no leader")
		if address != "" {
			want(t, f, Listed, "A lost quorum")
		}
		f.Take(1, f.Nonce(), memberOf(2, 2, Claimed, "a", "b"))
		want(t, f, Listed, "node 2 (b) is in a second cluster")
		f.Take(1, f.Nonce(), memberOf(1, 2, Led, members...))
		want(t, f, Begun, "")
	}
	f := listening(t, "a", "a")
	for _, id := range []uint16{2, 2, 3, 4} {
		want(t, f, Listed, "")
		f.Take(Unlisted, f.Nonce(), memberOf(1, id, Leaderless, members...))
	}
	want(t, f, Begun, "")
}

// Members of an earlier release do not say whether they have a leader. They count though unlisted.
func TestEarlierReleaseClaims(t *testing.T) {
	f := listening(t, "a", "a")
	f.Take(Unlisted, f.Nonce(), memberOf(1, 2, Untold, "a", "b", "c"))
	want(t, f, Begun, "")
}

// F8: a second cluster yields only to a cluster that could serve.
func TestWhoseClaimCounts(t *testing.T) {
	self := foundedAt(t, 20, "a")
	one, two := foundedAt(t, 10, "a").grown("b", "c", "d", "e"), foundedAt(t, 10, "a", "b", "c")
	of := func(id uint16) Status { return one.at(id, Leaderless) }
	for name, c := range map[string]struct {
		answers []Status
		apart   paxos.Time
		yields  bool
	}{
		"a leader":        {[]Status{one.at(2, Led)}, 0, true},
		"a majority":      {[]Status{of(2), of(3), of(4)}, 0, true},
		"a minority":      {[]Status{two.at(2, Leaderless)}, 0, false},
		"one node twice":  {[]Status{of(2), of(2), of(3)}, 0, false},
		"two clusters":    {[]Status{of(2), two.at(3, Leaderless), of(4)}, 0, false},
		"an old answer":   {[]Status{of(2), of(3), of(4)}, claimLasts / 2, false},
		"another address": {[]Status{foundedAt(t, 10, "x", "b").at(2, Led)}, 0, false},
	} {
		var claims Claims
		yields := false
		for i, a := range c.answers {
			h := Header{Leadership: a.Leadership}
			yields = claims.Take(1+paxos.Time(i)*c.apart, &self, h, a.Encode())
		}
		if yields != c.yields {
			t.Errorf("%s: it yields: %v", name, yields)
		}
	}
}
