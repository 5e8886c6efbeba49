package bootstrap

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// foundedAt returns the first founder of a cluster that these addresses found at a time. With time
// 0 it has no origin, as under release 0.5.0.
func foundedAt(t *testing.T, born uint64, addresses ...string) Status {
	var all []*Founder
	roster := wire.Roster{Version: 1}
	for i, a := range addresses {
		f := listening(t, a, addresses...)
		if born != 0 {
			f.Now = func() uint64 { return born }
		}
		f.Listen(false)
		all = append(all, f)
		roster = roster.With(wire.Replica{Node: paxos.NodeID(i + 1), Since: 1, Address: a})
	}
	talk(all...)
	want(t, all[0], Begun, "")
	return all[0].Status().Adopt(roster)
}

// changed returns the status after a change of the roster.
func (s Status) changed(r wire.Roster) Status {
	r.Version++
	return s.Adopt(r)
}

// grown returns the status after members were added.
func (s Status) grown(addresses ...string) Status {
	for _, a := range addresses {
		s = s.changed(s.Roster.With(wire.Replica{Node: paxos.NodeID(len(s.Servers) + 1),
			Since: s.Roster.Version + 1, Address: a}))
	}
	return s
}

// moved returns the status after another member has moved.
func (s Status) moved(id paxos.NodeID, address string) Status {
	return s.changed(s.Roster.Moved(id, address))
}

// at returns the status of another member.
func (s Status) at(id uint16, l Leadership) Status {
	s.ID = id
	s.Identity = s.Node(id).Identity
	s.Leadership = l
	if s.Identity == 0 {
		s.Identity = s.Cluster + uint64(id)
	}
	return s
}

// recovered returns the status after a disaster recovery from this node's directory alone.
func (s Status) recovered(born uint64) Status {
	s.Origin = s.OriginOfRecovery(s.Cluster, born)
	s.Cluster, s.Settings = rand.Uint64(), []string{fmt.Sprint("first=", s.first()+100)}
	r := wire.Roster{Version: 1}
	for _, e := range s.Roster.Replicas {
		r = r.With(wire.Replica{Node: e.Node, Since: 1, Address: e.Address})
	}
	s.Roster, s.Servers = r, []Server{{s.ID, s.Identity, s.Node(s.ID).Address}}
	return s.Adopt(r)
}

// withoutOrigin returns the status as release 0.5.0 would have it.
func (s Status) withoutOrigin() Status {
	s.Origin = Origin{}
	return s
}

// F8 and F9: which of two clusters that meet stops, and which only warns.
func TestWhoYields(t *testing.T) {
	older, self := foundedAt(t, 10, "a", "b").at(2, Led), foundedAt(t, 20, "a")
	legacy, legacySelf := foundedAt(t, 0, "a", "b").at(2, Led), foundedAt(t, 0, "a")
	elsewhere, big := foundedAt(t, 10, "x", "b").at(2, Led), self.grown("b")
	rejoined, clone := self, older
	rejoined.Identity++
	clone.Identity = self.Identity
	readded := legacy.changed(legacy.Roster.With(wire.Replica{Node: 1, Since: 2, Address: "a"}))
	for name, c := range map[string]struct {
		self, other Status
		yields      bool
	}{
		"a second founding":            {self, older, true},
		"beside a grown cluster":       {self, older.grown("c").at(3, Led), true},
		"beside a recovered cluster":   {self, older.recovered(15), true},
		"beside an earlier release":    {self, legacy, true},
		"both of an earlier release":   {legacySelf, legacy, true},
		"another founder has moved":    {self, older.grown("c").at(3, Led).moved(2, "y"), true},
		"the same host names":          {foundedAt(t, 20, "a", "b"), older, false},
		"a younger cluster":            {self, foundedAt(t, 30, "a", "b").at(2, Led), false},
		"younger than a release":       {legacySelf, older, false},
		"an old backup is tried out":   {self, older.recovered(30), false},
		"its own backup":               {self, big.at(2, Led).recovered(0), false},
		"a backup of its backup":       {self, big.at(2, Led).recovered(0).recovered(0), false},
		"a backup by an older release": {self, big.at(2, Led).recovered(0).withoutOrigin(), false},
		"a copy of its directory":      {self, clone, false},
		"their machine has moved here": {self, elsewhere.moved(1, "a"), false},
		"the same under 0.5.0":         {self, elsewhere.withoutOrigin().moved(1, "a"), false},
		"theirs has moved back":        {self, older.moved(1, "x").moved(1, "a"), false},
		"this machine has moved there": {foundedAt(t, 20, "x").movedTo("a"), older, false},
		"this one has moved back":      {self.movedTo("x").movedTo("a"), older, false},
		"a mistyped add":               {self, readded, false},
		"it was recovered itself":      {self.recovered(25), older, false},
		"it has rejoined, not founded": {rejoined, older, false},
		"it has changed more":          {self.grown("c"), older, false},
	} {
		var claims Claims
		yields := claims.Take(1, &c.self, Header{Leadership: Led}, c.other.Encode())
		if yields != c.yields || claims.Conflict(1) == nil || claims.Conflict(1+claimLasts) != nil {
			t.Errorf("%s: it yields: %v; conflict: %v", name, yields, claims.Conflict(1))
		}
	}
}

