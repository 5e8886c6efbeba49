package eventloop

import "testing"

// A loop without conns looks at its set only after a ring. An event that stayed there would keep
// the loop from sleeping for good.
func TestLeavesNoRing(t *testing.T) {
	l, err := Open()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, answer := range map[string]func(){"in a cycle": func() { l.Cycle(0) },
		"after the look": l.register} {
		l.ring()
		if answer(); l.rung.Load() || len(readyEvents(l.set, l.events[:])) > 0 {
			t.Errorf("a ring %s stays", name)
		}
	}
}

// The quorum may be lost after Close. By then the eventfd's number may belong to another file.
func TestRingAfterClose(t *testing.T) {
	l, err := Open()
	other, otherErr := Open()
	if err != nil || otherErr != nil {
		t.Fatal(err, otherErr)
	}
	defer other.Close()
	l.Close()
	l.bell = other.bell
	l.ring()
	if len(readyEvents(other.set, other.events[:])) > 0 {
		t.Error("it writes to a descriptor that it has closed")
	}
}
