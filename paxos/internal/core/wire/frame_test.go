package wire

import (
	"bytes"
	"encoding/hex"
	"os"
	"reflect"
	"strings"
	"testing"
)

// setOf returns the set of these nodes.
func setOf(ids ...NodeID) (s NodeSet) {
	for _, id := range ids {
		s |= SetOf(id)
	}
	return s
}

// A NodeSet has just the nodes that were put in, and none that is out of range.
func TestNodeSet(t *testing.T) {
	s := setOf(1, 5, MaxNodes-1)
	for id := NodeID(0); id < 2*MaxNodes; id++ {
		if want := id == 1 || id == 5 || id == MaxNodes-1; s.Has(id) != want {
			t.Errorf("node %d is in: %v, want %v", id, s.Has(id), want)
		}
	}
	if s.Least() != 1 || s.Len() != 3 || setOf(MaxNodes-1).Least() != MaxNodes-1 {
		t.Errorf("least %d, %d nodes, least of the last %d", s.Least(), s.Len(),
			setOf(MaxNodes-1).Least())
	}
	for _, id := range []NodeID{MaxNodes, 0xFFFF} {
		if SetOf(id) != 0 {
			t.Errorf("node %d is out of range, and its set is %b", id, SetOf(id))
		}
	}
	if NodeSet(0).Len() != 0 || NodeSet(0).Has(0) {
		t.Error("the empty set has nodes")
	}
}

// SetNodes addresses a frame to the lowest node and to any of the sixteen above it, and returns the
// others.
func TestSetNodes(t *testing.T) {
	for _, c := range []struct {
		set, rest NodeSet
		also      uint16
	}{
		{set: setOf(1)},
		{set: setOf(MaxNodes - 1)},
		{set: setOf(1, 2), also: 1},
		{set: setOf(1, 17), also: 1 << 15},
		{set: setOf(1, 18), rest: setOf(18)},
		{set: setOf(46, 47, 62, 63), also: 1 | 1<<15, rest: setOf(63)},
		{set: setOf(62, 63), also: 1},
		{set: setOf(2, 3, 18, 19, 20, 40, 63), also: 1 | 1<<15, rest: setOf(19, 20, 40, 63)},
		{set: ^NodeSet(1), also: 0xFFFF, rest: ^NodeSet(1) &^ (1<<18 - 1)},
	} {
		var h FrameHeader
		rest := h.SetNodes(c.set)
		if rest != c.rest || h.Destination != c.set.Least() || h.Also != c.also {
			t.Errorf("%b: destination %d, also %b, rest %b; want also %b, rest %b", c.set,
				h.Destination, h.Also, rest, c.also, c.rest)
		}
		if got := h.Nodes(); got != c.set&^c.rest {
			t.Errorf("%b: the header names %b", c.set, got)
		}
	}
	// Four frames reach all nodes, each node by one of them.
	for set, frames := ^NodeSet(1), 0; set != 0; frames++ {
		var h FrameHeader
		rest := h.SetNodes(set)
		if rest&h.Nodes() != 0 || rest|h.Nodes() != set || frames == 4 {
			t.Fatalf("of %b one header names %b and leaves %b", set, h.Nodes(), rest)
		}
		set = rest
	}
}

// manyFrame returns a frame for several nodes.
func manyFrame(from NodeID, nodes NodeSet, messages ...Message) []byte {
	h := FrameHeader{Cluster: 7, Incarnation: 9, Group: 1, Sender: from, Seat: FirstEpoch}
	h.SetNodes(nodes)
	var w FrameWriter
	buf := make([]byte, 1500)
	w.Start(buf, h)
	for i := range messages {
		if !w.Append(&messages[i]) {
			panic("the frame is full")
		}
	}
	return buf[:w.Finish()]
}

// ParseFrame returns the nodes that a frame was addressed to. It drops a frame that names a node
// out of range.
func TestFrameForSeveralNodes(t *testing.T) {
	for _, set := range []NodeSet{setOf(1, 2, 3), setOf(1, 17), setOf(5, 9, 21), setOf(62, 63),
		setOf(47, 63), setOf(63)} {
		h, rest, drop := ParseFrame(manyFrame(4, set, Message{Kind: KindTrimmed, Low: 7}), 7, 1)
		if drop != DropNone || h.Nodes() != set || h.Sender != 4 || len(rest) != 16 {
			t.Errorf("%b: %v, for %b from %d, %d bytes", set, drop, h.Nodes(), h.Sender, len(rest))
		}
	}
	for destination := NodeID(0); destination <= MaxNodes; destination++ {
		for bit := range alsoBits {
			var w FrameWriter
			buf := make([]byte, FrameHeaderSize)
			w.Start(buf, FrameHeader{Cluster: 7, Group: 1, Sender: 1, Destination: destination,
				Also: 1 << bit, Seat: FirstEpoch})
			want := DropNone
			if destination == 0 || int(destination)+1+bit >= MaxNodes {
				want = DropDestination
			}
			if _, _, drop := ParseFrame(buf[:w.Finish()], 7, 1); drop != want {
				t.Errorf("for node %d and bit %d: %v, want %v", destination, bit, drop, want)
			}
		}
	}
}

