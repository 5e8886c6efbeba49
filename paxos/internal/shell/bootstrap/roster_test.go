package bootstrap

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos/internal/core/wire"
)

// rosterOf reads replicas as "ID:SINCE:ADDRESS".
func rosterOf(version uint32, replicas ...string) wire.Roster {
	r := wire.Roster{Version: version}
	for _, text := range replicas {
		var e wire.Replica
		_, _ = fmt.Sscanf(text, "%d:%d:%s", &e.Node, &e.Since, &e.Address)
		r = r.With(e)
	}
	return r
}

// founded returns node 1 of a, b and c, with the first roster.
func founded(t *testing.T) Status {
	a, b, c := three(t)
	talk(a, b, c)
	return a.Status().Adopt(rosterOf(1, "1:1:a", "2:1:b", "3:1:c"))
}

// G5: whatever the roster, a node keeps its address and the founders, and can read its status
// again.
func TestAdopt(t *testing.T) {
	first, long := founded(t), strings.Repeat("x", 200)
	for name, c := range map[string]struct {
		roster wire.Roster
		member bool
	}{
		"it grew":              {rosterOf(2, "1:1:a", "2:1:b", "3:1:c", "4:2:d"), true},
		"founders left":        {rosterOf(9, "1:1:a", "5:4:b"), true},
		"another address":      {rosterOf(2, "1:1:z", "2:1:a"), true},
		"it was added again":   {rosterOf(9, "1:8:a", "2:1:b"), true},
		"it was removed":       {rosterOf(2, "2:1:b", "3:1:c"), false},
		"its id is another's":  {rosterOf(9, "1:8:z", "2:1:b"), false},
		"its address is taken": {rosterOf(9, "4:8:a"), false},
		"long names": {rosterOf(9, "1:1:a", "4:2:4"+long, "5:3:5"+long, "6:4:6"+long),
			true},
	} {
		s := first.Adopt(rosterOf(1, "1:1:a", "2:1:2"+long, "3:1:3"+long)).Adopt(c.roster)
		back, err := Parse(s.Encode())
		switch {
		case err != nil || fmt.Sprint(back) != fmt.Sprint(s) || len(s.Encode()) > MaxStatus:
			t.Errorf("%s: %v in\n%s", name, err, s.Encode())
		case back.Lists(1) != c.member || back.movedTo("a").Lists(1) != c.member:
			t.Errorf("%s: it is a member: %t", name, back.Lists(1))
		case back.Node(1).Address != "a" || len(back.founders()) != 3:
			t.Errorf("%s: it has\n%s", name, s.Encode())
		}
	}
}

// G4: with a roster a list neither gives a node its id nor adds members.
func TestListOnlySaysWhereToLook(t *testing.T) {
	kept := founded(t)
	for _, list := range [][]string{{"c", "b", "a"}, {"a"}, {"z", "y", "a", "x"}, {"b"}} {
		address := list[len(list)/2]
		f, err := New(Config{List: listOf(list...), Address: address, Draw: rand.Uint64}, &kept)
		if err != nil {
			t.Fatal(err)
		}
		s := f.Status()
		if s.Phase != Begun || s.ID != 1 || s.Node(1).Address != address || len(s.Servers) != 3 {
			t.Errorf("with %v it has\n%s", list, s.Encode())
		}
	}
}

// G6: an empty node asks for a place, and takes it once a majority has it.
func TestJoin(t *testing.T) {
	member := founded(t)
	f := start(t, listOf("a", "d"), "d", true)
	f.Roams, f.Join = true, true // without Join it would replace node 2, which it does not list
	f.Take(0, f.Nonce(), member)
	want(t, f, Listed, "members add d")
	if text, version := f.Request(0); string(text) != "join voter 2=d" || version != 1 {
		t.Errorf("it asks %q of version %d", text, version)
	}
	f.Take(0, f.Nonce(), member.Adopt(rosterOf(2, "1:1:a", "2:1:b", "3:1:c", "4:2:d")))
	if s := f.Status(); s.Phase != Begun || s.ID != 4 || s.Roster.Of(4).Since != 2 {
		t.Errorf("it has\n%s", s.Encode())
	}
}

// Founders take the defaults of this release only if all have them.
func TestFoundingWithAnOlderRelease(t *testing.T) {
	for old, setting := range []string{"max_value=65536", "max_value=0", "max_value=0"} {
		var all []*Founder
		for i, address := range []string{"a", "b", "c"} {
			c := Config{List: listOf("a", "b", "c"), Address: address, Draw: rand.Uint64,
				Permitted: true}
			c.List.Settings = []string{"max_value=0"}
			if i >= old {
				c.Plain, c.List.Settings = c.List.Settings, []string{"max_value=65536"}
			}
			f, _ := New(c, nil) // its directory is empty
			all = append(all, f)
		}
		talk(all...)
		for _, f := range all {
			if s := f.Status(); s.Phase != Begun || s.Settings[0] != setting {
				t.Errorf("with %d old founders:\n%s", old, s.Encode())
			}
		}
	}
}

func TestPeek(t *testing.T) {
	s := founded(t)
	text := s.Encode()
	allocs := alloctest.PerRun(3, func() {
		if id, cluster := Peek(text); id != 1 || uint64(cluster) != s.Cluster {
			t.Errorf("node %d of cluster %x", id, cluster)
		}
	})
	for n := range text {
		Peek(text[:n])
	}
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