// Two drills have the same node id. A cluster at other addresses is no conflict.
func TestConflictsCostNothing(t *testing.T) {
	var claims Claims
	self := foundedAt(t, 10, "a", "b")
	claims.Take(1, &self, Header{}, foundedAt(t, 5, "x", "y").Encode())
	if a := claims.Conflict(1); a != nil {
		t.Error(self.DescribeConflict(a))
	}
	drill := self.at(2, Led).recovered(20).movedTo("x")
	one, two := drill.Encode(), self.at(2, Led).recovered(30).movedTo("y").Encode()
	if n := alloctest.PerRun(5, func() {
		claims.Take(2, &self, Header{}, one)
		claims.Take(2, &self, Header{}, two)
	}); n != 0 {
		t.Errorf("known answers allocate %v objects", n)
	}
	var ofDrill Claims
	ofDrill.Take(1, &drill, Header{}, self.Encode())
	for want, text := range map[string]string{
		"(x) of a recovered copy of this cluster": self.DescribeConflict(claims.Conflict(2)),
		"(a) of the cluster that this one was":    drill.DescribeConflict(ofDrill.Conflict(2)),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q lacks %q", text, want)
		}
	}
}

// The origin survives a pin, and gives way to addresses that fill the frame.
func TestOriginIsEncoded(t *testing.T) {
	s := foundedAt(t, 10, "a", "b").recovered(20)
	got, err := Parse(s.Encode())
	if err != nil || got.Origin.word() != s.Origin.word() || len(got.Origin.Homes) != 2 ||
		!slices.Equal(got.Settings, s.Settings) {
		t.Errorf("%s is read as %+v, %v", s.Encode(), got, err)
	}
	for len(s.withoutOrigin().Encode()) < MaxStatus {
		s.Settings[0] += "0"
	}
	if _, err := Parse(s.Encode()); err != nil || len(s.Encode()) != MaxStatus {
		t.Errorf("a full status has %d bytes: %v", len(s.Encode()), err)
	}
}

// F5: an empty member returns to its own cluster, whichever cluster it hears first.
func TestEmptyNodeKnowsItsCluster(t *testing.T) {
	own := foundedAt(t, 10, "a", "b", "c")
	later := own.at(2, Led).recovered(15)
	for name, c := range map[string]struct {
		other Status
		index int
		own   Status
	}{
		"a drill":                  {own.at(2, Led).recovered(20).movedTo("x"), Unlisted, own},
		"a drill of a recovery":    {later.recovered(20).movedTo("x"), Unlisted, later},
		"a neighbour that is at c": {foundedAt(t, 5, "x", "y", "c").at(3, Led), 2, own},
	} {
		f := listening(t, "a", "a", "b", "c")
		f.Roams = true
		hearOther := func() { f.Take(c.index, f.Nonce(), c.other) }
		hearOther()
		want(t, f, Listed, "")
		f.Take(1, f.Nonce(), c.own.at(2, Leaderless))
		f.Listen(false)
		want(t, f, Listed, "whose node 2 (b) has this node as a member")
		alone := *f
		alone.ListenAgain()
		alone.Take(c.index, alone.Nonce(), c.other)
		if alone.Listen(false); !f.Torn() || alone.Status().Cluster != c.other.Cluster {
			t.Errorf("%s: it does not join the only cluster that is left", name)
		}
		if f.Take(1, f.Nonce(), c.own.at(2, Led)); f.Status().Cluster != c.own.Cluster {
			t.Errorf("%s: it runs %+v", name, f.Status())
		}
	}
}

// F5: founders at listed addresses have begun a second cluster, which has no roster yet.
func TestEmptyNodeJoinsNoNewNeighbour(t *testing.T) {
	own := foundedAt(t, 10, "x", "b", "c").grown("d").at(4, Leaderless).moved(1, "a")
	second := foundedAt(t, 20, "x", "b", "c")
	second.Roster = wire.Roster{}
	f := listening(t, "a", "a", "b", "c", "d")
	f.Roams = true
	f.Take(1, f.Nonce(), second.at(2, Led))
	f.Take(2, f.Nonce(), second.at(3, Led))
	f.Take(3, f.Nonce(), own)
	f.Listen(false)
	want(t, f, Listed, "whose node 4 (d) has this node as a member")
	if f.Take(3, f.Nonce(), own.at(4, Led)); f.Status().Cluster != own.Cluster {
		t.Errorf("it runs %+v", f.Status())
	}
}