// Readdress changes the nodes of a frame and nothing else, and the frame stays valid.
func TestReaddress(t *testing.T) {
	all := setOf(2, 3, 9, 18)
	for _, nodes := range []NodeSet{setOf(2), setOf(18), setOf(3, 9), all} {
		was := manyFrame(4, all, Message{Kind: KindTrimmed, Low: 7})
		is := bytes.Clone(was)
		Readdress(is, nodes)
		h, rest, drop := ParseFrame(is, 7, 1)
		if drop != DropNone || h.Nodes() != nodes || h.Sender != 4 || h.Incarnation != 9 ||
			!bytes.Equal(rest, was[FrameHeaderSize:]) {
			t.Errorf("for %b: %v, for %b from %d, messages %x, were %x", nodes, drop, h.Nodes(),
				h.Sender, rest, was[FrameHeaderSize:])
		}
		if nodes == all && !bytes.Equal(is, was) {
			t.Error("the same nodes make another frame")
		}
	}
}

// SameContent compares every field except sender and destination. This catches a new field that it
// misses, which would send two nodes the same bytes for different messages.
func TestSameContent(t *testing.T) {
	data := []byte{1, 2, 3}
	whole := func() Message {
		m := Message{Data: data}
		fields := reflect.ValueOf(&m).Elem()
		for i := range fields.NumField() {
			switch f := fields.Field(i); {
			case f.CanUint():
				f.SetUint(uint64(i) + 3)
			case f.CanInt():
				f.SetInt(int64(i) + 3)
			}
		}
		return m
	}
	m, o := whole(), whole()
	if !m.SameContent(&o) || !m.SameContent(&m) || !new(Message).SameContent(new(Message)) {
		t.Fatal("a message does not say what it says")
	}
	ignored := map[string]bool{"From": true, "To": true, "FromIncarnation": true, "FromSeat": true}
	kind := reflect.TypeFor[Message]()
	for i := range kind.NumField() {
		name := kind.Field(i).Name
		o := whole()
		switch f := reflect.ValueOf(&o).Elem().Field(i); {
		case f.CanUint():
			f.SetUint(f.Uint() + 1)
		case f.CanInt():
			f.SetInt(f.Int() + 1)
		case name == "Data":
			o.Data = data[:2]
		default:
			t.Fatalf("this test does not know how to change %s", name)
		}
		if same := m.SameContent(&o); same != ignored[name] || o.SameContent(&m) != same {
			t.Errorf("another %s: says the same %v, want %v", name, same, ignored[name])
		}
	}
}

// Data are the same memory or none: equal bytes elsewhere are not looked at.
func TestSameContentData(t *testing.T) {
	data := []byte{1, 2, 3, 1, 2, 3}
	for _, c := range []struct {
		name string
		a, b []byte
		same bool
	}{
		{"the same memory", data[:3], data[:3], true},
		{"the same memory, with more behind it", data[:3], data[:3:3], true},
		{"equal bytes elsewhere", data[:3], data[3:], false},
		{"less of it", data[:3], data[:2], false},
		{"none", nil, nil, true},
		{"none, of some memory", nil, data[:0], true},
		{"none and some", nil, data[:1], false},
	} {
		a, b := Message{Data: c.a}, Message{Data: c.b}
		if a.SameContent(&b) != c.same || b.SameContent(&a) != c.same {
			t.Errorf("%s: %v", c.name, !c.same)
		}
	}
}

// Nodes of this version hear nothing from nodes of commit 7d9a248, whose frames have version 2, and
// count these frames as ones of another version.
func TestReleasedFrames(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/frames-2.hex")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Fields(string(text))
	if len(lines) != 3 {
		t.Fatalf("%d frames", len(lines))
	}
	for _, line := range lines {
		frame, err := hex.DecodeString(line)
		if err != nil {
			t.Fatal(err)
		}
		_, _, drop := ParseFrame(frame, 7, 1)
		_, _, sealed := ParseSealed(frame, 7, 1)
		if drop != DropVersion || sealed != DropVersion || drop.String() != "version" {
			t.Errorf("%s: %v, and %v if it has to be sealed; want version", line, drop, sealed)
		}
	}
}
