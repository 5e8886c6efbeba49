package bootstrap

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

func start(t *testing.T, list Charter, address string, noFound bool) *Founder {
	t.Helper()
	f, err := New(Config{List: list, Address: address, NoFound: noFound, Permitted: true,
		Draw: rand.Uint64}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func restart(t *testing.T, f *Founder, list Charter) *Founder {
	t.Helper()
	kept := f.Kept()
	f, err := New(Config{List: list, Address: f.Address, Permitted: true,
		Draw: rand.Uint64}, &kept)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// talk lets nodes ask each other until nothing is left to learn.
func talk(nodes ...*Founder) {
	for range 8 {
		for _, f := range nodes {
			for _, other := range nodes {
				for i, n := range f.List.Servers {
					if n.Address == other.Address && other != f {
						f.Take(i, f.Nonce(), other.Status())
					}
				}
			}
		}
	}
}

func three(t *testing.T) (a, b, c *Founder) {
	list := listOf("a", "b", "c")
	return start(t, list, "a", false), start(t, list, "b", false), start(t, list, "c", false)
}

func want(t *testing.T, f *Founder, phase Phase, waits string) {
	t.Helper()
	if f.Status().Phase != phase || !strings.Contains(f.Waits(), waits) {
		t.Errorf("%q has phase %d, want %d; it says %q, want %q", f.Address, f.Status().Phase,
			phase, f.Waits(), waits)
	}
}

func TestTwoEmptyNodesNeverFound(t *testing.T) {
	a, b, c := three(t)
	talk(a, b)
	want(t, a, Listed, "node 2 (b) waits too; node 3 (c) does not answer")
	talk(a, b, c)
	want(t, a, Begun, "")
	a, b, _ = three(t)
	talk(a, b)
	want(t, a, Listed, "node 3 (c) does not answer")
	talk(a, b, c)
	want(t, a, Begun, "")
	if s := a.Status(); s.Cluster != c.Status().Cluster || s.Node(1).Identity == s.Identity {
		t.Errorf("an empty node has %+v", s)
	}
}

func TestLatePinOfAWipedFounder(t *testing.T) {
	list := listOf("a", "b")
	a, b := start(t, list, "a", false), start(t, list, "b", false)
	meet := func() { // both propose, and b pins
		a.Take(1, a.Nonce(), b.Status())
		b.Take(0, b.Nonce(), a.Status())
		b.Take(0, b.Nonce(), a.Status())
		want(t, b, Pinned, "")
	}
	meet()
	nonce, late := a.Nonce(), b.Status()
	b = start(t, list, "b", false)
	meet()
	a.Take(1, nonce, late)
	want(t, a, Proposed, "")
	talk(a, b)
	want(t, a, Begun, "")
}

func TestClustersOfOneListDiffer(t *testing.T) {
	a, b, c := three(t)
	talk(a, b, c)
	again, b, c := three(t)
	talk(again, b, c)
	if a.Status().Cluster == again.Status().Cluster {
		t.Error("an old cluster and a new one have one id")
	}
}

func TestNoFound(t *testing.T) {
	a, b, c := three(t)
	a.NoFound = true
	talk(a, b, c)
	want(t, a, Listed, "--no-bootstrap")
	want(t, b, Proposed, "node 1 (a) has not agreed yet: it must run without --no-bootstrap")
	a = restart(t, a, a.List)
	talk(a, b, c)
	a = start(t, a.List, "a", true)
	talk(a, b, c)
	want(t, a, Begun, "")
	want(t, start(t, listOf("a"), "a", true), Listed, "no other node is listed")
}

func TestOutsidersNeedAMajority(t *testing.T) {
	a, b, c := three(t)
	talk(a, b, c)
	old := c
	a, b, c = three(t)
	talk(a, b, c)
	client, empty := start(t, a.List, "", false), start(t, a.List, "b", false)
	talk(client, old)
	talk(client, a)
	want(t, client, Listed, "waiting for a majority")
	talk(empty, old)
	talk(empty, a)
	want(t, empty, Listed, "node 3 (c) has pinned cluster")
	talk(client, empty, a, c)
	for _, f := range []*Founder{client, empty} {
		if s := f.Status(); s.Phase != Begun || s.Cluster != a.Status().Cluster {
			t.Errorf("%q has %+v", f.Address, s)
		}
	}
}

func TestOneServerAnswersForOne(t *testing.T) {
	a, b, _ := three(t)
	for range 4 { // both names lead to b
		a.Take(1, a.Nonce(), b.Status())
		a.Take(2, a.Nonce(), b.Status())
	}
	want(t, a, Listed, "node 3 (c) answers as b")
}

func TestConflicts(t *testing.T) {
	other := listOf("a", "b", "c")
	other.Settings = []string{"window=128"}
	experiment := listOf("a", "b", "c")
	experiment.Settings = []string{`storage="memory"`}
	for text, list := range map[string]Charter{
		"--experiment implies":                           experiment,
		"it has window=128, and this node has window=64": other,
		"node 1 is b there, and a here":                  listOf("b", "a", "c"),
		"node 4 is d there, and not listed here":         listOf("a", "b", "c", "d"),
	} {
		a, _, c := three(t)
		talk(a, start(t, list, "b", false), c)
		want(t, a, Listed, "")
		if err := a.Conflict(); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("conflict %v, want %q", err, text)
		}
	}
}

func TestIDsArePinned(t *testing.T) {
	a, b, c := three(t)
	talk(a, b, c)
	for _, step := range []struct{ list, ids string }{
		{"c a b", "a b c"},
		{"d a b c e", "a b c d e"},
		{"e a d", "a b c d e"},
		{"a c d f", "a b c d e f"},
		{"a g c d", "a g c d e f"},
	} {
		a = restart(t, a, listOf(strings.Fields(step.list)...))
		var ids []string
		for _, n := range a.Status().Servers {
			ids = append(ids, n.Address)
			if n.Identity != b.Status().Node(n.ID).Identity {
				t.Errorf("list %s: %+v has another identity", step.list, n)
			}
		}
		if s := a.Status(); strings.Join(ids, " ") != step.ids || s.Phase != Begun || s.ID != 1 {
			t.Errorf("list %s: %+v, want %s", step.list, s, step.ids)
		}
	}
}

func TestSpareJoins(t *testing.T) {
	a, b, c := three(t)
	talk(a, b, c)
	longer := listOf("d", "a", "b", "c")
	d := start(t, longer, "d", false)
	talk(d, a, b, c)
	want(t, d, Listed, "(a) does not list this node")
	talk(d, restart(t, a, longer), restart(t, b, longer))
	if s := d.Status(); s.Phase != Begun || s.ID != 4 || s.Node(4).Identity != 0 {
		t.Errorf("the spare has %+v", s)
	}
}

func TestNewAddressReplacesAnOldOne(t *testing.T) {
	a, b, c := three(t)
	talk(a, b, c)
	d := start(t, listOf("a", "d", "c"), "d", true)
	talk(d, a, c)
	want(t, d, Listed, "(a) does not list this node")
	d.Roams = true
	talk(d, a, c)
	if s := d.Status(); s.Phase != Begun || s.ID != 2 || s.Node(2).Identity != b.Status().Identity {
		t.Errorf("the replacement has %+v", s)
	}
	e := start(t, listOf("a", "e", "b", "c"), "e", true) // it replaces nobody
	e.Roams = true
	talk(e, a, b, c)
	want(t, e, Listed, "(a) does not list this node")
}

func FuzzParse(f *testing.F) {
	good := Status{Phase: Pinned, ID: 2, Identity: 7, Charter: listOf("a", "[::1]:7471")}
	good.Cluster = 9
	text := good.Encode()
	if s, err := Parse(text); err != nil || fmt.Sprint(s) != fmt.Sprint(good) {
		f.Fatalf("%+v, %v", s, err)
	}
	f.Add(text)
	for _, edit := range [][2]string{{"version=1", "version=2"}, {"phase=2", "phase=4"},
		{"phase=2", "phase=0"}, {"node=2", "node=3"}, {"\n1 ", "\n2 "}, {"\n1 ", "\n0 "},
		{"[::1]:7471", "a"}, {"7471\n", "7471"}, {"7471\n", "7471\n64 0000000000000000 z\n"}} {
		bad := bytes.Replace(text, []byte(edit[0]), []byte(edit[1]), 1)
		if _, err := Parse(bad); err == nil {
			f.Errorf("it takes %q", bad)
		}
		f.Add(bad)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := Parse(text); err == nil {
			a, _, _ := three(t)
			a.Take(1, a.Nonce(), s)
			a.Waits()
		}
		if Is(text) {
			Read(text, 1, nil)
		}
	})
}

func TestFrames(t *testing.T) {
	guard := func(keys ...seal.Key) *seal.Guard { return seal.New(seal.Config{Keys: keys}) }
	key, other := seal.NewKey(), seal.NewKey()
	for i, c := range []struct {
		from, to *seal.Guard
		owner    paxos.NodeID
		drop     paxos.Drop
	}{
		{nil, nil, 0, paxos.DropNone},
		{guard(key), guard(other, key), 0, paxos.DropNone},
		{guard(key.ForClient(54)), guard(key), 54, paxos.DropNone},
		{guard(seal.Plain, key), guard(key, seal.Plain), 0, paxos.DropNone},
		{guard(key.ForClient(54)), guard(key), 0, wire.DropPlain},
		{guard(other), guard(key), 0, wire.DropSeal},
		{nil, guard(key), 0, wire.DropPlain},
		{guard(key), nil, 0, wire.DropCheck},
		{nil, nil, paxos.MaxNodes, wire.DropSender},
	} {
		h := Header{Nonce: 5, Index: 2, Owner: c.owner, Group: 1, From: 1, To: 3}.Reply()
		frame := Write(make([]byte, FrameSize), h, []byte("status"), c.from)
		got, status, drop := Read(append(frame, 0, 0), 1, c.to)
		isMisread := drop == paxos.DropNone && (got != h || string(status) != "status")
		if !Is(frame) || drop != c.drop || isMisread {
			t.Errorf("case %d: %+v, %q, %v", i, got, status, drop)
		}
		for at := offCheck; at < len(frame) && drop == paxos.DropNone; at++ {
			frame[at] ^= 1
			if _, _, drop := Read(frame, 1, c.to); drop == paxos.DropNone {
				t.Errorf("case %d: byte %d is not checked", i, at)
			}
			frame[at] ^= 1
		}
	}
}

func TestShortQuestionIsDropped(t *testing.T) {
	frame := Write(make([]byte, FrameSize), Header{Answer: true, Group: 1}, nil, nil)
	frame[offAnswer] = 0
	if _, _, drop := Read(frame, 1, nil); drop != wire.DropShort {
		t.Errorf("drop %v", drop)
	}
}