// F5: a recovered cluster at a listed address is a backup only if the original has a leader.
func TestRecoveryAtAListedAddress(t *testing.T) {
	own := foundedAt(t, 10, "a", "b", "c")
	recovered := own.at(3, Led).recovered(20)
	for leadership, cluster := range map[Leadership]uint64{Led: own.Cluster,
		Leaderless: recovered.Cluster} {
		f := listening(t, "a", "a", "b", "c")
		f.Take(2, f.Nonce(), recovered)
		f.Take(1, f.Nonce(), own.at(2, leadership))
		if f.Listen(false); f.Status().Cluster != cluster {
			t.Errorf("beside an original with leadership %v it runs %+v", leadership, f.Status())
		}
	}
}

// F5: an empty machine at the former address of a neighbour's member waits for its own cluster.
func TestEmptyNodeJoinsNoForeignCluster(t *testing.T) {
	neighbour := foundedAt(t, 5, "x", "y", "c").at(1, Led)
	own := foundedAt(t, 10, "a", "b", "z").moved(3, "c").at(1, Led)
	f := listening(t, "c", "a", "b", "c")
	f.Take(Unlisted, f.Nonce(), neighbour)
	f.Listen(false)
	want(t, f, Listed, "the list names no other node of that cluster")
	if f.Take(0, f.Nonce(), own); f.Status().Cluster != own.Cluster {
		t.Errorf("it runs %+v", f.Status())
	}
	// A list may be stale in every other address, if the cluster has no founder at its first one.
	f = listening(t, "c", "a", "b", "c")
	f.Take(Unlisted, f.Nonce(), neighbour.moved(1, "v").moved(2, "w").movedTo("v"))
	if f.Listen(false); f.Status().Cluster != neighbour.Cluster {
		t.Errorf("with a stale list: %s", f.Waits())
	}
}

// N4: each cluster with the same root closes the fence from a listed address, and no other does.
func TestWhoIsARival(t *testing.T) {
	old, neighbour := foundedAt(t, 10, "a", "b", "c"), foundedAt(t, 5, "x", "b").at(2, Led)
	self, sibling := old.recovered(20), old.at(2, Led).recovered(20)
	shrunk := self.changed(self.Roster.Without(2))
	mistyped := shrunk.changed(shrunk.Roster.With(wire.Replica{Node: 2, Since: 3, Address: "b"}))
	for name, c := range map[string]struct {
		self, other Status
		closed      bool
	}{
		"recovered separately":    {self, sibling, true},
		"both by 0.5.0":           {self.withoutOrigin(), sibling.withoutOrigin(), true},
		"its original":            {self, old.at(2, Led), true},
		"the same under 0.5.0":    {self.withoutOrigin(), old.at(2, Led).withoutOrigin(), true},
		"the same backup":         {self, old.recovered(20).movedTo("b"), true},
		"its own backup":          {self, self.at(2, Led).recovered(30), true},
		"a later recovery":        {self, sibling.recovered(30), true},
		"a neighbour":             {self, neighbour, false},
		"a neighbour under 0.5.0": {self.withoutOrigin(), neighbour.withoutOrigin(), false},
		"a recovered neighbour":   {self, neighbour.recovered(6), false},
		"a former member":         {shrunk, sibling, false},
		"a mistyped add":          {mistyped, sibling, false},
	} {
		f := NewFence(self, rand.Uint64)
		f.Follow(c.self)
		for range 2 * asksPerRound {
			f.Tick(f.Deadline(), 1, func(h Header) {
				if h.To == 2 {
					h.Leadership = Led
					f.Take(h.Reply(), c.other.Encode())
				}
			})
		}
		if f.Closed() != c.closed {
			t.Errorf("%s: closed is %t", name, f.Closed())
		} else if c.closed && !strings.Contains(f.Describe(), "To keep this cluster, stop b:") {
			t.Errorf("%s: %s", name, f.Describe())
		}
	}
}

// Only a cluster with the same past changes the verdict, and only while it is heard.
func TestRivalInTheVerdict(t *testing.T) {
	var claims Claims
	self := foundedAt(t, 10, "a", "b")
	claims.Take(1, &self, Header{}, foundedAt(t, 20, "x", "a").Encode())
	if claims.Conflict(1) == nil || claims.HasRival(1) {
		t.Error("a neighbour must be a conflict, and no rival")
	}
	claims.Take(1, &self, Header{}, self.at(2, Led).recovered(20).movedTo("y").Encode())
	if !claims.HasRival(1) || claims.HasRival(1+claimLasts) {
		t.Error("a copy must be a rival until its answer expires")
	}
}
